//! The prover: all that code may run, and all that it surely can. `docs/doubts.md` has the rules.
//!
//! Summaries follow the calls that are resolved, which is right for a lint and proves no absence. The prover lowers
//! functions again, with a trace, and follows what types allow as well. A way that it cannot follow is a doubt.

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

/// Answers questions of absence and presence about one workspace, and keeps what it has read for the next one.
pub struct Prover<'w> {
    workspace: &'w Workspace,
    index: Index,
    processes: Processes,
    unread: OnceCell<Unread>,
    /// Functions of the workspace and of the models, by their bare names.
    by_name: HashMap<Name, Vec<FnId>>,
    /// The function in which each acquisition stands.
    acquired_in: HashMap<Span, FnId>,
    lowered: RefCell<HashMap<FnId, Rc<Lowered>>>,
    events: RefCell<HashMap<Node, Rc<[Event]>>>,
}

/// A question of absence: can some functions come to a goal?
#[derive(Clone, Copy)]
pub struct Question<'a> {
    /// The functions.
    pub functions: &'a [&'a Function],
    /// An acquisition of a lock: only what they or their callees run under a guard of that lock counts.
    pub under: Option<&'a Acquisition>,
    /// The thing that must not happen.
    pub goal: Goal<'a>,
    /// True for what somebody vouches for: it is not followed.
    pub is_assumed: &'a dyn Fn(&Subject) -> bool,
}

/// The thing that a question of absence is about.
#[derive(Clone, Copy)]
pub enum Goal<'a> {
    /// A wait for the lock of this acquisition.
    Lock(&'a Acquisition),
    /// The same, unless the guard that is held lets it pass: a reader of a map, a re-entrant lock.
    Reentry(&'a Acquisition),
    /// A wait for any lock, on a way that the lock graph lacks.
    HiddenOrder,
    /// A call that fits.
    Call(&'a dyn Fn(&Subject) -> bool),
    /// The same under a guard of the functions themselves, not one that a callee acquires.
    CallUnderOwnGuard(&'a dyn Fn(&Subject) -> bool),
    /// The same, also in the tasks that are started on the way.
    CallInAnyTask(&'a dyn Fn(&Subject) -> bool),
    /// An await point, or a wait for another task.
    Suspension,
    /// A future that the functions make and may never poll.
    LostFuture,
    /// A guard that the functions may drop where they acquire it.
    LostGuard,
    /// Nothing but code of the functions that was not read.
    Unread,
}

/// The answer to a question of absence. Without a doubt it is no.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// The ways on which the goal may be reached, the shortest first.
    pub doubts: Vec<Doubt>,
    /// One of them ends at an acquisition of the very lock class of the goal.
    pub reaches_lock: bool,
    /// Paths of all functions that were looked into.
    pub followed: BTreeSet<Name>,
    /// Code on the way that was not read as its predicate does not hold, vouched for or not.
    pub left_out: Vec<DoubtStep>,
}

/// A way that may lead to the goal.
#[derive(Clone, Debug)]
pub struct Doubt {
    /// The reason, as a lower-case fragment about the last step.
    pub message: String,
    /// From the function asked about to where the way ends or is lost; at least one.
    pub steps: Vec<DoubtStep>,
    /// The step whose assumption discharges it and little else.
    pub to_vouch_for: Subject,
}

/// A call on the way, or code that was not read.
#[derive(Clone, Debug)]
pub struct DoubtStep {
    /// The place.
    pub span: Span,
    /// Path of the function or static around it.
    pub item: Name,
    /// The name by which somebody can vouch for it.
    pub subject: Subject,
}

/// The name of a step.
#[derive(Clone, Debug, PartialEq)]
pub enum Subject {
    /// A callee, a macro with its `!`, a variable or field, or a keyword such as `loop`.
    Call {
        /// As it is written.
        name: Name,
        /// The callee's path, where that is known.
        path: Option<Name>,
    },
    /// Code that other builds have.
    Cfg {
        /// The name of its crate.
        krate: Name,
        /// The predicate of those builds.
        predicate: CfgExpr,
    },
}

impl<'w> Prover<'w> {
    /// Reads the definitions of a workspace again; functions are read when a question comes to them.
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

    /// Searches all that the functions may run.
    #[must_use]
    pub fn answer(&self, question: Question<'_>) -> Answer {
        search::answer(self, question)
    }

    /// One acquisition of each lock that the functions or their callees hold.
    #[must_use]
    pub fn guards_within(&self, functions: &[&Function]) -> Vec<Arc<Acquisition>> {
        search::guards_within(self, functions)
    }

    /// The paths of all functions of a bare name, in the workspace and in the models.
    pub fn paths_named(&self, name: &str) -> impl Iterator<Item = Name> {
        self.named(Name::new(name))
            .map(|function| self.index.fn_data(function).path)
    }

    fn named(&self, name: Name) -> impl Iterator<Item = FnId> {
        self.by_name.get(&name).into_iter().flatten().copied()
    }
}

impl Workspace {
    /// True if a predicate holds for the crate of that name.
    #[must_use]
    pub fn is_on(&self, krate: Name, predicate: &CfgExpr) -> bool {
        self.sources
            .crates
            .iter()
            .any(|source| source.name == krate && source.cfg.matches(predicate))
    }

    /// The default features that are off here, each with its package.
    pub fn default_features_off(&self) -> impl Iterator<Item = (&str, &str)> {
        self.sources.project.packages.iter().flat_map(|package| {
            let off = package.default_features.difference(&package.features);
            off.map(|feature| (package.name.as_str(), feature.as_str()))
        })
    }

    /// The models that the user wrote.
    #[must_use]
    pub fn user_models(&self) -> &[crate::UserModel] {
        &self.sources.models
    }
}
