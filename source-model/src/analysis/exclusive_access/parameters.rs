//! Determines how a function receives its parameters.

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::syntax::ir::{FnDef, TypeRef};

impl Workspace {
    /// Returns `true` if the parameter at `index` is any reference, even one to an `Arc`.
    pub(super) fn is_reference(&self, body: BodyId, index: u32) -> bool {
        self.function_of(body)
            .is_some_and(|def| matches!(param_type(&def, index), Some(TypeRef::Ref(..))))
    }

    /// Returns `true` if `body` has exclusive access to a parameter: by value, or by exclusive
    /// borrow.
    pub(super) fn owns(&self, body: BodyId, index: u32) -> bool {
        let declared = self.threads.declared();
        if body.part != 0 {
            return false;
        }
        if index == 0 && declared.has_receiver(body.function) {
            return declared.owns_receiver(body.function)
                || declared.exclusive_receiver(body.function).is_some();
        }
        let def = self.function_of(body);
        let Some(def) = def else { return false };
        param_type(&def, index).is_some_and(|ty| {
            ty.path().is_some() && !def.generics.leaves_open(ty) && !declared.points_to_shared(ty)
        })
    }

    /// Returns `true` if the function takes the parameter at `index` by plain reference, so that it
    /// cannot pass ownership to other code.
    pub(super) fn is_borrowed(&self, body: BodyId, index: u32) -> bool {
        let declared = self.threads.declared();
        if index == 0 && declared.has_receiver(body.function) {
            return declared.lends_receiver(body.function);
        }
        let def = self.function_of(body);
        matches!(def.as_ref().and_then(|def| param_type(def, index)), Some(TypeRef::Ref(to, _)) if !declared.points_to_shared(to))
    }
}

fn param_type(def: &FnDef, index: u32) -> Option<&TypeRef> {
    let at = (index as usize).checked_sub(usize::from(def.self_param.is_some()))?;
    def.params.get(at).map(|param| &param.ty)
}
