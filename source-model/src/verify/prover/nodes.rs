//! Computes the operations in each node of the prover's search graph. A node is a body, or a set of
//! code associated with a type or a crate.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::base::ids::{FnId, TypeId, position};
use crate::base::locks::LockClass;
use crate::body::facts::{Point, PointKind};
use crate::body::typed::NodeKind;
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::{Def, ImplData, Shape, TypeData};
use crate::types::infer::TypeScope;
use crate::types::resolve::Namespace;
use crate::verify::prover::Prover;
use crate::verify::prover::effects::{Effect, Event, Node, Use, own_body};
use crate::verify::prover::lowered::{Cursor, first_segment, last_segment};
use crate::verify::prover::reaching::possible_callers;
use crate::verify::prover::values::{Origin, Walk, contains, is_error_trait};
use crate::verify::prover::waits::is_initialiser;

const STANDARD_DERIVES: [&str; 9] = [
    "Clone",
    "Copy",
    "Debug",
    "Default",
    "Eq",
    "Hash",
    "Ord",
    "PartialEq",
    "PartialOrd",
];
const FORMATS: [&str; 9] = [
    "Binary", "Debug", "Display", "Error", "LowerExp", "LowerHex", "Octal", "Pointer", "UpperHex",
];
const RUNS: [&str; 6] = [
    "DoubleEndedIterator",
    "Future",
    "IntoFuture",
    "IntoIterator",
    "Iterator",
    "Stream",
];

/// Returns `true` if the type uses a derive macro of another crate, whose generated code can access
/// its fields.
pub(super) fn has_foreign_derive(data: &TypeData) -> bool {
    data.derives
        .iter()
        .any(|name| !STANDARD_DERIVES.contains(&name.as_str()))
}

impl Use {
    /// Returns `true` if this operation on a value may call methods of the trait called `name`.
    pub(super) fn calls(self, name: &str) -> bool {
        match self {
            Use::Drop => name == "Drop",
            Use::Clone => matches!(name, "Clone" | "ToOwned"),
            Use::Default => name == "Default",
            Use::Format => FORMATS.contains(&name),
            Use::Run => RUNS.contains(&name),
            Use::Operate => {
                !matches!(
                    name,
                    "Drop" | "Default" | "From" | "TryFrom" | "FromStr" | "FromIterator"
                ) && !FORMATS.contains(&name)
            }
            Use::Any => name != "Drop",
            Use::Reach => false,
        }
    }
}

