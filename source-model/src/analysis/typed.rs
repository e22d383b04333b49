//! Typed trees: the public view of a typed body, joined with the points of the analysis.
//!
//! The lints about waits and tasks ask in which order things happen, and which object an operation
//! acts on. A tree answers both. It is built on first use from the file's encoded code and from a
//! few notes that lowering keeps, so a run pays only for the functions that a lint looks at.

pub(crate) mod facts;
mod join;
mod node;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::{Arc, OnceLock};

use rayon::prelude::*;

use crate::analysis::library_calls::OwnFunctions;
use crate::analysis::workspace::Workspace;
use crate::base::cfg::CfgSet;
use crate::base::locks::BodyId;
use crate::base::memo::{Memo, Recent};
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span};
use crate::body::facts::Point;
use crate::body::typed::{Parameter, parameters};
use crate::project::expansions::Expansions;
use crate::syntax::ir::{Block, Code, Name};
use crate::types::index::Index;

pub use crate::body::typed::NodeKind;
pub use node::{Node, NodeId};

use crate::analysis::value_flow::origins::Flows;
use crate::body::notes::{Note, Noted};

/// The typed trees of a workspace's functions, each built on first use. Test code has none.
pub struct Trees<'w> {
    workspace: &'w Workspace,
    built: Vec<OnceCell<Box<Tree<'w>>>>,
}

/// The typed tree of one function, for a query that needs no others. Test code has one too.
pub(crate) struct Tree<'w> {
    workspace: &'w Workspace,
    source: &'w FunctionSource,
    data: Arc<join::JoinedBody>,
}

/// The data from which the trees of a workspace are built.
#[derive(Debug, Default)]
pub(crate) struct TreeSources {
    /// The functions, sorted by id.
    functions: Vec<FunctionSource>,
    pub(crate) own_functions: OwnFunctions,
    expansions: Arc<Expansions>,
    /// The configuration of each crate.
    cfgs: Vec<CfgSet>,
    long_bodies: Recent<u32, Arc<join::JoinedBody>, 16>,
    flows: OnceLock<Flows>,
    /// The node at each step of a path that was read, by function and span.
    pub(crate) steps: Memo<(Name, Span), Option<NodeId>>,
    /// The type and the constant value of each expression, in the functions that were asked for one.
    types: Memo<u32, Arc<[facts::Inferred]>>,
}

/// The data from which the tree of one function is built.
#[derive(Debug)]
struct FunctionSource {
    id: u32,
    file: FileId,
    is_test: bool,
    is_public: bool,
    code: Code<Block>,
    krate: u32,
    params: Box<[Parameter]>,
    notes: Box<[Noted]>,
}

impl TreeSources {
    fn position(&self, function: u32) -> Option<usize> {
        self.functions
            .binary_search_by_key(&function, |source| source.id)
            .ok()
    }

    /// Collects the code of all functions but the sorted `emptied`. `notes` is keyed by function.
    pub(crate) fn of(
        index: &Index,
        mut notes: BTreeMap<u32, Box<[Noted]>>,
        emptied: &[u32],
    ) -> TreeSources {
        let own = (0..)
            .zip(&index.fns)
            .filter(|(id, data)| !data.is_model && emptied.binary_search(id).is_err());
        let functions = own.filter_map(|(id, data)| {
            Some(FunctionSource {
                krate: index.module(data.module).krate,
                id,
                file: index.module(data.module).file,
                is_test: data.is_test,
                is_public: data.is_public,
                code: data.def.body.clone()?,
                params: parameters(&data.def),
                notes: notes.remove(&id).unwrap_or_default(),
            })
        });

        let mut functions: Vec<FunctionSource> = functions.collect();
        functions.shrink_to_fit();
        TreeSources {
            functions,
            own_functions: OwnFunctions::of(index),
            expansions: Arc::clone(&index.expansions),
            cfgs: index.crates.iter().map(|krate| krate.cfg.clone()).collect(),
            ..TreeSources::default()
        }
    }
}

impl Tree<'_> {
    pub(crate) fn root(&self) -> Node<'_> {
        Node::root(self)
    }

    /// Returns the block or expression that a body evaluates.
    pub(crate) fn code(&self, body: BodyId) -> Option<Node<'_>> {
        self.root()
            .descendants()
            .find(|node| node.starts() == Some(body))?
            .last_child()
    }

    /// Returns the innermost node with this span.
    pub(crate) fn at(&self, span: Span) -> Option<Node<'_>> {
        self.root().descendants().rfind(|node| node.span() == span)
    }
}

/// Returns the innermost node around `span` in the function of `body`, also in test code.
#[must_use]
pub fn node_around<'t>(trees: &'t Trees<'_>, body: BodyId, span: Span) -> Option<Node<'t>> {
    let mut nodes = trees.any_root(body.function)?.descendants();
    // A pattern has the extent of the code around it.
    nodes.rfind(|node| node.extent().contains(span) && !node.is_pattern())
}

impl Workspace {
    /// Returns the tree of the function that is or contains `body`.
    pub(crate) fn tree(&self, body: BodyId) -> Option<Tree<'_>> {
        let source = &self.trees.functions[self.trees.position(body.function)?];
        Some(join::tree(self, source))
    }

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
        let is_own = |node: &Node<'_>| {
            node.point()
                .is_some_and(|joined| std::ptr::eq(joined, point))
        };
        nodes()
            .find(is_own)
            .or_else(|| nodes().rfind(|node| node.span() == point.span))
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

    /// Like [`Self::node`], also in test code.
    pub(crate) fn any_node(&self, id: NodeId) -> Option<Node<'_>> {
        Some(self.any_root(id.function)?.at(id.at))
    }

    fn root(&self, function: u32) -> Option<Node<'_>> {
        let sources = &self.workspace.trees;
        (!sources.functions[sources.position(function)?].is_test)
            .then(|| self.any_root(function))?
    }

    pub(crate) fn any_root(&self, function: u32) -> Option<Node<'_>> {
        let (functions, at) = (
            &self.workspace.trees.functions,
            self.workspace.trees.position(function)?,
        );
        let tree =
            self.built[at].get_or_init(|| Box::new(join::tree(self.workspace, &functions[at])));
        Some(tree.root())
    }

    /// Returns the value flows of the workspace, which all sets of trees share.
    pub(super) fn flows(&self) -> &'w Flows {
        let workspace = self.workspace;
        // As in `Workspace::definitions`, parallel work must stay outside `get_or_init`.
        workspace.trees.flows.get().unwrap_or_else(|| {
            let has_value = |noted: &Noted| matches!(noted.note, Note::Value(_));
            let parts = workspace
                .trees
                .functions
                .par_iter()
                .with_max_len(256)
                .filter(|function| function.notes.iter().any(has_value))
                .fold(Flows::default, |mut flows, function| {
                    flows.add(join::tree(workspace, function).root());
                    flows
                });
            let flows = Flows::joined(workspace, in_pool(|| parts.collect()));
            workspace.trees.flows.get_or_init(|| flows)
        })
    }
}
