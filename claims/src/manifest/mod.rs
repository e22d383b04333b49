//! The `audit.toml` manifest: a target and the claims about it. Code is referenced by symbol, never
//! by line.

pub(crate) mod diff;
mod event_name;
mod event_rule;
mod method;
mod read;
mod read_method;
pub(crate) mod subject;
mod table;
mod terms;
mod undo;
mod verdict_kind;

use std::fmt;

pub use diff::Diff;
pub(crate) use event_name::{EventName, ON};
pub use event_rule::{Bound, EventRule, Qualifier, QualifierKey};
pub use method::{
    Method, ModelCheck, OrderRule, Restoration, RestoredBug, SearchOptions, TestCheck,
};
pub use terms::{
    Account, AlikeLines, FixOutline, Leads, LeftFindings, PublicFunction, RemovedLine, Terms,
    Unguarded, Watch, WatchedBug, WatchedObject, parse_with_terms,
};
pub use undo::{OldCode, Undo, UndoEdit};
pub use verdict_kind::VerdictKind;

/// A parsed `audit.toml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Manifest {
    /// The manifest's path, as the caller passed it.
    pub file: String,
    /// SHA-256 of the manifest's text.
    pub digest: String,
    /// The code base to audit.
    pub target: Target,
    /// The builds of the target in which each claim must hold. The build from `[target]` comes
    /// first.
    pub builds: Vec<Build>,
    /// The claims, in the order of the manifest. Only one that watches edits may have none.
    pub claims: Vec<Claim>,
    /// The text that introduces the report.
    pub preface: Preface,
    /// The assumptions that apply to every claim. Each claim's own list contains them too.
    pub assumes: Vec<Assume>,
}

/// The author's introduction to an audit, from `[audit]`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preface {
    /// The audit's subject, in a few words.
    pub title: Option<String>,
    /// The background that a reader needs.
    pub about: Option<String>,
    /// Statements that the audit leaves out, each with its reason.
    pub not_claimed: Vec<String>,
}

impl Manifest {
    /// Parses a manifest. `file` is the name shown in errors. The keys `strict` and `[fix]` are
    /// checked, but only the `audit` command acts on them.
    pub fn parse(file: &str, text: &str) -> Result<Manifest, ManifestError> {
        read::manifest(file, text).map(|(manifest, _)| manifest)
    }

    /// Reads the patch of each control that has one. `read` receives the path as the manifest
    /// states it.
    ///
    /// # Errors
    /// `read` fails.
    pub fn read_patches<E>(
        &mut self,
        read: impl FnMut(&str) -> Result<String, E>,
    ) -> Result<(), E> {
        read_patches(&mut self.claims, read)
    }

    /// Returns `true` if a check builds and runs code of the target.
    #[must_use]
    pub fn executes(&self) -> bool {
        let mut methods = self.claims.iter().flat_map(|claim| &claim.methods);
        methods.any(Method::is_executed)
    }
}

pub(crate) fn read_patches<E>(
    claims: &mut [Claim],
    mut read: impl FnMut(&str) -> Result<String, E>,
) -> Result<(), E> {
    for bug in claims.iter_mut().flat_map(|claim| &mut claim.bugs) {
        if let Restoration::Patch { file, text } = &mut bug.by {
            *text = Some(read(file)?);
        }
    }
    Ok(())
}

/// The code base that an audit examines.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The location of the target's source.
    pub source: TargetSource,
    /// The enabled features.
    pub features: Vec<String>,
}

/// A set of features and cfgs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Build {
    /// The enabled features.
    pub features: Vec<String>,
    /// Configuration options, written as for `--cfg`.
    pub cfgs: Vec<String>,
    /// `true` if the default features are disabled.
    pub no_default_features: bool,
    /// The packages that are analysed, with those that they depend on. Empty means all.
    pub packages: Vec<String>,
    /// `true` if a test is built as by `cargo test --workspace`, and so with the features that other members turn on.
    pub builds_workspace: bool,
    /// `true` if all features are enabled.
    pub all_features: bool,
    /// The cargo profile, unless it is the default one.
    pub profile: Option<String>,
}

impl fmt::Display for Build {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.all_features {
            "all features"
        } else if self.no_default_features {
            "no default features"
        } else {
            "default features"
        })?;
        self.features
            .iter()
            .try_for_each(|feature| write!(f, ", feature `{feature}`"))?;
        if !self.packages.is_empty() {
            let packages = self.packages.join("`, `");
            write!(f, ", only `{packages}` with dependencies")?;
        }
        if self.builds_workspace {
            f.write_str(", tests built with all members")?;
        }
        if let Some(profile) = &self.profile {
            write!(f, ", profile `{profile}`")?;
        }
        self.cfgs
            .iter()
            .try_for_each(|cfg| write!(f, ", cfg `{cfg}`"))
    }
}

/// An assumption that a person vouches for, so that checks need not verify it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Assume {
    /// The line in the manifest.
    pub line: usize,
    /// The call or `cfg` predicate that the assumption covers.
    pub about: Assumed,
    /// The justification, for a reviewer to verify.
    pub reason: String,
}

