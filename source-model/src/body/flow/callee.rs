//! Resolves the path of a call to a function, a constructor or an external item.

use std::sync::Arc;

use crate::base::ids::{FnId, TraitId, TypeId};
use crate::body::flow::build::Builder;
use crate::syntax::ir::{Expr, ExprKind, Name, PathRef, TypeRef};
use crate::types::index::{Def, Owner, Shape};
use crate::types::methods::MethodMatch;
use crate::types::resolve::Namespace;
use crate::types::{Ty, segment_names};

/// The item that the path of a call resolves to.
pub(super) enum Callee {
    Function(FnId, Option<Ty>),
    TraitMethod(FnId, TraitId, Option<Ty>),
    Constructor(TypeId, Option<u32>),
    /// A constructor function with no declaration in the source, because it is derived or belongs
    /// to an external type.
    Made(Ty),
    Outside(Name),
    Unknown,
}

fn constructor_of(base: &Ty) -> Callee {
    match base {
        Ty::Adt(ty, _) => Callee::Constructor(*ty, None),
        _ => Callee::Unknown,
    }
}

/// Classifies a call into an external crate. `Type::new` and similar are assumed to return `Type`,
/// and other functions return an unknown type.
fn outside_callee(path: &Name) -> Callee {
    let (head, last) = path.rsplit_once("::").unwrap_or(("", path));
    let names_type = head
        .rsplit("::")
        .next()
        .is_some_and(|name| name.starts_with(char::is_uppercase));
    if names_type && is_constructor_name(last) {
        return Callee::Made(Ty::Outside(head.into(), Arc::from([])));
    }
    Callee::Outside(path.clone())
}

fn is_constructor_name(name: &str) -> bool {
    matches!(
        name,
        "new" | "default" | "with_capacity" | "builder" | "from" | "from_iter" | "now" | "empty"
    )
}

impl Builder<'_> {
    pub(super) fn callee(&mut self, path: &PathRef) -> Callee {
        if let Some(qself) = &path.qself {
            let base = self.index.lower(qself, &self.types);
            let Some(last) = path.segments.last() else {
                return Callee::Unknown;
            };
            return self.associated_fn(base, &last.name);
        }

        let names = segment_names(path);
        let scoped = match names.first().map(Name::as_str) {
            Some("Self") => self.types.self_ty.clone(),
            Some(_) if names.len() > 1 => self.types.generic(&names[0]).cloned(),
            _ => None,
        };
        if let Some(base) = scoped {
            return match names.len() {
                1 => constructor_of(&base),
                2 => self.associated_or_variant(base, &names[1]),
                n => {
                    let between = names[1..n - 1].iter();
                    let base =
                        between.fold(base, |base, name| self.index.associated(&base, name, 0));
                    self.associated_fn(base, &names[n - 1])
                }
            };
        }

        let Some(resolved) = self
            .index
            .resolve_path(self.types.module, path, Namespace::Values)
        else {
            return Callee::Unknown;
        };
        let rest = names.len() - resolved.n_used;
        match (&resolved.def, rest) {
            (Def::Fn(function), 0) => Callee::Function(*function, None),
            (Def::Variant(ty, variant), 0) => Callee::Constructor(*ty, Some(*variant)),
            (Def::Type(ty), 0) => Callee::Constructor(*ty, None),
            (Def::Type(_) | Def::Alias(_), 1) => {
                let mut head = path.clone();
                head.segments.pop();
                let base = self.index.lower(&TypeRef::Path(head), &self.types);
                self.associated_fn(base, names.last().expect("a path has a segment"))
            }
            (Def::Trait(of_trait), 1) => {
                self.trait_fn(*of_trait, names.last().expect("a path has a segment"))
            }
            (Def::Outside(path), 0) => outside_callee(path),
            _ => Callee::Unknown,
        }
    }

    /// Resolves a method call. If the first match belongs to a trait that is not in scope, another
    /// method of the same name is preferred.
    pub(super) fn method_in_scope(
        &self,
        receiver: &Ty,
        name: &Name,
        n_args: usize,
    ) -> Option<MethodMatch> {
        let index = self.index;
        let found = index.method_taking(receiver, name, n_args)?;

        let is_visible = |of_trait: TraitId| {
            !index.is_own_trait(of_trait)
                || index
                    .trait_impl_of(FnId(self.function))
                    .is_some_and(|data| data.of_trait == Some(of_trait))
                || index.names_trait(self.types.module, of_trait)
        };
        let is_callable = |function: FnId| match index.fn_data(function).owner {
            Owner::Trait(of_trait) => is_visible(of_trait),
            _ => index
                .trait_impl_of(function)
                .is_none_or(|data| data.of_trait.is_some_and(is_visible)),
        };

        let Some(doubted) = index
            .trait_impl_of(found.function)
            .filter(|_| !is_callable(found.function))
        else {
            return Some(found);
        };
        // The trait may be in scope without the analysis seeing it. So keep its method, unless a
        // visible method has the same name and self type.
        let is_better = |other: &MethodMatch| match doubted.of_trait {
            Some(of_trait) => !index.imports_trait(self.types.module, of_trait),
            None => other.self_ty == found.self_ty,
        };
        index
            .method_where(receiver, name, is_callable)
            .filter(is_better)
            .or(Some(found))
    }

    /// Returns `true` if the method can accept `args`. It is `false` for `lock.read(|data| ..)`
    /// when the lock's own `read` takes no arguments: that call belongs to an unanalysed trait.
    pub(super) fn takes(&self, found: &MethodMatch, args: &[Expr]) -> bool {
        let data = self.index.fn_data(found.function);
        let is_closure = |arg: &Expr| matches!(arg.kind, ExprKind::Closure(_));
        data.model.acquire.is_none() || !data.def.params.is_empty() || !args.iter().any(is_closure)
    }

    fn associated_or_variant(&mut self, base: Ty, name: &Name) -> Callee {
        if let Ty::Adt(ty, _) = base.peeled()
            && let Shape::Enum(def) = &self.index.type_data(*ty).shape
            && let Some(variant) = def
                .variants
                .iter()
                .position(|variant| variant.name == *name)
        {
            return Callee::Constructor(*ty, u32::try_from(variant).ok());
        }
        self.associated_fn(base, name)
    }

    /// Resolves `Type::function`.
    fn associated_fn(&mut self, base: Ty, name: &Name) -> Callee {
        if let Some(found) = self.index.method(&base, name) {
            return match found.through_trait {
                Some(of_trait) => Callee::TraitMethod(found.function, of_trait, Some(base)),
                None => Callee::Function(found.function, Some(found.self_ty)),
            };
        }
        match base {
            Ty::Outside(path, args) if is_constructor_name(name) => {
                Callee::Made(Ty::Outside(path, args))
            }
            Ty::Outside(path, _) => Callee::Outside(format!("{path}::{name}").into()),
            // `#[derive(Default)]` and macro-generated constructors.
            Ty::Adt(..) if is_constructor_name(name) => Callee::Made(base),
            Ty::Adt(ty, _) => {
                Callee::Outside(format!("{}::{name}", self.index.type_data(ty).path).into())
            }
            _ => Callee::Unknown,
        }
    }

    fn trait_fn(&self, of_trait: TraitId, name: &Name) -> Callee {
        let data = self.index.trait_data(of_trait);
        match data.fns.get(name) {
            Some(function) => Callee::TraitMethod(*function, of_trait, None),
            None => Callee::Outside(format!("{}::{name}", data.path).into()),
        }
    }
}
