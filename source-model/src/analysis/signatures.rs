//! The signatures of a workspace's public functions, as far as a caller must know them.

use crate::analysis::workspace::{Function, Workspace};
use crate::base::ids::FnId;
use crate::syntax::ir::{Name, Pat};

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

/// Returns the signature of a function that is `pub`, or that implements a public trait.
#[must_use]
pub fn public_signature(workspace: &Workspace, function: &Function) -> Option<PublicSignature> {
    let id = function.bodies.first()?.function;
    let data = workspace.definitions().fn_data(FnId(id));
    let parameters = data.def.params.iter().map(|parameter| match parameter.pat {
        Pat::Bind { name, .. } => name,
        _ => Name::new("_"),
    });
    let is_public = data.is_public || workspace.usage.open.contains(&id);
    (is_public && !function.is_test).then(|| PublicSignature {
        has_receiver: data.def.self_param.is_some(),
        is_async: data.is_async,
        parameters: parameters.collect(),
    })
}
