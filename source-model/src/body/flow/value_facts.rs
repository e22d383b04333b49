//! Facts about values on a path, derived from call arguments, branch conditions and assignments.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::base::ids::{TypeId, position};
use crate::base::locks::{AccessPath, BodyId, Projection, Root};
use crate::body::flow::argument_facts::{is_empty_list, own_binding};
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::body::flow::graph::{Op, RawCall, SlotId, is_plain};
use crate::syntax::ir::{Arm, BinaryOp, Expr, ExprKind, Literal, MacroArgs, Name, Pat, PathRef};
use crate::syntax::walk::{conjuncts, subpatterns};
use crate::types::index::Shape;
use crate::types::infer::TypeScope;
use crate::types::{Ty, segment_names};

/// The maximum number of field accesses in a path such as `a.b.c` whose value is tracked.
const MAX_FIELDS: usize = 3;
/// The maximum number of arms before a `_` arm that are used to rule out values.
const MAX_EXCLUDED: usize = 4;
/// The maximum number of alternatives in a statement "the value has type A or B". A statement with
/// more is discarded.
const MAX_TYPES: usize = 8;
/// The made-up parameter index of a function's first const generic. It lets const generics be
/// tracked like ordinary parameters.
pub(super) const FIRST_CONST: u32 = 1 << 16;
/// The made-up parameter index of a function's first type parameter. A type parameter is tracked
/// like an ordinary parameter, with its associated constants as fields.
pub(super) const FIRST_TYPE: u32 = 1 << 17;
/// The made-up parameter index of the first type parameter of the enclosing impl. It lets these
/// type parameters be tracked like ordinary parameters.
pub(super) const FIRST_OF_IMPL: u32 = 1 << 18;

/// The subject of a statement about a value. Two different values of one kind, such as `Some` and
/// `None`, exclude each other. Constants are the exception: two names may have one value.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Kind {
    Option,
    Result,
    Bool,
    Variant,
    Constant,
    /// The list is empty.
    Empty,
    /// The concrete type behind a trait object or generic parameter.
    Type,
    /// The result of an atomic test-and-set such as `swap`. Repeating the test may give a different
    /// result.
    Taken,
}

/// A statement about a value: that it is, or is not, a given variant, `bool` or constant, or that
/// it has a given type. The type `a::Ship|a::Tram` means either of the two.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Claim {
    kind: Kind,
    value: Name,
    holds: bool,
}

/// A statement, such as "is `Some`", about a parameter, a variable or one of their fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Fact {
    pub(crate) place: AccessPath,
    pub(crate) claim: Claim,
}

/// The facts that a call site provides about its arguments.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Given {
    /// Statements such as "is `Some`" about the arguments, as (argument position, optional field
    /// name, statement).
    pub(crate) claims: Vec<(u32, Option<Name>, Claim)>,
    /// The candidate implementations of a trait call, each as its function and self type.
    pub(crate) choices: Vec<(u32, Name)>,
    /// The caller's type parameter that selects among the candidate implementations.
    pub(crate) chooser: Option<AccessPath>,
    /// The caller's type parameters that are forwarded to the callee, each with the index of the
    /// callee's type parameter.
    pub(crate) types: Vec<(u32, AccessPath)>,
    /// One bit for each argument that the callee cannot change.
    pub(crate) kept: u32,
    /// The guards that are moved into the callee, as (argument position, the guard's owner at the
    /// call).
    pub(crate) guards: Vec<(u32, SlotId)>,
    /// The arguments through which an awaited callee may store guards, each with the slot for those.
    pub(crate) filled: Box<[(u32, SlotId)]>,
    /// The closure arguments that return a guard which the callee then returns too.
    pub(crate) yielding: Vec<BodyId>,
    /// `true` if the call's result has exactly the return type of the `yielding` closures.
    pub(crate) yields_as_is: bool,
}

impl Claim {
    /// Returns `true` if this describes the result of an atomic test-and-set, such as `swap`.
    pub(crate) fn is_taken(&self) -> bool {
        self.kind == Kind::Taken
    }

    /// Returns `true` if the value may have nothing to drop. That is the case for `None`, and for
    /// any known variant of another enum, because the variant may have no payload.
    pub(crate) fn may_be_empty(&self) -> bool {
        self.holds
            && (self.kind == Kind::Variant || (self.kind == Kind::Option && self.value == "None"))
    }

