//! Finds the locks that an executor's wakers take, and the tasks that are dropped under them.

use interlock_source::internal::NodeFacts;
use interlock_source::{
    Acquisition, Body, Effect, LockClass, Node, NodeKind, Trees, Wait, Workspace,
};

use crate::findings::context::exclusive_on_either_side;
use crate::queries::data_flow::{bindings, is_discarded};
use crate::queries::sections::{ADDERS, Access, Sections, is_among};

/// The acquisitions that implementations of `wake` wait for.
pub(crate) struct Wakers<'t>(Vec<(&'t Body, Effect)>);

impl<'t> Wakers<'t> {
    pub(crate) fn of(workspace: &'t Workspace) -> Wakers<'t> {
        let mut all = Vec::new();
        for body in workspace.bodies() {
            let is_named = body.item.ends_with("::wake") || body.item.ends_with("::wake_by_ref");
            if is_named && !workspace.is_non_production(body) && takes_arc(workspace, body) {
                let points = body.points.iter();
                let effects = points.flat_map(|point| workspace.effects(body, point));
                all.extend(effects.map(|effect| (body, effect)));
            }
        }

        all.retain(|(_, own)| own.acquisition.wait != Wait::Never && !own.acquisition.reentrant);
        Wakers(all)
    }

    /// Returns a waker that cannot run on the thread which holds `held`.
    pub(crate) fn blocked_by(&self, held: &Acquisition) -> Option<&Effect> {
        let (_, effect) = self.0.iter().find(|(_, own)| {
            own.acquisition.lock.class == held.lock.class
                && exclusive_on_either_side(held, &own.acquisition)
        })?;
        Some(effect)
    }

    /// Returns `true` if the lock is a field of a type that implements `wake`.
    pub(crate) fn owns(&self, class: &LockClass) -> bool {
        let LockClass::Field { owner, .. } = class else {
            return false;
        };
        let mut paths = self
            .0
            .iter()
            .filter_map(|(body, _)| body.item.rsplit_once("::"));
        paths.any(|(ty, _)| ty == owner.as_str())
    }

    /// Returns the accesses that drop tasks from the queue into which a waker puts its own task.
    pub(crate) fn dropped_tasks(
        &self,
        trees: &'t Trees<'t>,
        sections: &Sections<'t>,
    ) -> Vec<(Access<'t>, &Effect)> {
        let mut found: Vec<(Access<'t>, &Effect)> = Vec::new();
        for (_, effect) in self.0.iter().filter(|(body, _)| passes_itself(trees, body)) {
            let direct = sections.on(&effect.acquisition.lock);
            let direct = direct.filter(|own| own.point.certain_target().is_none());
            let all: Vec<Access<'t>> = direct.flat_map(|own| sections.accesses(own)).collect();
            let queue = all.iter().find(|own| {
                own.section.acquisition.span == effect.acquisition.span && own.is(ADDERS)
            });
            for access in &all {
                if queue.is_some_and(|queue| queue.fields == access.fields)
                    && drops_elements(access)
                    && found.iter().all(|(own, _)| own.site != access.site)
                {
                    found.push((access.clone(), effect));
                }
            }
        }
        found
    }
}

/// Returns `true` for the signatures of `Wake` and `ArcWake`.
fn takes_arc(workspace: &Workspace, body: &Body) -> bool {
    let trees = workspace.trees();
    let task = trees.of(body.id).and_then(|function| function.child(0));
    task.is_some_and(|task| task.ty().name() == "Arc")
}

/// Returns `true` if a waker uses its task as a whole, and not just its fields.
fn passes_itself(trees: &Trees<'_>, waker: &Body) -> bool {
    let task = trees.of(waker.id).and_then(|own| own.child(0));
    let mut users = task
        .into_iter()
        .flat_map(Node::uses)
        .filter_map(Node::parent);
    users.any(|user| user.kind() != NodeKind::Field)
}

/// Returns `true` if the access ends the life of elements before the guard's.
fn drops_elements(access: &Access<'_>) -> bool {
    let is_ended = |variable: Node<'_>| {
        let user = variable.parent();
        user.is_some_and(|user| is_among(user.name(), "cancel drop shutdown"))
    };
    let is_consumed = |owner: Node<'_>| {
        matches!(owner.kind(), NodeKind::For | NodeKind::Matches)
            && bindings(owner).flat_map(Node::uses).all(is_ended)
    };
    access.is("= clear retain truncate")
        || access.is("drain pop pop_back pop_front remove take")
            && (is_discarded(access.node) || access.node.parent().is_some_and(is_consumed))
}
