//! The bodies that a call may run: one function, or what implements a trait's.

use crate::facts::Dispatch;
use crate::flow::build::{Builder, Value};
use crate::flow::calls::Site;
use crate::locks::BodyId;
use crate::types::{FnId, Ty};

/// A trait method with more implementations than this gets no edges; it is counted instead. Of the calls that have more
/// than eight in large public workspaces, nine in ten have no more than this.
const MAX_TARGETS: usize = 48;

impl Builder<'_> {
    /// The bodies that a call with these arguments may run, the receiver first where there is one.
    pub(super) fn targets_for(&self, site: &Site<'_>, values: &[Value]) -> (Vec<BodyId>, Dispatch) {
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

    /// The bodies that a call may run.
    pub(super) fn targets(&self, site: &Site<'_>) -> (Vec<BodyId>, Dispatch) {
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
    BodyId {
        function: function.0,
        part: 0,
    }
}
