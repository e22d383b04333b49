//! Resolves the bodies that a call may run: one function, or the implementations of a trait method.

use crate::base::ids::FnId;
use crate::base::locks::BodyId;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::calls::CallSite;
use crate::types::Ty;

/// The maximum number of implementations that a trait call is resolved to. A call with more is
/// counted as unknown and is not followed. In large public workspaces, this limit suffices for 90%
/// of the calls that have more than eight implementations.
const MAX_TARGETS: usize = 48;

impl Builder<'_> {
    /// Returns the bodies that a call may run, narrowed by the argument types. `values` starts with
    /// the receiver, if any.
    pub(super) fn targets_for(
        &self,
        site: &CallSite<'_>,
        values: &[Value],
    ) -> (Vec<BodyId>, Dispatch) {
        let data = self.index.fn_data(site.function);
        let (Some(self_ty), None, false) = (&site.self_ty, site.through_trait, data.is_model)
        else {
            return self.targets(site);
        };
        let given = values
            .iter()
            .skip(usize::from(data.def.self_param.is_some()));
        let given: Vec<Ty> = given.map(|value| value.ty.clone()).collect();
        let found = self.index.by_arguments(site.function, self_ty, &given);
        match found.len() {
            0 => self.targets(site),
            1 => (vec![body_of(found[0])], Dispatch::Direct),
            _ => (found.into_iter().map(body_of).collect(), Dispatch::Trait),
        }
    }

    /// Returns the bodies that a call may run.
    pub(super) fn targets(&self, site: &CallSite<'_>) -> (Vec<BodyId>, Dispatch) {
        let data = self.index.fn_data(site.function);
        if data.is_model {
            return (Vec::new(), Dispatch::Outside);
        }

        let Some(of_trait) = site.through_trait else {
            let known = data.def.body.is_some();
            let targets = if known {
                vec![body_of(site.function)]
            } else {
                Vec::new()
            };
            return (targets, Dispatch::Direct);
        };

        let found = self.index.implementations(
            of_trait,
            site.function,
            site.self_ty.as_ref().map(Ty::peeled),
        );
        match found.len() {
            0 => (Vec::new(), Dispatch::Outside),
            1 => (vec![body_of(found[0])], Dispatch::Direct),
            n if n <= MAX_TARGETS => (found.into_iter().map(body_of).collect(), Dispatch::Trait),
            _ => (Vec::new(), Dispatch::Unknown),
        }
    }
}

fn body_of(function: FnId) -> BodyId {
    BodyId::of(function.0)
}
