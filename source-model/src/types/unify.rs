//! Unification: infers the generic arguments of a signature from the types of the call's arguments.

use crate::base::ids::TypeId;
use crate::syntax::ir::{Generics, Name, PathRef, TypeRef};
use crate::types::Ty;
use crate::types::budget::TypeQuery;
use crate::types::index::Index;
use crate::types::infer::TypeScope;

/// The maximum depth to which nested types and bounds are followed.
const MAX_NESTING: u32 = 12;

/// The state of one unification: the scope being bound, and the bounds already visited.
struct Unifier<'a> {
    scope: &'a mut TypeScope,
    generics: &'a Generics,
    /// The parameters whose bounds were already unified with a type, each with the depth at which
    /// that happened.
    read: Vec<(Name, Ty, u32)>,
}

impl Unifier<'_> {
    /// Records a visit, and returns `true` if the bounds of `param` have not yet been unified with
    /// `actual` at this depth or a smaller one. Without this check,
    /// `T: Add<Output = T> + Sub<Output = T>` would recurse exponentially.
    fn first_visit(&mut self, param: &Name, actual: &Ty, depth: u32) -> bool {
        match self
            .read
            .iter_mut()
            .find(|(known, ty, _)| known == param && ty == actual)
        {
            Some((_, _, before)) if *before <= depth => false,
            Some((_, _, before)) => {
                *before = depth;
                true
            }
            None => {
                self.read.push((param.clone(), actual.clone(), depth));
                true
            }
        }
    }
}

impl Index {
    /// Binds the parameters of `generics` that occur in a written type to the matching parts of an
    /// actual one.
    pub(crate) fn unify(
        &self,
        written: &TypeRef,
        actual: &Ty,
        scope: &mut TypeScope,
        generics: &Generics,
    ) {
        // Bounds can lead to ever larger types. Open one query around the whole unification, so
        // that all its steps share one cost limit.
        let Some(_question) = TypeQuery::open() else {
            return;
        };
        self.unify_at(
            written,
            actual,
            &mut Unifier {
                scope,
                generics,
                read: Vec::new(),
            },
            0,
        );
    }

    /// Like `unify`, for the self type of an impl. The type must match directly, without autoderef.
    pub(crate) fn unify_header(
        &self,
        header: &TypeRef,
        self_ty: &Ty,
        scope: &mut TypeScope,
        generics: &Generics,
    ) {
        match (header, self_ty) {
            (TypeRef::Path(path), Ty::Adt(id, actual)) if !generics.declares(path) => {
                let written = path.args();
                if self
                    .type_of_path(scope.module, path, 0)
                    .is_none_or(|head| head == *id)
                {
                    for (arg, actual) in written.iter().zip(actual.iter()) {
                        self.unify(arg, actual, scope, generics);
                    }
                }
            }
            _ => self.unify(header, self_ty, scope, generics),
        }
    }

    fn unify_at(&self, written: &TypeRef, actual: &Ty, to: &mut Unifier<'_>, depth: u32) {
        // `I: Iterator<Item = I>` would recurse forever.
        if depth > MAX_NESTING {
            return;
        }

        let depth = depth + 1;
        match (written, actual) {
            (_, Ty::Unknown(_)) => {}
            (TypeRef::Path(path), _) => self.unify_path(path, actual, to, depth),
            (TypeRef::Ref(inner, _), Ty::Ref(actual)) => self.unify_at(inner, actual, to, depth),
            (TypeRef::Ref(inner, _), _) => self.unify_at(inner, actual, to, depth),
            (TypeRef::Tuple(parts), Ty::Tuple(actual)) => {
                for (part, actual) in parts.iter().zip(actual.iter()) {
                    self.unify_at(part, actual, to, depth);
                }
            }
            (TypeRef::Slice(inner), Ty::Slice(actual)) => self.unify_at(inner, actual, to, depth),
            (TypeRef::Slice(inner), Ty::Adt(..)) => {
                self.unify_at(inner, &self.iterated(actual), to, depth)
            }
            (TypeRef::Dyn(bounds) | TypeRef::ImplTrait(bounds), _) => {
                self.unify_bounds(bounds, actual, to, depth);
            }
            (TypeRef::Fn { ret, .. }, Ty::Callable(callable)) => {
                self.unify_at(ret, &callable.ret, to, depth)
            }
            _ => {}
        }
    }

