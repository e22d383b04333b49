//! What is known of values on a path: what a caller hands over, what a branch has shown, what was assigned.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::flow::build::{Builder, Value};
use crate::flow::calls::Site;
use crate::flow::flags::variable;
use crate::flow::graph::{Op, RawCall, SlotId};
use crate::flow::handed::{is_empty_list, own_binding};
use crate::flow::known::is_plain;
use crate::index::{Def, Shape, position};
use crate::infer::TypeScope;
use crate::ir::{Arm, BinaryOp, Expr, ExprKind, Literal, MacroArgs, Name, Pat, PathRef, UnaryOp};
use crate::locks::{AccessPath, BodyId, Projection, Root};
use crate::resolve::Namespace;
use crate::types::{Ty, TypeId, segment_names};

/// Facts about places with more fields than this are not kept.
const MAX_FIELDS: usize = 3;
/// Arms before a `_` that say what the value is not.
const MAX_EXCLUDED: usize = 4;
/// Types of which a value may be one; of more, nothing is said.
const MAX_TYPES: usize = 8;
/// The position of the first constant among the parameters of a function.
pub(super) const FIRST_CONST: u32 = 1 << 16;
/// The position of its first type parameter, whose constants are like fields.
pub(super) const FIRST_TYPE: u32 = 1 << 17;
/// The position of the first type parameter of its impl.
pub(super) const FIRST_OF_IMPL: u32 = 1 << 18;

/// Answers of one kind exclude each other; constants with different names may be equal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
enum Kind {
    Option,
    Result,
    Bool,
    Variant,
    Constant,
    /// A list has no elements.
    Empty,
    /// The type that is behind a trait.
    Type,
    /// The answer of a flag that was set in the same step, as `swap` gives it: who asks again hears another.
    Taken,
}

/// What is said of a value: that it is, or is not, a variant, `true` or `false`, or a constant; or of which type it is, where
/// `a::Ship|a::Tram` stands for one of both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Claim {
    kind: Kind,
    value: Name,
    holds: bool,
}

/// A claim about a place: a parameter or variable, or a field of one.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct Fact {
    pub(crate) place: AccessPath,
    pub(crate) claim: Claim,
}

/// What a call says of the values that it hands over.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Given {
    /// Claims about arguments, by position, or about a field of one.
    pub(crate) claims: Vec<(u32, Option<Name>, Claim)>,
    /// Of several implementations that may run: the function, and the type that it is for.
    pub(crate) choices: Vec<(u32, Name)>,
    /// The type parameter of the caller that decides between these.
    pub(crate) chooser: Option<AccessPath>,
    /// Type parameters of the callee, by position, that are those of the caller.
    pub(crate) types: Vec<(u32, AccessPath)>,
    /// One bit for each argument that the callee cannot change.
    pub(crate) kept: u32,
    /// Guards that are moved into the callee: which argument, and what owns it until then.
    pub(crate) guards: Vec<(u32, SlotId)>,
    /// Closures among the arguments whose guards come out of the call.
    pub(crate) yielding: Vec<BodyId>,
    /// The result is of the very type that these yield.
    pub(crate) yields_as_is: bool,
}

impl Claim {
    /// Whether it rests on a flag that was set when it was asked for.
    pub(crate) fn is_taken(&self) -> bool {
        self.kind == Kind::Taken
    }

    /// Whether what it is said of holds nothing that could go, as far as that is known: a variant may hold nothing.
    pub(crate) fn may_be_empty(&self) -> bool {
        self.holds
            && (self.kind == Kind::Variant || (self.kind == Kind::Option && self.value == "None"))
    }

