//! Derives statements (`Claim`s) about arguments and `let` bindings: the values of their fields,
//! whether a list is empty, and their concrete types. Also covers generic constants, and conditions
//! that are stored in variables.

use crate::base::ids::{FnId, position};
use crate::base::locks::{AccessPath, BodyId, Projection, Root};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::value_facts::{
    Claim, FIRST_CONST, FIRST_OF_IMPL, FIRST_TYPE, Fact, plain_place,
};
use crate::syntax::ir::{
    BinaryOp, Expr, ExprKind, GenericParam, Generics, MacroArgs, Name, Pat, PathRef, TypeRef,
    UnaryOp,
};
use crate::types::Ty;
use crate::types::index::{FnData, Owner};
use crate::types::infer::TypeScope;

/// The maximum number of fields examined in one struct expression.
const MAX_FIELDS: usize = 8;

/// A statement about a call argument, such as "it is `Some`": the argument's position, the field
/// concerned (if any) and the statement.
type ArgumentClaim = (u32, Option<Name>, Claim);

impl Builder<'_> {
    /// Returns what the syntax of `expr` reveals about its value, such as "it is `None`". For a
    /// struct expression, this includes statements about the named fields.
    pub(super) fn claims_of(&self, expr: &Expr, ty: &Ty) -> Vec<(Option<Name>, Claim)> {
        let whole = self.claim_of(expr, ty).map(|claim| (None, claim));
        whole
            .into_iter()
            .chain(self.claims_of_fields(expr))
            .collect()
    }

    fn claims_of_fields(&self, expr: &Expr) -> Vec<(Option<Name>, Claim)> {
        match &expr.kind {
            ExprKind::Ref(base) => self.claims_of_fields(base),
            ExprKind::Struct { fields, .. } => {
                let open = Ty::Unknown("field of a struct expression");
                let claim = |(name, value): &(Name, Expr)| {
                    Some((Some(*name), self.claim_of(value, &open)?))
                };
                fields.iter().filter_map(claim).take(MAX_FIELDS).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns the `bool` constants that a call's turbofish sets, as in `put::<true>()`. Each
    /// constant is numbered like an extra parameter after the real ones.
    pub(super) fn constants(&self, data: &FnData, turbofish: &[TypeRef]) -> Vec<ArgumentClaim> {
        let Generics { params, consts, .. } = &data.def.generics;
        let turbofish = if data.is_model { &[] } else { turbofish };

        let of_types = turbofish
            .iter()
            .take(params.len())
            .enumerate()
            .flat_map(|(at, ty)| {
                let claims = self.constants_of(&self.index.lower(ty, &self.types));
                claims
                    .into_iter()
                    .map(move |(name, claim)| (FIRST_TYPE + position(at), Some(name), claim))
            });

        let given = turbofish
            .iter()
            .skip(params.len())
            .take(consts.len())
            .enumerate();
        let claim = |(at, value): (usize, &TypeRef)| match value {
            TypeRef::Path(path) => {
                let value = path.segments.first()?.name;
                matches!(value.as_str(), "true" | "false").then(|| {
                    (
                        FIRST_CONST + position(at),
                        None,
                        Claim::of_bool(value == "true"),
                    )
                })
            }
            _ => None,
        };
        of_types.chain(given.filter_map(claim)).collect()
    }

    /// Returns the name and known value of each `bool` associated constant of a type.
    fn constants_of(&self, ty: &Ty) -> Vec<(Name, Claim)> {
        let Ty::Adt(id, _) = ty else {
            return Vec::new();
        };
        let flags = self.index.impls_of_type(*id).flat_map(|data| &data.flags);
        flags
            .map(|(name, flag)| (*name, Claim::of_bool(*flag)))
            .take(MAX_FIELDS)
            .collect()
    }

    /// Returns the value of a path such as `M::SYNC`, where `M` is a type parameter. The analysis
    /// treats `M` as an extra function parameter, and `SYNC` as its field.
    pub(super) fn constant_of_type(&self, path: &PathRef) -> Option<Value> {
        let [ty, name] = path.segments.as_slice() else {
            return None;
        };
        let params = &self.index.fn_data(FnId(self.function)).def.generics.params;
        let at = params.iter().position(|param| param.name == ty.name)?;
        let body = BodyId::of(self.function);
        let mut place = self.param_place(body, FIRST_TYPE + position(at), &ty.name);
        place
            .path
            .as_mut()?
            .projections
            .push(Projection::Field(name.name));
        Some(Value::of(Ty::Scalar).at(place))
    }

    /// Returns the concrete type of each argument whose parameter is generic or a trait object.
    pub(super) fn concrete_arg_types(&self, data: &FnData, values: &[Value]) -> Vec<ArgumentClaim> {
        if data.is_model {
            return Vec::new();
        }
        let n_self = usize::from(data.def.self_param.is_some());
        let is_open = |at: usize| match at.checked_sub(n_self) {
            None => matches!(data.owner, Owner::Trait(_)),
            Some(at) => data
                .def
                .params
                .get(at)
                .is_some_and(|param| is_generic_or_dyn(&param.ty, &data.def.generics)),
        };
        let given = values.iter().enumerate().filter(|(at, _)| is_open(*at));
        given
            .filter_map(|(at, value)| {
                Some((
                    position(at),
                    None,
                    Claim::of_type(self.type_behind(&value.ty)?),
                ))
            })
            .collect()
    }

    /// Returns the types that a call chooses for the type parameters of the callee and of its impl.
    /// The first list has the concrete types. The second has the cases where the caller forwards
    /// one of its own type parameters.
    pub(super) fn types_chosen(
        &self,
        data: &FnData,
        scope: &TypeScope,
    ) -> (Vec<ArgumentClaim>, Vec<(u32, AccessPath)>) {
        let (mut chosen, mut handed) = (Vec::new(), Vec::new());
        for (at, param) in self
            .type_params(data)
            .filter(|(_, param)| !data.is_model && !param.bounds.is_empty())
        {
            let Some(ty) = scope.generic(&param.name) else {
                continue;
            };
            match self.type_param(ty) {
                Some(own) => handed.push((at, own)),
                None => chosen.extend(
                    self.type_behind(ty)
                        .map(|path| (at, None, Claim::of_type(path))),
                ),
            }
        }
        (chosen, handed)
    }

    /// Returns the type parameters of a function and of its impl. Each has a made-up parameter
    /// index, so that it can be tracked like an ordinary parameter.
    fn type_params<'d>(
        &'d self,
        data: &'d FnData,
    ) -> impl Iterator<Item = (u32, &'d GenericParam)> {
        let of_impl: &[GenericParam] = match data.owner {
            Owner::Impl(id) => &self.index.impls[id as usize].def.generics.params,
            _ => &[],
        };
        let own = data.def.generics.params.iter().zip(FIRST_TYPE..);
        own.chain(of_impl.iter().zip(FIRST_OF_IMPL..))
            .map(|(param, at)| (at, param))
    }

    /// Returns the made-up parameter that represents `ty`, if `ty` is a type parameter of the
    /// current function or its impl.
    pub(super) fn type_param(&self, ty: &Ty) -> Option<AccessPath> {
        let Ty::Param(name, _) = ty.peeled() else {
            return None;
        };
        let (at, _) = self
            .type_params(self.index.fn_data(FnId(self.function)))
            .find(|(_, param)| param.name == *name)?;
        self.param_place(BodyId::of(self.function), at, name).path
    }

    /// Returns the path of the struct or enum that `ty` is or points to.
    fn type_behind(&self, ty: &Ty) -> Option<Name> {
        let is_pointer = |ty: &Ty| match ty {
            Ty::Ref(_) => true,
            Ty::Adt(id, _) => self.index.is_pointer_type(*id),
            _ => false,
        };
        match self.index.derefs(ty).find(|ty| !is_pointer(ty))? {
            Ty::Adt(id, _) => Some(self.index.type_data(id).path),
            _ => None,
        }
    }

    /// Returns the function id and `Self` type of each possible callee. The result is empty unless
    /// the call has several possible callees.
    pub(super) fn choices(&self, targets: &[BodyId]) -> Vec<(u32, Name)> {
        let of_type = |target: &BodyId| {
            let Owner::Impl(id) = self.index.fn_data(FnId(target.function)).owner else {
                return None;
            };
            let ty = self.index.impls[id as usize]
                .self_type
                .filter(|ty| !self.index.is_pointer_type(*ty))?;
            Some((target.function, self.index.type_data(ty).path))
        };
        if targets.len() > 1 {
            targets.iter().filter_map(of_type).collect()
        } else {
            Vec::new()
        }
    }

    /// Records what is known about an immutable `let` variable. If `init` is a condition, records
    /// what follows from the variable being `true` or `false`.
    pub(super) fn note_bound(&mut self, pat: &Pat, init: &Expr) {
        let Pat::Bind {
            name,
            by_ref: false,
            mutable: false,
            sub: None,
            ..
        } = pat
        else {
            return;
        };
        let Some(value) = self.peek(name).map(|local| local.value) else {
            return;
        };
        let Some(place) = plain_place(&value).filter(|place| own_binding(place).is_some()) else {
            return;
        };

        if is_condition(init) {
            let implied_facts = [false, true].map(|holds| self.implied_facts(init, holds));
            if let Some(binding) =
                own_binding(&place).filter(|_| implied_facts.iter().any(|facts| !facts.is_empty()))
            {
                self.conditions.insert(binding, implied_facts);
            }
            return;
        }

        let facts = self
            .claims_of(init, &value.ty)
            .into_iter()
            .map(|(field, claim)| {
                let mut place = place.clone();
                place.projections.extend(field.map(Projection::Field));
                Fact { place, claim }
            });
        self.learn(facts.collect());
    }

    /// Returns what follows from `matches!` evaluating to `holds`. If `true`, the value is the
    /// tested variant, provided that only one is tested. If `false`, it is none of the tested
    /// variants.
    pub(super) fn facts_from_matches(
        &mut self,
        pat: &Pat,
        scrutinee: &Expr,
        holds: bool,
    ) -> Vec<Fact> {
        let pats = match pat {
            Pat::Or(pats) if holds && pats.len() > 1 => return Vec::new(),
            Pat::Or(pats) => pats.as_slice(),
            one => std::slice::from_ref(one),
        };
        let scrutinee = if let ExprKind::Ref(base) = &scrutinee.kind {
            base
        } else {
            scrutinee
        };

        let Some(value) = self.read(scrutinee) else {
            return Vec::new();
        };
        let Some(place) = self.tracked_place(&value) else {
            return Vec::new();
        };

        let claims = pats
            .iter()
            .take(MAX_FIELDS)
            .filter_map(|pat| self.claim_of_pattern(pat, &value.ty, holds));
        claims
            .map(|claim| Fact {
                place: place.clone(),
                claim,
            })
            .collect()
    }

    /// Records that a list is not empty inside a loop over it.
    pub(super) fn learn_non_empty(&mut self, iterated: &Expr) {
        let list = match &iterated.kind {
            ExprKind::MethodCall {
                receiver, method, ..
            } if matches!(method.as_str(), "iter" | "iter_mut") => receiver,
            _ => iterated,
        };
        let fact = self.emptiness_fact(list, false);
        self.learn(fact.into_iter().collect());
    }

    /// Returns the fact "`list` is empty", or its negation. Returns `None` unless `list` is a slice
    /// or `Vec` in a variable, a parameter or one of their fields.
    pub(super) fn emptiness_fact(&mut self, list: &Expr, is_empty: bool) -> Option<Fact> {
        let value = self.read(list)?;
        let is_list = match value.ty.peeled() {
            Ty::Slice(_) => true,
            Ty::Adt(id, _) => self.index.type_data(*id).path.ends_with("::Vec"),
            _ => false,
        };
        let place = plain_place(&value).filter(|_| is_list)?;
        Some(Fact {
            place,
            claim: Claim::of_emptiness(is_empty),
        })
    }
}

/// Returns `true` if a parameter of this type is generic or a trait object, so that the caller
/// picks the concrete type.
fn is_generic_or_dyn(ty: &TypeRef, generics: &Generics) -> bool {
    match ty {
        TypeRef::Dyn(_) | TypeRef::ImplTrait(_) => true,
        TypeRef::Ref(inner, _) => is_generic_or_dyn(inner, generics),
        TypeRef::Path(path) => path.segments.last().is_some_and(|last| {
            generics.declares(path) || last.args.iter().any(|arg| is_generic_or_dyn(arg, generics))
        }),
        _ => false,
    }
}

/// Returns the number that identifies a local variable, if `place` is the whole variable and not a
/// part of it.
pub(super) fn own_binding(place: &AccessPath) -> Option<u32> {
    match &place.root {
        Root::Local { binding, .. } if place.projections.is_empty() => Some(*binding),
        _ => None,
    }
}

fn is_condition(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Unary { op, .. } => *op == UnaryOp::Not,
        ExprKind::Binary { op, .. } => matches!(
            op,
            BinaryOp::And | BinaryOp::Or | BinaryOp::Eq | BinaryOp::Ne
        ),
        ExprKind::MethodCall { method, args, .. } => {
            args.is_empty()
                && matches!(
                    method.as_str(),
                    "is_some" | "is_none" | "is_ok" | "is_err" | "is_empty"
                )
        }
        _ => false,
    }
}

/// Returns `true` for `[]`, `vec![]` and `Vec::new()`.
pub(super) fn is_empty_list(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::Array(elements) => elements.is_empty(),
        ExprKind::Macro(call) => {
            let is_bare = matches!(&call.args, MacroArgs::Exprs(args) if args.is_empty());
            is_bare && call.path.last().is_some_and(|name| *name == "vec")
        }
        ExprKind::Call { callee, args } => {
            let ExprKind::Path(path) = &callee.kind else {
                return false;
            };
            let is_new = |names: &[crate::syntax::ir::Segment]| {
                names[0].name == "Vec" && names[1].name == "new"
            };
            args.is_empty() && path.segments.windows(2).last().is_some_and(is_new)
        }
        _ => false,
    }
}
