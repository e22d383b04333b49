//! Lists the operations of a body that the prover must examine (its "events"). There is one for
//! each expression that may run code, and one for each call, acquisition and await that the flow
//! analysis found.

use std::sync::Arc;

use crate::base::cfg::CfgExpr;
use crate::base::ids::FnId;
use crate::base::locks::{BodyId, LockFamily};
use crate::body::facts::{Dispatch, Point, PointKind};
use crate::body::flow::polling::is_format_macro_name;
use crate::body::typed::{Detail, ExprRef, NodeKind};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::verify::prover::effects::{Effect, Escaped, Event, Node, Use};
use crate::verify::prover::lowered::{Cursor, Lowered, first_segment, last_segment};
use crate::verify::prover::values::{Origin, Walk, is_opaque};
use crate::verify::prover::waits::is_initialiser;
use crate::verify::prover::{DoubtStep, Prover, Subject};

/// Crates whose macros pass a message to an installed logger or subscriber.
const LOGGING: [&str; 5] = [
    "log",
    "slog",
    "tracing",
    "tracing_core",
    "tracing_subscriber",
];

/// Macros that run no code.
const INERT: [&str; 13] = [
    "cfg",
    "column",
    "concat",
    "env",
    "file",
    "include_bytes",
    "include_str",
    "line",
    "matches",
    "module_path",
    "option_env",
    "pin",
    "stringify",
];

impl Prover<'_> {
    pub(super) fn body_events(&self, body: BodyId) -> Vec<Event> {
        let function = FnId(body.function);
        if self.index.fn_data(function).is_model {
            return Vec::new();
        }
        let lowered = self.lowered(function);
        let Some(points) = lowered.points.get(body.part as usize) else {
            return Vec::new();
        };

        let mut events: Vec<Event> = self
            .exprs(&lowered)
            .filter(|expr| expr.body == body)
            .map(Cursor::event)
            .collect();
        events.extend(
            self.exprs(&lowered)
                .filter(|expr| expr.body == body)
                .filter_map(Cursor::event_within),
        );
        events.extend(
            self.exprs(&lowered)
                .filter(|expr| expr.body == body)
                .flat_map(Cursor::late_drops),
        );
        events.extend(
            points
                .iter()
                .filter_map(|point| point_event(self, &lowered, point)),
        );
        events.retain(|event| !event.effects.is_empty());

        if body.part == 0 {
            events.extend(self.unread_of_function(&lowered));
            events.push(self.entry_event(function));
        }
        events
    }

    /// Returns the [`Event`] for entering a function. It covers the call itself and, under
    /// `#[instrument]`, the formatting of the arguments.
    fn entry_event(&self, function: FnId) -> Event {
        let (index, data) = (self.index, self.index.fn_data(function));
        let mut effects = vec![Effect::Callee];

        if let Some(called) = &data.instrument {
            let scope = index.fn_scope(data, None);
            let walk = Walk {
                index,
                used: Use::Format,
                origin: Origin::Given,
                function: Some(function),
                class: None,
            };
            let types = data
                .def
                .params
                .iter()
                .map(|param| index.lower(&param.ty, &scope))
                .chain(scope.self_ty.clone());
            types.for_each(|ty| walk.through(&ty, &mut effects));
            effects.extend(
                called
                    .iter()
                    .flat_map(|name| self.named(*name))
                    .map(Effect::guess),
            );
        }

        Event {
            step: Some(self.function_step(function)),
            effects,
            ..Event::default()
        }
    }

    pub(super) fn function_step(&self, function: FnId) -> DoubtStep {
        let data = self.index.fn_data(function);
        DoubtStep {
            span: data.span,
            item: data.path,
            subject: Subject::Call {
                name: data.name,
                path: Some(data.path),
            },
        }
    }
}