    fn of(kind: Kind, value: &str, holds: bool) -> Claim {
        // Of two answers one is the absence of the other.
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

    /// That an option or result is `Some`, `None`, `Ok` or `Err`.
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

    /// That a list is empty, or is not.
    pub(crate) fn of_emptiness(is_empty: bool) -> Claim {
        Claim::of(Kind::Empty, "empty", is_empty)
    }

    /// That a value is of a type.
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

    /// Whether both cannot be true of one value.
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

    /// Whether the other claim is true wherever this one is.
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

    /// The types of which a value is one.
    fn types(&self) -> impl Iterator<Item = &str> {
        self.value.as_str().split('|')
    }

    /// What is true where one of two claims is.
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
    /// What is said of an argument, or of the field that some steps lead to.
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
    /// The call with the slot of its result: a guard that may come out again is there by now, unless it is held apart.
    pub(super) fn yielding(mut self, result: Option<SlotId>, apart: &[(u32, SlotId)]) -> RawCall {
        self.given.guards = match (self.given.guards.as_slice(), result) {
            ([(argument, _)], Some(slot)) => vec![(*argument, slot)],
            _ => apart.to_vec(),
        };
        self
    }
}

impl Builder<'_> {
    /// What a call says of its arguments, and which of them it leaves as they are.
    pub(super) fn given(
        &self,
        site: &Site<'_>,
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
            .chain(self.types_given(data, values));
        let (chosen, types) = self.types_chosen(data, scope);
        let keeps_self = data.def.self_param.as_ref().is_some_and(|own| !own.mutable);
        // Of other references the declaration does not say what may be done with them.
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
        // Guards among several arguments that own something are held apart.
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

    /// After an assignment: what the place is now, as far as the right side says it.
    pub(crate) fn note_assigned(&mut self, left: &Expr, right: Option<&Expr>) {
        if let Some(name) = variable(left) {
            self.set_flag(name, right);
        }
        let Some(value) = self.read(left) else { return };
        let Some(place) = self.asked_place(&value) else {
            return;
        };
        let becomes = right.and_then(|right| self.claim_of(right, &value.ty));
        self.op(Op::Assigned {
            place: Box::new(place),
            becomes,
        });
    }

    /// `slot.take()` leaves nothing behind, of which the next assignment could drop anything.
    pub(super) fn note_taken(&mut self, from: &Value) {
        let place = self.asked_place(from).filter(|place| !is_plain(place));
        if let Some(place) = place {
            self.op(Op::Assigned {
                place: Box::new(place),
                becomes: Some(Claim::of(Kind::Option, "None", true)),
            });
        }
    }

    // ---- what a condition or pattern shows ----

    /// Notes what a condition shows where it holds, or where it fails.
    pub(super) fn learn_if(&mut self, cond: &Expr, holds: bool) {
        let mut facts = Vec::new();
        self.shown(cond, holds, &mut facts);
        self.learn(facts);
    }

    /// Notes what a pattern shows where it matched, or where it did not.
    pub(super) fn learn_match(&mut self, pat: &Pat, value: &Value, matched: bool) {
        let Some(place) = self.asked_place(value) else {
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

    /// Whether a pattern says anything that is kept, where it matched or where it did not.
    pub(super) fn pattern_shows(&self, pat: &Pat, value: &Value) -> bool {
        self.asked_place(value).is_some() && self.claim_of_pattern(pat, &value.ty, true).is_some()
    }

    /// Notes what an arm shows that takes the rest: the value is none of those before it.
    pub(super) fn learn_rest(&mut self, earlier: &[Arm], value: &Value) {
        let excluded = earlier
            .iter()
            .filter(|arm| arm.guard.is_none())
            .take(MAX_EXCLUDED);
        excluded.for_each(|arm| self.learn_match(&arm.pat, value, false));
    }

    /// Whether a condition says anything that is kept.
    pub(super) fn shows(&mut self, cond: &Expr) -> bool {
        let mut facts = Vec::new();
        self.shown(cond, true, &mut facts);
        self.shown(cond, false, &mut facts);
        !facts.is_empty()
    }

    pub(super) fn learn(&mut self, facts: Vec<Fact>) {
        facts.into_iter().for_each(|fact| {
            self.op(Op::Learn {
                fact: Box::new(fact),
            })
        });
    }

    pub(super) fn shown(&mut self, cond: &Expr, holds: bool, into: &mut Vec<Fact>) {
        match &cond.kind {
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => self.shown(base, !holds, into),
            ExprKind::Binary {
                op: BinaryOp::And,
                left,
                right,
            } if holds => {
                self.shown(left, true, into);
                self.shown(right, true, into);
            }
            ExprKind::Binary {
                op: BinaryOp::Or,
                left,
                right,
            } if !holds => {
                self.shown(left, false, into);
                self.shown(right, false, into);
            }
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
                    return self.shown(receiver, holds, into);
                }
                let (kind, answer) = match method.as_str() {
                    "is_empty" => return into.extend(self.about_list(receiver, holds)),
                    "is_some" => (Kind::Option, "Some"),
                    "is_none" => (Kind::Option, "None"),
                    "is_ok" => (Kind::Result, "Ok"),
                    "is_err" => (Kind::Result, "Err"),
                    _ => return,
                };
                let place = self
                    .read(receiver)
                    .and_then(|value| self.asked_place(&value));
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
                    into.extend(self.shown_by_patterns(&arm.pat, scrutinee, holds));
                }
            }
            ExprKind::Path(_) | ExprKind::Field { .. } | ExprKind::Deref(_) => {
                let place = self.read(cond).and_then(|value| plain_place(&value));
                let binding = place.as_ref().and_then(own_binding);
                let shown = binding.and_then(|binding| self.conditions.get(&binding));
                into.extend(
                    shown
                        .into_iter()
                        .flat_map(|shown| shown[usize::from(holds)].iter().cloned()),
                );
                into.extend(place.map(|place| Fact {
                    place,
                    claim: Claim::of(Kind::Bool, "true", holds),
                }));
            }
            _ => {}
        }
    }

