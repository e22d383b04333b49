//! The methods of checks, and the ways in which a control puts its bug back.

use std::fmt;

use interlock_model_runner::TestTarget;
use interlock_model_runner::internal::FaultKinds;

use super::{CheckKind, EventRule, Symbol};
use crate::Undo;

/// The way in which a check is decided, with its arguments.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Method {
    /// A static check of the locks or calls of a function.
    Function(CheckKind),
    /// Events happen in a given order on all paths through a function.
    Order {
        /// The function.
        within: Symbol,
        /// The order.
        order: OrderRule,
    },
    /// The lock-order graph has no cycle.
    GraphAcyclic {
        /// The crate or module whose functions are examined, or `None` for the whole workspace.
        module: Option<String>,
    },
    /// A function never waits for one lock while it holds another.
    AcquiredBefore {
        /// The lock class that comes first.
        first: String,
        /// The lock class that comes second.
        second: String,
        /// The function.
        within: Symbol,
    },
    /// No finding of a lint about one lock class lies within a function.
    LintAbsentFor {
        /// Id of the lint.
        lint: String,
        /// The lock class.
        lock: String,
        /// The function.
        within: Symbol,
    },
    /// A static check that accepts the doubts which the manifest records, and no others. With such
    /// a doubt, the claim is GUARDED instead of VERIFIED.
    Guarded {
        /// The check.
        check: Box<Method>,
        /// The recorded doubts.
        doubts: Vec<String>,
    },
    /// A model holds in every schedule of its search.
    Model(ModelCheck),
    /// A test passes.
    Test(TestCheck),
    /// A test passes in every schedule that the overlay tries.
    OverlaidTest(TestCheck),
    /// A check whose keys are missing or unknown. It is never run.
    Incomplete {
        /// The kind as written.
        kind: String,
        /// The problems with the keys.
        why: String,
    },
    /// A test passes in a recorded build, and its record supports no finding.
    RecordedTest(TestCheck),
    /// A function has some events, and lacks others.
    Events {
        /// The function.
        within: Symbol,
        /// The rules. There is at least one.
        rules: Vec<EventRule>,
    },
    /// A check with an unknown key or a value of the wrong type. It is never run.
    #[doc(hidden)]
    Malformed {
        /// The kind as written.
        kind: String,
        /// The problems with the keys.
        why: String,
    },
    /// A test passes under many schedules, in a search with options such as faults.
    #[doc(hidden)]
    ExploredTest(TestCheck, SearchOptions),
    /// No watched function has its old code. The audit adds this check itself, when it fails.
    #[doc(hidden)]
    Watches,
}

/// The options of a test's search.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct SearchOptions {
    /// The kinds of fault.
    pub kinds: FaultKinds,
    /// `true` if the test's assertions must hold after a fault too.
    pub is_tolerated: bool,
    /// The budget of executions, if not the default.
    pub executions: Option<u64>,
    /// The budget of steps, if not the default.
    pub steps: Option<u64>,
    /// The schedule that has failed with the bug, which is tried first.
    pub schedule: Option<String>,
    /// The number of executions that it took to find the bug. A pass needs at least as many.
    pub min_executions: Option<u64>,
    /// The file and the symbol of a function, for whose steps a draft runs only `schedule`.
    pub follows: Option<(String, String)>,
}

/// The order that a check of kind `order` requires.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderRule {
    /// The `[[order]]` with this id in the target's configuration.
    Declared(String),
    /// An order that the check states itself.
    Stated {
        /// The event that starts the obligation, or `None` for the function's entry.
        after: Option<String>,
        /// The events that must follow, in this order.
        require: Vec<String>,
        /// The event that they must precede, or `None` for the function's return.
        before: Option<String>,
    },
}

/// The model that a check runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelCheck {
    /// The model's name, as `cargo interlock model list` prints it.
    pub name: String,
    /// The package whose models are built, or `None` for all.
    pub package: Option<String>,
}

/// The test that a check runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct TestCheck {
    /// The test's full name, as `cargo test -- --list` prints it.
    pub name: String,
    /// The binaries to build.
    pub target: TestTarget,
}

/// The way in which a control puts its bug back.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Restoration {
    /// The control's edits are applied.
    Edits,
    /// A unified diff is applied to a copy of the target.
    Patch {
        /// The file's path, relative to the manifest.
        file: String,
        /// The file's content, once [`Manifest::read_patches`](crate::Manifest::read_patches) has
        /// read it.
        text: Option<String>,
    },
    /// A copy of the target is set back to an earlier commit.
    Commit {
        /// The git revision.
        revision: String,
        /// The files and directories to set back, relative to the target. Empty means all.
        files: Vec<String>,
    },
    /// A bug that the target keeps behind a run-time switch is switched on.
    Switch {
        /// The bug's name: a twin of a model, or the value of `variable`.
        bug: String,
        /// The environment variable that switches the bug on in a test.
        variable: Option<String>,
    },
    /// A copy of the target is set back to an earlier commit, but keeps today's test code. A hang
    /// of the test then counts as its failure.
    CommitWithTests {
        /// The git revision.
        revision: String,
    },
    /// Old code that the manifest keeps is put back. A hang of a test then counts as its failure.
    #[doc(hidden)]
    Undo(Undo),
}

