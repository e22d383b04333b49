//! The baseline of known findings, with one entry per source location, and its file format.
//!
//! Findings are compared before they are merged by cause, so that fixing one location does not make
//! another look new.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use interlock_source::{Function, Span, Workspace};

use crate::driver::run::fingerprint;
use crate::findings::finding::Finding;
use crate::findings::identity::{functions, holders, identity};
use crate::findings::step::Step;
use crate::{Level, normalised_id};

const HEADER: &str = "# cargo-interlock baseline ";
const FORMAT: &str = "1";

/// Known findings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Baseline {
    /// The version of the tool that created the baseline.
    pub version: String,
    /// One entry per reported source location.
    pub entries: Vec<BaselineEntry>,
    /// The paths of all functions and locks in the workspace. Empty in a baseline parsed from a
    /// file.
    declared: BTreeSet<String>,
}

/// One source location of a finding, identified without a line number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BaselineEntry {
    /// The fingerprint of the finding before it is merged with others of the same cause.
    pub fingerprint: String,
    /// The id of the lint.
    pub lint: String,
    /// The level of the finding.
    pub level: Level,
    /// The functions that hold and acquire the locks. For a lock cycle, a function appears once for
    /// each of its locations in the cycle.
    pub functions: Vec<String>,
    /// The locks involved or, for a finding without locks, the name that it is about.
    pub subjects: Vec<String>,
    /// Digests of the bodies of `functions`. Empty in an entry parsed from a file.
    bodies: Vec<String>,
    /// The source line of the primary location. Empty in an entry parsed from a file.
    line: String,
}

/// An error from parsing a baseline file.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BaselineError {
    /// The line with this number is a merge conflict marker.
    #[error(
        "line {0} is a mark of a merge conflict: remove the marks and keep the lines of both sides"
    )]
    Conflict(usize),
    /// The header is missing.
    #[error("it lacks the line `{HEADER}{FORMAT}`, so it is no baseline")]
    NoHeader,
    /// The file has another format, written by a different version of the tool.
    #[error(
        "it has format {0}, and this version reads format {FORMAT}: install the version that wrote it"
    )]
    Format(String),
    /// The line with this number is not a valid entry.
    #[error("line {0} is not `FINGERPRINT LINT LEVEL FUNCTIONS SUBJECTS`")]
    Entry(usize),
}

/// A predicate that decides if an old entry matches a new one.
type EntryMatcher<'a> = dyn Fn(&BaselineEntry, &BaselineEntry) -> bool + 'a;

/// A text that all entries share which may match each other.
type EntryKey = fn(&BaselineEntry) -> Option<&str>;

impl Baseline {
    /// Creates a baseline with one entry per finding of [`crate::run_by_place`], in the same order.
    #[doc(hidden)]
    #[must_use]
    pub fn of_findings(workspace: &Workspace, findings: &[Finding]) -> Baseline {
        let by_path: BTreeMap<&str, &Function> = workspace
            .functions()
            .iter()
            .map(|function| (function.path.as_str(), function))
            .collect();
        let digest = |item: &str| {
            let function = by_path.get(item)?;
            let tokens = workspace.digest_text(Span {
                range: function.body_range?,
                ..function.span
            });
            Some(fingerprint(&mut BTreeMap::new(), &tokens))
        };
        let all: BTreeSet<&str> = findings.iter().flat_map(functions).collect();
        let bodies: BTreeMap<&str, String> = all
            .into_iter()
            .filter_map(|item| Some((item, digest(item)?)))
            .collect();

        let mut seen = BTreeMap::new();
        let entry = |finding: &Finding| BaselineEntry {
            fingerprint: fingerprint(&mut seen, &identity(workspace, finding)),
            lint: finding.lint.id.to_owned(),
            level: finding.level,
            functions: functions(finding).into_iter().map(escape_name).collect(),
            subjects: match finding.locks.as_slice() {
                [] => finding
                    .subject
                    .as_deref()
                    .map(escape_name)
                    .into_iter()
                    .filter(|name| !name.is_empty())
                    .collect(),
                locks => locks.iter().map(|lock| escape_name(lock)).collect(),
            },
            line: line_of(workspace, finding.primary.span).trim().to_owned(),
            bodies: functions(finding)
                .into_iter()
                .filter_map(|item| bodies.get(item).cloned())
                .collect(),
        };

        let locks = workspace
            .lock_classes()
            .into_iter()
            .map(|class| escape_name(&class.to_string()));
        let declared = by_path
            .keys()
            .copied()
            .map(escape_name)
            .chain(locks)
            .collect();
        Baseline {
            version: env!("CARGO_PKG_VERSION").to_owned(),
            entries: findings.iter().map(entry).collect(),
            declared,
        }
    }

