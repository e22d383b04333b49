//! Computes what a call may run: its targets in the workspace, or the code that a library may run
//! on the call's arguments. Each possibility is a [`Effect`].

use std::sync::Arc;

use crate::base::ids::FnId;
use crate::base::locks::{LockClass, LockFamily};
use crate::body::typed::{Called, NodeKind};
use crate::project::library_models::CALLING_BACK;
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::{FnData, Owner};
use crate::verify::prover::candidates::traits_by_result;
use crate::verify::prover::effects::{Effect, Gap, Node, Use, own_body};
use crate::verify::prover::lowered::{Cursor, first_segment};
use crate::verify::prover::nodes::has_foreign_derive;
use crate::verify::prover::values::{Origin, Walk, contains, is_opaque};

/// Methods that drop their receiver's previous contents although they take it by shared reference.
const REPLACING: [&str; 8] = [
    "alter",
    "alter_all",
    "clear",
    "insert",
    "retain",
    "send",
    "set",
    "store",
];

impl Cursor<'_> {
    /// Returns the workspace functions that this call resolves to.
    pub(super) fn targets(self) -> Vec<FnId> {
        let Some(Called::Function {
            function,
            through_trait,
            self_ty,
        }) = &self.callee
        else {
            return Vec::new();
        };

        let (index, data) = (self.index(), self.index().fn_data(*function));
        match (through_trait, data.owner) {
            _ if data.is_model => Vec::new(),
            (Some(of_trait), _) => {
                index.implementations(*of_trait, *function, self_ty.as_ref().map(Ty::peeled))
            }
            (None, Owner::Module) => vec![*function],
            // Type inference has less information than the compiler for choosing among methods of
            // the same name, so include them all.
            (None, _) => {
                let receiver = self
                    .receiver()
                    .map(|receiver| receiver.value.ty.clone())
                    .or(self_ty.clone());
                let types: Vec<Ty> = receiver.iter().flat_map(|ty| index.derefs(ty)).collect();
                let impls = types
                    .iter()
                    .filter_map(Ty::head)
                    .flat_map(|ty| index.impls_of_type(ty));
                let others = impls.filter_map(|of_impl| of_impl.fns.get(&data.name).copied());
                let others =
                    others.filter(|other| other != function && *other != self.lowered.function);
                std::iter::once(*function)
                    .chain(others.filter(|other| !index.fn_data(*other).is_model))
                    .collect()
            }
        }
    }

    pub(super) fn call_effects(self, effects: &mut Vec<Effect>) {
        let Some(callee) = &self.callee else { return };
        effects.push(Effect::Callee);
        match (callee, self.declaration()) {
            (_, Some(data)) if data.is_model => self.modelled_call(data, effects),
            (_, Some(data)) => self.own_call(data, effects),
            (Called::Value, _) => {
                let mut operands = self.operands();
                if let Some(value) = operands.next() {
                    value.used(Use::Run, effects);
                    effects.extend(
                        (!contains(&value.value.ty, &|ty| matches!(ty, Ty::Callable(_))))
                            .then_some(Effect::Stored(None)),
                    );
                }
            }
            // A variant or tuple struct of another crate runs none of that crate's code.
            (Called::Outside(_), _) if self.is_foreign_constructor() => {
                self.operands()
                    .for_each(|operand| operand.used(Use::Any, effects));
            }
            _ => self.foreign_call(effects),
        }
        if let Some((acquisition, _)) = &self.acquires {
            effects.push(Effect::Acquires(Arc::new(acquisition.clone())));
        }
        effects.extend(self.wait());
    }

    fn is_foreign_constructor(self) -> bool {
        self.kind() == NodeKind::Call
            && self.ident().starts_with(char::is_uppercase)
            && !self.is_missing()
    }

    fn own_call(self, data: &FnData, effects: &mut Vec<Effect>) {
        let (index, targets) = (self.index(), self.targets());
        if !targets
            .iter()
            .any(|target| index.fn_data(*target).def.body.is_some())
        {
            // A trait that only a library's users implement is a standing limit.
            let is_of_users =
                matches!(data.owner, Owner::Trait(_)) && !self.prover.is_declared_unread(data.name);
            let unread = Effect::Unread("has no code in the workspace".into(), Gap::Unknown);
            effects.extend((!is_of_users).then_some(unread));
        }
        // The future passed to a spawn runs in the new task, not here.
        if data.is_async && self.is_detached() {
            return;
        }
        // Which implementation a type parameter stands for is a guess.
        let is_of_parameter = targets.len() > 1
            && matches!(&self.callee, Some(Called::Function { self_ty: Some(ty), .. })
                if matches!(ty.peeled(), Ty::Param(..)));
        let effect = if is_of_parameter {
            Effect::Named
        } else {
            Effect::Calls
        };
        effects.extend(targets.iter().map(|target| effect(own_body(*target))));
        if !index.all_generics(data).params.is_empty() || matches!(data.owner, Owner::Trait(_)) {
            for operand in self.operands() {
                let lock = index.derefs(&operand.value.ty).find(|ty| index.is_lock(ty));
                let is_guarded = index
                    .derefs(&operand.value.ty)
                    .any(|ty| index.is_guard(&ty));
                let class = operand.value.place.class.clone().filter(|_| !is_guarded);
                effects.push(Effect::Passes(class, lock.unwrap_or(Ty::Never)));
            }
        }
    }

    /// Returns `true` if this expression is the closure or future of a spawned task that is not
    /// scoped, so the spawner does not wait for it.
    pub(super) fn is_detached(self) -> bool {
        let wraps = |outer: &Cursor<'_>| {
            !outer.is_spawn() && (outer.is_plain_block() || outer.value.pending.is_some())
        };
        let spawn = self
            .around()
            .find(|outer| !wraps(outer))
            .filter(|outer| outer.is_spawn());
        spawn
            .and_then(Cursor::path)
            .is_some_and(|path| !is_scoped(&path))
    }

    fn modelled_call(self, data: &FnData, effects: &mut Vec<Effect>) {
        let index = self.index();
        if index.is_of_user_model(data) && data.model.acquire.is_none() {
            effects.extend(self.prover.named(data.name).map(Effect::guess));
            self.operands()
                .for_each(|operand| operand.used(Use::Any, effects));
        }
        if data.model.spawn && !is_scoped(&data.path) {
            return;
        }

        let krate = first_segment(&data.path);
        if CALLING_BACK.contains(&krate) {
            effects.push(Effect::May(Node::KeptBy(Name::new(krate))));
        }

        let scope = index.fn_scope(data, None);
        let n_receivers = usize::from(data.def.self_param.is_some());
        for (at, operand) in self
            .operands()
            .enumerate()
            .filter(|(at, _)| *at == 0 || self.kind() != NodeKind::For)
        {
            match use_by_name(&data.name) {
                Some(used) => operand.used(used, effects),
                None => self.operates_on(data, (at, operand), effects),
            }
            let is_run = match at
                .checked_sub(n_receivers)
                .map(|at| data.def.params.get(at))
            {
                None => matches!(data.owner, Owner::Trait(_)) && use_by_name(&data.name).is_none(),
                Some(param) => param.is_none_or(|param| match index.lower(&param.ty, &scope) {
                    // The function's own type parameters may have more bounds than its library
                    // model declares.
                    Ty::Param(name, _) => {
                        !data.model.drops
                            && !data.path.starts_with("std::mem::")
                            && data
                                .def
                                .generics
                                .params
                                .iter()
                                .any(|param| param.name == name)
                    }
                    other => is_opaque(&other),
                }),
            };
            if is_run {
                operand.used(Use::Run, effects);
            }
        }

        let changes = data
            .def
            .self_param
            .as_ref()
            .is_some_and(|param| param.mutable && !data.model.same && !data.model.element);
        if (changes && !data.name.starts_with("push"))
            || data.model.clear
            || REPLACING.contains(&data.name.as_str())
        {
            self.drop_content(effects);
        }
        self.by_result(effects);
        self.shows_in_panic(data, effects);
        effects.extend(self.relocked(data).map(Effect::Relocks));
    }

    /// Returns the type of the guard that this call may release and take again. Such a function, as
    /// `MutexGuard::bump`, belongs to the guard's type and borrows the guard.
    fn relocked(self, data: &FnData) -> Option<Ty> {
        let (index, Owner::Impl(owner)) = (self.index(), data.owner) else {
            return None;
        };
        let Ty::Ref(guard) = self.operands().next()?.value.ty.clone() else {
            return None;
        };
        let is_own =
            index.is_guard(&guard) && index.impls[owner as usize].self_type == guard.head();
        (is_own && data.def.self_param.is_none()).then(|| Ty::clone(&guard))
    }

    /// Adds to `effects` the `Debug` code with which a failing `unwrap` of a `Result` shows the
    /// other variant.
    fn shows_in_panic(self, data: &FnData, effects: &mut Vec<Effect>) {
        let index = self.index();
        let result = self
            .operands()
            .next()
            .map(|operand| operand.value.ty.peeled().clone());
        let result = result.filter(|ty| ty.head() == Some(index.well_known.result));
        let shown = match (result, data.name.as_str()) {
            (Some(result), "unwrap" | "expect") => result.arg(1),
            (Some(result), "unwrap_err" | "expect_err") => result.arg(0),
            _ => return,
        };
        effects.extend(
            shown
                .is_unknown()
                .then_some(Effect::May(Node::AnyError(Use::Format))),
        );
        // The errors of locks and channels do not show the value that they return.
        let hides = |id| index.is_model_type(id) && index.type_data(id).path.ends_with("Error");
        if shown.args().is_empty() || !shown.head().is_some_and(hides) {
            let function = Some(self.lowered.function);
            Walk {
                index,
                used: Use::Format,
                origin: Origin::Stored,
                function,
                class: None,
            }
            .through(&shown, effects);
        }
    }

    /// Adds to `effects` the `Hash`, `Ord` and similar code that the library function `data` may
    /// run on its operand at position `at`.
    fn operates_on(
        self,
        data: &FnData,
        (at, operand): (usize, Cursor<'_>),
        effects: &mut Vec<Effect>,
    ) {
        let index = self.index();
        let acquires = self.acquires.as_ref();
        let is_whole_lock =
            acquires.is_some_and(|(acquisition, _)| acquisition.family != LockFamily::Map);
        if is_whole_lock || data.model.passive {
            return;
        }
        let receiver = self.receiver();
        let map = receiver.and_then(|receiver| index.derefs(&receiver.value.ty).last());

        match map.filter(|map| data.model.by_key && map.args().len() >= 2) {
            Some(map) if at == 0 => {
                let others = map.args().iter().enumerate().filter(|(at, _)| *at != 1);
                others.for_each(|(_, ty)| operand.used_as(ty, Use::Operate, effects));
            }
            Some(_) if at > 1 => {}
            _ => operand.used(Use::Operate, effects),
        }
    }

    /// Returns `true` if this call only takes a value out of its `Option` or `Result`.
    pub(super) fn is_unwrapping(self) -> bool {
        let unwraps =
            |data: &FnData| data.is_model && matches!(data.name.as_str(), "unwrap" | "expect");
        self.declaration().is_some_and(unwraps)
    }

    /// Adds to `effects` the code that may run in a call to a function without a known declaration.
    fn foreign_call(self, effects: &mut Vec<Effect>) {
        // `serde_json::to_string` is a free function, not the trait method of that name.
        let is_free = |path: Name| {
            path.rsplit("::")
                .nth(1)
                .is_some_and(|owner| owner.starts_with(char::is_lowercase))
        };
        let used = use_by_name(&self.name())
            .filter(|_| self.receiver().is_some() || !self.path().is_some_and(is_free));
        self.operands()
            .for_each(|operand| operand.used(used.unwrap_or(Use::Any), effects));
        if used.is_none() {
            self.drop_content(effects);
        }

        if self.is_missing() {
            let is_stored = self
                .index()
                .statics
                .iter()
                .any(|data| data.path.ends_with(&format!("::{}", self.name())));
            effects.push(if is_stored {
                Effect::Stored(None)
            } else {
                Effect::Unread(
                    "was not resolved to any function that was read".into(),
                    Gap::Undeclared(self.name()),
                )
            });
        }

        let krate = self
            .path()
            .filter(|path| path.contains("::"))
            .map(|path| Name::new(first_segment(&path)));
        let may_call_back = |krate: &Name| self.index().may_call_back(krate);
        effects.extend(
            krate
                .filter(may_call_back)
                .map(|krate| Effect::May(Node::KeptBy(krate))),
        );
        self.by_result(effects);
        self.by_name(effects);
    }

    /// Returns `true` if the callee must be defined in the workspace but was not found, and neither
    /// a derive nor a library's trait can provide it.
    pub(super) fn is_missing(self) -> bool {
        let (index, name) = (self.index(), self.name());
        if use_by_name(&name).is_some() || !traits_by_result(&name).is_empty() {
            return false;
        }

        let owner = match (&self.callee, self.receiver()) {
            // A function of a type parameter, or one behind an unresolved path, is looked up by
            // name instead.
            (Some(Called::Unknown), None) => {
                let is_free = |function| {
                    index.fn_data(function).owner == Owner::Module
                        && !index.fn_data(function).is_model
                };
                return !self.is_of_type_parameter() && !self.prover.named(name).any(is_free);
            }
            (Some(Called::Outside(_)), Some(receiver)) => index
                .derefs(&receiver.value.ty)
                .last()
                .and_then(|ty| ty.head()),
            (Some(Called::Outside(path)), None) => {
                let owner = path
                    .strip_suffix(name.as_str())
                    .and_then(|rest| rest.strip_suffix("::"))
                    .unwrap_or(path);
                let found = Name::find(owner)
                    .and_then(|owner| index.types.iter().position(|data| data.path == owner));
                let mut crates = index.crates_named(first_segment(path)).peekable();
                if found.is_none() && crates.peek().is_some() && crates.all(|krate| !krate.is_model)
                {
                    return true;
                }
                found.map(|at| crate::base::ids::TypeId(crate::base::ids::position(at)))
            }
            _ => None,
        };

        owner
            .filter(|ty| !index.is_model_type(*ty))
            .is_some_and(|ty| {
                let has_more = |name: Name| {
                    !matches!(
                        name.as_str(),
                        "Drop" | "Debug" | "Display" | "Default" | "Clone" | "From"
                    )
                };
                let foreign = index
                    .impls_of_type(ty)
                    .filter(|data| data.of_trait.is_none_or(|id| !index.is_own_trait(id)));
                !has_foreign_derive(index.type_data(ty))
                    && !foreign.filter_map(|data| data.trait_name()).any(has_more)
            })
    }

    /// Adds to `effects` the `Drop` code that may run when this call overwrites or removes the
    /// contents of a library container.
    fn drop_content(self, effects: &mut Vec<Effect>) {
        let Some(first) = self.operands().next() else {
            return;
        };

        let index = self.index();
        let is_container = |ty: &Ty| {
            !matches!(ty, Ty::Ref(_)) && ty.head().is_none_or(|id| index.is_model_type(id))
        };
        let innermost = index.derefs(&first.value.ty).last().filter(is_container);
        let Some(innermost) = innermost else { return };

        first.used_as(&innermost, Use::Drop, effects);
        // The contents of a local lock have no declared type.
        let is_local = first
            .guards()
            .after
            .iter()
            .any(|guard| matches!(guard.lock.class, LockClass::Local { .. }));
        let is_guarded = index.is_guard(first.value.ty.peeled());
        if is_local && is_guarded && contains(&first.value.ty, &Ty::is_unknown) {
            effects.push(Effect::May(Node::AnyType(Use::Drop)));
        }
        // Any code may have filled a container that is reached through a guard or a reference.
        if index
            .derefs(&first.value.ty)
            .any(|ty| index.is_guard(&ty) || matches!(ty, Ty::Ref(_)))
        {
            let function = Some(self.lowered.function);
            Walk {
                index,
                used: Use::Drop,
                origin: Origin::Stored,
                function,
                class: None,
            }
            .through(&innermost, effects);
        }
    }

    /// Adds to `effects` the code that may run when the callee applies the operation `used` to its
    /// arguments. Only parameters whose declared type hides the concrete type, such as generic
    /// ones, are considered.
    pub(super) fn arguments_used(self, used: Use, effects: &mut Vec<Effect>) {
        let (index, Some(data)) = (self.index(), self.declaration()) else {
            return;
        };
        let scope = index.fn_scope(data, None);
        let own = data.def.self_param.as_ref().and(scope.self_ty.clone());
        let declared = own.into_iter().chain(
            data.def
                .params
                .iter()
                .map(|param| index.lower(&param.ty, &scope)),
        );

        for (declared, operand) in declared.zip(self.operands()) {
            if !is_opaque(&declared) {
                continue;
            }
            match declared.peeled().head().and_then(|head| {
                index
                    .derefs(&operand.value.ty)
                    .find(|ty| ty.head() == Some(head))
            }) {
                Some(generic) => generic
                    .args()
                    .iter()
                    .for_each(|arg| operand.used_as(arg, used, effects)),
                None => operand.used(used, effects),
            }
        }

        let function = Some(self.lowered.function);
        if !data.def.generics.params.is_empty() && !data.is_async {
            Walk {
                index,
                used,
                origin: Origin::Operands,
                function,
                class: None,
            }
            .through(&self.value.ty, effects);
        }
    }
}

/// Returns the operation that the standard method called `name` performs on its receiver and
/// arguments, such as `Use::Clone` for `to_owned`.
pub(super) fn use_by_name(name: &str) -> Option<Use> {
    match name {
        "clone" | "to_owned" | "clone_from" | "downgrade" => Some(Use::Clone),
        "to_string" | "fmt" => Some(Use::Format),
        "eq" | "ne" | "cmp" | "partial_cmp" | "lt" | "le" | "gt" | "ge" | "hash" | "into"
        | "try_into" | "as_ref" | "as_mut" | "deref" | "deref_mut" | "type_id" => {
            Some(Use::Operate)
        }
        _ => None,
    }
}

/// Returns `true` if the caller of the spawning function at `path` waits for the task.
pub(super) fn is_scoped(path: &str) -> bool {
    path.contains("Scope")
}