    fn of(kind: Kind, value: &str, holds: bool) -> Claim {
        // If there are only two possible values, store "not `Some`" as "`None`", and so on.
        let other = match value {
            _ if holds => None,
            "Some" => Some("None"),
            "None" => Some("Some"),
            "Ok" => Some("Err"),
            "Err" => Some("Ok"),
            "true" => Some("false"),
            "false" => Some("true"),
            _ => None,
        };
        let other = other.filter(|_| !matches!(kind, Kind::Variant | Kind::Constant));
        Claim {
            kind,
            value: other.unwrap_or(value).into(),
            holds: holds || other.is_some(),
        }
    }

    pub(crate) fn of_bool(value: bool) -> Claim {
        Claim::of(Kind::Bool, if value { "true" } else { "false" }, true)
    }

    /// Creates the claim that an `Option` or `Result` is `Some`, `None`, `Ok` or `Err`.
    pub(crate) fn of_answer(answer: &str) -> Claim {
        Claim::of(
            if matches!(answer, "Some" | "None") {
                Kind::Option
            } else {
                Kind::Result
            },
            answer,
            true,
        )
    }

    /// Creates the claim that a list is, or is not, empty.
    pub(crate) fn of_emptiness(is_empty: bool) -> Claim {
        Claim::of(Kind::Empty, "empty", is_empty)
    }

    /// Creates the claim that a value has the type at `path`.
    pub(crate) fn of_type(path: Name) -> Claim {
        Claim {
            kind: Kind::Type,
            value: path,
            holds: true,
        }
    }

    pub(crate) fn is_of_type(&self) -> bool {
        self.kind == Kind::Type
    }

    /// Returns `true` if the two claims cannot both hold for one value.
    pub(crate) fn contradicts(&self, other: &Claim) -> bool {
        match (self.kind == other.kind, self.value == other.value) {
            (false, _) => false,
            _ if self.is_taken() => false,
            (true, true) => self.holds != other.holds,
            (true, false) if self.is_of_type() => self
                .types()
                .all(|ty| other.types().all(|other| ty != other)),
            (true, false) => self.holds && other.holds && self.kind != Kind::Constant,
        }
    }

    /// Returns `true` if `other` holds whenever this claim does.
    pub(crate) fn implies(&self, other: &Claim) -> bool {
        let is_among = || {
            self.types()
                .all(|ty| other.types().any(|other| ty == other))
        };
        self == other
            || (!other.holds
                && self.contradicts(&Claim {
                    holds: true,
                    ..*other
                }))
            || (self.is_of_type() && other.is_of_type() && is_among())
    }

    /// Returns the paths of the types that the value may have, for a statement about its type.
    fn types(&self) -> impl Iterator<Item = &str> {
        self.value.as_str().split('|')
    }

    /// Returns a claim that holds whenever either of the two claims does, if one can be expressed.
    pub(crate) fn either(&self, other: &Claim) -> Option<Claim> {
        if self == other || !self.is_of_type() || !other.is_of_type() {
            return (self == other).then_some(*self);
        }
        let types: BTreeSet<&str> = self.types().chain(other.types()).collect();
        let joined = || types.iter().copied().collect::<Vec<_>>().join("|");
        (types.len() <= MAX_TYPES).then(|| Claim::of_type(joined().as_str().into()))
    }
}

impl Given {
    /// Returns the claims about an argument, or about the field of it that `steps` selects.
    pub(crate) fn claims<'a>(
        &'a self,
        argument: u32,
        steps: &'a [Projection],
    ) -> impl Iterator<Item = &'a Claim> {
        let is_it = move |field: &Option<Name>| match (field, steps) {
            (None, []) => true,
            (Some(field), [Projection::Field(step)]) => field == step,
            _ => false,
        };
        self.claims
            .iter()
            .filter(move |(at, field, _)| *at == argument && is_it(field))
            .map(|(_, _, claim)| claim)
    }

    pub(crate) fn keeps(&self, argument: usize) -> bool {
        argument < 32 && self.kept & 1 << argument != 0
    }
}

impl RawCall {
    /// Records which variable or temporary owns each guard argument during the call. A single guard
    /// has already moved to `result`, because the callee may return it. Several guards each have
    /// their own temporary in `apart`.
    pub(super) fn yielding(mut self, result: Option<SlotId>, apart: &[(u32, SlotId)]) -> RawCall {
        self.given.guards = match (self.given.guards.as_slice(), result) {
            ([(argument, _)], Some(slot)) if apart.is_empty() => vec![(*argument, slot)],
            _ => apart.to_vec(),
        };
        self
    }
}

