//! Tells apart two objects that are loaded from one swappable pointer, such as an `ArcSwap`, with a
//! store in between. Their access paths are equal.

use super::{Feasibility, frames};
use crate::analysis::call_graph::Follow;
use crate::analysis::cuts::CallBudget;
use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::Object;
use crate::analysis::value_flow::parts::{CONTENT, Part, is_checked, is_failure};
use crate::base::locks::BodyId;
use crate::base::span::Span;
use crate::body::facts::{BodyKind, ChainStep, Dispatch, Effect, Held};
use crate::project::behaviours::Behaviour;
use crate::project::conditions::Condition;

/// Two loads of one pointer, in the order in which they run.
struct Loads<'t, 'w> {
    trees: &'t Trees<'w>,
    pointer: Object<'t>,
    /// Each load is the value of a part, whose fields lead to the lock.
    earlier: Part<'t>,
    later: Part<'t>,
}

/// The lock in a stored value, compared with that in the value before.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Stored {
    Same,
    Unknown,
    Another,
}

/// Decides whether the locks of `held` and `effect` can belong to one object, given the stores
/// between their loads.
pub(super) fn with_stores(trees: &Trees<'_>, held: &Held, effect: &Effect) -> Feasibility {
    let Some(loads) = Loads::of(trees, held, effect) else {
        return Feasibility::Possible;
    };
    let stores = loads.stores();
    let stored = Vec::from_iter(stores.iter().map(|store| loads.stored(store)));
    if stores.is_empty() || stored.contains(&Stored::Same) {
        return Feasibility::Possible;
    }

    // Two different locks are an edge of a cycle, which other threads may still close.
    if held.acquisition.lock == effect.acquisition.lock
        && !stored.contains(&Stored::Unknown)
        && stores.iter().any(|store| loads.is_certain(store))
        && !loads.may_be_restored()
    {
        return Feasibility::Impossible;
    }
    Feasibility::Undecided(format!(
        "`{}` leads to the same locks as before, although a store may come between",
        loads.pointer
    ))
}

impl<'t, 'w> Loads<'t, 'w> {
    fn of(trees: &'t Trees<'w>, held: &Held, effect: &Effect) -> Option<Self> {
        let (first, second) = (&held.acquisition, &effect.acquisition);
        if first.lock.path.as_ref()?.root != second.lock.path.as_ref()?.root
            || !trees.workspace().is_enabled(Condition::Objects)
        {
            return None;
        }

        let holder = effect.chain.first().map_or(effect.item, |call| call.item);
        let taker = held.chain.last().map_or(holder, |call| call.callee);
        let mut earlier = load_of(trees, &held.chain, (&taker, first.span))?;
        let mut later = load_of(trees, &effect.chain, (&effect.item, second.span))?;
        if precedes(&later, &earlier) {
            std::mem::swap(&mut earlier, &mut later);
        }
        let pointer =
            pointer_of(&earlier).filter(|own| pointer_of(&later).as_ref() == Some(own))?;
        precedes(&earlier, &later).then_some(Loads {
            trees,
            pointer,
            earlier,
            later,
        })
    }

    /// Returns the functions that store into a pointer of this type, themselves or in callees.
    fn storing(&self) -> Vec<BodyId> {
        let (workspace, load) = (self.trees.workspace(), self.earlier.value);
        let owner = |path: Option<&'static str>| Some(path?.rsplit_once("::")?.0);
        let names = Behaviour::StoresPointer.names().iter();
        let sites = names
            .flat_map(|name| workspace.calls().external_calls(name))
            .filter(|site| {
                let path = site.call().and_then(|call| call.path);
                owner(path.map(|path| path.as_str())) == owner(load.path())
            });
        let storing = Vec::from_iter(sites.map(|site| site.caller.id));
        Vec::from_iter(self.budget().explore(&storing, |body| {
            let sites = workspace.calls().sites(body, Follow::Certain);
            sites.map(|site| site.caller.id)
        }))
    }

