//! The properties of a type that rewrites rely on. Each function returns `false` unless the
//! declarations show the property.

use super::site::Site;
use crate::base::ids::{TypeId, position};
use crate::base::span::TextRange;
use crate::base::tokens::normalised_tokens;
use crate::body::typed::{Called, ExprRef, NodeKind};
use crate::types::Ty;
use crate::types::index::ModuleId;

/// The maximum depth to which the fields of a type are searched.
const MAX_DEPTH: u32 = 6;

/// Types of `std` that have no lifetime, and whose `Drop` only frees memory and drops the content.
const CONTAINERS: [&str; 15] = [
    "BTreeMap",
    "BTreeSet",
    "BinaryHeap",
    "Box",
    "Duration",
    "HashMap",
    "HashSet",
    "Instant",
    "Option",
    "PathBuf",
    "Result",
    "String",
    "SystemTime",
    "Vec",
    "VecDeque",
];

/// Types of `std` that have no lifetime, and that are `Clone` whatever they contain.
const POINTERS: [&str; 3] = ["Arc", "Rc", "Weak"];

impl Site<'_> {
    /// Returns `true` if the value of `expr` borrows from no guard and no temporary.
    pub(super) fn is_detached(&self, expr: ExprRef<'_>) -> bool {
        // The data in a lock is older than the guard, so its type cannot name the guard's lifetime.
        let types = self.exprs_in(expr.range()).map(|part| part.ty().peeled());
        let guards = types.filter(|ty| self.index.is_guard(ty));
        let mut stored: Vec<&Ty> = guards.flat_map(Ty::args).flat_map(parts_of).collect();

        // A function can build a value of the same type with a shorter lifetime.
        for call in self
            .exprs_in(expr.range())
            .filter(|part| self.may_build(*part))
        {
            let built = parts_of(match &call.value.ty {
                Ty::Future(future) => &future.output,
                other => other,
            });
            if !built.iter().any(|part| self.index.is_guard(part)) {
                stored.retain(|part| !built.contains(part));
            }
        }
        self.is_typed_exactly(expr)
            && !self.may_clone_reference(expr.range())
            && self.is_owned_given(expr.ty(), &stored)
    }

    /// Returns `true` for a call of anything but a method of a library model.
    fn may_build(&self, call: ExprRef<'_>) -> bool {
        match (call.kind(), &call.callee) {
            (NodeKind::MethodCall, Some(Called::Function { function, .. })) => {
                !self.index.fn_data(*function).is_model
            }
            (kind, _) => matches!(kind, NodeKind::Call | NodeKind::ValueCall),
        }
    }

    /// Returns `true` if a `clone` or `to_owned` within `range` may copy a reference. Inference
    /// gives such a call the type behind the reference.
    pub(super) fn may_clone_reference(&self, range: TextRange) -> bool {
        self.exprs_in(range).any(|call| {
            let (NodeKind::MethodCall, Some(Ty::Ref(target))) =
                (call.kind(), call.child(0).map(ExprRef::ty))
            else {
                return false;
            };
            match (call.ident().as_str(), &**target) {
                ("clone" | "to_owned", Ty::Ref(_)) | ("clone", Ty::Str | Ty::Slice(_)) => true,
                ("clone" | "to_owned", other) => self.may_lack_clone(other),
                _ => false,
            }
        })
    }

    /// Returns `true` if the type has a part whose declaration shows no `Clone`. A type of another
    /// crate has no declaration here, and is taken to be `Clone`.
    fn may_lack_clone(&self, ty: &Ty) -> bool {
        let any = |parts: &[Ty]| parts.iter().any(|part| self.may_lack_clone(part));
        match ty {
            Ty::Tuple(parts) => any(parts),
            Ty::Slice(item) => self.may_lack_clone(item),
            Ty::Param(..) => !self.is_clone(ty),
            Ty::Dyn(_) => true,
            Ty::Adt(id, _) if !self.index.is_model_type(*id) => !self.implements(*id, "Clone"),
            Ty::Adt(_, args) if self.is_std(ty, &CONTAINERS) => any(args),
            _ => self.index.is_guard(ty) || self.index.is_lock(ty),
        }
    }

    /// Returns `true` if the type contains a pointer that an expected type can coerce to `dyn`.
    pub(super) fn may_coerce(&self, ty: &Ty) -> bool {
        let is_pointer = |part: &Ty| self.is_std(part, &POINTERS) || self.is_std(part, &["Box"]);
        parts_of(ty).into_iter().any(is_pointer)
    }

    /// Returns `true` if the type has no lifetime.
    pub(super) fn is_owned(&self, ty: &Ty) -> bool {
        self.is_owned_given(ty, &[])
    }

    fn is_owned_given(&self, ty: &Ty, stored: &[&Ty]) -> bool {
        let all = |parts: &[Ty]| parts.iter().all(|part| self.is_owned_given(part, stored));
        match ty {
            Ty::Scalar | Ty::Str | Ty::Never => true,
            Ty::Tuple(parts) => all(parts),
            Ty::Slice(item) => self.is_owned_given(item, stored),
            Ty::Param(name, _) => {
                let scope = self.index.fn_scope(self.data, None);
                scope.generic(name).is_some()
            }
            Ty::Dyn(_) => stored.contains(&ty),
            Ty::Adt(..) if self.index.is_guard(ty) => false,
            Ty::Adt(id, args) if !self.index.is_model_type(*id) => {
                !self.index.type_data(*id).generics().has_lifetimes && all(args)
            }
            Ty::Adt(_, args) if self.is_std(ty, &CONTAINERS) => all(args),
            Ty::Adt(_, args) if self.is_std(ty, &POINTERS) => {
                all(args)
                    || (matches!(args[..], [Ty::Dyn(_)])
                        && self.is_in_field("dyn", |part| part == ty))
            }
            Ty::Adt(id, args) => {
                let is_same = |part: &Ty| part.head() == Some(*id);
                let path = self.index.type_data(*id).path;
                let is_error = path == "std::io::Error";
                all(args) && (is_error || stored.contains(&ty) || self.is_in_field(&path, is_same))
            }
            Ty::Outside(path, args) => {
                let is_same = |part: &Ty| matches!(part, Ty::Outside(other, _) if other == path);
                all(args) && (stored.contains(&ty) || self.is_in_field(path, is_same))
            }
            Ty::Unknown(_) | Ty::Ref(_) | Ty::Future(_) | Ty::Callable(_) => false,
        }
    }

    /// Returns `true` if dropping a value of the type only frees memory, so that the time of the
    /// drop does not matter.
    pub(super) fn is_plain(&self, ty: &Ty) -> bool {
        self.is_plain_at(ty, 0)
    }

    fn is_plain_at(&self, ty: &Ty, depth: u32) -> bool {
        let is_plain = |part: &Ty| depth < MAX_DEPTH && self.is_plain_at(part, depth + 1);
        match ty {
            Ty::Scalar | Ty::Str | Ty::Never | Ty::Ref(_) => true,
            Ty::Tuple(parts) => parts.iter().all(is_plain),
            Ty::Slice(item) => is_plain(item),
            Ty::Adt(id, args) if !self.index.is_model_type(*id) => {
                let fields = self.index.field_types(*id);
                !self.implements(*id, "Drop")
                    && args.iter().all(is_plain)
                    && fields.iter().all(|(_, field)| is_plain(field))
            }
            Ty::Adt(_, args) => self.is_std(ty, &CONTAINERS) && args.iter().all(is_plain),
            _ => false,
        }
    }

    pub(super) fn is_copy(&self, ty: &Ty) -> bool {
        let all = |parts: &[Ty]| parts.iter().all(|part| self.is_copy(part));
        match ty {
            Ty::Scalar => true,
            Ty::Tuple(parts) => all(parts),
            Ty::Adt(id, args) if !self.index.is_model_type(*id) => {
                self.implements(*id, "Copy") && all(args)
            }
            Ty::Adt(_, args) => self.is_std(ty, &["Option", "Duration", "Instant"]) && all(args),
            _ => false,
        }
    }

    pub(super) fn is_clone(&self, ty: &Ty) -> bool {
        let all = |parts: &[Ty]| parts.iter().all(|part| self.is_clone(part));
        match ty {
            Ty::Scalar => true,
            Ty::Tuple(parts) => all(parts),
            Ty::Param(_, bounds) => bounds.iter().any(|bound| bound.path.ends_with("::Clone")),
            Ty::Adt(id, args) if !self.index.is_model_type(*id) => {
                self.implements(*id, "Clone") && all(args)
            }
            Ty::Adt(_, args) => {
                self.is_std(ty, &POINTERS) || (self.is_std(ty, &CONTAINERS) && all(args))
            }
            _ => false,
        }
    }

    pub(super) fn is_std(&self, ty: &Ty, names: &[&str]) -> bool {
        ty.head().is_some_and(|id| {
            let path = self.index.type_data(id).path;
            let name = path.rsplit("::").next().unwrap_or_default();
            path.starts_with("std::") && names.contains(&name)
        })
    }

    fn implements(&self, id: TypeId, name: &str) -> bool {
        let derives = self.index.type_data(id).derives.iter().copied();
        let written = self.index.impls_of_type(id);
        let mut traits = derives.chain(written.filter_map(|data| data.trait_name()));
        traits.any(|implemented| implemented == name)
    }

    /// Returns `true` if the workspace uses a matching type in a field that names no lifetime. A
    /// field cannot elide a lifetime, so the type has none. The last segment of `path` must be
    /// written there, because an alias can hide a lifetime.
    fn is_in_field(&self, path: &str, is_wanted: impl Fn(&Ty) -> bool) -> bool {
        let name = path.rsplit("::").next().unwrap_or_default();
        let ids = (0..self.index.types.len()).map(|at| TypeId(position(at)));
        ids.filter(|id| !self.index.is_model_type(*id)).any(|id| {
            let data = self.index.type_data(id);
            let fields = self.index.field_types(id);
            let mut parts = fields.iter().flat_map(|(_, ty)| parts_of(ty));
            let names_no_lifetime = |tokens: String| {
                !tokens.contains(" '") && tokens.split(' ').any(|word| word == name)
            };
            parts.any(&is_wanted)
                && self
                    .declaration(data.module, data.range)
                    .is_some_and(names_no_lifetime)
        })
    }

    /// Returns the tokens of a declaration, unless a macro produces it.
    pub(super) fn declaration(&self, module: ModuleId, range: TextRange) -> Option<String> {
        let is_written = range.start.origin() == 0 && range.end.origin() == 0;
        let file = self.workspace.file(self.index.module(module).file);
        is_written.then(|| normalised_tokens(file.text(), range))
    }
}

/// Returns the type and all types in its arguments, except those behind a reference.
pub(super) fn parts_of(ty: &Ty) -> Vec<&Ty> {
    let inner: &[Ty] = match ty {
        Ty::Tuple(parts) => parts,
        Ty::Slice(item) => std::slice::from_ref(&**item),
        other => other.args(),
    };
    std::iter::once(ty)
        .chain(inner.iter().flat_map(parts_of))
        .collect()
}