impl Builder<'_> {
    /// Collects the facts that a call provides about its arguments, including which arguments it
    /// cannot change.
    pub(super) fn given(
        &self,
        site: &CallSite<'_>,
        scope: &TypeScope,
        values: &[Value],
        targets: &[BodyId],
    ) -> Given {
        let data = self.index.fn_data(site.function);
        let first = usize::from(site.receiver.is_some());
        let claimed = site.args.iter().enumerate().flat_map(|(at, arg)| {
            let claims = values
                .get(at + first)
                .map(|value| self.claims_of(arg, &value.ty))
                .unwrap_or_default();
            claims
                .into_iter()
                .map(move |(field, claim)| (position(at + first), field, claim))
        });
        let claimed = claimed
            .chain(self.constants(data, site.turbofish))
            .chain(self.concrete_arg_types(data, values));
        let (chosen, types) = self.types_chosen(data, scope);

        let keeps_self = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| !param.mutable);
        // For other reference parameters, the IR does not record whether they are mutable.
        let keeps = |(at, value): (usize, &Value)| match (at, &data.def.self_param) {
            (0, Some(_)) => keeps_self,
            _ => data.is_model || !matches!(value.ty, Ty::Ref(_)),
        };
        let kept = values
            .iter()
            .enumerate()
            .take(32)
            .filter(|of| keeps(*of))
            .fold(0, |all, (at, _)| all | 1 << at);

        let choices = self.choices(targets);
        let chooser = site
            .self_ty
            .as_ref()
            .filter(|_| !choices.is_empty())
            .and_then(|ty| self.type_param(ty));

        // If several arguments own tracked values, `split_guard_args` handles their guards instead.
        let is_only = values
            .iter()
            .filter(|value| !value.slots().is_empty())
            .count()
            == 1;
        let moved = values
            .iter()
            .enumerate()
            .filter(|(_, value)| is_only && self.is_bare_guard(&value.ty));
        let guards = moved.flat_map(|(at, value)| {
            value
                .slots()
                .into_iter()
                .map(move |slot| (position(at), slot))
        });
        let guards = guards.collect();

        Given {
            claims: claimed.chain(chosen).collect(),
            choices,
            chooser,
            types,
            kept,
            guards,
            ..Given::default()
        }
    }

    /// Records an assignment to `left`, with the new value if the right side shows it.
    pub(crate) fn note_assigned(&mut self, left: &Expr, right: Option<&Expr>) {
        if let Some(name) = &left.ident() {
            self.set_flag(name, right);
        }
        let Some(value) = self.read(left) else { return };
        let Some(place) = self.tracked_place(&value) else {
            return;
        };
        let becomes = right.and_then(|right| self.claim_of(right, &value.ty));
        self.op(Op::Assigned {
            place: Box::new(place),
            becomes,
        });
    }

    /// Records that `Option::take` leaves `None` in `from`, so that the next assignment drops
    /// nothing.
    pub(super) fn note_taken(&mut self, from: &Value) {
        let place = self.tracked_place(from).filter(|place| !is_plain(place));
        if let Some(place) = place {
            self.op(Op::Assigned {
                place: Box::new(place),
                becomes: Some(Claim::of(Kind::Option, "None", true)),
            });
        }
    }

    // ---- facts from conditions and patterns ----

    /// Records the fact implied by a pattern matching, or failing to match, a value.
    pub(super) fn learn_match(&mut self, pat: &Pat, value: &Value, matched: bool) {
        let Some(place) = self.tracked_place(value) else {
            return;
        };
        let claim = self.claim_of_pattern(pat, &value.ty, matched);
        self.learn(
            claim
                .map(|claim| Fact { place, claim })
                .into_iter()
                .collect(),
        );
    }

    /// Returns `true` if matching the pattern against the value yields a tracked fact.
    pub(super) fn pattern_implies_fact(&self, pat: &Pat, value: &Value) -> bool {
        self.tracked_place(value).is_some() && self.claim_of_pattern(pat, &value.ty, true).is_some()
    }

    /// Records the facts for a catch-all arm: the value matched none of the earlier arms.
    pub(super) fn learn_rest(&mut self, earlier: &[&Arm], value: &Value) {
        let excluded = earlier
            .iter()
            .filter(|arm| arm.guard.is_none())
            .take(MAX_EXCLUDED);
        excluded.for_each(|arm| self.learn_match(&arm.pat, value, false));
    }

    pub(super) fn learn(&mut self, facts: Vec<Fact>) {
        facts.into_iter().for_each(|fact| {
            self.op(Op::Learn {
                fact: Box::new(fact),
            })
        });
    }

    /// Returns the facts that follow from `cond` evaluating to `holds`.
    pub(super) fn implied_facts(&mut self, cond: &Expr, holds: bool) -> Vec<Fact> {
        let mut facts = Vec::new();
        for (test, holds) in conjuncts(cond, holds) {
            self.add_facts(test, holds, &mut facts);
        }
        facts
    }

    fn add_facts(&mut self, cond: &Expr, holds: bool, into: &mut Vec<Fact>) {
        match &cond.kind {
            ExprKind::Binary {
                op: op @ (BinaryOp::Eq | BinaryOp::Ne),
                left,
                right,
            } => {
                let holds = holds == (*op == BinaryOp::Eq);
                into.extend(
                    self.compared(left, right, holds)
                        .or_else(|| self.compared(right, left, holds)),
                );
            }
            ExprKind::MethodCall {
                receiver,
                method,
                args,
                ..
            } if args.is_empty() => {
                if self.sets_flag(receiver) {
                    return self.add_facts(receiver, holds, into);
                }
                let (kind, answer) = match method.as_str() {
                    "is_empty" => return into.extend(self.emptiness_fact(receiver, holds)),
                    "is_some" => (Kind::Option, "Some"),
                    "is_none" => (Kind::Option, "None"),
                    "is_ok" => (Kind::Result, "Ok"),
                    "is_err" => (Kind::Result, "Err"),
                    _ => return,
                };
                let place = self
                    .read(receiver)
                    .and_then(|value| self.tracked_place(&value));
                into.extend(place.map(|place| Fact {
                    place,
                    claim: Claim::of(kind, answer, holds),
                }));
            }
            ExprKind::MethodCall { receiver, .. } if self.sets_flag(cond) => {
                let place = self.read(receiver).and_then(|value| plain_place(&value));
                into.extend(place.map(|place| Fact {
                    place,
                    claim: Claim::of(Kind::Taken, "taken", holds),
                }));
            }
            ExprKind::Macro(call) => {
                if let MacroArgs::Matches(arm, scrutinee) = &call.args
                    && arm.guard.is_none()
                {
                    into.extend(self.facts_from_matches(&arm.pat, scrutinee, holds));
                }
            }
            ExprKind::Path(_) | ExprKind::Field { .. } | ExprKind::Deref(_) => {
                let place = self.read(cond).and_then(|value| plain_place(&value));
                let binding = place.as_ref().and_then(own_binding);
                let implied_facts = binding.and_then(|binding| self.conditions.get(&binding));
                into.extend(
                    implied_facts.into_iter().flat_map(|implied_facts| {
                        implied_facts[usize::from(holds)].iter().cloned()
                    }),
                );
                into.extend(place.map(|place| Fact {
                    place,
                    claim: Claim::of(Kind::Bool, "true", holds),
                }));
            }
            _ => {}
        }
    }

    /// Returns the fact implied by comparing the place `asked` with a literal, variant or constant.
    fn compared(&mut self, asked: &Expr, with: &Expr, holds: bool) -> Option<Fact> {
        let value = self.read(asked)?;
        let place = plain_place(&value)?;
        let claim = self.claim_of(with, &value.ty)?;
        // `tag == Some(1)` is also false for `Some(2)`, so failure does not reveal the variant.
        let is_whole =
            holds || !matches!(with.kind, ExprKind::Call { .. } | ExprKind::Struct { .. });
        is_whole.then(|| Fact {
            place,
            claim: Claim::of(claim.kind, &claim.value, holds),
        })
    }

    /// Returns `true` if the expression is an atomic test-and-set, such as `swap` or
    /// `compare_exchange`.
    fn sets_flag(&self, expr: &Expr) -> bool {
        let ExprKind::MethodCall { method, args, .. } = &expr.kind else {
            return false;
        };
        // The argument counts include the trailing `Ordering`s.
        let n_args = match method.as_str() {
            "swap" | "fetch_and" | "fetch_or" => 2,
            "compare_exchange" | "compare_exchange_weak" => 4,
            _ => return false,
        };
        args.len() == n_args
    }

    /// Returns the value of a variable or field without emitting any operation. A variable that was
    /// initialised from a field yields `None`, because it is only a snapshot of the field.
    /// References and guards are exempt from that rule.
    pub(super) fn read(&mut self, expr: &Expr) -> Option<Value> {
        match &expr.kind {
            ExprKind::Path(path) if path.ident().is_some() => {
                let value = self.peek(&path.segments[0].name)?.value.unowned();
                let is_itself = value
                    .place
                    .path
                    .as_ref()
                    .is_some_and(|path| path.projections.is_empty());
                (is_itself || matches!(value.ty, Ty::Ref(_)) || self.is_bare_guard(&value.ty))
                    .then_some(value)
            }
            ExprKind::Path(path) => self.constant_of_type(path),
            ExprKind::Field { base, name } => {
                let base = self.read(base)?;
                Some(self.field(base, name))
            }
            ExprKind::Deref(base) | ExprKind::Ref(base) => self.read(base),
            _ => None,
        }
    }

    /// Returns the value's location, if the analysis tracks what branches reveal about it. That
    /// applies to variables and their fields. It also applies to data behind a guard, if
    /// overwriting the data runs a `Drop` implementation.
    pub(super) fn tracked_place(&self, value: &Value) -> Option<AccessPath> {
        let behind_guard = || {
            let path = value.place.path.as_ref()?;
            let is_asked = path.projections.contains(&Projection::Guarded) && path.is_exact();
            let drops = |ty: Ty| {
                !self
                    .index
                    .drops
                    .behind(self.index, &Ty::reference(ty))
                    .is_empty()
            };
            (is_asked && self.index.derefs(&value.ty).any(drops)).then(|| path.clone())
        };
        plain_place(value).or_else(behind_guard)
    }

    // ---- values of expressions and patterns ----

    /// Returns what the syntax of `expr` reveals about its value, if it is a `bool` literal,
    /// variant, constant or empty list.
    pub(super) fn claim_of(&self, expr: &Expr, ty: &Ty) -> Option<Claim> {
        match &expr.kind {
            ExprKind::Ref(base) => self.claim_of(base, ty),
            _ if is_empty_list(expr) => Some(Claim::of_emptiness(true)),
            ExprKind::Literal(Literal::Bool(value)) => Some(Claim::of_bool(*value)),
            ExprKind::Path(path) | ExprKind::Struct { path, .. } => {
                self.claim_of_path(path, ty, true)
            }
            ExprKind::Call { callee, .. } => self.claim_of_path(callee.path()?, ty, true),
            _ => None,
        }
    }

    pub(super) fn claim_of_pattern(&self, pat: &Pat, ty: &Ty, matched: bool) -> Option<Claim> {
        // A nested pattern may fail even though the variant matches.
        let is_whole = || matched || !subpatterns(pat).any(|part| self.is_refutable(part));
        match pat {
            Pat::Ref(inner) | Pat::Typed(inner, _) => self.claim_of_pattern(inner, ty, matched),
            Pat::Bind { sub: Some(sub), .. } => self.claim_of_pattern(sub, ty, matched),
            Pat::Bind {
                name, sub: None, ..
            } if self.names_constant(name) => {
                self.claim_of_names(std::slice::from_ref(name), matched)
            }
            Pat::Path(path) | Pat::TupleStruct { path, .. } | Pat::Struct { path, .. } => {
                self.claim_of_path(path, ty, matched).filter(|_| is_whole())
            }
            _ => None,
        }
    }

    fn claim_of_path(&self, path: &PathRef, ty: &Ty, holds: bool) -> Option<Claim> {
        match self.shape_of(path, ty) {
            Some((id, Some(variant))) => Some(self.claim_of_variant(id, variant, holds)),
            _ => self.claim_of_names(&segment_names(path), holds),
        }
    }

    fn claim_of_names(&self, names: &[Name], holds: bool) -> Option<Claim> {
        let last = names.last()?;
        if last.len() > 1
            && last
                .chars()
                .all(|letter| letter.is_ascii_uppercase() || "_0123456789".contains(letter))
        {
            return Some(Claim {
                kind: Kind::Constant,
                value: *last,
                holds,
            });
        }
        let (id, variant) = self.resolve_variant(names)?;
        Some(self.claim_of_variant(id, variant, holds))
    }

    fn claim_of_variant(&self, id: TypeId, variant: u32, holds: bool) -> Claim {
        let known = self.index.well_known;
        let kind = match id {
            _ if id == known.option => Kind::Option,
            _ if id == known.result => Kind::Result,
            _ => Kind::Variant,
        };
        let name = match &self.index.type_data(id).shape {
            Shape::Enum(def) => def.variants[variant as usize].name,
            Shape::Struct(_) => Name::default(),
        };
        Claim::of(kind, &name, holds)
    }
}

/// Returns the value's location if it is a parameter or variable, followed by at most a few field
/// accesses. The analysis sees every change to such a location.
pub(super) fn plain_place(value: &Value) -> Option<AccessPath> {
    let path = value.place.path.as_ref()?;
    let is_field = |step: &Projection| matches!(step, Projection::Field(_));
    let is_plain = path.projections.len() <= MAX_FIELDS && path.projections.iter().all(is_field);
    (is_plain && !matches!(path.root, Root::Static(_))).then(|| path.clone())
}
