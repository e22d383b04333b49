//! The parts of a manifest that [`Manifest`] has no field for: `strict`, `[fix]`, `[[watch]]`,
//! `[[undo]]`, and the account of each bug.

use std::collections::BTreeMap;

use interlock_source::internal::PublicSignature;

use interlock_lints::{Level, lints};

use super::table::Table;
use super::{Build, Manifest, ManifestError};
use crate::base::evidence::Evidence;
use crate::base::place::ListedLine;
use crate::{Diff, OldCode, Undo, UndoEdit};

/// The terms on which an audit is decided and presented.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Terms {
    /// `true` for `strict = false`: a new doubt, or a control that is no longer noticed, only lowers
    /// VERIFIED to GUARDED.
    pub is_lenient: bool,
    /// The fix that the audit is about.
    pub fix: Option<FixOutline>,
    /// The account of each claim's bug, by the claim's id.
    pub accounts: BTreeMap<String, Account>,
}

/// A bug as a report presents it. No verdict depends on this.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Account {
    /// The kind of bug as a noun, such as `deadlock`.
    pub kind: Option<String>,
    /// The bug in a few words.
    pub bug: Option<String>,
    /// The harm that the bug does to a running program.
    pub effect: Option<String>,
    /// The lines that had the bug, in the commit before the fix.
    pub old_lines: Vec<ListedLine>,
    /// `true` if the audited fix has left the bug, so that a refutation is no return of it.
    pub is_incomplete: bool,
    /// The paths to the bug that such a fix has removed, each as `file:line: text` in the commit before.
    pub gone: Vec<String>,
    /// The commit that had the bug, if that is within a range and not its start.
    pub found_in: Option<String>,
    /// The symbol of the function whose old code alone fails the claim's test.
    pub fixed_in: Option<String>,
    /// The sentences on where the old and the fixed code part in that function.
    pub parting: Option<String>,
}

/// The edit that a fix has made in one function.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Watch {
    /// The function's symbol.
    pub function: String,
    /// Its file, relative to the workspace.
    pub file: String,
    /// The edit, as the rest of a sentence about the function.
    pub change: String,
    /// The changed line that a report points to.
    pub code: String,
    /// `true` if the old code of this function alone fails the audit.
    pub fails: bool,
    /// The digest of the function before the fix, unless it is new.
    pub old_digest: Option<String>,
    /// Its digest after the fix, unless the fix removes it.
    pub new_digest: Option<String>,
    /// The digest of the old function without the names of its variables and fields, if the new one has another.
    pub old_shape: Option<String>,
    /// With that digest, the number of different fields that the file used after the fix.
    pub n_fields: usize,
    /// The bugs that the fix has removed from the function, and that no claim rules out.
    pub bugs: Vec<WatchedBug>,
    /// The lines that turn the new code into the old.
    pub diff: Option<Diff>,
    /// The lines whose return fails the audit, whatever else has changed.
    pub removed_lines: Vec<RemovedLine>,
    /// The objects whose old operations fail it too, in any words.
    pub objects: Vec<WatchedObject>,
    /// The paths of the other functions that could be taken for this one when the fix was made. Its
    /// own path stands for a namesake that had the old code.
    pub lookalikes: Vec<String>,
    /// The number of the old function's calls that are like those which the fix inserts.
    pub n_old_calls: usize,
    /// For a new function, the number of functions that its file had before.
    pub n_old_functions: usize,
}

/// An atomic, channel or other primitive on which a fix has changed the operations of a function and its callees.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchedObject {
    /// The field or static.
    pub name: String,
    /// The operations before the fix. They have their memory orderings if only those differ.
    pub old: Vec<String>,
    /// Those after it.
    pub new: Vec<String>,
    /// The number of places in the fixed workspace with an operation that only `old` has, except a plain `load`. If the fix
    /// only adds an operation, it is the number of waits on the object.
    pub n_lost: usize,
    /// The number with one that only `new` has.
    pub n_gained: usize,
    /// The number of the fixed function's other objects of the kind, if the fix only adds an operation. Otherwise it is that of
    /// its fences, if the orderings differ, or else of its conditional exchanges.
    pub n_cures: usize,
    /// `true` if all of the old operations were under a lock.
    pub was_locked: bool,
    /// `true` if one was in a loop.
    pub was_repeated: bool,
}

/// A kind of finding that a fix has removed from a watched function.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct WatchedBug {
    /// The lint.
    pub lint: String,
    /// The level from which a finding counts.
    pub level: Level,
    /// The lock classes of the removed findings.
    pub locks: Vec<String>,
    /// The findings that the fix has left in the audited build.
    pub left: LeftFindings,
    /// Those in a build with the other features on.
    pub left_with_features: LeftFindings,
}