/// The subject of an assumption.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Assumed {
    /// Calls whose path ends in this suffix do nothing that affects the claim. `CALL in FUNCTION`
    /// covers only the calls in that function.
    Call(String),
    /// Builds in which this predicate holds are excluded from the claim.
    Cfg(String),
}

impl fmt::Display for Assumed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Assumed::Call(call) => write!(f, "call = \"{call}\""),
            Assumed::Cfg(predicate) => write!(f, "cfg = '{predicate}'"),
        }
    }
}

/// The location of a target's source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum TargetSource {
    /// A directory, relative to the manifest.
    Path(String),
    /// A commit of a repository. The caller supplies a local clone.
    Commit {
        /// The repository's address.
        repository: String,
        /// The commit.
        commit: String,
    },
}

/// A statement about the audited code. Its checks decide it, and its controls put the bug back to
/// show that the checks can fail.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claim {
    /// Stable name; unique in the manifest.
    pub id: String,
    /// The statement, in one sentence.
    pub title: String,
    /// The symptom that users saw when the claim did not hold.
    pub symptom: Option<String>,
    /// The cause of the bug that the claim rules out.
    pub root_cause: Option<String>,
    /// The source of the claim: an issue, pull request, release or document.
    pub origin: Option<String>,
    /// Free-form notes.
    pub notes: Option<String>,
    /// Additional functions for the report to show.
    pub scope: Vec<Symbol>,
    /// The checks that decide the claim. There is at least one.
    pub checks: Vec<Check>,
    /// The controls: source edits that put the bug back, so that the checks must fail.
    pub controls: Vec<Control>,
    /// The assumptions that a person vouches for.
    pub assumes: Vec<Assume>,
    /// The way in which the bug was fixed.
    pub fix: Option<String>,
    /// The part of the title that the checks do not show, in the author's words.
    pub limits: Option<String>,
    /// The method of each check, in the order of `checks`.
    pub methods: Vec<Method>,
    /// The bug that each control puts back, in the order of `controls`.
    pub bugs: Vec<RestoredBug>,
    /// A person's decision to accept a verdict other than VERIFIED.
    pub overridden: Option<Override>,
}

impl Claim {
    /// Creates a claim without checks.
    pub(crate) fn titled(id: &str, title: &str) -> Claim {
        Claim {
            id: id.to_owned(),
            title: title.to_owned(),
            symptom: None,
            root_cause: None,
            origin: None,
            notes: None,
            scope: Vec::new(),
            checks: Vec::new(),
            controls: Vec::new(),
            assumes: Vec::new(),
            fix: None,
            limits: None,
            methods: Vec::new(),
            bugs: Vec::new(),
            overridden: None,
        }
    }
}

/// A person's decision to accept a verdict for a limited time. It changes the exit code, and never
/// the verdict.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Override {
    /// The accepted verdict, as reports print it.
    pub accepts: String,
    /// The person who decided.
    pub by: String,
    /// The justification.
    pub reason: String,
    /// The last day on which the override applies, as `YYYY-MM-DD`.
    pub until: String,
}

/// A function of the target, or a pattern with the number of functions that it must match.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Symbol {
    /// `crate::a::B::c`, `crate_name::a::B::c` or `B::c`; `*` stands for one segment.
    pub pattern: String,
    /// The number of functions that the pattern must match.
    pub matches: usize,
}

/// One check of a claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    /// The line in the manifest.
    pub line: usize,
    /// The kind of check, with its arguments.
    pub kind: CheckKind,
}

/// The kinds of checks, each with its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CheckKind {
    /// No finding of a lint lies within a function.
    LintAbsent {
        /// Id of the lint.
        lint: String,
        /// The function.
        within: Symbol,
    },
    /// A function never waits for a lock class while it holds a guard of it, directly or through
    /// calls.
    LockNotAcquiredWhile {
        /// The lock class.
        lock: String,
        /// The function.
        within: Symbol,
    },
    /// No call chain from a function waits for a lock class.
    LockNotReachable {
        /// The lock class.
        lock: String,
        /// The function from which the call chains start.
        from: Symbol,
    },
    /// The function `within` never runs `call` while it holds `lock`, either directly or through
    /// other calls.
    CallAbsentUnderLock {
        /// Suffix of the callee's path.
        call: String,
        /// The lock class.
        lock: String,
        /// The function.
        within: Symbol,
    },
    /// A function calls a callee.
    CallPresent {
        /// Suffix of the callee's path.
        call: String,
        /// The function.
        within: Symbol,
    },
    /// A kind that has no variant here. [`Claim::methods`] has its arguments.
    Unsupported(String),
}

impl CheckKind {
    /// Returns the kind's name as written in the manifest.
    #[must_use]
    pub fn word(&self) -> &str {
        match self {
            CheckKind::LintAbsent { .. } => "lint-absent",
            CheckKind::LockNotAcquiredWhile { .. } => "lock-not-acquired-while",
            CheckKind::LockNotReachable { .. } => "lock-not-reachable",
            CheckKind::CallAbsentUnderLock { .. } => "call-absent-under-lock",
            CheckKind::CallPresent { .. } => "call-present",
            CheckKind::Unsupported(kind) => kind,
        }
    }

