//! The typed body: the one view of a function between its syntax and its control-flow graph.
//!
//! It is an arena of expressions, statements and patterns in which variables and jumps are
//! resolved. Everything else is a side table by [`ExprId`], filled by whoever needs it:
//! `flow::inference` adds types, places and callees, `analysis::typed` the points and their guards,
//! and `verify` what the prover and the orders derive from those.

mod build;
mod expr_ref;
mod kind;

use std::sync::Arc;

use crate::base::ids::{FnId, TraitId, position};
use crate::base::locks::{Acquisition, BodyId};
use crate::base::span::{FileId, TextRange};
use crate::body::flow::build::Value;
use crate::project::expansions::Expansions;
use crate::syntax::ir::Name;
use crate::types::Ty;

pub(crate) use build::{BodyBuilder, Parameter, SourceMap, SyntaxPtr, parameters};
pub(crate) use expr_ref::ExprRef;
pub(crate) use kind::Detail;
pub use kind::NodeKind;

/// The position of a node in its body, in pre-order.
pub(crate) type ExprId = u32;

/// The code of a function, or of the initialiser of a static.
#[derive(Debug)]
pub(crate) struct TypedBody {
    nodes: Vec<NodeData>,
    /// The segments of all paths.
    segments: Vec<Name>,
    /// The results of inference. The first entry is blank, and stands for every node without one.
    inferred: Vec<Inferred>,
    file: FileId,
    expansions: Arc<Expansions>,
}

#[derive(Debug)]
struct NodeData {
    kind: NodeKind,
    /// `true` for a node that the public `Node` leaves out.
    is_hidden: bool,
    name: Name,
    range: TextRange,
    detail: Detail,
    /// A hash of the syntax that is not kept, such as written types. It tells equal code from
    /// other.
    rest: u32,
    parent: ExprId,
    /// The id after the node's last descendant.
    end: ExprId,
    /// The binding of a variable, or the loop of a jump. 0 if there is none.
    link: ExprId,
    inferred_idx: u32,
}

/// The results of inference for one expression or statement.
#[derive(Debug)]
pub(crate) struct Inferred {
    /// The function, closure or async block that evaluates the expression.
    pub(crate) body: BodyId,
    pub(crate) value: Value,
    pub(crate) callee: Option<Called>,
    /// The static or constant that a path names.
    pub(crate) static_id: Option<u32>,
    /// The function that a path names, if the function is used as a value.
    pub(crate) named: Option<FnId>,
    /// `true` if a path names a function without code in the workspace, and is used as a value.
    pub(crate) is_outside_function: bool,
    /// The acquisition that the expression performs, with the type of the lock.
    pub(crate) acquires: Option<(Acquisition, Ty)>,
    pub(crate) constant: Option<bool>,
}

/// The callee of a call.
#[derive(Clone, Debug)]
pub(crate) enum Called {
    /// A function of the workspace or of a library model.
    Function {
        function: FnId,
        through_trait: Option<TraitId>,
        self_ty: Option<Ty>,
    },
    /// A closure or function pointer, which is the call's first child.
    Value,
    /// An external function of which only the path is known.
    Outside(Name),
    Unknown,
}

impl Inferred {
    fn blank(body: BodyId) -> Inferred {
        Inferred {
            body,
            value: Value::unknown("no expression"),
            callee: None,
            static_id: None,
            named: None,
            is_outside_function: false,
            acquires: None,
            constant: None,
        }
    }
}

impl TypedBody {
    pub(crate) fn n_nodes(&self) -> usize {
        self.nodes.len()
    }

    pub(crate) fn root(&self) -> ExprRef<'_> {
        self.at(0)
    }

    /// Returns the expressions and statements that inference has evaluated, outer ones first.
    pub(crate) fn evaluated(&self) -> impl DoubleEndedIterator<Item = ExprRef<'_>> {
        self.root().descendants().filter(|expr| expr.is_evaluated())
    }

    /// Returns the results for a node that `body` evaluates, which are blank at first.
    pub(super) fn inferred_mut(&mut self, id: ExprId, body: BodyId) -> &mut Inferred {
        let idx = &mut self.nodes[id as usize].inferred_idx;
        if *idx == 0 {
            *idx = position(self.inferred.len());
            self.inferred.push(Inferred::blank(body));
        }
        &mut self.inferred[*idx as usize]
    }

    /// Records that a path is a variable although no binding shows it: a const parameter, or a
    /// variable with a capital letter.
    pub(super) fn resolve_to_variable(&mut self, id: ExprId) {
        self.nodes[id as usize].kind = NodeKind::Variable;
    }

    /// Turns a node into code that is not modelled.
    pub(crate) fn make_opaque(&mut self, id: ExprId) {
        self.nodes[id as usize].kind = NodeKind::Other;
        self.hide_descendants(id);
    }

    fn hide_descendants(&mut self, id: ExprId) {
        let end = self.nodes[id as usize].end;
        for node in &mut self.nodes[id as usize + 1..end as usize] {
            node.is_hidden = true;
        }
    }

    /// Frees the results of inference, which are most of a body's memory.
    pub(crate) fn without_inference(mut self) -> TypedBody {
        self.inferred = vec![Inferred::blank(BodyId::default())];
        self.nodes.iter_mut().for_each(|node| node.inferred_idx = 0);
        self
    }
}