    fn budget(&self) -> CallBudget<'w> {
        let span = self.earlier.value.span();
        CallBudget::new(self.trees.workspace(), "stores of a pointer", span)
    }

    /// Returns `true` if a destructor stores. The typed trees do not show where it runs.
    fn may_be_restored(&self) -> bool {
        let calls = self.trees.workspace().calls();
        let storing = self.storing().into_iter();
        storing
            .flat_map(|body| calls.sites(body, Follow::Possible))
            .any(|site| {
                site.call()
                    .is_some_and(|call| call.dispatch == Dispatch::Drop)
            })
    }

    /// Returns the stores into the pointer that may run between the loads, also in callees.
    fn stores(&self) -> Vec<Part<'t>> {
        let storing = self.storing();
        let (mut found, outermost) = (Vec::new(), self.later.frames()[0]);
        let root = outermost.ancestors().last().unwrap_or(outermost);
        let mut open = vec![(Part::of(root, &[]), self.budget())];
        while let Some((function, budget)) = open.pop() {
            for part in function.value.descendants().map(|node| function.at(node)) {
                if precedes(&part, &self.earlier) || precedes(&self.later, &part) {
                    continue;
                }
                if let [target @ BodyId { part: 0, .. }] = part.value.targets()[..]
                    && storing.contains(&target)
                {
                    let callee = self.trees.any_root(target.function);
                    let callee = callee.map(|callee| Part::of(callee, &part.frames()));
                    open.extend(callee.zip(budget.enter(target)));
                } else if part.value.does(Behaviour::StoresPointer)
                    && pointer_of(&part).as_ref() == Some(&self.pointer)
                    && precedes(&self.earlier, &part)
                    && (precedes(&part, &self.later) || is_called_back(&self.later, &part))
                {
                    found.push(part);
                }
            }
        }
        found
    }

    fn stored(&self, store: &Part<'t>) -> Stored {
        let given = store.value.last_child().unwrap_or(store.value);
        let result = given.last_child().filter(|_| given.starts().is_some());
        let mut inner = result.into_iter().flat_map(Node::descendants);
        if inner.any(|node| node.kind() == NodeKind::Return) {
            return Stored::Unknown;
        }
        let lock = Part {
            fields: self.later.fields.clone(),
            ..store.at(result.unwrap_or(given))
        };
        let budget = CallBudget::new(self.trees.workspace(), "stored values", given.span());
        let owners = lock.owners(self.trees, &budget);
        let Some(mut source) = owners.last().cloned() else {
            return Stored::Unknown;
        };

        if source.value.does(Behaviour::LoadsPointer)
            && pointer_of(&source).as_ref() == Some(&self.pointer)
            && source.fields == self.later.fields
        {
            return Stored::Same;
        }
        // An object that was used before the first load may be the one that it has loaded.
        let was_used = owners.iter().any(|owner| {
            let mut uses = owner.value.binding().into_iter().flat_map(Node::uses);
            uses.any(|used| precedes(&owner.at(used), &self.earlier))
        });
        let is_made = source.is_made();
        source.fields.retain(|field| *field != CONTENT);
        let declaration = source.value.binding().and_then(Node::parent);
        let is_given = declaration.is_some_and(|owner| owner.kind() == NodeKind::Function)
            && source.calls.is_empty()
            && source.is_inline()
            && self.is_made_by_callers(&source);
        if (is_made || is_given) && !was_used {
            Stored::Another
        } else {
            Stored::Unknown
        }
    }

    /// Returns `true` if each caller in the workspace passes a new object for a parameter.
    fn is_made_by_callers(&self, parameter: &Part<'t>) -> bool {
        let (calls, budget) = (self.trees.workspace().calls(), self.budget());
        let mut sites = calls.program_sites(parameter.value.body().id, Follow::Possible);
        sites.all(|site| {
            self.trees
                .at(site.caller.id, site.point)
                .is_some_and(|call| {
                    let argument = Part {
                        calls: vec![call],
                        ..parameter.clone()
                    };
                    let owners = argument.owners(self.trees, &budget);
                    owners.last().is_some_and(Part::is_made)
                })
        })
    }

    /// Returns `true` if every path to the later load makes this store.
    fn is_certain(&self, store: &Part<'t>) -> bool {
        let (own, later) = (store.frames(), self.later.frames());
        let depth = n_common(&own, &later);
        let is_plain = |outer: Node<'t>| {
            use NodeKind::{Await, Block, Call, Let, MethodCall, Statement, Try};
            matches!(
                outer.kind(),
                Await | Call | Let | MethodCall | Statement | Try
            ) || outer.kind() == Block && outer.expr().is_plain_block()
        };
        let runs_in_callee = |level: usize| {
            let (call, node) = (own[level - 1], own[level]);
            // A failure must end every function up to the one that makes the later load.
            let is_checked = own[depth..level].iter().copied().all(is_checked);
            let is_run = node.body().kind != BodyKind::AsyncFunction
                || call.parent().map(Node::kind) == Some(NodeKind::Await);
            let mut exits = node.scope().own_descendants().filter(|exit| {
                (matches!(exit.kind(), NodeKind::Return | NodeKind::Try)
                    || exit.does(Behaviour::Fails))
                    && (exit.id() < node.id() || node.contains(*exit))
                    && !exit.contains(node)
            });
            let mut around = node.ancestors();
            is_run
                && around.all(|outer| is_plain(outer) || outer.kind() == NodeKind::Function)
                && exits.all(|exit| is_checked && is_failure(exit))
        };

        // A further argument is the expected value of a store that may fail.
        let mut around = own[depth].ancestors();
        store.value.child(2).is_none()
            && around.all(|outer| outer.contains(later[depth]) || is_plain(outer))
            && (depth + 1..own.len()).all(runs_in_callee)
    }
}