    /// What a comparison with something that is written down says of a place.
    fn compared(&mut self, asked: &Expr, with: &Expr, holds: bool) -> Option<Fact> {
        let value = self.read(asked)?;
        let place = plain_place(&value)?;
        let claim = self.claim_of(with, &value.ty)?;
        // `tag == Some(1)` fails for `Some(2)`, too.
        let is_whole =
            holds || !matches!(with.kind, ExprKind::Call { .. } | ExprKind::Struct { .. });
        is_whole.then(|| Fact {
            place,
            claim: Claim::of(claim.kind, &claim.value, holds),
        })
    }

    /// Whether an expression asks for a flag and sets it in one step.
    fn sets_flag(&self, expr: &Expr) -> bool {
        let ExprKind::MethodCall { method, args, .. } = &expr.kind else {
            return false;
        };
        // Their last argument is an `Ordering`.
        let n_args = match method.as_str() {
            "swap" | "fetch_and" | "fetch_or" => 2,
            "compare_exchange" | "compare_exchange_weak" => 4,
            _ => return false,
        };
        args.len() == n_args
    }

    /// A variable or field as it is read here, without evaluating anything. A variable that was made of a field is a copy
    /// of what the field was, unless it is a reference.
    pub(super) fn read(&mut self, expr: &Expr) -> Option<Value> {
        match &expr.kind {
            ExprKind::Path(path) if path.qself.is_none() && path.segments.len() == 1 => {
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

    /// The place of a value of which it is kept what a branch shows: a plain one, or one behind a guard whose old value
    /// runs `Drop` implementations when another is put there.
    pub(super) fn asked_place(&self, value: &Value) -> Option<AccessPath> {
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

    // ---- what an expression or pattern is ----

    /// What an argument or the right side of an assignment is, where it is written down.
    pub(super) fn claim_of(&self, expr: &Expr, ty: &Ty) -> Option<Claim> {
        match &expr.kind {
            ExprKind::Ref(base) => self.claim_of(base, ty),
            _ if is_empty_list(expr) => Some(Claim::of_emptiness(true)),
            ExprKind::Literal(Literal::Bool(value)) => Some(Claim::of_bool(*value)),
            ExprKind::Path(path) | ExprKind::Struct { path, .. } => {
                self.claim_of_path(path, ty, true)
            }
            ExprKind::Call { callee, .. } => match &callee.kind {
                ExprKind::Path(path) => self.claim_of_path(path, ty, true),
                _ => None,
            },
            _ => None,
        }
    }

    pub(super) fn claim_of_pattern(&self, pat: &Pat, ty: &Ty, matched: bool) -> Option<Claim> {
        // A pattern within a variant may fail where the variant is right.
        let is_whole = |parts: &[Pat]| matched || !parts.iter().any(|part| self.is_refutable(part));
        match pat {
            Pat::Ref(inner) | Pat::Typed(inner, _) => self.claim_of_pattern(inner, ty, matched),
            Pat::Bind { sub: Some(sub), .. } => self.claim_of_pattern(sub, ty, matched),
            Pat::Bind {
                name, sub: None, ..
            } if self.names_constant(name) => {
                self.claim_of_names(std::slice::from_ref(name), matched)
            }
            Pat::Path(path) => self.claim_of_path(path, ty, matched),
            Pat::TupleStruct { path, elems } if is_whole(elems) => {
                self.claim_of_path(path, ty, matched)
            }
            Pat::Struct { path, fields }
                if matched || !fields.iter().any(|(_, part)| self.is_refutable(part)) =>
            {
                self.claim_of_path(path, ty, matched)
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
        match self
            .index
            .resolve(self.types.module, names, Namespace::Values)?
            .def
        {
            Def::Variant(id, variant) => Some(self.claim_of_variant(id, variant, holds)),
            _ => None,
        }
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

/// The place of a value, if it is a parameter or variable, or a few fields from there: nobody changes that unseen.
pub(super) fn plain_place(value: &Value) -> Option<AccessPath> {
    let path = value.place.path.as_ref()?;
    let is_field = |step: &Projection| matches!(step, Projection::Field(_));
    let is_plain = path.projections.len() <= MAX_FIELDS && path.projections.iter().all(is_field);
    (is_plain && !matches!(path.root, Root::Static(_))).then(|| path.clone())
}
