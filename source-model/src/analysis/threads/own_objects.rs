//! Tells the objects that are made for one thread from those that it shares.

use std::sync::Arc;

use crate::analysis::call_graph::Follow;
use crate::analysis::typed::facts::{NodeFacts, Type};
use crate::analysis::typed::{Node, NodeId, NodeKind};
use crate::analysis::value_flow::{Object, derivation};
use crate::analysis::workspace::Workspace;
use crate::base::locks::{AccessPath, BodyId, LockClass, LockRef, Projection, Root};

/// A new object that contains a lock, as one thread gets it.
#[derive(Clone, Copy, Debug)]
pub(super) struct OwnObject {
    /// The expression that makes the object, or the variable of a loop over such objects.
    origin: NodeId,
    /// `true` if `origin` makes the object, so that no other origin has it.
    is_new: bool,
    /// `true` if each spawn of the thread gets another object.
    is_for_one_spawn: bool,
}

impl Workspace {
    /// Returns `true` if the threads that start at two bodies, or two that start at one, are seen
    /// to have different locks of `class`.
    pub(super) fn have_own_objects(&self, one: BodyId, other: BodyId, class: &LockClass) -> bool {
        let objects = |start| {
            self.threads.own_objects.get((start, class.clone()), || {
                self.own_objects(start, class).map(Arc::from)
            })
        };
        let Some(own) = objects(one) else {
            return false;
        };
        if one == other {
            return self.calls().is_spawned(one) && own.iter().all(|it| it.is_for_one_spawn);
        }
        let differ = |one: &OwnObject, other: &OwnObject| {
            one.is_new && other.is_new && one.origin != other.origin
        };
        objects(other).is_some_and(|others| {
            own.iter()
                .all(|one| others.iter().all(|other| differ(one, other)))
        })
    }

    /// Returns `true` if `start` reaches a lock of `class` through a pointer in an object that it
    /// builds from a parameter or capture, as in `Handler::new(shared)`.
    pub(super) fn wraps_given_object(&self, start: BodyId, class: &LockClass) -> bool {
        let is_wrapped = |lock: &LockRef| {
            let path = lock.path.as_ref().filter(|path| path.is_exact())?;
            let Root::Local { name, .. } = path.root else {
                return None;
            };
            let (_, to_owner) = path.projections.split_last()?;
            let tree = (!self.is_inline_path(to_owner)).then(|| self.tree(start))??;
            let code = tree.code(start)?;
            let is_root = |node: &Node<'_>| {
                node.kind() == NodeKind::Binding && name.as_written() == node.name()
            };
            let value = code.descendants().find(is_root)?.definition()?;
            let has_owner = |ty: Type<'_>| matches!(class, LockClass::Field { owner, .. } if ty.path() == Some(owner));
            let is_given = |node: Node<'_>| {
                node.binding()
                    .is_some_and(|binding| !code.contains(binding))
                    && node.ty().walk().any(has_owner)
            };
            Some(self.is_new_object(value) && value.descendants().any(is_given))
        };
        let body = self.body(start);
        let effects = |point| self.effects_where(body, point, |own, _| own.lock.class == *class);
        body.points
            .iter()
            .flat_map(effects)
            .any(|effect| is_wrapped(&effect.acquisition.lock) == Some(true))
    }

    /// Returns the objects whose lock of `class` the thread of `start` acquires, or `None` if one of
    /// them comes from elsewhere.
    fn own_objects(&self, start: BodyId, class: &LockClass) -> Option<Vec<OwnObject>> {
        let (body, mut objects) = (self.body(start), Vec::new());
        for point in &body.points {
            for effect in self.effects(body, point) {
                if effect.acquisition.lock.class == *class {
                    objects.extend(self.owners(start, &effect.acquisition.lock)?);
                }
            }
        }
        (!objects.is_empty()).then_some(objects)
    }

    fn owners(&self, start: BodyId, lock: &LockRef) -> Option<Vec<OwnObject>> {
        let path = lock.path.as_ref()?;
        let (Root::Local { body, name, .. } | Root::Param { body, name, .. }) = &path.root else {
            return None;
        };
        let in_element = path
            .projections
            .rsplit(|step| *step == Projection::Element)
            .next()?;
        let is_of_element = in_element.len() < path.projections.len();
        let in_owner = AccessPath {
            root: path.root.clone(),
            projections: in_element.to_vec(),
        };
        if !self.is_inline_lock(&lock.class, &in_owner) {
            return None;
        }

        let spawns = Vec::from_iter(self.calls().program_sites(start, Follow::Spawns));
        let spawn = spawns.first().filter(|_| spawns.len() == 1);
        let tree = self.tree(spawn.map_or(start, |spawn| spawn.caller.id))?;
        let thread = match spawn {
            Some(spawn) => tree.at(spawn.point.span)?.spawned()?,
            None => tree.code(start)?,
        };
        let values = match &path.root {
            Root::Param { index, .. } if *body == start => {
                vec![thread.child(*index as usize).filter(|_| spawn.is_some())?]
            }
            // The path skips clones, so the thread may know the variable by another name.
            _ if body.function == thread.id().function => {
                let is_root = |node: Node<'_>| {
                    node.kind() == NodeKind::Variable && name.as_written() == node.name()
                };
                let is_captured = |node: Node<'_>| {
                    node.binding()
                        .is_some_and(|binding| !thread.contains(binding))
                };
                let leads_to_root = |node: &Node<'_>| {
                    is_root(*node) || is_captured(*node) && derivation(*node).any(is_root)
                };
                thread.descendants().filter(leads_to_root).collect()
            }
            _ => return None,
        };

        // The elements of a new collection may be shared with others.
        let owner = |value| {
            self.own_object(value, thread)
                .filter(|object| !(object.is_new && is_of_element))
        };
        let objects: Vec<OwnObject> = values.into_iter().map(owner).collect::<Option<_>>()?;
        (!objects.is_empty()).then_some(objects)
    }

    /// Follows `value`, which the code of `thread` gets, to its origin in the same function.
    fn own_object(&self, value: Node<'_>, thread: Node<'_>) -> Option<OwnObject> {
        let origin = match Object::of(value, &[]) {
            Some(object) => object
                .variable
                .filter(|variable| variable.name() == object.name())?,
            None => value,
        };
        let declaration = origin
            .ancestors()
            .find(|outer| outer.kind() != NodeKind::Pattern)
            .filter(|_| origin.kind() == NodeKind::Binding);
        let is_new = match declaration.map(Node::kind) {
            // An outer loop may visit each element again.
            Some(NodeKind::For) if !declaration?.ancestors().any(Node::is_loop) => false,
            Some(NodeKind::Let)
                if origin.parent() == declaration && self.is_new_object(origin.definition()?) =>
            {
                true
            }
            None if self.is_new_object(origin) => true,
            _ => return None,
        };
        let mut between = thread
            .ancestors()
            .take_while(|outer| !outer.contains(origin));
        Some(OwnObject {
            origin: origin.id(),
            is_new,
            is_for_one_spawn: !between
                .any(|outer| outer.is_loop() || outer.kind() == NodeKind::Closure),
        })
    }
}
