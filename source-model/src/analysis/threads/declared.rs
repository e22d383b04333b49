//! Determines from declarations alone what may be shared between threads: `&mut self` receivers,
//! pointer fields and read-only lock types.

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::analysis::threads::Exclusive;
use crate::analysis::threads::parts::Parts;
use crate::base::ids::TypeId;
use crate::base::locks::{BodyId, LockClass, LockFamily, LockRef, Mode, Projection, Root};
use crate::body::built::BuiltBody;
use crate::syntax::ir::{Name, SelfParam, TypeRef};
use crate::types::index::{Def, Index, Owner, TypeData};

/// The information about sharing between threads that follows from type and function declarations
/// alone.
#[derive(Debug, Default)]
pub(crate) struct Declared {
    /// The functions that take `&mut self`, each with its receiver type.
    exclusive: HashMap<u32, Name>,
    /// The fields that are pointers to possibly shared data, as (type, field).
    pointers: HashSet<(Name, Name)>,
    /// The names of all pointer fields, and of the generic fields, which may hold anything.
    pointer_names: HashSet<Name>,
    /// The fields whose type is a type parameter.
    open: HashSet<(Name, Name)>,
    /// The lock types that have no exclusive operation.
    readers: HashSet<Name>,
    /// The receiver kind of each method.
    receivers: HashMap<u32, Receiver>,

    pointing: Pointers,
    parts: Parts,
}

/// The way in which a method takes its receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Receiver {
    /// `self` by value, where the type is not a pointer.
    Owned,
    /// `&self`
    Borrowed,
    /// `&mut self`, and pointers of any kind.
    Other,
}

impl Declared {
    pub(crate) fn of(index: &Index, bodies: &[BuiltBody]) -> Declared {
        let mut declared = Declared {
            readers: readers(index),
            ..Declared::default()
        };

        let pointers = Pointers::of(index);
        for body in bodies.iter().filter(|body| body.id.part == 0) {
            let (function, data) = (body.id.function, &index.fns[body.id.function as usize]);
            let Some(param) = &data.def.self_param else {
                continue;
            };
            let exclusive = receiver_type(index, data.owner).filter(|_| is_exclusive(param));
            declared
                .exclusive
                .extend(exclusive.map(|ty| (function, ty)));
            let receiver = receiver(index, data.owner, param, &pointers);
            declared.receivers.insert(function, receiver);
        }

        for (at, data) in index.types.iter().enumerate() {
            if index.is_model_type(TypeId(crate::base::ids::position(at))) {
                continue;
            }
            let is_open = |ty| data.generics().leaves_open(ty);
            for field in data.fields().filter(|field| is_open(&field.ty)) {
                declared.open.insert((data.path, field.name));
                declared.pointer_names.insert(field.name);
            }
            for field in data
                .fields()
                .filter(|field| pointers.points_to_shared(&field.ty))
            {
                declared.pointers.insert((data.path, field.name));
                declared.pointer_names.insert(field.name);
            }
        }

        Declared {
            pointing: pointers,
            parts: Parts::of(index),
            ..declared
        }
    }

    /// Returns `true` if the function is a method.
    pub(crate) fn has_receiver(&self, function: u32) -> bool {
        self.receivers.contains_key(&function)
    }

    /// Returns `true` if the method takes `self` by value.
    pub(crate) fn owns_receiver(&self, function: u32) -> bool {
        self.receivers.get(&function) == Some(&Receiver::Owned)
    }

    /// Returns `true` if the method takes `&self`.
    pub(crate) fn lends_receiver(&self, function: u32) -> bool {
        self.receivers.get(&function) == Some(&Receiver::Borrowed)
    }

    /// Returns `true` if a value of type `ty` points to data that it does not exclusively own.
    pub(crate) fn points_to_shared(&self, ty: &TypeRef) -> bool {
        self.pointing.points_to_shared(ty)
    }

    /// Returns `true` if a value of type `outer` can contain a value of type `inner`.
    pub(crate) fn can_own(&self, outer: Name, inner: Name) -> bool {
        self.parts.can_own(outer, inner)
    }

    /// Returns the receiver's type if the function takes `&mut self`.
    pub(crate) fn exclusive_receiver(&self, function: u32) -> Option<Name> {
        self.exclusive.get(&function).copied()
    }

    /// Returns the `&mut self` receiver through which `body` reaches `lock`, if there is one.
    pub(crate) fn exclusive(&self, body: BodyId, lock: &LockRef) -> Option<Exclusive> {
        let path = lock.path.as_ref()?;
        let Root::Param {
            body: declares,
            index: 0,
            ..
        } = &path.root
        else {
            return None;
        };

        // Only the function's own body counts, not its async blocks: the branches of a `join!`
        // share the `&mut self` borrow.
        if *declares != body || body.part != 0 {
            return None;
        }
        let of = self.exclusive_receiver(body.function)?;
        let points = |at: usize, field: &Name| match at {
            0 => self.points(of, *field) || self.open.contains(&(of, *field)),
            _ => self.may_point(*field),
        };
        let is_part = path
            .projections
            .iter()
            .enumerate()
            .all(|(at, step)| match step {
                Projection::Field(field) => !points(at, field),
                Projection::Guarded | Projection::Element => true,
                _ => false,
            });

        Some(Exclusive {
            of,
            is_part: is_part && !self.is_pointed_to(&lock.class),
        })
    }

