//! The signatures of a workspace's public functions, as far as a caller must know them.

use crate::analysis::workspace::{Function, Workspace};
use crate::base::ids::FnId;
use crate::syntax::ir::{Name, Pat};
use crate::types::index::exports::Exports;

/// The signature of a function that a test outside its module can call.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct PublicSignature {
    /// `true` if it takes `self` in any form.
    pub has_receiver: bool,
    /// `true` for an `async fn`.
    pub is_async: bool,
    /// The names of the other parameters. A pattern is called `_`.
    pub parameters: Vec<Name>,
}

/// The functions that a test can call: those that a library exports, and the `pub` ones of a program.
pub struct PublicFunctions<'w> {
    workspace: &'w Workspace,
    exports: Exports,
}

impl<'w> PublicFunctions<'w> {
    /// Follows the exports of every library of the workspace.
    #[must_use]
    pub fn of(workspace: &'w Workspace) -> PublicFunctions<'w> {
        let exports = Exports::of(workspace.definitions(), |_| true);
        PublicFunctions { workspace, exports }
    }

    /// Returns the signature of a function, if it is one of these.
    #[must_use]
    pub fn signature(&self, function: &Function) -> Option<PublicSignature> {
        let (index, id) = (
            self.workspace.definitions(),
            FnId(function.bodies.first()?.function),
        );
        let data = index.fn_data(id);
        let parameters = data.def.params.iter().map(|parameter| match parameter.pat {
            Pat::Bind { name, .. } => name,
            _ => Name::new("_"),
        });
        let is_public = match index.crate_of(data.module).is_library {
            true => {
                self.exports.has_type_of(index, id)
                    && (self.exports.has_function(index, id)
                        || self.exports.has_trait_of(index, id))
            }
            false => data.is_public,
        };
        (is_public && !function.is_test).then(|| PublicSignature {
            has_receiver: data.def.self_param.is_some(),
            is_async: data.is_async,
            parameters: parameters.collect(),
        })
    }
}