/// The numbers of findings of one kind that a fix has left, without accepted ones.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct LeftFindings {
    /// Those with a step in the watched function.
    pub n_kept: usize,
    /// Those of the bug's locks in its file or its callees.
    pub n_in_file: usize,
    /// Those of all locks there.
    pub n_of_any_lock: usize,
}

impl LeftFindings {
    /// The keys of the numbers in a manifest.
    pub const KEYS: [&str; 3] = ["kept", "in_file", "any_lock"];
    /// Their keys for a build with the other features on.
    pub const KEYS_WITH_FEATURES: [&str; 3] = [
        "kept_with_features",
        "in_file_with_features",
        "any_lock_with_features",
    ];

    /// Returns the numbers in the order of [`LeftFindings::KEYS`].
    #[must_use]
    pub fn counts(self) -> [usize; 3] {
        [self.n_kept, self.n_in_file, self.n_of_any_lock]
    }

    pub(crate) fn of([n_kept, n_in_file, n_of_any_lock]: [usize; 3]) -> LeftFindings {
        LeftFindings {
            n_kept,
            n_in_file,
            n_of_any_lock,
        }
    }
}

/// A line that synchronises, and that a fix has removed or changed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RemovedLine {
    /// The old line, or the lines of a wrapped statement.
    pub code: String,
    /// The new line that is most like it.
    pub replacement: Option<String>,
    /// The number of such new lines.
    pub n_replacements: usize,
    /// The number of equal lines that the fix has left in the function.
    pub n_kept: usize,
    /// The number of those in the whole file.
    pub n_in_file: usize,
    /// The names of the file's other functions that have the line.
    pub also_in: Vec<String>,
    /// The same counts for lines that differ only in the names of variables and fields, if those tell the old code from the new.
    pub alike: Option<AlikeLines>,
    /// `true` if a claim has proven the line's bug gone. Its return then counts only once that claim has new doubts.
    pub is_claimed: bool,
}

/// The numbers of lines that are like a [`RemovedLine`] after the fix, whatever their variables and fields are called.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct AlikeLines {
    /// The number in the function.
    pub n_kept: usize,
    /// The number in the whole file.
    pub n_in_file: usize,
    /// The number of the function's lines that are like the replacement, or 0 if the old code had as many.
    pub n_replacements: usize,
}

/// The public functions from which a test of a fix could be written, the nearest first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Leads {
    /// Those that reach the changed code.
    pub reaching: Vec<PublicFunction>,
    /// The others that use its locks, atomics or channels.
    pub sharing: Vec<PublicFunction>,
    /// The number of tests that the fix adds, if they were not run.
    pub n_untried_tests: usize,
    /// `true` if a search has spent its budget.
    pub is_cut: bool,
}

/// A function that a test can call.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PublicFunction {
    /// Its path.
    pub path: String,
    /// Its parameters.
    pub signature: PublicSignature,
}

impl Watch {
    /// The id of the claim that an audit refutes when old code is back.
    pub const CLAIM_ID: &str = "watched-edits";

    /// Returns `true` if a removed line has nothing but this watch to keep it out.
    #[must_use]
    pub fn has_unclaimed_lines(&self) -> bool {
        self.removed_lines.iter().any(|line| !line.is_claimed)
    }
}

/// The code that a fix has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixOutline {
    /// The commit that has the fix.
    pub commit: Option<String>,
    /// The commit that has the bug.
    pub parent: Option<String>,
    /// The start of the commit's message, unless the fix is a range.
    pub message: Option<String>,
    /// The edit of each changed function.
    pub watches: Vec<Watch>,
    /// The functions whose synchronisation has changed, in a draft that has no watches.
    pub pieces: Vec<String>,
    /// The changed code that no check keeps in place.
    pub unguarded: Vec<Unguarded>,
    /// The warnings that the fix brings. A manifest does not keep them, since later commits fix them.
    pub new_warnings: Vec<Evidence>,
    /// The number of those that are denied.
    pub n_new_denials: usize,
    /// The older warnings about the changed code that refute no claim. A manifest does not keep them.
    pub remaining_warnings: Vec<Evidence>,
    /// A second build, which reads the code that the checks would otherwise doubt. A manifest
    /// has it in `[[target.build]]`.
    pub second_build: Option<Build>,
    /// The functions for a test. A manifest does not keep them.
    pub leads: Leads,
    /// The tests that fail although the fix is in place, one fragment each.
    pub failing_tests: Vec<String>,
    /// The number of older tests that may reach the fix, and were not tried. A manifest does not keep it.
    pub n_untried_older_tests: usize,
    /// The bugs of the old code that are out of sight but have no claim, one fragment each.
    pub unsettled_bugs: Vec<String>,
    /// The reasons why the tried tests show no bug, if none does. A manifest does not keep them.
    pub vain_tests: Vec<String>,
    /// The number of a range's commits that were not read by themselves. A manifest does not keep it.
    pub n_unread_commits: usize,
    /// The number of the fix's own tests that are beyond the limit. A manifest does not keep it.
    pub n_skipped_tests: usize,
}