/// The part of a control that [`Control`](super::Control) has no field for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RestoredBug {
    /// The way in which the bug is put back.
    pub by: Restoration,
    /// Text that the failure of a test must contain.
    pub symptom: Option<String>,
}

impl Method {
    /// Returns the kind's name as written in the manifest.
    #[must_use]
    pub fn word(&self) -> &str {
        match self {
            Method::Function(kind) => kind.word(),
            Method::Order { .. } => "order",
            Method::Events { .. } => "events",
            Method::GraphAcyclic { .. } => "graph-acyclic",
            Method::AcquiredBefore { .. } => "acquired-before",
            Method::LintAbsentFor { .. } => "lint-absent",
            Method::Guarded { check, .. } => check.word(),
            Method::Model(_) => "model",
            Method::Watches => "watch",
            Method::Test(_)
            | Method::OverlaidTest(_)
            | Method::RecordedTest(_)
            | Method::ExploredTest(..) => "test",
            Method::Incomplete { kind, .. } | Method::Malformed { kind, .. } => kind,
        }
    }

    /// Returns the function that the check examines, if it names one.
    #[must_use]
    pub fn symbol(&self) -> Option<&Symbol> {
        match self {
            Method::Function(kind) => kind.symbol(),
            Method::Order { within, .. }
            | Method::Events { within, .. }
            | Method::LintAbsentFor { within, .. }
            | Method::AcquiredBefore { within, .. } => Some(within),
            Method::Guarded { check, .. } => check.symbol(),
            _ => None,
        }
    }

    /// Returns the check without its recorded doubts.
    #[must_use]
    pub fn unguarded(&self) -> &Method {
        match self {
            Method::Guarded { check, .. } => check,
            other => other,
        }
    }

    /// Returns the kind by which [`Check`](super::Check) describes the method.
    pub(crate) fn kind(&self) -> CheckKind {
        match self.unguarded().clone() {
            Method::Function(kind) => kind,
            Method::LintAbsentFor { lint, within, .. } => CheckKind::LintAbsent { lint, within },
            other => CheckKind::Unsupported(other.word().to_owned()),
        }
    }

    /// Returns `true` if the check cannot run, because its keys are missing or wrong.
    #[must_use]
    pub fn is_incomplete(&self) -> bool {
        matches!(self, Method::Incomplete { .. } | Method::Malformed { .. })
    }

    /// Returns the functions, locks, events and other names among the check's arguments.
    pub(crate) fn names(&self) -> Vec<&str> {
        let mut names: Vec<&str> = match self {
            Method::Guarded { check, .. } => return check.names(),
            Method::Function(CheckKind::LintAbsent { lint, .. }) => vec![lint],
            Method::Function(CheckKind::CallAbsentUnderLock { call, lock, .. }) => vec![call, lock],
            Method::Function(CheckKind::CallPresent { call, .. }) => vec![call],
            Method::Function(kind) => Vec::from_iter(kind.lock()),
            Method::Order { order, .. } => order.names(),
            Method::Events { rules, .. } => rules.iter().flat_map(names_in_rule).collect(),
            Method::GraphAcyclic { module } => Vec::from_iter(module.as_deref()),
            Method::AcquiredBefore { first, second, .. } => vec![first, second],
            Method::LintAbsentFor { lint, lock, .. } => vec![lint, lock],
            Method::Model(model) => vec![&model.name],
            Method::Test(test)
            | Method::OverlaidTest(test)
            | Method::RecordedTest(test)
            | Method::ExploredTest(test, _) => {
                vec![&test.name]
            }
            Method::Incomplete { .. } | Method::Malformed { .. } | Method::Watches => Vec::new(),
        };
        names.extend(self.symbol().map(|symbol| symbol.pattern.as_str()));
        names
    }

    /// Returns `true` if the check builds and runs code of the target.
    #[must_use]
    pub fn is_executed(&self) -> bool {
        matches!(self, Method::Model(_)) || self.test().is_some()
    }

    /// Returns `true` if the check only keeps events in place. It shows that a fix is there, and not
    /// that the fix is enough.
    #[must_use]
    pub fn is_pin(&self) -> bool {
        matches!(
            self.unguarded(),
            Method::Events { .. }
                | Method::Order { .. }
                | Method::Function(CheckKind::CallPresent { .. })
        )
    }

    /// Returns the test that the check explores, with the options of its search.
    pub(crate) fn search(&self) -> Option<(&TestCheck, SearchOptions)> {
        match self {
            Method::OverlaidTest(test) => Some((test, SearchOptions::default())),
            Method::ExploredTest(test, options) => Some((test, options.clone())),
            _ => None,
        }
    }

    /// Returns the test that the check runs, in whichever build.
    #[must_use]
    pub fn test(&self) -> Option<&TestCheck> {
        match self {
            Method::Test(test)
            | Method::OverlaidTest(test)
            | Method::RecordedTest(test)
            | Method::ExploredTest(test, _) => Some(test),
            _ => None,
        }
    }