    /// Returns `true` if the class's field holds the lock behind a pointer.
    pub(crate) fn is_pointed_to(&self, class: &LockClass) -> bool {
        match class {
            LockClass::Field { owner, field } => self.points(*owner, *field),
            LockClass::Static(_) => false,
            LockClass::Element(of) => self.is_pointed_to(of),
            _ => true,
        }
    }

    /// Returns `true` if `field` of `owner` is a pointer to possibly shared data.
    pub(crate) fn points(&self, owner: Name, field: Name) -> bool {
        self.pointers.contains(&(owner, field))
    }

    /// Returns `true` if any field with this name may be a pointer to shared data.
    pub(crate) fn may_point(&self, field: Name) -> bool {
        self.pointer_names.contains(&field)
    }

    pub(crate) fn is_reader(&self, lock_type: &str) -> bool {
        Name::find(lock_type).is_some_and(|name| self.readers.contains(&name))
    }
}

/// Returns `true` for `&mut self` and `self: Pin<&mut Self>`.
fn is_exclusive(receiver: &SelfParam) -> bool {
    let is_pinned = |ty: &TypeRef| matches!(ty.args(), [TypeRef::Ref(..)]);
    (receiver.by_ref && receiver.mutable) || receiver.ty.as_ref().is_some_and(is_pinned)
}

fn receiver(index: &Index, owner: Owner, param: &SelfParam, pointers: &Pointers) -> Receiver {
    let is_pointer = match owner {
        Owner::Impl(id) => pointers.points_to_shared(&index.impls[id as usize].def.self_ty),
        _ => true,
    };
    match (&param.ty, param.by_ref) {
        _ if is_pointer => Receiver::Other,
        (None, true) if !param.mutable => Receiver::Borrowed,
        (None, false) => Receiver::Owned,
        (Some(ty), false) if !pointers.points_to_shared(ty) => Receiver::Owned,
        _ => Receiver::Other,
    }
}

fn receiver_type(index: &Index, owner: Owner) -> Option<Name> {
    match owner {
        Owner::Impl(id) => index.impls[id as usize]
            .self_type
            .map(|ty| index.type_data(ty).path),
        Owner::Trait(id) => Some(index.trait_data(id).path),
        Owner::Module => None,
    }
}

fn readers(index: &Index) -> HashSet<Name> {
    let writes = |ty: TypeId| {
        let fns = index.impls_of_type(ty).flat_map(|data| data.fns.values());
        fns.filter_map(|id| index.fn_data(*id).model.acquire)
            .any(|acquire| acquire.mode == Mode::Exclusive)
    };
    let types = index.types.iter().enumerate();
    let locks = types.filter(|(_, data)| data.model.family == Some(LockFamily::RwLock));
    locks
        .filter(|(at, _)| !writes(TypeId(crate::base::ids::position(*at))))
        .map(|(_, data)| data.path)
        .collect()
}

fn alias_name(index: &Index, alias: u32) -> Option<Name> {
    let names = &index.module(index.aliases[alias as usize].module).names;
    names
        .iter()
        .find(|(_, defs)| defs.contains(&Def::Alias(alias)))
        .map(|(name, _)| *name)
}

/// The names of the shared pointer types, and of the lock types, which own their contents.
#[derive(Debug, Default)]
struct Pointers {
    pointers: HashSet<Name>,
    locks: HashSet<Name>,
}

impl Pointers {
    fn of(index: &Index) -> Pointers {
        let last = |data: &TypeData| Name::from(data.path.rsplit("::").next().unwrap_or_default());
        let types = || {
            index
                .types
                .iter()
                .enumerate()
                .map(|(at, data)| (TypeId(crate::base::ids::position(at)), data))
        };
        let shares = |ty| index.well_known.shares(ty) || index.well_known.lends(ty);
        let pointers = types()
            .filter(|(ty, _)| shares(*ty))
            .map(|(_, data)| last(data))
            .collect();
        let locks = types()
            .filter(|(_, data)| data.model.family.is_some())
            .map(|(_, data)| last(data))
            .collect();
        let mut all = Pointers { pointers, locks };

        // Imports and aliases may rename each other, so repeat until no name is new.
        let renamed = Vec::from_iter(index.renamed_imports());
        loop {
            let n_names = all.pointers.len() + all.locks.len();
            for names in [&mut all.pointers, &mut all.locks] {
                let known = renamed.iter().filter(|(name, _)| names.contains(name));
                names.extend(Vec::from_iter(known.map(|(_, alias)| *alias)));
            }
            let aliases = (0..)
                .zip(&index.aliases)
                .filter(|(_, alias)| all.points_to_shared(&alias.def.ty));
            all.pointers.extend(Vec::from_iter(
                aliases.filter_map(|(id, _)| alias_name(index, id)),
            ));
            if all.pointers.len() + all.locks.len() == n_names {
                break;
            }
        }
        all
    }

    /// Returns `true` if a value of type `ty` points to data that it does not exclusively own.
    fn points_to_shared(&self, ty: &TypeRef) -> bool {
        match ty {
            TypeRef::Ref(..) => true,
            TypeRef::Path(path) => path.segments.last().is_some_and(|last| {
                self.pointers.contains(&last.name)
                    || (!self.locks.contains(&last.name)
                        && last.args.iter().any(|arg| self.points_to_shared(arg)))
            }),
            TypeRef::Tuple(parts) => parts.iter().any(|part| self.points_to_shared(part)),
            TypeRef::Slice(item) => self.points_to_shared(item),
            _ => false,
        }
    }
}