    /// Parses the format that `Display` writes, ignoring line order, whitespace and duplicate
    /// lines.
    ///
    /// # Errors
    /// Fails at the first invalid line.
    pub fn parse(text: &str) -> Result<Baseline, BaselineError> {
        let lines = || {
            (1..)
                .zip(text.lines().map(str::trim))
                .filter(|(_, line)| !line.is_empty())
        };
        let is_mark = |line: &str| {
            ["<<<<<<<", "=======", ">>>>>>>", "|||||||"]
                .iter()
                .any(|mark| line.starts_with(mark))
        };
        if let Some((number, _)) = lines().find(|(_, line)| is_mark(line)) {
            return Err(BaselineError::Conflict(number));
        }

        let header = lines()
            .find_map(|(_, line)| Some(line.to_lowercase().strip_prefix(HEADER)?.to_owned()));
        let header = header.ok_or(BaselineError::NoHeader)?;
        let (format, version) = header
            .split_once(", written by ")
            .unwrap_or((&header, "an unknown version"));
        if format != FORMAT {
            return Err(BaselineError::Format(format.to_owned()));
        }

        let entries = lines().filter(|(_, line)| !line.starts_with('#'));
        let entries = entries
            .map(|(number, line)| BaselineEntry::parse(line).ok_or(BaselineError::Entry(number)));
        let entries: BTreeSet<BaselineEntry> = entries.collect::<Result<_, _>>()?;
        Ok(Baseline {
            version: version.to_owned(),
            entries: entries.into_iter().collect(),
            declared: BTreeSet::new(),
        })
    }

    /// Returns, for each entry of `later`, the index of the matching entry in this baseline, if
    /// any.
    ///
    /// Entries match by their functions and subjects, even if a file was moved or a lock renamed.
    /// The source line or the fingerprint breaks ties. Renamed functions match by the digest of
    /// their bodies. An old entry matches only once. The exception is a lock cycle, because a
    /// partial fix can split it into several cycles.
    #[must_use]
    pub fn positions_of(&self, later: &Baseline) -> Vec<Option<usize>> {
        let is_removed = |old: &str| !later.declared.contains(old);
        let is_same = |old: &str, new: &str| {
            old == new || (without_modules(old) == without_modules(new) && is_removed(old))
        };
        let has_names = |old: &BaselineEntry, new: &BaselineEntry| {
            old.covers(&old.functions, &new.functions, &is_same)
                && old.covers(&old.subjects, &new.subjects, &|old, new| {
                    old == new || (is_removed(old) && !is_removed(new)) || is_same(old, new)
                })
        };
        let tests: [&EntryMatcher<'_>; 4] = [
            &|old, new| old.line == new.line && has_names(old, new),
            &|old, new| {
                old.fingerprint == new.fingerprint && old.functions.len() >= new.functions.len()
            },
            &|old, new| !old.functions.is_empty() && has_names(old, new),
            &|old, new| {
                old.functions.iter().any(|function| is_removed(function))
                    && !old.bodies.is_empty()
                    && old.covers(&old.bodies, &new.bodies, &str::eq)
            },
        ];

        // Entries that pass a test have equal keys, so that no entry is compared with all others.
        let by_name: EntryKey = |entry| entry.least(&entry.functions);
        let keys: [EntryKey; 4] = [
            by_name,
            |entry| Some(&entry.fingerprint),
            by_name,
            |entry| entry.least(&entry.bodies),
        ];
        // A note, which a new baseline lacks, must not take the entry of a graver finding beside
        // it.
        let mut open = Vec::from_iter(0..later.entries.len());
        open.sort_by_key(|at| later.entries[*at].level == Level::Note);

        let mut free = BTreeSet::from_iter(0..self.entries.len());
        let mut found = vec![None; later.entries.len()];
        for (is_like, key) in tests.into_iter().zip(keys) {
            let mut candidates: BTreeMap<_, BTreeSet<usize>> = BTreeMap::new();
            for at in &free {
                let old = &self.entries[*at];
                candidates
                    .entry((&old.lint, key(old)))
                    .or_default()
                    .insert(*at);
            }
            open.retain(|new| {
                let entry = &later.entries[*new];
                let own = candidates.entry((&entry.lint, key(entry))).or_default();
                found[*new] = own
                    .iter()
                    .copied()
                    .find(|at| is_like(&self.entries[*at], entry));
                if let Some(at) = found[*new].filter(|_| !entry.is_cycle()) {
                    own.remove(&at);
                    free.remove(&at);
                }
                found[*new].is_none()
            });
        }
        found
    }

    /// Returns `true` if every function of `entry` exists in the workspace that this baseline was
    /// created from.
    #[must_use]
    pub fn has_functions_of(&self, entry: &BaselineEntry) -> bool {
        entry
            .functions
            .iter()
            .all(|function| self.declared.contains(function))
    }

    /// Returns `true` if the workspace that this baseline was created from has the function or
    /// lock.
    pub(crate) fn declares(&self, path: &str) -> bool {
        self.declared.contains(path)
    }