/// Changed code that no check keeps in place.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unguarded {
    /// The symbol of the function, or else the item or file.
    pub within: String,
    /// The changed line. It may be empty.
    pub code: String,
    /// The reason, as a lower-case fragment.
    pub why: String,
}

impl Unguarded {
    /// Creates an entry of `unguarded`.
    pub fn new(
        within: impl Into<String>,
        code: impl Into<String>,
        why: impl Into<String>,
    ) -> Unguarded {
        Unguarded {
            within: within.into(),
            code: code.into(),
            why: why.into(),
        }
    }
}

/// Parses a manifest like [`Manifest::parse`], and also returns its terms.
pub fn parse_with_terms(file: &str, text: &str) -> Result<(Manifest, Terms), ManifestError> {
    super::read::manifest(file, text)
}

pub(super) fn read_fix(root: &Table<'_>) -> Option<FixOutline> {
    let watches = Vec::from_iter(root.tables("watch", "`[[watch]]`").iter().map(read_watch));
    let Some(table) = root.optional_table("fix", "`[fix]`") else {
        return (!watches.is_empty()).then(|| FixOutline {
            watches,
            ..FixOutline::default()
        });
    };
    let unguarded = |entry: &Table<'_>| {
        let code = entry.optional("code").unwrap_or_default();
        let unguarded = Unguarded::new(
            entry.required("within").value,
            code,
            entry.required("why").value,
        );
        entry.reject_unknown_keys();
        unguarded
    };
    let outline = FixOutline {
        commit: table.optional("commit"),
        parent: table.optional("parent"),
        message: table.optional("message"),
        watches,
        failing_tests: table.texts("failing_tests"),
        unsettled_bugs: table.texts("unsettled_bugs"),
        pieces: table.texts("pieces"),
        unguarded: table
            .tables("unguarded", "an entry of `unguarded`")
            .iter()
            .map(unguarded)
            .collect(),
        ..FixOutline::default()
    };
    table.reject_unknown_keys();
    Some(outline)
}

fn read_watch(table: &Table<'_>) -> Watch {
    let diff = table.text("diff").and_then(|text| {
        let report = |why| table.document.problem(text.line, format!("the diff {why}"));
        Diff::parse(&text.value).map_err(report).ok()
    });
    let removed_line = |entry: &Table<'_>| {
        let line = RemovedLine {
            code: entry.required("code").value,
            replacement: entry.optional("replacement"),
            n_replacements: entry.count("replacements").unwrap_or(1),
            is_claimed: entry.flag("claimed") == Some(true),
            also_in: entry.texts("also_in"),
            n_kept: entry.count("kept").unwrap_or(0),
            n_in_file: entry.count("in_file").unwrap_or(0),
            alike: (entry.flag("any_names") == Some(true)).then(|| AlikeLines {
                n_kept: entry.count("alike_kept").unwrap_or(0),
                n_in_file: entry.count("alike_in_file").unwrap_or(0),
                n_replacements: entry.count("alike_replacements").unwrap_or(0),
            }),
        };
        entry.reject_unknown_keys();
        line
    };
    let bug = |entry: &Table<'_>| {
        let lint = entry.required("lint");
        if lints().all(|known| known.id != lint.value) {
            let message = format!("there is no lint `{}`", lint.value);
            entry.document.problem(lint.line, message);
        }
        let left = LeftFindings::KEYS.map(|key| entry.count(key).unwrap_or(0));
        let bug = WatchedBug {
            lint: lint.value,
            level: match entry.flag("warnings") {
                Some(true) => Level::Warn,
                _ => Level::Deny,
            },
            locks: entry.texts("locks"),
            left: LeftFindings::of(left),
            left_with_features: LeftFindings::of(std::array::from_fn(|idx| {
                entry
                    .count(LeftFindings::KEYS_WITH_FEATURES[idx])
                    .unwrap_or(left[idx])
            })),
        };
        entry.reject_unknown_keys();
        bug
    };
    let watch = Watch {
        function: table.required("function").value,
        file: table.required("file").value,
        change: table.required("change").value,
        code: table.optional("code").unwrap_or_default(),
        fails: table.flag("fails") != Some(false),
        old_digest: table.optional("old_digest"),
        new_digest: table.optional("new_digest"),
        old_shape: table.optional("old_shape"),
        n_fields: table.count("fields").unwrap_or(0),
        bugs: Vec::from_iter(table.tables("bug", "`[[watch.bug]]`").iter().map(bug)),
        diff,
        removed_lines: table
            .tables("removed", "`[[watch.removed]]`")
            .iter()
            .map(removed_line)
            .collect(),
        objects: Vec::from_iter(
            table
                .tables("object", "`[[watch.object]]`")
                .iter()
                .map(read_object),
        ),
        lookalikes: table.texts("lookalikes"),
        n_old_calls: table.count("old_calls").unwrap_or(0),
        n_old_functions: table.count("old_functions").unwrap_or(0),
    };
    if watch.old_digest.is_none() && watch.new_digest.is_none() && !table.has("diff") {
        let message = "`[[watch]]` needs `diff`, `old_digest` or `new_digest`";
        table.document.problem(table.line, message);
    }
    table.reject_unknown_keys();
    watch
}

