//! Reduces functions to the actions by which a review compares them.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use interlock_source::internal::{CallGraph, Follow, NodeFacts};
use interlock_source::{Function, Name, Node, NodeKind, Trees, Workspace};

use super::plans::planned_variant;
use crate::Place;
use crate::events::{Event, Role, Trace};
use crate::manifest::EventName;

/// The most functions of one version that searches may read.
const N_OUTLINES_MAX: usize = 1_000;

/// The outlines of one version's functions outside tests, made on demand.
pub(super) struct Outlines<'t> {
    pub(super) trees: &'t Trees<'t>,
    /// The functions by the number that their bodies carry.
    functions: BTreeMap<u32, &'t Function>,
    by_path: BTreeMap<Name, &'t Function>,
    made: RefCell<BTreeMap<u32, Rc<Outline<'t>>>>,
    is_cut: Cell<bool>,
}

/// The events and actions of one function.
pub(super) struct Outline<'t> {
    pub(super) trace: Trace<'t>,
    /// The actions in the function's own code, in the order of evaluation.
    pub(super) actions: Vec<Action<'t>>,
}

/// A call that is made for its effect, or an entry of a [plan](super::plans).
#[derive(Clone)]
pub(super) struct Action<'t> {
    pub(super) name: EventName,
    pub(super) node: Node<'t>,
    /// The strength of the event, or `None` for an entry of a plan.
    pub(super) role: Option<Role>,
    /// The path of the called function of the workspace.
    pub(super) callee: Option<Name>,
}

impl<'t> Outlines<'t> {
    pub(super) fn of(trees: &'t Trees<'t>) -> Outlines<'t> {
        let shipped = || {
            trees
                .workspace()
                .functions()
                .iter()
                .filter(|own| !own.is_test)
        };
        Outlines {
            trees,
            functions: shipped()
                .filter_map(|own| Some((own.bodies.first()?.function, own)))
                .collect(),
            by_path: shipped().map(|own| (own.path, own)).collect(),
            made: RefCell::default(),
            is_cut: Cell::new(false),
        }
    }

    pub(super) fn workspace(&self) -> &'t Workspace {
        self.trees.workspace()
    }

    pub(super) fn is_cut(&self) -> bool {
        self.is_cut.get()
    }

    pub(super) fn function(&self, path: Name) -> Option<&'t Function> {
        self.by_path.get(&path).copied()
    }

    /// Returns `true` if the path of some function starts with `prefix`.
    pub(super) fn has_function_in(&self, prefix: &str) -> bool {
        self.by_path.keys().any(|path| path.starts_with(prefix))
    }

    /// Returns the function that contains a node.
    pub(super) fn owner(&self, node: Node<'_>) -> Option<&'t Function> {
        self.functions.get(&node.body().id.function).copied()
    }

    pub(super) fn place(&self, node: Node<'_>) -> Place {
        Place::new(self.workspace(), node.span(), &node.body().item)
    }

    /// Returns the outline of a function, unless the budget is spent.
    pub(super) fn get(&self, function: &Function) -> Option<Rc<Outline<'t>>> {
        let (id, mut made) = (function.bodies.first()?.function, self.made.borrow_mut());
        if made.len() >= N_OUTLINES_MAX && !made.contains_key(&id) {
            self.is_cut.set(true);
            return None;
        }
        Some(Rc::clone(made.entry(id).or_insert_with(|| {
            Rc::new(Outline::of(self.trees, function))
        })))
    }

    /// Returns the functions that may have an action, which can be one of the other version.
    pub(super) fn users(&self, action: &Action<'_>) -> Vec<&'t Function> {
        match action.callee {
            Some(callee) => self
                .function(callee)
                .map_or_else(Vec::new, |own| self.callers(own)),
            // An action that is no such call ends in the name of a field, static or variant.
            None => self.mentioning(action.name.subject().rsplit(':').next().unwrap_or_default()),
        }
    }

    pub(super) fn callers(&self, function: &Function) -> Vec<&'t Function> {
        let graph = CallGraph::of(self.workspace());
        let sites = function
            .bodies
            .iter()
            .take(1)
            .flat_map(|body| graph.sites_of_function(body.function, Follow::Possible));
        let ids = BTreeSet::from_iter(sites.map(|site| site.caller.id.function));
        ids.iter()
            .filter_map(|id| self.functions.get(id).copied())
            .collect()
    }

    /// Returns the functions whose text has a word, which saves building the trees of the others.
    pub(super) fn mentioning(&self, word: &str) -> Vec<&'t Function> {
        let has_word = |function: &&Function| {
            let text = self.workspace().text(function.span);
            text.contains(word)
                && text
                    .split(|sign: char| !sign.is_alphanumeric() && sign != '_')
                    .any(|own| own == word)
        };
        self.functions.values().copied().filter(has_word).collect()
    }
}

