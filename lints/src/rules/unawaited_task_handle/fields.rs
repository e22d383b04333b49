//! Finds the uses of a field or static that holds handles, in the whole workspace.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::mem::take;
use std::rc::Rc;

use interlock_source::internal::{NodeFacts, is_public_field};
use interlock_source::{LockClass, Node, NodeId, NodeKind, Trees};

use super::collections::left_in_field;
use super::dispositions::{Cause, Disposition};
use super::ownership::{Handle, Ownership};
use super::paths::Start;
use super::patterns::Position;
use crate::queries::calls::owner_and_name;
use crate::queries::handle_moves::has_handle;

/// The number of functions whose trees are in memory at once, while the uses are indexed.
const N_TREES: usize = 512;

/// A field of all values of a type, or a static.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Field {
    /// The path of the type. It is empty for a static.
    owner: &'static str,
    /// The name by which patterns know the struct or variant.
    constructor: &'static str,
    /// The name of the field or static, or the index of the field.
    name: String,
}

/// The disposition of the handles in a field, with all the uses that it comes from.
#[derive(Clone)]
pub(super) struct FieldDisposition<'t> {
    all: Disposition<'t>,
    uses: Rc<[(Node<'t>, Disposition<'t>)]>,
}

/// The field accesses, paths and patterns of a workspace by their names, indexed on first use.
pub(super) struct FieldUses<'t> {
    trees: &'t Trees<'t>,
    by_name: OnceCell<BTreeMap<&'static str, Vec<NodeId>>>,
}

impl Field {
    /// Returns the field of a workspace's type that `object` sets to `value`.
    pub(super) fn built(object: Node<'_>, value: Node<'_>) -> Option<Field> {
        let ty = object.ty();
        let name = match object.kind() {
            NodeKind::Struct => value.parent()?.name().to_owned(),
            _ => Position::of(value, object).idx.to_string(),
        };
        Some(Field {
            owner: ty.path().filter(|_| ty.is_own())?,
            constructor: Some(object.name())
                .filter(|name| *name != "Self")
                .unwrap_or(ty.name()),
            name,
        })
    }

    /// Returns the field or static that an expression names.
    pub(super) fn read(place: Node<'_>) -> Option<Field> {
        let owner = match place.kind() {
            NodeKind::Field => place.field_owner()?,
            NodeKind::Path => place.stored_in().map(|_| "")?,
            _ => return None,
        };
        Some(Field {
            owner,
            constructor: owner.rsplit("::").next()?,
            name: place.name().to_owned(),
        })
    }

    fn idx(&self) -> Option<usize> {
        self.name.parse().ok()
    }

    /// Returns `true` if a field access or path with the field's name may be this field.
    fn is_read_by(&self, node: Node<'_>) -> bool {
        let krate = |path: &'static str| path.split("::").next();
        let is_near = krate(node.body().item.as_str()) == krate(self.owner);
        match node.kind() {
            NodeKind::Path => self.owner.is_empty(),
            NodeKind::Field if self.idx().is_some() && !is_near && !has_handle(node) => false,
            NodeKind::Field => match node.field_owner() {
                Some(owner) => owner == self.owner,
                // The type of the base is unknown, so only the name is left to go by.
                None => {
                    self.idx().is_none() && (has_handle(node) || node.ty().has_unknown()) && is_near
                }
            },
            _ => false,
        }
    }

    /// Returns the variables to which a pattern of the field's type binds the field.
    fn bindings_in<'t>(&self, pattern: Node<'t>) -> Vec<Node<'t>> {
        let is_field = |used: Node<'t>| match used.stored_in() {
            Some(LockClass::Field { field, .. }) => *field == *self.name,
            _ => has_handle(used),
        };
        let mut found = Vec::new();
        for (idx, part) in pattern.children().enumerate() {
            found.extend(part.descendants().filter(|binding| {
                binding.kind() == NodeKind::Binding
                    && (self.idx() == Some(idx)
                        || binding.name() == self.name
                        || binding.uses().any(is_field))
            }));
        }
        found
    }
}

impl<'t> FieldUses<'t> {
    pub(super) fn new(trees: &'t Trees<'t>) -> FieldUses<'t> {
        FieldUses {
            trees,
            by_name: OnceCell::new(),
        }
    }

    /// Returns the expressions that may be the field, and the bindings of its patterns.
    pub(super) fn of(&self, field: &Field) -> Vec<Node<'t>> {
        let accesses = self.named(&field.name);
        let mut found = Vec::from_iter(accesses.filter(|node| field.is_read_by(*node)));
        let in_impl = |pattern: &Node<'t>| pattern.body().item.starts_with(field.owner);
        let patterns = self
            .named(field.constructor)
            .chain(self.named("Self").filter(in_impl))
            .filter(|node| node.kind() == NodeKind::Pattern && !field.owner.is_empty());
        found.extend(patterns.flat_map(|pattern| field.bindings_in(pattern)));
        found
    }

    /// Returns a macro that is not understood, and that may use the field.
    fn unread_use(&self, field: &Field) -> Option<Node<'t>> {
        let mut unread = self.named(UNREAD).filter(|_| field.idx().is_none());
        unread.find(|code| code.may_use(&field.name) && code.body().item.starts_with(field.owner))
    }

    fn named(&self, name: &str) -> impl Iterator<Item = Node<'t>> {
        let by_name = self.by_name.get_or_init(|| index(self.trees));
        let ids = by_name.get(name).into_iter().flatten();
        ids.map(|id| self.trees.node(*id))
    }
}