    pub(crate) fn test_mut(&mut self) -> Option<&mut TestCheck> {
        match self {
            Method::Test(test)
            | Method::OverlaidTest(test)
            | Method::RecordedTest(test)
            | Method::ExploredTest(test, _) => Some(test),
            _ => None,
        }
    }
}

impl TestCheck {
    /// Returns `true` if `name` is the test's path, or may be its full name under `test --explore`.
    pub(crate) fn is_called(&self, name: &str) -> bool {
        let (binary, path) = name.split_once("::").unwrap_or_default();
        let Some((package, target)) = binary.split_once('/') else {
            return name == self.name;
        };
        let target = target.strip_prefix("test/").unwrap_or(target);
        path == self.name
            && self
                .target
                .package
                .as_ref()
                .is_none_or(|own| own == package)
            && self.target.name.as_ref().is_none_or(|own| own == target)
    }
}

fn names_in_rule(rule: &EventRule) -> Vec<&str> {
    let mut names = vec![rule.event.as_str()];
    names.extend(
        rule.qualifiers
            .iter()
            .map(|qualifier| qualifier.value.as_str()),
    );
    names
}

impl OrderRule {
    fn names(&self) -> Vec<&str> {
        match self {
            OrderRule::Declared(id) => vec![id],
            OrderRule::Stated {
                after,
                require,
                before,
            } => {
                let events = after.iter().chain(require).chain(before);
                events.map(String::as_str).collect()
            }
        }
    }
}

impl Restoration {
    /// Returns the revision that a copy is set back to, and the files. No files means all.
    pub(crate) fn commit(&self) -> Option<(&str, &[String])> {
        match self {
            Restoration::Commit { revision, files } => Some((revision, files)),
            Restoration::CommitWithTests { revision } => Some((revision, &[])),
            _ => None,
        }
    }

    pub(crate) fn keeps_tests(&self) -> bool {
        matches!(
            self,
            Restoration::CommitWithTests { .. } | Restoration::Undo(_)
        )
    }

    /// Returns the old code, if the manifest keeps it.
    #[must_use]
    #[doc(hidden)]
    pub fn undo(&self) -> Option<&Undo> {
        match self {
            Restoration::Undo(undo) => Some(undo),
            _ => None,
        }
    }
}

impl fmt::Display for Method {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Method::Function(kind) => kind.fmt(f),
            Method::Order { within, order } => {
                write!(f, "on every path through `{}`, {order}", within.pattern)
            }
            Method::Events { within, rules } => {
                let rules = Vec::from_iter(rules.iter().map(ToString::to_string));
                write!(f, "`{}` has {}", within.pattern, rules.join("; "))
            }
            Method::GraphAcyclic { module: None } => {
                f.write_str("the lock-order graph has no cycle")
            }
            Method::GraphAcyclic { module: Some(path) } => write!(
                f,
                "no lock held in `{path}` is on a cycle of the lock-order graph"
            ),
            Method::AcquiredBefore {
                first,
                second,
                within,
            } => write!(
                f,
                "`{}` does not acquire `{first}` while it holds `{second}`",
                within.pattern
            ),
            Method::LintAbsentFor { lint, lock, within } => write!(
                f,
                "no finding of `{lint}` for `{lock}` within `{}`",
                within.pattern
            ),
            Method::Guarded { check, .. } => check.fmt(f),
            Method::Watches => f.write_str("no watched function has its old code"),
            Method::Model(model) => write!(f, "the model `{}` finds no failure", model.name),
            Method::Test(test) => write!(f, "the test `{}` passes", test.name),
            Method::OverlaidTest(test) => {
                write!(f, "the test `{}` passes under many schedules", test.name)
            }
            Method::ExploredTest(test, options) if options.kinds.is_empty() => {
                Method::OverlaidTest(test.clone()).fmt(f)
            }
            Method::ExploredTest(test, options) if options.is_tolerated => write!(
                f,
                "the test `{}` passes despite faults ({})",
                test.name, options.kinds
            ),
            Method::ExploredTest(test, options) => write!(
                f,
                "nothing in the test `{}` hangs or dies unnoticed after a fault ({})",
                test.name, options.kinds
            ),
            Method::RecordedTest(test) => write!(
                f,
                "a recorded run of the test `{}` has no finding",
                test.name
            ),
            Method::Incomplete { kind, .. } | Method::Malformed { kind, .. } => {
                write!(f, "a check of kind `{kind}`")
            }
        }
    }
}

impl fmt::Display for OrderRule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (after, require, before) = match self {
            OrderRule::Declared(id) => return write!(f, "the declared order `{id}` is kept"),
            OrderRule::Stated {
                after,
                require,
                before,
            } => (after, require.join("` and then `"), before),
        };
        match after {
            Some(after) => write!(f, "`{after}` is followed by `{require}`")?,
            None => write!(f, "`{require}` happens")?,
        }
        match before {
            Some(before) => write!(f, " before `{before}`"),
            None => f.write_str(" before the function returns"),
        }
    }
}