/// Converts a call, acquisition or await found by the flow analysis to an [`Event`]. The flow
/// analysis knows better than the syntax when a future is polled, a closure is called or a value is
/// dropped.
fn point_event(prover: &Prover<'_>, lowered: &Lowered, point: &Point) -> Option<Event> {
    let (name, path, effects) = match &point.kind {
        PointKind::Call(call) => {
            // The call's expression knows whether all implementations are possible.
            let is_synchronous =
                |id: &BodyId| id.part == 0 && !prover.index.fn_data(FnId(id.function)).is_async;
            let is_open = call.targets.len() > 1
                && call.dispatch == Dispatch::Trait
                && call.targets.iter().all(is_synchronous);
            let effect = if is_open {
                Effect::Named
            } else {
                Effect::Calls
            };
            let targets = call.targets.iter().map(|target| effect(*target));
            (
                call.name,
                call.path,
                targets.chain([Effect::Callee]).collect(),
            )
        }
        PointKind::Acquire(acquisition) => {
            let path = format!("{}::{}", acquisition.lock_type, acquisition.operation).into();
            (
                acquisition.operation,
                Some(path),
                vec![Effect::Acquires(Arc::clone(acquisition))],
            )
        }
        PointKind::Await { .. } => ("await".into(), None, vec![Effect::Suspends]),
        _ => return None,
    };

    let step = Some(DoubtStep {
        span: point.span,
        item: lowered.item,
        subject: Subject::Call { name, path },
    });
    let held = point
        .held
        .iter()
        .map(|held| Arc::clone(&held.acquisition))
        .collect();
    Some(Event {
        step,
        held,
        in_loop: None,
        effects,
    })
}

