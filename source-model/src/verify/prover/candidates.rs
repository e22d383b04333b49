//! Finds the possible targets of a call that type inference has not resolved, by name and by result
//! type.

use crate::base::ids::FnId;
use crate::base::locks::LockFamily;
use crate::body::typed::{Called, Detail, NodeKind};
use crate::types::Ty;
use crate::types::index::Owner;
use crate::verify::prover::effects::{Effect, Node, Use};
use crate::verify::prover::identity::may_be_equal;
use crate::verify::prover::lowered::Cursor;
use crate::verify::prover::values::{contains, is_opaque};

/// Standard library functions that run a trait impl selected by their result type, each with those
/// traits.
const BY_RESULT: [(&[&str], &[&str]); 7] = [
    (&["into", "from"], &["From", "Into"]),
    (
        &["try_into", "try_from"],
        &["From", "Into", "TryFrom", "TryInto"],
    ),
    (
        &[
            "default",
            "or_default",
            "unwrap_or_default",
            "get_or_insert_default",
            "take",
        ],
        &["Default"],
    ),
    (&["parse", "from_str"], &["FromStr"]),
    (
        &["collect", "from_iter", "unzip", "partition"],
        &["FromIterator", "Extend"],
    ),
    (&["sum", "product"], &["Sum", "Product"]),
    // A waker's concrete type is erased.
    (&["wake", "wake_by_ref"], &["Wake", "ArcWake"]),
];

pub(crate) fn traits_by_result(name: &str) -> &'static [&'static str] {
    BY_RESULT
        .iter()
        .find(|(names, _)| names.contains(&name))
        .map_or(&[], |(_, traits)| traits)
}

impl<'a> Cursor<'a> {
    /// Adds to `effects` the trait impls that the call may select by its result type, as `into` and
    /// `collect` do. Type inference often does not know that type.
    pub(super) fn by_result(self, effects: &mut Vec<Effect>) {
        let (index, name) = (self.index(), self.name());
        let (first, traits) = (self.operands().next(), traits_by_result(&name));
        let is_of_option = self.receiver().is_some_and(|receiver| {
            index
                .derefs(&receiver.value.ty)
                .any(|ty| ty.head() == Some(index.well_known.option))
        });
        if traits.is_empty() || (name == "take" && (is_of_option || self.operands().count() > 1)) {
            return;
        }

        let is_conversion = traits.contains(&"From");
        let is_open = is_conversion || self.value.ty.is_unit() || self.is_item();
        if traits == ["Default"] && !is_open && !is_opaque(&self.value.ty) {
            return self.used(Use::Default, effects);
        }
        let source = first.filter(|_| is_conversion);
        let source = source.as_ref().map(|operand| &operand.value.ty);
        let target =
            (!is_open && traits != ["Default"]).then(|| self.selecting(&self.result_type()));
        self.implementations(traits, source, target.as_ref(), effects);
    }

    /// Returns the type of this call. The signature gives that of a function's last expression.
    fn result_type(self) -> Ty {
        let is_last = self.around().all(|outer| outer.is_plain_block());
        let declared = self
            .declared_result()
            .filter(|ty| is_last && matches!(ty, Ty::Adt(..)));
        // A known type may still be coerced to the declared one.
        declared
            .filter(|_| self.value.ty.is_unknown())
            .unwrap_or_else(|| self.value.ty.clone())
    }

    /// Returns the declared result of the enclosing function, unless this is in a closure or static.
    fn declared_result(self) -> Option<Ty> {
        let (index, data) = (self.index(), self.index().fn_data(self.lowered.function));
        (self.body.part == 0 && self.lowered.item == data.path)
            .then(|| index.lower(&data.def.ret, &index.fn_scope(data, None)))
    }

    /// Returns the part of a result type that selects an impl. The elements of a collection do not.
    fn selecting(self, ty: &Ty) -> Ty {
        let known = &self.index().well_known;
        let parts = |parts: &[Ty]| parts.iter().map(|part| self.selecting(part)).collect();
        match ty {
            Ty::Adt(id, args) if [known.option, known.result].contains(id) => {
                Ty::Adt(*id, parts(args))
            }
            Ty::Adt(id, _) => Ty::Adt(*id, [].into()),
            Ty::Tuple(all) => Ty::Tuple(parts(all)),
            other => other.clone(),
        }
    }