    /// Returns `true` if the given earlier lock cycle is part of a cycle in this baseline.
    #[must_use]
    pub fn has_cycle(&self, ring: &BaselineEntry) -> bool {
        ring.is_cycle()
            && self.entries.iter().any(|entry| {
                entry.is_cycle() && entry.covers(&entry.subjects, &ring.subjects, &str::eq)
            })
    }

    /// If `finding` is a known lock cycle that has grown, moves its primary location to the first
    /// new function and lists the new functions in its message.
    #[doc(hidden)]
    pub fn point_to_new_holders(&self, finding: &mut Finding) {
        let is_part = |entry: &&BaselineEntry| {
            entry.is_cycle()
                && finding
                    .locks
                    .iter()
                    .any(|lock| entry.subjects.contains(&escape_name(lock)))
        };
        let known: Vec<&String> = self
            .entries
            .iter()
            .filter(is_part)
            .flat_map(|entry| &entry.functions)
            .collect();
        let new: Vec<&Step> = holders(finding)
            .filter(|step| !known.contains(&&escape_name(step.item())))
            .collect();
        let Some(first) = new.first().filter(|_| !known.is_empty()) else {
            return;
        };

        let names: BTreeSet<&str> = new.iter().map(|step| step.item()).collect();
        let message = format!(
            "{}; functions that are new in this cycle or a connected one: `{}`",
            finding.message,
            Vec::from_iter(names).join("`, `")
        );
        (finding.primary, finding.message) = (first.place.clone(), message);
    }
}

impl BaselineEntry {
    fn parse(line: &str) -> Option<BaselineEntry> {
        let [fingerprint, lint, level, functions, subjects] =
            line.split_whitespace().collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let names = |list: &str| {
            list.split(',')
                .filter(|name| !matches!(*name, "" | "-"))
                .map(str::to_owned)
                .collect()
        };
        (fingerprint.len() == 32 && fingerprint.bytes().all(|byte| byte.is_ascii_hexdigit()))
            .then_some(BaselineEntry {
                fingerprint: fingerprint.to_lowercase(),
                lint: normalised_id(lint),
                level: Level::from_name(level)?,
                functions: names(functions),
                subjects: names(subjects),
                bodies: Vec::new(),
                line: String::new(),
            })
    }

    /// Returns the first of `names` in the alphabet, without modules. A cycle has none, because it
    /// also matches with fewer names.
    fn least<'a>(&self, names: &'a [String]) -> Option<&'a str> {
        names
            .iter()
            .map(|name| without_modules(name))
            .min()
            .filter(|_| !self.is_cycle())
    }

    pub(crate) fn is_cycle(&self) -> bool {
        self.lint == crate::rules::lock_order_inversion::LINT.id
    }

    /// Returns `true` if each name in `new` matches a distinct name in `old`. Only a lock cycle may
    /// leave old names unmatched.
    fn covers(&self, old: &[String], new: &[String], is_same: &dyn Fn(&str, &str) -> bool) -> bool {
        let mut left: Vec<&String> = old.iter().collect();
        let take = |name: &String| {
            let at = left
                .iter()
                .position(|other| *other == name)
                .or_else(|| left.iter().position(|other| is_same(other, name)));
            at.map(|at| left.swap_remove(at)).is_some()
        };
        (self.is_cycle() || old.len() == new.len()) && new.iter().all(take)
    }
}

impl fmt::Display for Baseline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}{FORMAT}, written by {}", self.version)?;
        let list = |names: &[String]| {
            if names.is_empty() {
                "-".to_owned()
            } else {
                names.join(",")
            }
        };

        for BaselineEntry {
            fingerprint,
            lint,
            level,
            functions,
            subjects,
            ..
        } in self.entries.iter().collect::<BTreeSet<_>>()
        {
            writeln!(
                f,
                "{fingerprint} {lint} {level} {} {}",
                list(functions),
                list(subjects)
            )?;
        }
        Ok(())
    }
}

fn line_of(workspace: &Workspace, span: Span) -> &str {
    let (file, mut range) = (workspace.file(span.file), span.range);
    range.start.column = 1;
    file.text()[file.bytes(range).start..]
        .lines()
        .next()
        .unwrap_or_default()
}

/// Strips the leading modules from a path, leaving everything from the first type on, or else the
/// last segment.
fn without_modules(path: &str) -> &str {
    match path.split_once("::") {
        Some((_, rest)) if !path.starts_with(char::is_uppercase) => without_modules(rest),
        _ => path,
    }
}

/// Replaces characters such as spaces and commas, which separate the fields of a baseline line,
/// with `_`.
fn escape_name(name: &str) -> String {
    name.replace(
        |c: char| !c.is_alphanumeric() && !"_:[]()<>#".contains(c),
        "_",
    )
}