impl Cursor<'_> {
    pub(super) fn event(self) -> Event {
        let (mut step, mut effects) = (self.step(), Vec::new());
        let krate = first_segment(&self.lowered.item).into();

        match (self.kind(), self.detail()) {
            (NodeKind::Disabled, Detail::Cfg(predicate)) => {
                step.subject = Subject::Cfg {
                    krate,
                    predicate: CfgExpr::clone(predicate),
                };
                effects.push(Effect::Unread(
                    "has code here that was not read".into(),
                    self.gap(),
                ));
            }
            // In a build where this statement's `cfg` is false, the guards that the statement drops
            // stay held.
            (NodeKind::Statement, Detail::Cfg(predicate)) => {
                step.subject = Subject::Cfg {
                    krate,
                    predicate: CfgExpr::Not(predicate.clone()),
                };
                let dropped = self
                    .guards()
                    .before
                    .iter()
                    .filter(|guard| !self.guards().after.contains(guard));
                effects
                    .extend(dropped.map(|guard| Effect::Escapes(Escaped::Of(Arc::clone(guard)))));
            }
            _ => self.effects(&mut effects),
        }

        let mut held = self.guards().before.clone();
        let n_operands = match self.kind() {
            NodeKind::Loop | NodeKind::While | NodeKind::Block | NodeKind::If | NodeKind::Match => {
                0
            }
            NodeKind::For => 1,
            _ => usize::MAX,
        };
        held.extend(
            self.operands()
                .take(n_operands)
                .flat_map(|operand| operand.guards().after.iter().cloned()),
        );
        let in_loop = self
            .innermost_loop()
            .map(|outer| outer.guards().before.clone());

        Event {
            step: Some(step),
            held,
            in_loop,
            effects,
        }
    }

    /// Returns an [`Event`] for the work that a concurrent map does while it holds a shard lock:
    /// comparing keys, dropping values and calling closures.
    pub(super) fn event_within(self) -> Option<Event> {
        let (acquisition, _) = self.acquires.as_ref().filter(|(acquisition, _)| {
            acquisition.family == LockFamily::Map || acquisition.momentary
        })?;
        let mut effects = Vec::new();
        self.call_effects(&mut effects);
        effects.retain(|effect| {
            !matches!(effect, Effect::Acquires(_) | Effect::Callee | Effect::Waits)
        });
        Some(Event {
            step: Some(self.step()),
            held: vec![Arc::new(acquisition.clone())],
            in_loop: None,
            effects,
        })
    }

    /// Returns an [`Event`] for each earlier variable that is dropped while this expression's guard
    /// is still held. A guard outlives those variables if it is assigned, returned, or a temporary
    /// of a block's tail expression.
    fn late_drops(self) -> Vec<Event> {
        let outer = self.around().next();
        let is_last = outer.is_none_or(|outer| outer.is_plain_block())
            && !matches!(self.kind(), NodeKind::Let | NodeKind::Statement);
        let guards = self.guards();
        let outliving = if is_last {
            &guards.after
        } else {
            &guards.owned
        };
        let held: Vec<_> = outliving
            .iter()
            .filter(|guard| !guards.before.contains(guard) || guards.owned.contains(guard))
            .cloned()
            .collect();
        if held.is_empty()
            || !(is_last
                || outer.is_some_and(|outer| outer.kind() == NodeKind::Assign || outer.is_jump()))
        {
            return Vec::new();
        }

        let goes_first = |other: &Cursor<'_>| {
            let is_in_scope = other.user() == self.user()
                || (!is_last && other.around().all(|block| self.is_within(block)));
            other.kind() == NodeKind::Let
                && other.id < self.id
                && other.body == self.body
                && is_in_scope
        };
        let dropped = |value: Cursor<'_>| {
            let mut effects = Vec::new();
            value.used(Use::Drop, &mut effects);
            Event {
                step: Some(value.step()),
                held: held.clone(),
                in_loop: None,
                effects,
            }
        };

        let values = self
            .prover
            .exprs(self.lowered)
            .filter(goes_first)
            .filter_map(|other| other.operands().next());
        values
            .filter(|value| value.may_be_dropped())
            .map(dropped)
            .collect()
    }

    fn effects(self, effects: &mut Vec<Effect>) {
        let on_operands = |used: Use, effects: &mut Vec<Effect>| {
            self.operands()
                .for_each(|operand| operand.used(used, effects))
        };
        self.call_effects(effects);
        let name = self.ident();
        match self.kind() {
            _ if let Some(id) = self.static_id => {
                effects.push(Effect::May(Node::Static(id, self.lowered.function)))
            }
            NodeKind::Path => self.item_effects(name, effects),
            NodeKind::Closure | NodeKind::Async if !self.is_detached() => {
                effects.extend(self.code().map(|code| Effect::May(Node::Body(code))));
            }
            _ if let Some(name) = self.macro_name() => self.macro_effects(name, effects),
            NodeKind::Await => self.operands().for_each(|future| future.polled(effects)),
            NodeKind::MethodCall if name == "join" || name == "block_on" => self
                .operands()
                .last()
                .into_iter()
                .for_each(|future| future.polled(effects)),
            NodeKind::MethodCall if is_initialiser(&name) => {
                effects.extend(
                    self.receiver()
                        .map(|cell| Effect::May(Node::Initialisers(cell.name()))),
                );
            }
            NodeKind::For if self.acquires.is_none() => self
                .operands()
                .take(1)
                .for_each(|head| head.used(Use::Run, effects)),
            NodeKind::Try => {
                let results = self.operands().filter(|operand| {
                    operand.value.ty.head() != Some(self.index().well_known.option)
                });
                results.for_each(|result| self.converts_error(&result.value.ty, effects));
            }
            _ if self.is_operator() || self.is_not() => {
                on_operands(Use::Operate, effects);
                // A concurrent map's operators insert, get and remove entries.
                let maps = self
                    .operands()
                    .filter(|operand| self.index().is_lock(operand.value.ty.peeled()));
                for map in maps {
                    // A comparison borrows a `RefCell`, as a clone does.
                    map.used(Use::Clone, effects);
                    map.used(Use::Reach, effects);
                }
            }
            NodeKind::Formatted => on_operands(Use::Format, effects),
            NodeKind::Other => effects.push(Effect::Unread(
                "has syntax that was not read".into(),
                self.gap(),
            )),
            _ => {}
        }

        if self.is_spawn() {
            let mut started = Vec::new();
            self.used(Use::Run, &mut started);
            effects.extend(
                started
                    .into_iter()
                    .map(|effect| Effect::InTask(effect.into())),
            );
        }
        self.dereferences(effects);
        if self.may_be_dropped() {
            self.used(Use::Drop, effects);
        }
        if self.conjures_value() {
            effects.push(Effect::May(Node::AnyType(Use::Drop)));
        }

        self.escapes(effects);
        effects.extend(self.polling());
        effects.extend(
            (self.callee.is_some() && self.name().starts_with("block_on"))
                .then_some(Effect::Suspends),
        );
        effects.extend(self.loses_future().then_some(Effect::LosesFuture));
        effects.extend(self.loses_guard().then_some(Effect::LosesGuard));
    }

    /// Adds to `effects` the code that may run when this value is polled. A call of an `async fn`
    /// is skipped, because it was handled as a call.
    fn polled(self, effects: &mut Vec<Effect>) {
        if self.declaration().is_some_and(|data| data.is_async) {
            return;
        }
        self.used(Use::Run, effects);
        let is_taken_out = matches!(
            self.name().as_str(),
            "unwrap" | "expect" | "clone" | "as_mut"
        );
        let is_unknown = matches!(self.value.ty.peeled(), Ty::Unknown(_) | Ty::Outside(..))
            && self.value.within.is_empty();
        let is_awaited = self
            .around()
            .next()
            .is_some_and(|outer| outer.name() != "join");
        effects.extend(
            (is_unknown && is_awaited && (self.callee.is_none() || is_taken_out))
                .then_some(Effect::Waits),
        );
    }

    /// Adds to `effects` the code that may run because a function is used as a value here. Any code
    /// that receives the value may call it.
    fn item_effects(self, name: Name, effects: &mut Vec<Effect>) {
        if self.is_detached() {
            return;
        }

        let index = self.index();
        if let Ty::Callable(callable) = &self.value.ty {
            self.used(Use::Run, effects);
            // A library function may acquire a lock that it takes as a parameter.
            let locks = callable
                .params
                .iter()
                .filter(|ty| callable.body.is_none() && index.is_lock(ty.peeled()));
            effects.extend(locks.map(|lock| Effect::Exposes(None, lock.peeled().clone())));
        } else if name.starts_with(char::is_lowercase) {
            effects.extend(self.prover.named(name).map(Effect::guess));
        }

        effects.extend(
            self.prover
                .is_function_constant(name)
                .then_some(Effect::Elsewhere),
        );
        if name == "to_string" {
            self.implementations(&["Display"], None, None, effects);
        }
        effects.extend(matches!(name.as_str(), "join" | "recv" | "wait").then_some(Effect::Waits));
        effects.push(Effect::Callee);
        self.by_result(effects);
    }

    fn macro_effects(self, name: Name, effects: &mut Vec<Effect>) {
        if INERT.contains(&name.as_str()) {
            return;
        }
        if self.kind() == NodeKind::Other || name == "include" || self.prover.is_own_macro(name) {
            let reason = "stands for code that was not read".into();
            effects.push(Effect::Unread(reason, self.gap()));
        }
        effects.push(Effect::Callee);

        let uses: &[Use] = match name.as_str() {
            "vec" | "smallvec" => &[Use::Clone],
            "join" | "try_join" | "select" | "select_biased" => {
                let futures: Vec<_> = self
                    .operands()
                    .filter(|operand| !operand.is_plain_block() && !operand.is_jump())
                    .collect();
                return futures
                    .into_iter()
                    .for_each(|future| future.polled(effects));
            }
            "write" | "writeln" | "panic" | "unreachable" | "todo" | "unimplemented" | "dbg"
            | "bail" | "anyhow" | "ensure" => &[Use::Format, Use::Operate],
            _ if name.contains("assert") => &[Use::Format, Use::Operate],
            _ if name.contains("print") || name.starts_with("format") => &[Use::Format],
            _ if is_format_macro_name(&name) || name.ends_with("span") => {
                effects.extend(LOGGING.map(|krate| Effect::May(Node::KeptBy(krate.into()))));
                &[Use::Format]
            }
            _ => &[Use::Any],
        };

        self.operands()
            .for_each(|operand| uses.iter().for_each(|used| operand.used(*used, effects)));
    }

    /// Adds to `effects` the code that implicit dereferences of this value may run: `Deref` impls,
    /// and the initialiser of a lazy cell.
    fn dereferences(self, effects: &mut Vec<Effect>) {
        let index = self.index();
        let has_field = |outer: Cursor<'_>| match (outer.kind(), self.value.ty.peeled().head()) {
            (NodeKind::Field, Some(ty)) => index
                .type_data(ty)
                .fields()
                .any(|field| field.name == outer.ident()),
            _ => false,
        };
        if self.around().next().is_some_and(has_field) {
            return;
        }

        for ty in index.derefs(&self.value.ty).filter_map(|ty| ty.head()) {
            if index.is_model_type(ty) {
                let is_lazy = last_segment(&index.type_data(ty).path).starts_with("Lazy");
                effects.extend(
                    (is_lazy && matches!(self.kind(), NodeKind::Field | NodeKind::Variable))
                        .then_some(Effect::Stored(None)),
                );
                continue;
            }
            let impls = index
                .impls_of_type(ty)
                .filter(|data| data.of_trait.is_some_and(|id| index.is_deref(id)));
            effects.extend(
                impls
                    .flat_map(|data| data.fns.values().copied())
                    .map(Effect::may_call),
            );
        }

        if matches!(self.kind(), NodeKind::Deref | NodeKind::Field)
            && self.operands().any(|operand| {
                matches!(
                    operand.value.ty.peeled(),
                    Ty::Unknown(_) | Ty::Param(..) | Ty::Outside(..)
                )
            })
        {
            self.operands()
                .for_each(|operand| operand.used(Use::Operate, effects));
        }
    }

    /// Returns `true` for a call such as `transmute` whose result has an unknown type, which need not
    /// occur in its operands.
    fn conjures_value(self) -> bool {
        self.kind() == NodeKind::Call
            && is_opaque(&self.value.ty)
            && self.path().is_some_and(|path| {
                let (module, name) = path.rsplit_once("::").unwrap_or_default();
                matches!(
                    module,
                    "std::mem" | "core::mem" | "std::intrinsics" | "core::intrinsics"
                ) && matches!(
                    name,
                    "transmute" | "transmute_copy" | "uninitialized" | "zeroed"
                )
            })
    }

    /// Returns `true` if a value is created or moved here, so that it may be dropped while the
    /// surrounding guards are held.
    fn may_be_dropped(self) -> bool {
        let is_overwritten = self
            .around()
            .next()
            .is_some_and(|outer| outer.kind() == NodeKind::Assign);
        let is_shown = self.around().next().is_some_and(|outer| {
            outer
                .macro_name()
                .is_some_and(|name| is_format_macro_name(&name))
        });
        match self.kind() {
            // Dropping the clone of an `Arc` does not drop the contents, because the original still
            // exists.
            NodeKind::MethodCall | NodeKind::Call if self.ident() == "clone" => !self
                .value
                .ty
                .head()
                .is_some_and(|ty| self.index().well_known.shares(ty)),
            // The receiver, which held the value, has been counted.
            NodeKind::MethodCall if self.is_unwrapping() => self
                .receiver()
                .is_none_or(|receiver| !receiver.guards().owned.is_empty()),
            NodeKind::MethodCall | NodeKind::Call | NodeKind::ValueCall => {
                !self.declaration().is_some_and(|data| data.is_async)
            }
            NodeKind::Await => true,
            // Only the type that a `let` declares shows what `unsafe { pointer.read() }` makes.
            NodeKind::Block | NodeKind::If | NodeKind::Match => {
                is_overwritten
                    || self
                        .parent()
                        .is_some_and(|outer| outer.kind() == NodeKind::Let)
                        && !is_opaque(&self.value.ty)
                        && ends_opaque(self.expr)
            }
            _ if self.is_aggregate() || self.is_item() || self.macro_name().is_some() => true,
            NodeKind::Variable | NodeKind::Field | NodeKind::Path => self.is_moved() && !is_shown,
            _ => is_overwritten,
        }
    }
}

/// Returns `true` if a branch of an expression ends in a call whose type is not known.
fn ends_opaque(expr: ExprRef<'_>) -> bool {
    match expr.kind() {
        NodeKind::Block => expr.subexpressions().last().is_some_and(ends_opaque),
        NodeKind::If | NodeKind::Match => expr.subexpressions().skip(1).any(ends_opaque),
        NodeKind::Call | NodeKind::MethodCall => is_opaque(expr.ty()),
        _ => false,
    }
}
