//! Typed trees: a function's code, joined with the points and types that the analysis computed.
//!
//! The lints about waits and tasks ask in which order things happen, and which object an operation
//! acts on. A tree answers both. It is built on first use from the file's encoded code and from a
//! few notes that lowering keeps, so a run pays only for the functions that a lint looks at.

mod build;
mod node;
mod operations;
mod origins;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::OnceLock;

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::{FileId, TextRange};
use crate::body::facts::Point;
use crate::syntax::ir::{Block, Code, Name};
use crate::types::index::Index;

pub use node::{Node, NodeId, NodeKind};
pub use operations::Operation;
pub use origins::Origin;

use crate::body::notes::{Note, Noted};
use origins::Flows;

/// The typed trees of a workspace's functions, each built on first use. Test code has none.
pub struct Trees<'w> {
    workspace: &'w Workspace,
    built: Vec<OnceCell<Box<[NodeData<'w>]>>>,
}

/// The stored form of a node. Nodes are stored in pre-order.
struct NodeData<'w> {
    kind: NodeKind,
    name: Name,
    /// The range of the whole expression.
    extent: TextRange,
    /// The range that reports show. For a method call it starts at the method's name.
    range: TextRange,
    parent: u32,
    /// The index after the node's last descendant.
    end: u32,
    /// The binding of a variable, or the loop of a jump. 0 if there is none.
    link: u32,
    /// The part of the function that evaluates the node, and the part that a closure starts.
    parts: (u32, u32),
    point: Option<&'w Point>,
    notes: &'w [Noted],
}

/// The data from which the trees of a workspace are built.
#[derive(Debug, Default)]
pub(crate) struct TreeSources {
    /// The functions, sorted by id.
    functions: Vec<FunctionSource>,
    flows: OnceLock<Flows>,
}

/// The data from which the tree of one function is built.
#[derive(Debug)]
struct FunctionSource {
    id: u32,
    file: FileId,
    code: Code<Block>,
    /// The first name that each parameter binds, starting with `self`.
    params: Box<[Name]>,
    notes: Box<[Noted]>,
}

impl TreeSources {
    /// Collects the code of all functions outside tests. `notes` is keyed by function.
    pub(crate) fn of(index: &Index, mut notes: BTreeMap<u32, Box<[Noted]>>) -> TreeSources {
        let own = (0..)
            .zip(&index.fns)
            .filter(|(_, data)| !data.is_model && !data.is_test);
        let functions = own.filter_map(|(id, data)| {
            let receiver = data.def.self_param.iter().map(|_| Name::from("self"));
            let names = data.def.params.iter().map(|param| {
                crate::body::flow::patterns::first_name(&param.pat).unwrap_or_default()
            });
            Some(FunctionSource {
                id,
                file: index.module(data.module).file,
                code: data.def.body.clone()?,
                params: receiver.chain(names).collect(),
                notes: notes.remove(&id).unwrap_or_default(),
            })
        });

        let mut functions: Vec<FunctionSource> = functions.collect();
        functions.shrink_to_fit();
        TreeSources {
            functions,
            flows: OnceLock::new(),
        }
    }
}

impl Workspace {
    /// Returns an empty set of typed trees. Trees are freed with the set.
    #[must_use]
    pub fn trees(&self) -> Trees<'_> {
        let slots = self.trees.functions.iter().map(|_| OnceCell::new());
        Trees {
            workspace: self,
            built: slots.collect(),
        }
    }
}

impl<'w> Trees<'w> {
    /// Returns the workspace that the trees belong to.
    #[must_use]
    pub fn workspace(&self) -> &'w Workspace {
        self.workspace
    }

    /// Returns the `Function`, `Closure` or `Async` node of a body. Returns `None` for test code,
    /// and for a body that the analysis made up, such as the wrapper of a spawned call.
    #[must_use]
    pub fn of(&self, body: BodyId) -> Option<Node<'_>> {
        let root = self.root(body.function)?;
        if body.part == 0 {
            return Some(root);
        }
        root.descendants().find(|node| node.starts() == Some(body))
    }

    /// Returns the node of a call, acquisition, await or spawn in `body`.
    #[must_use]
    pub fn at(&self, body: BodyId, point: &Point) -> Option<Node<'_>> {
        let nodes = || {
            self.root(body.function)
                .into_iter()
                .flat_map(Node::descendants)
        };
        let is_own = |node: &Node<'_>| node.point().is_some_and(|own| std::ptr::eq(own, point));
        nodes()
            .find(is_own)
            .or_else(|| nodes().filter(|node| node.span() == point.span).last())
    }

    /// Returns the node with the given id.
    ///
    /// # Panics
    /// Panics if the id belongs to another workspace.
    #[must_use]
    pub fn node(&self, id: NodeId) -> Node<'_> {
        let root = self.root(id.function).expect("an id of this workspace");
        root.at(id.at)
    }

    fn root(&self, function: u32) -> Option<Node<'_>> {
        let functions = &self.workspace.trees.functions;
        let at = functions
            .binary_search_by_key(&function, |own| own.id)
            .ok()?;
        let nodes = self.built[at].get_or_init(|| build::nodes(self.workspace, &functions[at]));
        Some(Node::root(self.workspace, &functions[at], nodes))
    }

    /// Returns the value flows of the workspace, which all sets of trees share.
    fn flows(&self) -> &'w Flows {
        let workspace = self.workspace;
        workspace.trees.flows.get_or_init(|| {
            let mut flows = Flows::default();
            let has_value = |noted: &Noted| matches!(noted.note, Note::Value(_));
            for function in &workspace.trees.functions {
                if function.notes.iter().any(has_value) {
                    let nodes = build::nodes(workspace, function);
                    flows.add(Node::root(workspace, function, &nodes));
                }
            }
            flows.finish()
        })
    }
}
