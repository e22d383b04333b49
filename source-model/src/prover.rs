//! The prover, which computes everything that code may run and everything that it definitely can
//! run. `docs/doubts.md` has the rules.
//!
//! Summaries follow only resolved calls, which suits a lint but cannot prove that something never
//! happens. The prover lowers functions again with a trace, and also follows every call that the
//! types allow. A path that it cannot follow becomes a doubt.

mod calls;
mod candidates;
mod escapes;
mod events;
mod identity;
mod leads;
mod live;
mod lowered;
mod nodes;
mod search;
mod unread;
mod values;
mod waits;

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::cfg::CfgExpr;
use crate::facts::PointKind;
use crate::index::{Index, position};
use crate::ir::Name;
use crate::locks::Acquisition;
use crate::sources::in_pool;
use crate::span::Span;
use crate::threads::processes::Processes;
use crate::types::FnId;
use crate::workspace::{Function, Workspace};
use leads::{Event, Node};
pub use live::LiveCall;
use lowered::Lowered;
use unread::Unread;

/// Answers queries about what the code of one workspace can and cannot reach. Lowered functions are
/// cached between queries.
pub struct Prover<'w> {
    workspace: &'w Workspace,
    index: Index,
    processes: Processes,
    unread: OnceCell<Unread>,
    /// The functions of the workspace and the library models, by unqualified name.
    by_name: HashMap<Name, Vec<FnId>>,
    /// The function that contains each acquisition.
    acquired_in: HashMap<Span, FnId>,
    lowered: RefCell<HashMap<FnId, Rc<Lowered>>>,
    events: RefCell<HashMap<Node, Rc<[Event]>>>,
}

/// A reachability query: can any of the given functions reach a goal?
#[derive(Clone, Copy)]
pub struct Question<'a> {
    /// The functions from which the search starts.
    pub functions: &'a [&'a Function],
    /// If set, only code that the functions or their callees run while holding this acquisition's
    /// lock is searched.
    pub under: Option<&'a Acquisition>,
    /// The event that must not happen.
    pub goal: Goal<'a>,
    /// Returns `true` for a step that the user vouches for. Such a step is not followed.
    pub is_assumed: &'a dyn Fn(&Subject) -> bool,
}