    fn unify_path(&self, path: &PathRef, actual: &Ty, to: &mut Unifier<'_>, depth: u32) {
        let Some(last) = path.segments.last() else {
            return;
        };

        let param = to
            .generics
            .params
            .iter()
            .find(|param| path.segments.len() == 1 && param.name == last.name);
        if let Some(param) = param {
            let known = to.scope.generic(&param.name);
            if known.is_none_or(|ty| is_open(ty, &param.name)) {
                to.scope.bind(&param.name, actual.clone());
            }
            if !param.bounds.is_empty() && to.first_visit(&param.name, actual, depth) {
                self.unify_bounds(&param.bounds, actual, to, depth);
            }
            return;
        }

        // The argument may be a pointer such as `&Arc<T>`, so dereference it until it matches the
        // written type.
        let head = self.type_of_path(to.scope.module, path, 0);
        for at in self.derefs(actual.peeled()) {
            if matches!((&at, head), (Ty::Adt(id, _), Some(head)) if *id == head) || head.is_none()
            {
                for (arg, actual) in last.args.iter().zip(at.args()) {
                    self.unify_at(arg, actual, to, depth);
                }
                return;
            }
            // The library model represents slices by a named type.
            if let (Ty::Slice(item), Some(arg)) = (&at, last.args.first())
                && head == Some(self.well_known.slice)
            {
                self.unify_at(arg, item, to, depth);
                return;
            }
        }
    }

    /// Returns the type `id` with its arguments inferred from field values. `given` pairs each
    /// field's declared type with its actual type.
    pub(crate) fn made_of(&self, id: TypeId, given: &[(TypeRef, Ty)]) -> Ty {
        let generics = self.type_data(id).generics();
        let mut scope = TypeScope::of_module(self.type_data(id).module);
        self.declare_params(generics, &mut scope);
        for (field, actual) in given {
            self.unify(field, actual, &mut scope, generics);
        }
        let args = generics
            .params
            .iter()
            .map(|param| match scope.generic(&param.name) {
                Some(Ty::Param(name, _)) if *name == param.name => {
                    Ty::Unknown("inferred type argument")
                }
                Some(ty) => ty.clone(),
                None => Ty::Unknown("inferred type argument"),
            });
        Ty::Adt(id, args.collect())
    }

    /// Binds the parameters that occur in bounds: `B` in `F: FnOnce(A) -> B`, and `T` in
    /// `I: IntoIterator<Item = T>` or `F: Future<Output = T>`.
    fn unify_bounds(&self, bounds: &[TypeRef], actual: &Ty, to: &mut Unifier<'_>, depth: u32) {
        for bound in bounds {
            match (bound, actual) {
                (TypeRef::Fn { ret, .. }, Ty::Callable(callable)) => {
                    self.unify_at(ret, &callable.ret, to, depth)
                }
                (TypeRef::Path(path), _) => {
                    for (name, written) in path
                        .segments
                        .last()
                        .into_iter()
                        .flat_map(|last| &last.bindings)
                    {
                        let part = self.associated(actual, name, depth);
                        self.unify_at(written, &part, to, depth);
                    }
                }
                _ => {}
            }
        }
    }
}

/// Returns `true` if the parameter `name`, currently `ty`, is not yet bound to a concrete type.
fn is_open(ty: &Ty, name: &Name) -> bool {
    match ty {
        Ty::Param(own, _) => own == name,
        Ty::Unknown(_) => true,
        // A parameter with an `Fn` or `Future` bound starts as a callable or future without a body.
        // The argument's type is more precise.
        Ty::Callable(callable) => callable.body.is_none(),
        Ty::Future(future) => future.runs.is_none(),
        _ => false,
    }
}