    /// Returns the function that the check examines, or `None` for an unsupported kind.
    #[must_use]
    pub fn symbol(&self) -> Option<&Symbol> {
        match self {
            CheckKind::LintAbsent { within, .. }
            | CheckKind::LockNotAcquiredWhile { within, .. }
            | CheckKind::CallAbsentUnderLock { within, .. }
            | CheckKind::CallPresent { within, .. } => Some(within),
            CheckKind::LockNotReachable { from, .. } => Some(from),
            CheckKind::Unsupported(_) => None,
        }
    }

    /// Returns the lock that the check names, if any.
    #[must_use]
    pub fn lock(&self) -> Option<&str> {
        match self {
            CheckKind::LockNotAcquiredWhile { lock, .. }
            | CheckKind::LockNotReachable { lock, .. }
            | CheckKind::CallAbsentUnderLock { lock, .. } => Some(lock),
            CheckKind::LintAbsent { .. }
            | CheckKind::CallPresent { .. }
            | CheckKind::Unsupported(_) => None,
        }
    }

    /// Returns `true` if the check passes by finding nothing. The only way to show that such a
    /// check can fail is to put the bug back.
    #[must_use]
    pub fn proves_absence(&self) -> bool {
        !matches!(
            self,
            CheckKind::CallPresent { .. } | CheckKind::Unsupported(_)
        )
    }
}

impl fmt::Display for CheckKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CheckKind::LintAbsent { lint, within } => {
                write!(f, "no finding of `{lint}` within `{}`", within.pattern)
            }
            CheckKind::LockNotAcquiredWhile { lock, within } => {
                write!(
                    f,
                    "`{}` does not acquire `{lock}` while it holds it",
                    within.pattern
                )
            }
            CheckKind::LockNotReachable { lock, from } => {
                write!(f, "no call chain from `{}` acquires `{lock}`", from.pattern)
            }
            CheckKind::CallAbsentUnderLock { call, lock, within } => {
                write!(
                    f,
                    "`{}` does not run `{call}` while it holds `{lock}`",
                    within.pattern
                )
            }
            CheckKind::CallPresent { call, within } => {
                write!(f, "`{}` calls `{call}`", within.pattern)
            }
            CheckKind::Unsupported(kind) => write!(f, "a check of kind `{kind}`"),
        }
    }
}

/// A source change that restores the bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Control {
    /// The line in the manifest.
    pub line: usize,
    /// A description of the bug that the control restores.
    pub title: Option<String>,
    /// The edits. Empty if [`Claim::bugs`] puts the bug back in another way.
    pub edits: Vec<ControlEdit>,
    /// Indices in `Claim::checks` of the checks that must fail. If empty, any one check must fail.
    pub checks: Vec<usize>,
}

/// An edit of the functions that a symbol matches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ControlEdit {
    /// The function, or a pattern of functions.
    pub symbol: String,
    /// The change to apply.
    pub change: Change,
    /// The number of places that the edit must change, across all matched functions.
    pub matches: usize,
}

/// A textual change to a function's body.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// Replaces `pattern` with `with`.
    Replace {
        /// The code to replace.
        pattern: String,
        /// The replacement code.
        with: String,
    },
    /// Inserts `with` before `pattern`.
    InsertBefore {
        /// The code before which to insert.
        pattern: String,
        /// The code to insert.
        with: String,
    },
    /// Inserts `with` after `pattern`.
    InsertAfter {
        /// The code after which to insert.
        pattern: String,
        /// The code to insert.
        with: String,
    },
    /// Inserts the text at the start of the body.
    InsertAtStart(String),
    /// Inserts the text at the end of the body.
    InsertAtEnd(String),
}

impl Change {
    /// Returns the manifest key, the pattern and the new text, if the change is located by a
    /// pattern.
    pub(crate) fn anchor(&self) -> Option<(&'static str, &str, &str)> {
        match self {
            Change::Replace { pattern, with } => Some(("replace", pattern, with)),
            Change::InsertBefore { pattern, with } => Some(("insert_before", pattern, with)),
            Change::InsertAfter { pattern, with } => Some(("insert_after", pattern, with)),
            Change::InsertAtStart(_) | Change::InsertAtEnd(_) => None,
        }
    }
}

/// An error at one line of a manifest.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Problem {
    /// 1-based line.
    pub line: usize,
    /// A description of the error, as a lower-case fragment.
    pub message: String,
}

/// The error for an invalid manifest, listing all its problems.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub struct ManifestError {
    /// The manifest's path, as the caller passed it.
    pub file: String,
    /// The problems, sorted by line. There is at least one.
    pub problems: Vec<Problem>,
}

impl fmt::Display for ManifestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (idx, problem) in self.problems.iter().enumerate() {
            let newline = if idx == 0 { "" } else { "\n" };
            write!(
                f,
                "{newline}{}:{}: {}",
                self.file, problem.line, problem.message
            )?;
        }
        Ok(())
    }
}
