//! The prover, which answers reachability queries for audits. It computes all code that a function
//! may run, and the calls that it definitely can reach. `docs/doubts.md` has the rules.
//!
//! The lints follow only resolved calls, which cannot prove that something never happens. The
//! prover infers the type of every expression, and follows every call that the types
//! allow. A path that it cannot rule out is reported as a [`Doubt`].

mod calls;
mod candidates;
mod effects;
mod escapes;
mod events;
mod identity;
mod impls;
mod live;
mod lowered;
mod nodes;
mod paths;
mod reaching;
mod search;
mod stored;
mod unread;
mod values;
mod visibility;
mod waits;

pub(crate) use candidates::traits_by_result;
pub(crate) use identity::may_be_equal;
pub use paths::{Blind, Cause};
pub use search::{Explanation, explain};

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeSet;
use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::threads::processes::Processes;
use crate::analysis::workspace::{Function, Workspace};
use crate::base::cfg::CfgExpr;
use crate::base::ids::{FnId, position};
use crate::base::locks::{Acquisition, BodyId};
use crate::base::memo::Memo;
use crate::base::pool::in_pool;
use crate::base::span::Span;
use crate::body::facts::PointKind;
use crate::syntax::ir::Name;
use crate::types::index::Index;
use effects::{Event, Node, Use};
use impls::Impls;
pub use live::LiveCall;
use lowered::Lowered;
use stored::{Closure, LibraryValue};
use unread::Unread;
use visibility::Dependencies;

/// The results that all provers of one workspace share. A fix is drafted by one, and decided by another.
#[derive(Default)]
pub(crate) struct Memos {
    lowered: Memo<FnId, Arc<Lowered>>,
    events: Memo<Node, Arc<[Event]>>,
    /// The callers that pass code to a function, by the operation that would run the code.
    passing: Memo<(FnId, Use), Arc<[FnId]>>,
}

impl std::fmt::Debug for Memos {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Memos").finish_non_exhaustive()
    }
}

/// Answers queries about what the code of one workspace can and cannot reach. Lowered functions are
/// cached between queries.
pub struct Prover<'w> {
    workspace: &'w Workspace,
    index: &'w Index,
    processes: Processes,
    dependencies: Dependencies,
    unread: OnceCell<Unread>,
    impls: OnceCell<Impls>,
    /// The names of the fields that hold a function or a future.
    code_fields: OnceCell<BTreeSet<Name>>,
    /// The functions of the workspace and the library models, by unqualified name.
    by_name: HashMap<Name, Vec<FnId>>,
    /// The closures, and the functions that are used as values.
    values: OnceCell<Vec<BodyId>>,
    library_values: OnceCell<Vec<LibraryValue>>,
    /// The function that contains each acquisition.
    acquired_in: HashMap<Span, FnId>,
    /// The closures that may be stored, and `None` for the other bodies that were examined.
    closures: RefCell<HashMap<BodyId, Option<Closure>>>,
}

/// A reachability query: can any of the given functions reach the event described by `goal`?
#[derive(Clone, Copy)]
pub struct Question<'a> {
    /// The functions from which the search starts.
    pub functions: &'a [&'a Function],
    /// If set, the search covers only the code that runs while this acquisition's lock is held, by
    /// the functions or their callees.
    pub under: Option<&'a Acquisition>,
    /// The event that must not happen.
    pub goal: Goal<'a>,
    /// Returns `true` for a call or `cfg` that the user has declared harmless. The search does not
    /// follow it.
    pub is_assumed: &'a dyn Fn(&Subject) -> bool,
}

/// The event that a reachability query searches for.
#[derive(Clone, Copy)]
pub enum Goal<'a> {
    /// A wait for the lock of this acquisition.
    Lock(&'a Acquisition),
    /// A wait for the lock of this acquisition while it is already held. Harmless cases do not
    /// count, such as a second read of a concurrent map, or a re-entrant lock.
    Reentry(&'a Acquisition),
    /// A wait for any lock, on a call path that the lock-order analysis has not seen because one of
    /// its calls is unresolved.
    HiddenOrder,
    /// A call that matches the predicate.
    Call(&'a dyn Fn(&Subject) -> bool),
    /// A call that matches the predicate, made while one of the queried functions holds a guard.
    /// Guards acquired by callees do not count.
    CallUnderOwnGuard(&'a dyn Fn(&Subject) -> bool),
    /// A call that matches the predicate, also in any task that the searched code spawns.
    CallInAnyTask(&'a dyn Fn(&Subject) -> bool),
    /// An await point, or a wait for another task.
    Suspension,
    /// A future that the functions create and may never poll.
    LostFuture,
    /// A guard that the functions may drop immediately after acquiring it.
    LostGuard,
    /// Code in the queried functions that was not analysed, or that may be an unknown acquisition.
    Unread,
    /// Code in the queried functions that was not analysed.
    UnreadText,
}

/// The result of a reachability query. If `doubts` is empty, the queried event cannot happen.
#[derive(Clone, Debug, Default)]
pub struct Answer {
    /// The call paths that may lead to the queried event, shortest first.
    pub doubts: Vec<Doubt>,
    /// `true` if one of the paths in `doubts` ends at an acquisition of exactly the queried lock
    /// class.
    pub reaches_lock: bool,
    /// The paths of all functions that were searched.
    pub followed: BTreeSet<Name>,
    /// The code that the search skipped because its `cfg` predicate is false. Includes code that
    /// the user has declared harmless.
    pub left_out: Vec<DoubtStep>,
}

/// A call path that may lead to the event that a query searches for, and so prevents a proof.
#[derive(Clone, Debug)]
pub struct Doubt {
    /// The reason why the path's last step may cause the event, as a lower-case sentence fragment.
    pub message: String,
    /// The steps from the queried function to where the path ends or cannot be followed. Never
    /// empty.
    pub steps: Vec<DoubtStep>,
    /// The step that the user is advised to declare harmless in order to dismiss this path.
    pub to_vouch_for: Subject,
}

/// One step of a call path that prevents a proof: a call, or code that was not analysed.
#[derive(Clone, Debug)]
pub struct DoubtStep {
    /// The step's source location.
    pub span: Span,
    /// The path of the enclosing function or static.
    pub item: Name,
    /// The name by which the user can declare this step harmless.
    pub subject: Subject,
}

/// The name by which reports and the user's assumptions refer to a call or to code disabled by
/// `cfg`.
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
        let index = in_pool(|| workspace.definitions());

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
            dependencies: Dependencies::of(index),
            workspace,
            index,
            unread: OnceCell::new(),
            impls: OnceCell::new(),
            code_fields: OnceCell::new(),
            by_name,
            library_values: OnceCell::new(),
            values: OnceCell::new(),
            acquired_in,
            closures: RefCell::default(),
        }
    }

    /// Answers a query by searching all code that its functions may run.
    #[must_use]
    pub fn answer(&self, question: Question<'_>) -> Answer {
        let is_assumed = |step: &DoubtStep| (question.is_assumed)(&step.subject);
        let found = explain(self, question, &is_assumed);
        Answer {
            doubts: found.causes.into_iter().map(|cause| cause.doubt).collect(),
            ..found.answer
        }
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

    fn impls(&self) -> &Impls {
        self.impls.get_or_init(|| Impls::of(self.index))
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