impl Prover<'_> {
    pub(super) fn events(&self, node: Node) -> Arc<[Event]> {
        self.workspace.verifier().proved.events.get(node, || {
            let mut events = self.new_events(node);
            events.iter_mut().for_each(Event::dedup);
            events.into()
        })
    }

    fn new_events(&self, node: Node) -> Vec<Event> {
        let index = self.index;
        let effects = match node {
            Node::Body(body) => return self.body_events(body),
            Node::Static(id, function) => {
                let lowered = self.lowered_static(id, function);
                let events = self.exprs(&lowered).map(Cursor::event);
                return events.chain(self.unread_of_name(lowered.item)).collect();
            }
            Node::Type(ty, used) => {
                let own = Event::of(self.type_effects(ty, used));
                return self
                    .unread_of_type(ty, used)
                    .into_iter()
                    .chain([own])
                    .collect();
            }
            Node::Variables(function, used) => return self.variable_events(function, used),
            Node::Passed(caller, callee, used) => {
                return self.passed_events((caller, callee), used);
            }
            Node::AnyType(used) => self
                .own_types()
                .flat_map(|ty| self.among_all_types(ty, used))
                .collect(),
            Node::AnyError(used) => {
                let errors = self.own_types().filter(|ty| self.may_be_error(*ty));
                errors.map(|ty| Effect::May(Node::Type(ty, used))).collect()
            }
            Node::Wrapped(function, ty) => self.wrapped_in(function, ty),
            Node::Object(own, used) => {
                let is_object = |ty: &Ty| matches!(ty, Ty::Dyn(bounds) if bounds.iter().any(|bound| bound.of_trait == Some(own)));
                self.methods(index.impls.iter().filter(|data| {
                    contains(&data.header, &is_object) && self.is_called(data, used)
                }))
            }
            Node::Impls(traits, krate) => {
                let methods = self.methods_of(traits, krate);
                methods
                    .map(|method| Effect::conversion(method.function))
                    .collect()
            }
            Node::MapsNamed(name) => self.maps_named(name),
            Node::Initialisers(cell) => self.initialisers(cell),
            Node::InStatics => return self.stored_in_statics(),
            Node::KeptBy(krate) => self.kept_by(krate),
            // The search itself handles these nodes, because they depend on its goal and on the
            // callers that it has found.
            Node::Arguments(..) | Node::Stored(_) => Vec::new(),
        };

        vec![Event::of(effects)]
    }

    fn own_types(&self) -> impl Iterator<Item = TypeId> {
        let types = (0..position(self.index.types.len())).map(TypeId);
        types.filter(|ty| !self.index.is_model_type(*ty))
    }

    /// Returns the effects that one type adds to an operation on all types. Most types only lead to
    /// others, so the search need not visit them.
    fn among_all_types(&self, ty: TypeId, used: Use) -> Vec<Effect> {
        let events = self.events(Node::Type(ty, used));
        let effects = events.iter().flat_map(|event| &event.effects);
        let effects = effects
            .filter(|effect| !matches!(effect, Effect::May(Node::Type(_, own)) if *own == used));
        match effects
            .clone()
            .all(|effect| matches!(effect, Effect::May(Node::Body(_))))
        {
            true => effects.cloned().collect(),
            false => vec![Effect::May(Node::Type(ty, used))],
        }
    }

    /// Returns the callers of `function` whose arguments run code under the operation `used`.
    pub(super) fn passing(&self, function: FnId, used: Use) -> Arc<[FnId]> {
        let find = || {
            let by_name = self
                .workspace
                .calls()
                .external_calls(&self.index.fn_data(function).name);
            let callers = possible_callers(self.workspace, own_body(function))
                .chain(by_name.map(|site| site.caller.id));
            let callers = BTreeSet::from_iter(callers.map(|body| FnId(body.function))).into_iter();
            callers
                .filter(|caller| {
                    !self
                        .events(Node::Passed(*caller, function, used))
                        .is_empty()
                })
                .collect()
        };
        self.workspace
            .verifier()
            .proved
            .passing
            .get((function, used), find)
    }

    /// Returns `true` if the type is the error of an impl or implements `Error`, or if a derive or
    /// disabled code may do that.
    fn may_be_error(&self, ty: TypeId) -> bool {
        let mut traits = self
            .index
            .impls_of_type(ty)
            .filter_map(|of_impl| of_impl.of_trait);
        traits.any(|id| is_error_trait(&self.index.trait_data(id).path))
            || self.impls().errors.contains(&ty)
            || self.index.type_data(ty).derives.iter().any(|derive| {
                !STANDARD_DERIVES.contains(&derive.as_str())
                    && !matches!(derive.as_str(), "Serialize" | "Deserialize")
            })
            || !self.unread_of_type(ty, Use::Format).is_empty()
    }

    fn passed_events(&self, (caller, callee): (FnId, FnId), used: Use) -> Vec<Event> {
        let (lowered, name) = (self.lowered(caller), self.index.fn_data(callee).name);
        let event = |call: Cursor<'_>| {
            let mut effects = Vec::new();
            let declared = call.declaration().map(|data| data.name);
            if declared == Some(name) && call.targets().contains(&callee) {
                call.arguments_used(used, &mut effects);
            } else if call.named == Some(callee) {
                call.receives(used, &mut effects);
            } else if call.may_select(callee)
                || (call.callee.is_some()
                    && declared.is_none()
                    && call.name() == name
                    && call.may_call_by_name(callee))
            {
                call.operands()
                    .for_each(|operand| operand.used(used, &mut effects));
                let is_unknown = call
                    .operands()
                    .any(|operand| operand.value.ty.peeled().is_unknown());
                effects.extend(
                    Effect::on_any_value(used)
                        .into_iter()
                        .filter(|_| is_unknown),
                );
            }
            (!effects.is_empty()).then(|| Event {
                step: Some(call.step()),
                ..Event::of(effects)
            })
        };
        let calls = self.exprs(&lowered).filter(|expr| {
            expr.callee.is_some() || expr.named.is_some() || expr.kind() == NodeKind::Try
        });
        calls.filter_map(event).collect()
    }

    fn variable_events(&self, function: FnId, used: Use) -> Vec<Event> {
        let lowered = self.lowered(function);
        let event = |expr: Cursor<'_>| {
            let mut effects = Vec::new();
            expr.used(used, &mut effects);
            Event {
                step: Some(expr.step()),
                effects,
                ..Event::default()
            }
        };
        self.exprs(&lowered)
            .filter(|expr| expr.is_kept())
            .map(event)
            .collect()
    }

    fn initialisers(&self, cell: Name) -> Vec<Effect> {
        let fills = |point: &Point| matches!(&point.kind, PointKind::Call(call) if is_initialiser(&call.name));
        let mut effects = Vec::new();
        for body in self
            .workspace
            .bodies()
            .iter()
            .filter(|body| body.points.iter().any(fills))
        {
            let lowered = self.lowered(FnId(body.id.function));
            let calls = self.exprs(&lowered).filter(|call| {
                is_initialiser(&call.name())
                    && call
                        .receiver()
                        .is_some_and(|receiver| receiver.name() == cell)
            });
            calls
                .flat_map(|call| call.operands().skip(1))
                .for_each(|code| code.used(Use::Run, &mut effects));
        }
        effects
    }

    fn maps_named(&self, name: Name) -> Vec<Effect> {
        let (index, mut effects) = (self.index, Vec::new());
        for data in &index.types {
            for field in data.fields().filter(|field| field.name == name) {
                let class = LockClass::Field {
                    owner: data.path,
                    field: name,
                };
                let walk = Walk {
                    index,
                    used: Use::Reach,
                    origin: Origin::Stored,
                    function: None,
                    class: Some(&class),
                };
                walk.through(
                    &index.lower(&field.ty, &TypeScope::of_module(data.module)),
                    &mut effects,
                );
            }
        }
        effects.retain(|effect| matches!(effect, Effect::Exposes(..)));
        effects
    }

    /// Returns `true` if the operation `used` (drop, clone, ..) may call the methods of the impl
    /// `data`. This also works if the trait is imported under another name.
    fn is_called(&self, data: &ImplData, used: Use) -> bool {
        let Some((path, written)) = data.def.of_trait.as_ref().zip(data.trait_name()) else {
            return false;
        };
        let declared = match self
            .index
            .resolve_path(data.module, path, Namespace::Types)
            .map(|found| found.def)
        {
            Some(Def::Outside(path)) => path,
            _ => data
                .of_trait
                .map_or(written, |id| self.index.trait_data(id).path),
        };
        (used.calls(&written) || used.calls(last_segment(&declared)))
            && (used != Use::Operate || self.crate_of_trait(data).is_none())
    }

    fn wrapped_in(&self, function: FnId, ty: Name) -> Vec<Effect> {
        let (lowered, mut effects) = (self.lowered(function), Vec::new());
        let makes = |call: &Cursor<'_>| {
            call.callee.is_some()
                && call.declaration().is_none()
                && matches!(call.value.ty, Ty::Outside(own, _) if own == ty)
        };
        self.exprs(&lowered)
            .filter(makes)
            .flat_map(Cursor::operands)
            .for_each(|given| given.used(Use::Any, &mut effects));
        effects
    }

    /// Returns a possible call for each method of `impls`. Impls of the workspace's own traits are
    /// skipped, because other crates cannot call them.
    fn methods<'a>(&self, impls: impl Iterator<Item = &'a ImplData>) -> Vec<Effect> {
        let foreign =
            impls.filter(|data| data.of_trait.is_none_or(|id| !self.index.is_own_trait(id)));
        let mut functions: Vec<FnId> = foreign
            .flat_map(|data| data.fns.values().copied())
            .collect();
        functions.sort_unstable();
        functions.into_iter().map(Effect::may_call).collect()
    }

    fn type_effects(&self, ty: TypeId, used: Use) -> Vec<Effect> {
        let (index, data) = (self.index, self.index.type_data(ty));
        let taking = self.impls().taking(ty).iter();
        let taking = taking
            .filter(|_| used == Use::Operate)
            .map(|idx| &index.impls[*idx]);
        let impls: Vec<&ImplData> = index
            .impls_of_type(ty)
            .chain(taking)
            .filter(|of_impl| self.is_called(of_impl, used))
            .collect();
        let mut effects = self.methods(impls.iter().copied());

        for own in impls {
            let made = ["IntoIter", "IntoFuture"]
                .into_iter()
                .filter_map(|name| own.assoc.get(&Name::new(name)));
            let made =
                made.filter_map(|ty| index.lower(ty, &TypeScope::of_module(own.module)).head());
            effects.extend(
                made.filter(|ty| !index.is_model_type(*ty))
                    .map(|ty| Effect::May(Node::Type(ty, used))),
            );
        }
        if matches!(used, Use::Any | Use::Default | Use::Format) {
            effects.extend(self.named_in_attributes(data));
        }

        // Fields are private to the workspace, so only compiler-generated glue and derives can
        // access them.
        let derives = |used: &Use| {
            data.derives
                .iter()
                .any(|name| used.calls(name) && (*used == Use::Clone || name != "Clone"))
        };
        let of_fields: Vec<Use> = match used {
            Use::Drop | Use::Reach => vec![used],
            Use::Any if has_foreign_derive(data) => vec![used],
            Use::Any => [Use::Clone, Use::Format, Use::Operate]
                .into_iter()
                .filter(derives)
                .collect(),
            Use::Operate => [Use::Clone, Use::Operate]
                .into_iter()
                .filter(derives)
                .collect(),
            // A derive of another crate may implement `Default` too.
            Use::Default if has_foreign_derive(data) => vec![used],
            Use::Clone | Use::Default | Use::Format | Use::Run => {
                [used].into_iter().filter(derives).collect()
            }
        };

        let mut scope = TypeScope::of_module(data.module);
        index.declare_params(data.generics(), &mut scope);
        for field in data.fields().filter(|_| !of_fields.is_empty()) {
            let (class, ty) = (
                LockClass::Field {
                    owner: data.path,
                    field: field.name,
                },
                index.lower(&field.ty, &scope),
            );
            for used in of_fields.iter().copied() {
                Walk {
                    index,
                    used,
                    origin: Origin::Stored,
                    function: None,
                    class: Some(&class),
                }
                .through(&ty, &mut effects);
            }
        }
        effects
    }

    /// Returns a possible call for each function that the type's attributes name, as in
    /// `#[serde(with = "module")]`. Code derived by another crate may call these functions.
    fn named_in_attributes(&self, data: &TypeData) -> Vec<Effect> {
        if !has_foreign_derive(data) || self.index.crate_of(data.module).is_model {
            return Vec::new();
        }

        let attributes = match &data.shape {
            Shape::Struct(def) => &def.helper_args,
            Shape::Enum(def) => &def.helper_args,
        };
        let values = attributes
            .iter()
            .flat_map(|args| args.split(['=', ',']).skip(1));

        let mut effects = Vec::new();
        for value in values {
            let path = value
                .split(['(', ')'])
                .next()
                .unwrap_or_default()
                .rsplit('.')
                .next()
                .unwrap_or_default();
            let mut segments = path.rsplit("::");
            let (last, owner) = (segments.next().unwrap_or_default(), segments.next());
            let owner =
                owner.filter(|owner| owner.starts_with(char::is_uppercase) && *owner != "Self");
            // A lone word is a function only if one of that name is in scope. Most are keys or text.
            let is_lone = !value.contains(['.', ':']);
            let in_scope = self
                .index
                .resolve(data.module, &[Name::new(last)], Namespace::Values);
            if is_lone && let Some(Def::Fn(function)) = in_scope.map(|found| found.def) {
                effects.push(Effect::guess(function));
            }
            let wanted = [
                (last, owner.unwrap_or_default()),
                ("serialize", last),
                ("deserialize", last),
            ];
            for (name, within) in wanted
                .into_iter()
                .skip(usize::from(is_lone))
                .filter(|_| last.starts_with(char::is_lowercase))
            {
                let named = Name::find(name)
                    .into_iter()
                    .flat_map(|name| self.named(name));
                effects.extend(
                    named
                        .filter(|function| self.index.fn_data(*function).path.contains(within))
                        .map(Effect::guess),
                );
            }
        }
        effects
    }

    /// Returns the crate that declares the impl's trait, if it is a dependency without a library
    /// model.
    fn crate_of_trait(&self, data: &ImplData) -> Option<&'static str> {
        let found =
            self.index
                .resolve_path(data.module, data.def.of_trait.as_ref()?, Namespace::Types)?;
        let Def::Outside(path) = found.def else {
            return None;
        };
        let is_dependency = |krate: &&str| {
            self.index
                .crate_of(data.module)
                .externs
                .values()
                .any(|dependency| dependency == krate)
        };
        Some(first_segment(path.as_str()))
            .filter(is_dependency)
            .filter(|krate| self.index.may_call_back(krate))
    }

    /// Returns the workspace code and locks that the external crate `krate` may have stored. These
    /// are the impls of its traits, and all closures and locks passed to its functions.
    fn kept_by(&self, krate: Name) -> Vec<Effect> {
        // `serde_json` calls the traits of `serde`.
        let is_related = |other: &str| other.split('_').next() == krate.split('_').next();
        let mut effects = self.methods(
            self.index
                .impls
                .iter()
                .filter(|data| self.crate_of_trait(data).is_some_and(is_related)),
        );

        // A derived `Deserialize` runs without receiving a value of its type, so include it here.
        let is_made = |data: &&TypeData| {
            is_related("serde") && data.derives.iter().any(|name| name == "Deserialize")
        };
        effects.extend(
            self.index
                .types
                .iter()
                .filter(is_made)
                .flat_map(|data| self.named_in_attributes(data)),
        );

        let calls_crate = |point: &Point| match &point.kind {
            PointKind::Call(call) => call.path.is_some_and(|path| first_segment(&path) == krate),
            _ => false,
        };
        let users = self
            .workspace
            .bodies()
            .iter()
            .filter(|body| body.points.iter().any(calls_crate));
        for function in BTreeSet::from_iter(users.map(|body| FnId(body.id.function))) {
            let lowered = self.lowered(function);
            let is_of_crate = |call: Cursor<'_>| {
                let chain = std::iter::successors(Some(call), |call| {
                    call.receiver().filter(|_| call.path().is_none())
                });
                chain
                    .filter_map(Cursor::path)
                    .any(|path| first_segment(&path) == krate)
            };
            for call in self
                .exprs(&lowered)
                .filter(|call| is_of_crate(*call) && !self.index.runs_at_once(&call.name()))
            {
                for given in call
                    .operands()
                    .filter(|given| !matches!(given.value.ty, Ty::Ref(_)))
                {
                    let lock = self
                        .index
                        .derefs(&given.value.ty)
                        .find(|ty| self.index.is_lock(ty));
                    effects.extend(
                        lock.map(|lock| Effect::Exposes(given.value.place.class.clone(), lock)),
                    );
                    if contains(&given.value.ty, &|ty| matches!(ty, Ty::Callable(_))) {
                        given.used(Use::Run, &mut effects);
                    }
                }
            }
        }
        effects
    }
}