fn read_object(entry: &Table<'_>) -> WatchedObject {
    let object = WatchedObject {
        name: entry.required("name").value,
        old: entry.texts("old"),
        new: entry.texts("new"),
        n_lost: entry.count("old_places").unwrap_or(0),
        n_gained: entry.count("new_places").unwrap_or(0),
        n_cures: entry.count("cures").unwrap_or(0),
        was_repeated: entry.flag("in_loop") == Some(true),
        was_locked: entry.flag("locked") == Some(true),
    };
    entry.reject_unknown_keys();
    object
}

pub(super) fn read_account(claim: &Table<'_>) -> Account {
    let mut old_lines = Vec::new();
    for part in claim.tables("old_code", "`[[claim.old_code]]`") {
        let file = part.required("file").value;
        let item = part.optional("function").unwrap_or_default();
        for line in part.tables("lines", "an entry of `lines`") {
            let number = line.count("line").and_then(|it| u32::try_from(it).ok());
            if number.is_none() {
                line.missing("line");
            }
            old_lines.push(ListedLine {
                file: file.clone(),
                item: item.clone(),
                number: number.unwrap_or_default(),
                text: line.optional("text").unwrap_or_default(),
                is_changed: line.flag("changed") == Some(true),
                held: line.texts("held"),
            });
            line.reject_unknown_keys();
        }
        part.reject_unknown_keys();
    }
    Account {
        kind: claim.optional("bug_kind"),
        bug: claim.optional("bug"),
        effect: claim.optional("effect"),
        old_lines,
        found_in: claim.optional("found_in"),
        fixed_in: claim.optional("fixed_in"),
        parting: claim.optional("parting"),
        is_incomplete: claim.flag("incomplete") == Some(true),
        gone: claim.texts("gone"),
    }
}

/// Parses the `[[undo]]` tables, and joins those that have one id.
pub(super) fn read_undos(root: &Table<'_>) -> BTreeMap<String, Undo> {
    let mut undos = BTreeMap::new();
    for table in root.tables("undo", "`[[undo]]`") {
        let (function, file) = (table.optional("function"), table.optional("file"));
        let id = match &function {
            Some(symbol) if !table.has("id") => symbol.clone(),
            _ => table.required("id").value,
        };
        let commit = table.optional("from_commit");
        let undo = undos
            .entry(id)
            .or_insert_with_key(|id| Undo::new(id, commit.as_deref(), Vec::new()));
        let code = match ["diff", "code", "helper"].map(|key| table.optional(key)) {
            [Some(diff), None, None] if function.is_some() || file.is_some() => {
                Diff::parse(&diff).map(OldCode::Diff).map_err(|why| format!("the diff {why}"))
            }
            [None, Some(code), None] if function.is_some() => Ok(OldCode::Function(code.replace('\r', ""))),
            [None, None, Some(code)] if function.is_some() => Ok(OldCode::Helper(code.replace('\r', ""))),
            _ => Err("`[[undo]]` needs `function` and one of `diff`, `code` and `helper`, or `file` and `diff`".to_owned()),
        };
        match code {
            Ok(code) => undo.edits.push(UndoEdit {
                function,
                file,
                code,
            }),
            Err(why) => table.document.problem(table.line, why),
        }
        table.reject_unknown_keys();
    }
    undos
}

/// Parses a control that has the key `undo`.
pub(super) fn read_undo_control(table: &Table<'_>, undos: &BTreeMap<String, Undo>) -> Undo {
    let id = table.required("undo");
    let mut undo = undos.get(&id.value).cloned().unwrap_or_else(|| {
        table
            .document
            .problem(id.line, format!("no `[[undo]]` is called `{}`", id.value));
        Undo::new(&id.value, None, Vec::new())
    });
    undo.pieces = match table.has("pieces") || !undo.edits_functions() {
        true => table.texts("pieces"),
        false => vec![id.value],
    };
    undo
}
