//! Decides how far the search follows code that is only guessed to run.

use super::{Here, Search};
use crate::base::ids::FnId;
use crate::base::locks::{BodyId, Mode};
use crate::verify::prover::effects::Node;

/// The weakest reason why a step of a call path may be taken.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Basis {
    /// Every call is resolved.
    #[default]
    Resolved,
    /// A value's type has the code, such as a `Drop` implementation.
    Typed,
    /// A guess: the code is a closure or function whose type fits the stored value that is called.
    Stored,
    /// A guess: the code has the name of an unresolved call, or a caller may pass it.
    Named,
    /// A guess among all types or all stored closures.
    Any,
}

/// The state that the search carries along a call path, such as whether the queried lock is held.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Context {
    /// The strongest mode in which callers hold the queried lock. If the query names no lock and
    /// covers all code that the functions run, this is `Exclusive` throughout.
    pub(super) guard: Option<Mode>,
    /// `true` if the code may run repeatedly while the lock is held, which turns a `try_lock` into
    /// a wait.
    pub(super) is_repeated: bool,
    pub(super) basis: Basis,
    pub(super) stage: Stage,
}

/// The progress of a path that has a guess by name or among all types. Two such guesses in a row
/// connect almost any two functions, so a second one is made only close to the goal.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) enum Stage {
    #[default]
    First,
    /// The path has entered code from which no call leads to the goal. It goes on by types and
    /// conversions alone.
    Aside,
    /// The path has a second guess. It goes on only towards the goal.
    Second,
    /// The path has guessed widely, or twice, while the lock was free. It only looks for code that
    /// acquires the lock twice by itself, and guesses again only under that code's guard.
    Unlocked,
    /// The path has made that guess. It goes on only where resolved calls lead to the goal.
    Last,
}

impl Context {
    /// Returns the stage after a step of this `basis`, or `None` if the step is not taken.
    pub(super) fn stage_after(self, basis: Basis) -> Option<Stage> {
        match basis {
            _ if self.basis < Basis::Named => Some(Stage::First),
            Basis::Resolved | Basis::Typed => Some(self.stage),
            Basis::Stored | Basis::Named | Basis::Any => match self.stage {
                Stage::Unlocked | Stage::Last if basis == Basis::Stored => Some(self.stage),
                Stage::Unlocked | Stage::Last => self.guard.map(|_| Stage::Last),
                Stage::Aside if basis != Basis::Stored => None,
                Stage::First | Stage::Aside | Stage::Second => Some(Stage::Second),
            },
        }
    }
}

impl Search<'_> {
    /// Returns `false` for a body that matters only if it reaches the goal, and that cannot.
    pub(super) fn is_worth_a_visit(&self, body: BodyId, context: Context) -> bool {
        let is_followed = match context.basis {
            Basis::Resolved => true,
            _ if context.stage == Stage::Last => return self.reaching().includes(body),
            _ if context.guard.is_none() || context.stage == Stage::Second => false,
            Basis::Typed | Basis::Stored => true,
            Basis::Named | Basis::Any => self.reaching().is_open(),
        };
        is_followed || self.reaching().may_include(body)
    }

    /// Follows a conversion to an unknown type. Any impl may be meant, so where the lock is free this
    /// guess counts as a second one.
    pub(super) fn follow_conversion(&mut self, mut here: Here<'_>, method: BodyId) {
        let context = &mut here.visit.context;
        if context.guard.is_none() {
            context.basis = context.basis.max(Basis::Named);
        }
        let basis = match context.stage {
            Stage::Aside => Basis::Typed,
            _ => Basis::Named,
        };
        self.follow(here, Node::Body(method), basis);
    }

    pub(super) fn follow(&mut self, here: Here<'_>, node: Node, basis: Basis) {
        if !self.is_in_program(node) {
            return;
        }

        let from = here.visit.context;
        let is_any = basis == Basis::Any
            || matches!(node, Node::AnyType(_) | Node::AnyError(_) | Node::KeptBy(_));
        let is_closure = matches!(node, Node::Body(body) if body.part > 0);
        let basis = if is_any { Basis::Any } else { basis };
        let Some(stage) = from.stage_after(basis) else {
            return;
        };
        let is_remote = basis > Basis::Named || basis.min(from.basis) == Basis::Named;
        let basis = from.basis.max(basis);
        let context = match from.guard {
            // Of the code that one guess among everything runs, a second such guess finds all.
            Some(_) if is_any && from.basis == Basis::Any => return,
            Some(_) => Context {
                is_repeated: true,
                basis,
                stage,
                ..from
            },
            None if is_closure && basis <= Basis::Typed => from,
            // The node may acquire the lock itself, and then try to acquire it again.
            None if self.under.is_some() => Context {
                basis,
                stage: if is_remote {
                    Stage::Unlocked
                } else {
                    from.stage
                },
                ..from
            },
            None => return,
        };
        if let Node::Body(body) = node {
            if !self.is_worth_a_visit(body, context) {
                return;
            }
            match here.visit.node {
                _ if is_closure => {}
                Node::Body(caller) => self.add_caller(body, (basis, FnId(caller.function))),
                // The traits of a type are followed together with its type arguments.
                Node::Type(..) | Node::AnyType(_) | Node::Object(..) | Node::KeptBy(_) => {}
                _ => self
                    .open_to_all
                    .extend(context.guard.map(|_| FnId(body.function))),
            }
        }
        self.reach(here, node, context);
    }

    /// Returns `false` for code that belongs to another program than the queried functions, such as
    /// a test.
    pub(super) fn is_in_program(&mut self, node: Node) -> bool {
        let (index, processes) = (self.prover.index, &self.prover.processes);
        let (module, is_test) = match node {
            Node::Body(body) => {
                let data = index.fn_data(FnId(body.function));
                (data.module, data.is_test)
            }
            Node::Type(ty, _) => (index.type_data(ty).module, false),
            _ => return true,
        };
        if is_test && !self.roots.iter().any(|root| index.fn_data(*root).is_test) {
            return false;
        }
        let krate = index.crate_of(module).name;
        *self.linked.entry(krate).or_insert_with(|| {
            let mut roots = self.roots.iter().map(|root| index.fn_data(*root).path);
            roots.any(|root| processes.of_item(&root).meets(processes.of_item(&krate)))
        })
    }
}
