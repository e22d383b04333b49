//! Writes calls of the workspace's functions, with their receivers and arguments.

use super::host::last_segment;
use super::kinds::{Bindings, Kind, Scope};
use super::values::{Writer, Written};
use crate::base::ids::FnId;
use crate::syntax::ir::{Name, Pat, SelfParam};
use crate::types::index::{Def, FnData, Owner};

impl Writer<'_> {
    /// Returns a call that the finding does not ask for, run to its end.
    pub(super) fn helper_call(
        &mut self,
        function: FnId,
        bindings: Bindings,
        receiver: Option<&str>,
    ) -> Written {
        let data = self.host.index.fn_data(function);
        let call = self.call(function, bindings, receiver)?;
        self.refuse_harmful(function)?;
        Ok(match data.is_async {
            true => self.blocked_on(&call),
            false => call,
        })
    }

    /// Returns `true` if the trial awaits the future that a plain function returns. The call itself
    /// may do the work while the future never ends, so some trials drop the future.
    pub(super) fn awaits_result(&mut self, function: FnId) -> bool {
        let data = self.host.index.fn_data(function);
        self.host.returns_future(data) && self.choose("futures", 2) == 0
    }

    /// Fails if a function is known to act outside the test.
    pub(super) fn refuse_harmful(&self, function: FnId) -> Written<()> {
        let name = self.host.index.fn_data(function).name;
        match self.host.reaches_outward(function) {
            true => Err(format!("`{name}` uses the network or another process")),
            false if self.host.deletes_files(function) => Err(format!("`{name}` deletes files")),
            false => Ok(()),
        }
    }

    /// Returns an expression that runs a future to its end.
    pub(super) fn blocked_on(&mut self, future: &str) -> String {
        match self.has_tokio() {
            true => format!("runtime.block_on({future})"),
            false => format!("self::block_on({future})"),
        }
    }

    /// Returns `true` if the trial has a runtime of tokio. The crate may lack tokio's feature `rt`,
    /// so some trials do without.
    pub(super) fn has_tokio(&mut self) -> bool {
        self.host.depends_on("tokio") && self.choose("runtime", 2) == 0
    }

    /// Returns a call, which is a future if the function is async. Without a given `receiver`, one of
    /// the trial's objects receives it.
    pub(super) fn call(
        &mut self,
        function: FnId,
        bindings: Bindings,
        receiver: Option<&str>,
    ) -> Written {
        let data = self.host.index.fn_data(function);
        if !self.host.sees_function(data) {
            return Err(format!("`{}` is private to another module", data.name));
        }
        let scope = self.host.closed_scope(data, bindings);
        let (passed, label) = (std::mem::take(&mut self.passed), self.label);
        let call = self.call_in(function, &scope, receiver);
        (self.passed, self.label) = (passed, label);
        call
    }

    fn call_in(&mut self, function: FnId, scope: &Scope, receiver: Option<&str>) -> Written {
        let (host, data) = (self.host, self.host.index.fn_data(function));
        let (name, own) = (data.name, scope.get("Self"));
        let unnamed = || format!("the test cannot name `{}`", data.path);
        let receiver = match (receiver, own.zip(data.def.self_param.as_ref())) {
            (Some(given), _) => Some(given.to_owned()),
            (None, Some((own, param))) => Some(self.receiver(scope, own, param)?),
            (None, None) => None,
        };
        let arguments = self.arguments(data, scope)?;

        let of_trait = match data.owner {
            Owner::Trait(id) => Some(id),
            _ => host.impl_of(data).and_then(|of_impl| of_impl.of_trait),
        };
        let import = of_trait.filter(|id| host.index.is_own_trait(*id));
        let import = import.and_then(|id| {
            let own = host.index.trait_data(id);
            host.path_of(&Def::Trait(id), own.module, last_segment(&own.path))
        });
        let is_drop =
            host.impl_of(data).and_then(|of_impl| of_impl.trait_name()) == Some("Drop".into());

        // A method call would run the type's own method of the same name.
        if let (Some(receiver), Some(own @ Kind::Own(id, _)), Some(path)) =
            (&receiver, own, &import)
            && let Some(param) = &data.def.self_param
            && (host.index.impls_of_type(*id))
                .any(|of_impl| of_impl.def.of_trait.is_none() && of_impl.fns.contains_key(&name))
        {
            let borrow = match (param.by_ref, param.mutable) {
                (true, true) => "&mut ",
                (true, false) => "&",
                (false, _) => "",
            };
            let arguments = format!("{borrow}{receiver}, {arguments}");
            let (own, arguments) = (host.spelled(own), arguments.trim_end_matches(", "));
            return Ok(format!("<{own} as {path}>::{name}({arguments})"));
        }

        let call = match (receiver, own) {
            (Some(receiver), _) if is_drop => format!("drop({receiver})"),
            (Some(receiver), _) => format!("{receiver}.{name}({arguments})"),
            (None, Some(Kind::Own(id, args))) => {
                format!("{}::{name}({arguments})", host.expression_path(*id, args)?)
            }
            (None, Some(_)) => return Err(unnamed()),
            (None, None) => {
                let path = host.path_of(&Def::Fn(function), data.module, &name);
                match path.ok_or_else(unnamed)? {
                    path if path == *name => format!("super::{name}({arguments})"),
                    path => format!("{path}({arguments})"),
                }
            }
        };
        Ok(match import.filter(|path| path.contains("::")) {
            Some(path) => format!("({{ use {path} as _; {call} }})"),
            None => call,
        })
    }

    fn receiver(&mut self, scope: &Scope, own: &Kind, param: &SelfParam) -> Written {
        let own = match own {
            Kind::Ref(inner) => inner,
            _ => own,
        };
        let Kind::Own(id, _) = own else {
            return Ok(format!("({})", self.value(own)?));
        };
        if let Some(ty) = &param.ty {
            return self
                .value(&self.host.kind(scope, ty))
                .map(|value| format!("({value})"));
        }

        let is_alone = self.host.plan.parties.len() == 1;
        let is_borrowed = param.by_ref && (!param.mutable || !self.open.is_empty());
        let is_in_place = is_borrowed || (is_alone && self.open.is_empty());
        if !is_in_place && !self.host.implements(*id, "Clone") {
            // The parties share only the objects from which their receivers are made.
            return Ok(format!("({})", self.value(own)?));
        }
        if let Some(field) = self.field_of_object(own).filter(|_| is_borrowed) {
            self.passed.push(own.clone());
            return Ok(field);
        }
        if !is_in_place {
            return self.clone_of_object(own);
        }
        let object_idx = self.object(own)?;
        Ok(self.objects[object_idx].name.clone())
    }

    fn arguments(&mut self, data: &FnData, scope: &Scope) -> Written {
        let mut arguments = Vec::new();
        for param in &data.def.params {
            self.label = match &param.pat {
                Pat::Bind { name, .. } => *name,
                _ => Name::new("_"),
            };
            arguments.push(self.value(&self.host.kind(scope, &param.ty))?);
        }
        Ok(arguments.join(", "))
    }
}