/// The key of the code that is not modelled. It is no identifier.
const UNREAD: &str = "!";

fn index(trees: &Trees<'_>) -> BTreeMap<&'static str, Vec<NodeId>> {
    let workspace = trees.workspace();
    let functions = workspace.bodies().iter();
    let functions = Vec::from_iter(
        functions.filter(|body| body.id.part == 0 && !workspace.is_non_production(body)),
    );
    let mut by_name: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for chunk in functions.chunks(N_TREES) {
        let trees = workspace.trees();
        let roots = chunk.iter().filter_map(|body| trees.of(body.id));
        for node in roots.flat_map(Node::descendants) {
            let name = match node.kind() {
                NodeKind::Field | NodeKind::Path | NodeKind::Pattern => node.name(),
                NodeKind::Other => UNREAD,
                _ => continue,
            };
            by_name.entry(name).or_default().push(node.id());
        }
    }
    by_name
}

impl<'t> Ownership<'t> {
    /// Returns the disposition of the handles in a field, to which `store` adds one.
    pub(super) fn disposition_of_field(
        &mut self,
        field: &Field,
        store: Node<'t>,
    ) -> Disposition<'t> {
        if !self.field_dispositions.contains_key(field) {
            // A handle that is put back has no new disposition.
            let (all, uses) = (Disposition::released(), Rc::default());
            self.field_dispositions
                .insert(field.clone(), FieldDisposition { all, uses });
            let outer = (take(&mut self.entry), take(&mut self.entered));
            let disposition = self.follow_field(field);
            (self.entry, self.entered) = outer;
            self.field_dispositions.insert(field.clone(), disposition);
        }

        let FieldDisposition { all, uses } = self.field_dispositions[field].clone();
        let late = self.awaited_after_replacement(&all, store);
        let mut disposition = all
            .and(late)
            .and(self.lost_before_replacement(&uses, store));
        let workspace = self.trees.workspace();
        let is_exported = || {
            workspace.owner_of(store.span().file).kind == "lib"
                && is_public_field(workspace, field.owner, &field.name)
        };
        if disposition.losses.is_empty()
            && let Some(join) = self.join_that_only_makes_room(&uses, store)
            && !is_exported()
        {
            disposition = disposition.and(Disposition::lost(Cause::LastInField, join));
        }
        match !disposition.is_released && disposition.abort.is_none() && is_exported() {
            true => disposition.and(Disposition::lost(Cause::Unfollowed, store)),
            false => disposition,
        }
    }

    /// Returns `true` if the field's owner is itself a handle: a future that polls the field, and
    /// has no `Drop`.
    pub(super) fn is_wrapper(&self, field: &Field) -> bool {
        let uses = self.field_uses.of(field);
        let is_polled = |used: &Node<'t>| owner_and_name(used.body()) == (field.owner, "poll");
        uses.iter().any(is_polled) && !self.has_drop(field)
    }

    /// Returns `true` if the field's owner implements `Drop`.
    pub(super) fn has_drop(&self, field: &Field) -> bool {
        let path = format!("{}::drop", field.owner);
        !self.trees.workspace().find_functions(&path).is_empty()
    }

    fn follow_field(&mut self, field: &Field) -> FieldDisposition<'t> {
        let uses = Vec::from_iter(self.field_uses.of(field).into_iter().map(|used| {
            let disposition = match used.kind() {
                NodeKind::Binding => self.in_variable(&Handle::borrowed(used), Start::Bound),
                _ => self.follow(&Handle::borrowed(used)),
            };
            // A race in a loop may be repeated until the task ends.
            match disposition.race.is_some_and(|race| {
                race.enclosing()
                    .any(|outer| matches!(outer.kind(), NodeKind::Loop | NodeKind::While))
            }) {
                true => (used, disposition.and(Disposition::released())),
                false => (used, disposition),
            }
        }));

        let mut all = self.lost_by_overwrites(&uses).and(left_in_field(&uses));
        if let Some(unread) = self.field_uses.unread_use(field) {
            all = all.and(Disposition::lost(Cause::Unfollowed, unread));
        }
        FieldDisposition {
            all: all.and(Disposition::of_uses(&uses)),
            uses: uses.into(),
        }
    }
}