impl<'t> Outline<'t> {
    fn of(trees: &'t Trees<'t>, function: &Function) -> Outline<'t> {
        let trace = Trace::of(trees, function);
        let own = trace.events().take_while(|event| event.depth() == 0);
        let mut actions = Vec::from_iter(own.filter(|event| is_action(*event)).map(Action::of));
        let nodes = trees
            .of(function.bodies[0])
            .into_iter()
            .flat_map(Node::descendants);
        actions.extend(nodes.filter_map(|node| {
            Some(Action {
                name: planned_variant(node)?,
                node,
                role: None,
                callee: None,
            })
        }));
        actions.sort_by_key(|action| action.node.span().range.end);
        Outline { trace, actions }
    }

    /// Returns the `n_each` nearest actions on the paths to and from a node, the nearest first.
    pub(super) fn around(&self, node: Node<'t>, n_each: usize) -> Vec<&Action<'t>> {
        let apart = || {
            self.actions.iter().filter(|own| {
                own.node.scope() == node.scope()
                    && !own.node.contains(node)
                    && !node.contains(own.node)
            })
        };
        let earlier = apart()
            .rev()
            .filter(|own| own.node.precedes(node))
            .take(n_each);
        let later = apart().filter(|own| node.precedes(own.node)).take(n_each);
        let mut all = Vec::from_iter(earlier.enumerate().chain(later.enumerate()));
        all.sort_by_key(|(distance, _)| *distance);
        all.into_iter().map(|(_, action)| action).collect()
    }

    pub(super) fn named<'a>(&'a self, name: &'a EventName) -> impl Iterator<Item = &'a Action<'t>> {
        self.actions.iter().filter(move |own| own.name == *name)
    }
}

impl<'t> Action<'t> {
    pub(super) fn of(event: Event<'_, 't>) -> Action<'t> {
        Action {
            name: event.name().clone(),
            node: event.node(),
            role: Some(event.strength()),
            callee: event.callee(),
        }
    }
}

/// Returns the node in the traced function's own code that leads to an event.
pub(super) fn own_node<'t>(event: Event<'_, 't>) -> Node<'t> {
    event.callers().last().unwrap_or(event).node()
}

/// Returns `true` for a call that changes something, and whose name means the same everywhere.
pub(super) fn is_action(event: Event<'_, '_>) -> bool {
    let acts =
        |role: Role| matches!(role, Role::Store | Role::Write | Role::Atomic) || role > Role::Poll;
    match event.role() {
        Role::Call => {
            event.callee().is_some()
                && (is_statement(event.node())
                    || event.effects().iter().any(|effect| acts(effect.role())))
        }
        role => acts(role) && event.declared_object().is_some(),
    }
}

fn is_statement(call: Node<'_>) -> bool {
    let passes_on = |user: &Node<'_>| {
        matches!(user.kind(), NodeKind::Await | NodeKind::Try)
            || matches!(user.name(), "unwrap" | "expect")
    };
    call.ancestors()
        .find(|user| !passes_on(user))
        .is_some_and(|user| user.kind() == NodeKind::Statement)
}