/// The event that a reachability query searches for.
#[derive(Clone, Copy)]
pub enum Goal<'a> {
    /// A wait for the lock of this acquisition.
    Lock(&'a Acquisition),
    /// A wait for the lock of this acquisition, unless the held guard permits it, as for a reader
    /// of a map or a re-entrant lock.
    Reentry(&'a Acquisition),
    /// A wait for any lock, on a call path that is missing from the lock graph.
    HiddenOrder,
    /// A call that matches the predicate.
    Call(&'a dyn Fn(&Subject) -> bool),
    /// A matching call under a guard that the queried functions acquire themselves, not one that a
    /// callee acquires.
    CallUnderOwnGuard(&'a dyn Fn(&Subject) -> bool),
    /// A matching call, including calls in the tasks that are spawned along the path.
    CallInAnyTask(&'a dyn Fn(&Subject) -> bool),
    /// An await point, or a wait for another task.
    Suspension,
    /// A future that the functions create and may never poll.
    LostFuture,
    /// A guard that the functions may drop immediately after acquiring it.
    LostGuard,
    /// Code in the queried functions that was not analysed.
    Unread,
}

/// The result of a reachability query. If there are no doubts, the goal is unreachable.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// The call paths on which the goal may be reached, shortest first.
    pub doubts: Vec<Doubt>,
    /// `true` if one of the doubts ends at an acquisition of exactly the goal's lock class.
    pub reaches_lock: bool,
    /// The paths of all functions that were searched.
    pub followed: BTreeSet<Name>,
    /// The code along the search that was skipped because its `cfg` predicate is false, whether or
    /// not the user vouches for it.
    pub left_out: Vec<DoubtStep>,
}

/// A call path that may lead to the goal.
#[derive(Clone, Debug)]
pub struct Doubt {
    /// The reason, as a lower-case sentence fragment about the last step.
    pub message: String,
    /// The steps from the queried function to where the path ends or cannot be followed. Never
    /// empty.
    pub steps: Vec<DoubtStep>,
    /// The step that the user can vouch for to dismiss this doubt while assuming little else.
    pub to_vouch_for: Subject,
}

/// A step of a doubt: a call, or code that was not analysed.
#[derive(Clone, Debug)]
pub struct DoubtStep {
    /// The step's source location.
    pub span: Span,
    /// The path of the enclosing function or static.
    pub item: Name,
    /// The name by which the user can vouch for the step.
    pub subject: Subject,
}

/// The name of a step.
#[derive(Clone, Debug, PartialEq)]
pub enum Subject {
    /// A callee, a macro with its `!`, a variable or field, or a keyword such as `loop`.
    Call {
        /// The name as written in the source.
        name: Name,
        /// The callee's path, where that is known.
        path: Option<Name>,
    },
    /// Code that is only compiled in other configurations.
    Cfg {
        /// The name of the crate that contains the code.
        krate: Name,
        /// The `cfg` predicate that enables the code.
        predicate: CfgExpr,
    },
}

impl<'w> Prover<'w> {
    /// Creates a prover by indexing the workspace's definitions again. Functions are lowered when a
    /// query first reaches them.
    #[must_use]
    pub fn of(workspace: &'w Workspace) -> Prover<'w> {
        let (index, unread) = (
            in_pool(|| Index::build(&workspace.sources)),
            OnceCell::new(),
        );

        let mut by_name: HashMap<Name, Vec<FnId>> = HashMap::default();
        for (at, data) in index.fns.iter().enumerate() {
            by_name
                .entry(data.name)
                .or_default()
                .push(FnId(position(at)));
        }

        let mut acquired_in = HashMap::default();
        for body in workspace.bodies() {
            let acquired = body
                .points
                .iter()
                .filter(|point| matches!(point.kind, PointKind::Acquire(_)));
            acquired_in.extend(acquired.map(|point| (point.span, FnId(body.id.function))));
        }

        Prover {
            processes: Processes::of(&workspace.sources.project.packages),
            workspace,
            index,
            unread,
            by_name,
            acquired_in,
            lowered: RefCell::default(),
            events: RefCell::default(),
        }
    }

    /// Answers a query by searching all code that its functions may run.
    #[must_use]
    pub fn answer(&self, question: Question<'_>) -> Answer {
        search::answer(self, question)
    }

    /// Returns one acquisition of each lock that the functions or their callees hold.
    #[must_use]
    pub fn guards_within(&self, functions: &[&Function]) -> Vec<Arc<Acquisition>> {
        search::guards_within(self, functions)
    }

    /// Returns the paths of all functions called `name` in the workspace and the library models.
    pub fn paths_named(&self, name: &str) -> impl Iterator<Item = Name> {
        self.named(Name::new(name))
            .map(|function| self.index.fn_data(function).path)
    }

    fn named(&self, name: Name) -> impl Iterator<Item = FnId> {
        self.by_name.get(&name).into_iter().flatten().copied()
    }
}

impl Workspace {
    /// Returns `true` if a `cfg` predicate holds for the crate called `krate`.
    #[must_use]
    pub fn is_on(&self, krate: Name, predicate: &CfgExpr) -> bool {
        self.sources
            .crates
            .iter()
            .any(|source| source.name == krate && source.cfg.matches(predicate))
    }

    /// Returns the default features that are disabled in this run, each with its package.
    pub fn default_features_off(&self) -> impl Iterator<Item = (&str, &str)> {
        self.sources.project.packages.iter().flat_map(|package| {
            let off = package.default_features.difference(&package.features);
            off.map(|feature| (package.name.as_str(), feature.as_str()))
        })
    }

    /// Returns the user-written library models.
    #[must_use]
    pub fn user_models(&self) -> &[crate::UserModel] {
        &self.sources.models
    }
}