/// Returns the load through which the acquisition at the end of `chain` reaches its lock.
fn load_of<'t>(trees: &'t Trees<'_>, chain: &[ChainStep], end: (&str, Span)) -> Option<Part<'t>> {
    let frames = frames(trees, chain, end)?;
    let (acquisition, calls) = frames.split_last()?;
    let budget = CallBudget::new(trees.workspace(), "loaded values", end.1);
    let mut owners = Part::of(acquisition.child(0)?, calls).owners(trees, &budget);
    owners
        .pop()
        .filter(|part| part.value.does(Behaviour::LoadsPointer))
}

fn pointer_of<'t>(call: &Part<'t>) -> Option<Object<'t>> {
    Object::of(call.value.child(0)?, &call.calls)
}

/// Returns `true` if one run of the outermost function can evaluate `first` and then `second`.
fn precedes<'t>(first: &Part<'t>, second: &Part<'t>) -> bool {
    let (first, second) = (first.frames(), second.frames());
    let depth = n_common(&first, &second);
    let pair = first.get(depth).zip(second.get(depth));
    pair.is_some_and(|(first, second)| first.precedes(*second))
}

/// Returns `true` if `load` is in a closure that the function of `store` may call after it.
fn is_called_back<'t>(load: &Part<'t>, store: &Part<'t>) -> bool {
    let (load, store) = (load.frames(), store.frames());
    let depth = n_common(&load, &store);
    let pair = load.get(depth).zip(store.get(depth));
    pair.is_some_and(|(load, store)| load.body().id.function != store.body().id.function)
        && store[depth..].iter().copied().any(may_call_back_after)
}

/// Returns `true` if a function makes any call after a node.
fn may_call_back_after(node: Node<'_>) -> bool {
    use NodeKind::{Call, MethodCall, ValueCall};
    let function = node.ancestors().last().unwrap_or(node);
    function
        .descendants()
        .any(|later| matches!(later.kind(), Call | MethodCall | ValueCall) && node.precedes(later))
}

fn n_common(first: &[Node<'_>], second: &[Node<'_>]) -> usize {
    let pairs = first.iter().zip(second);
    pairs
        .take_while(|(one, other)| one.id() == other.id())
        .count()
}