    /// Returns `true` if this is a conversion of the kind that `method` implements.
    pub(super) fn may_select(self, method: FnId) -> bool {
        let of_trait = self
            .index()
            .trait_impl_of(method)
            .and_then(|of_impl| of_impl.trait_name());
        of_trait.is_some_and(|name| match self.kind() {
            NodeKind::Try => name == "From",
            _ => {
                self.declaration().is_none_or(|data| data.is_model)
                    && traits_by_result(&self.name()).contains(&name.as_str())
            }
        })
    }

    /// Adds to `effects` the `From` impls with which a `?` may convert the error of `result`.
    pub(super) fn converts_error(self, result: &Ty, effects: &mut Vec<Effect>) {
        let (index, returned) = (self.index(), self.declared_result());
        let returns = |id| returned.as_ref().filter(|ty| ty.head() == Some(id));
        if returns(index.well_known.option).is_some() {
            return;
        }
        let target = returns(index.well_known.result).map(|ty| ty.arg(1));
        let target = target.filter(|ty| matches!(ty, Ty::Adt(..)));
        self.implementations(&["From"], Some(&result.arg(1)), target.as_ref(), effects);
    }

    /// Adds to `effects` the methods of the impls of `traits`. If `target` is given, the impl's
    /// self type must possibly occur in it. If `source` is given, the method's first parameter must
    /// possibly accept it.
    pub(super) fn implementations(
        self,
        traits: &'static [&'static str],
        source: Option<&Ty>,
        target: Option<&Ty>,
        effects: &mut Vec<Effect>,
    ) {
        let is_any = |ty: &Ty| matches!(ty, Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_));
        let sources = source.map(|ty| Vec::from_iter(self.index().derefs(ty)));
        let sources = sources.filter(|types| !types.iter().any(is_any));
        let target = target.filter(|ty| !contains(ty, &is_any));
        // A waker's type is erased, so it may come from any crate.
        let krate = self.selecting_crate().filter(|_| !traits.contains(&"Wake"));
        if sources.is_none() && target.is_none() {
            return effects.push(Effect::May(Node::Impls(traits, krate)));
        }

        let is_foreign = |ty: &Ty| matches!(ty, Ty::Outside(..));
        let takes = |(sources, declared): (&Vec<Ty>, &Ty)| {
            sources.iter().any(|ty| {
                may_be_equal(ty, declared.peeled()) || (is_foreign(ty) && is_foreign(declared))
            })
        };
        let fitting = self.prover.methods_of(traits, krate).filter(|method| {
            target.is_none_or(|target| contains(target, &|ty| may_be_equal(ty, &method.self_ty)))
                && sources
                    .as_ref()
                    .zip(method.operand.as_ref())
                    .is_none_or(takes)
        });
        let effect = match target.is_some_and(|ty| !is_opaque(ty)) {
            true => Effect::may_call,
            false => Effect::conversion,
        };
        effects.extend(fitting.map(|method| effect(method.function)));
    }

    /// Returns `true` for a call whose path starts with a type parameter.
    pub(super) fn is_of_type_parameter(self) -> bool {
        let first = self.first_written();
        crate::types::infer::primitive(first).is_some()
            || first == "Self"
            || self.is_generic_name(first)
    }

    /// Returns the first segment of this call's path.
    fn first_written(self) -> &'a str {
        self.segments().first().map_or("", |first| first.as_str())
    }

    fn is_generic_name(self, name: &str) -> bool {
        let generics = self
            .index()
            .all_generics(self.index().fn_data(self.lowered.function));
        generics.params.iter().any(|param| param.name == name)
    }

    /// Returns `true` if this value is produced by library calls whose inputs all come from
    /// libraries too. Such a value contains no workspace type and no workspace lock.
    fn is_foreign(self) -> bool {
        let index = self.index();
        let is_own =
            |ty: &Ty| index.is_lock(ty) || ty.head().is_some_and(|id| !index.is_model_type(id));
        if !is_opaque(&self.value.ty) {
            return !contains(&self.value.ty, &is_own) && !self.is_item();
        }
        let is_of_library = match (self.kind(), &self.callee) {
            (NodeKind::Await | NodeKind::Try | NodeKind::Borrow, _) => true,
            (NodeKind::MethodCall, Some(Called::Outside(_) | Called::Unknown))
            | (_, Some(Called::Outside(_))) => {
                let is_extension = |function| {
                    index
                        .trait_impl_of(function)
                        .is_some_and(|data| data.self_type.is_none())
                };
                !self.is_missing() && !self.prover.named(self.name()).any(is_extension)
            }
            _ => self.declaration().is_some_and(|data| data.is_model),
        };
        is_of_library
            && !self.descendants().any(|part| {
                matches!(
                    part.detail(),
                    Detail::Path {
                        has_type_args: true,
                        ..
                    } | Detail::Method {
                        has_type_args: true,
                        ..
                    }
                )
            })
            && self.operands().all(Cursor::is_foreign)
    }

    /// Returns `true` if this unresolved call may be one of `function`, which has its name.
    pub(super) fn may_call_by_name(self, function: FnId) -> bool {
        let mut effects = Vec::new();
        self.among([function].into_iter(), &mut effects);
        effects
            .iter()
            .any(|effect| matches!(effect, Effect::Named(_)))
    }

    /// Adds the workspace functions and the lock operations that have the same name as this call.
    pub(super) fn by_name(self, effects: &mut Vec<Effect>) {
        self.among(self.prover.named(self.name()), effects);
    }

    /// Adds those of `functions` that this unresolved call may be.
    fn among(self, functions: impl Iterator<Item = FnId>, effects: &mut Vec<Effect>) {
        let (index, name) = (self.index(), self.name());
        let n_operands = self.operands().count();
        let types: Vec<Ty> = self
            .operands()
            .take(1)
            .flat_map(|first| index.derefs(&first.value.ty).collect::<Vec<_>>())
            .collect();
        let is_unknown = self
            .receiver()
            .is_some_and(|receiver| !receiver.is_foreign())
            && matches!(
                types.last(),
                Some(Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_))
            );

        for function in functions.filter(|function| self.can_name(*function)) {
            let data = index.fn_data(function);
            if data.def.params.len() + usize::from(data.def.self_param.is_some()) != n_operands {
                continue;
            }
            let owner = if let Owner::Impl(id) = data.owner {
                index.impls[id as usize].self_type
            } else {
                None
            };

            // A generic type of another crate may be a pointer to its type argument.
            let is_behind = |ty: &Ty| {
                matches!(ty, Ty::Outside(..))
                    && contains(ty, &|inner| {
                        inner.is_unknown() || (owner.is_some() && inner.head() == owner)
                    })
            };
            let may_be_owner = is_unknown
                || types
                    .iter()
                    .any(|ty| is_behind(ty) || (!data.is_model && ty.head() == owner));
            let is_meant = match (&self.callee, self.receiver()) {
                (_, Some(_)) => {
                    data.def.self_param.is_some()
                        && (may_be_owner || (owner.is_none() && !data.is_model))
                }
                // A type parameter has only the functions of traits.
                (Some(Called::Unknown), None) => {
                    index.trait_impl_of(function).is_some()
                        || matches!(data.owner, Owner::Trait(_))
                        || !self.is_generic_name(self.first_written())
                }
                _ => index.trait_impl_of(function).is_some() && may_be_owner,
            };

            match (data.is_model, data.model.acquire) {
                _ if !is_meant => {}
                (false, _) => effects.push(Effect::guess(function)),
                // Ordinary collections use the same method names as a concurrent map.
                (true, Some(_))
                    if owner.is_some_and(|ty| {
                        index.type_data(ty).model.family == Some(LockFamily::Map)
                    }) =>
                {
                    self.operands()
                        .take(1)
                        .for_each(|first| first.used(Use::Reach, effects));
                }
                (true, Some(_)) => effects.push(Effect::Operation(name)),
                (true, None) => {}
            }
        }
    }
}
