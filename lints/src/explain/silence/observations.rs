//! The facts that keep lints silent at a line: failed conditions, lost guards and unknown types.
//!
//! An observation states what the analysis has or lacks. It does not claim that the code has a bug.

use std::collections::BTreeSet;

use interlock_lockgraph::LockGraph;
use interlock_source::internal::{NodeFacts, is_unwrap, node_around, type_text};
use interlock_source::{Body, LockRef, Mode, Node, NodeKind, Point, Span, Trees, Workspace};

use super::{Fate, LineAnswer, LineQuestion};
use crate::Level;
use crate::findings::finding::Finding;

/// The maximum number of names in a list, and of observations on one topic.
pub(super) const MAX_LISTED: usize = 4;

/// The subject of an observation. The most telling come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Topic {
    Identity,
    Condition,
    Task,
    NotFollowed,
    Guard,
    Order,
    /// Code under the second lock of a nesting, which could hide the reverse order.
    Reverse,
    Library,
    UnknownType,
    Type,
}

/// The observations on one line, and the facts that they are made from.
pub(super) struct Observer<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) trees: &'a Trees<'a>,
    pub(super) graph: &'a LockGraph,
    /// The findings that the answer already explains.
    pub(super) findings: Vec<&'a Finding>,
    /// The pairs of a held and an acquired lock that were observed.
    pub(super) pairs: BTreeSet<(LockRef, Mode, LockRef, Mode)>,
    question: LineQuestion,
    found: Vec<(Topic, String)>,
}

/// Returns the observations on a line, each after its label. A line with a warning has none.
#[must_use]
pub fn observations(
    workspace: &Workspace,
    question: LineQuestion,
    answer: &LineAnswer<'_>,
) -> Vec<(&'static str, String)> {
    let is_shown = |(finding, fate): &(Finding, Fate)| {
        matches!(fate, Fate::Reported(_))
            && finding.level >= Level::Warn
            && finding.primary.span.range.start.line == question.line
    };
    let around = workspace
        .bodies()
        .iter()
        .filter(|body| body.id.part == 0 && question.has(body.span));
    let function = around.max_by_key(|body| body.span.range.start);
    let Some(function) = function.filter(|_| !answer.findings.iter().any(is_shown)) else {
        return Vec::new();
    };

    let (trees, graph) = (workspace.trees(), LockGraph::build(workspace));
    let explained = answer
        .findings
        .iter()
        .filter(|(_, fate)| *fate != Fate::Off);
    let mut observer = Observer {
        workspace,
        trees: &trees,
        graph: &graph,
        findings: explained.map(|(finding, _)| finding).collect(),
        question,
        pairs: BTreeSet::new(),
        found: Vec::new(),
    };

    // A chain of calls also belongs to the line on which it starts.
    let starts_here = |span: Span| question.has(span) && span.range.start.line == question.line;
    let mut nodes = observer.nodes_of(function);
    nodes.retain(|node| {
        starts_here(node.span())
            || starts_here(node.extent())
            || (node.kind() == NodeKind::Await && node.extent().range.end.line == question.line)
    });
    let of_nodes = nodes
        .iter()
        .filter_map(|node| Some((node.body(), node.point()?)));
    let mut seen = BTreeSet::new();
    for (body, point) in answer.points.iter().copied().chain(of_nodes) {
        if seen.insert(std::ptr::from_ref(point)) {
            observer.guards_at(body, point);
        }
    }
    observer.tasks_at(&nodes);
    for node in nodes.into_iter().rev() {
        observer.type_at(node);
    }
    observer.finish()
}

impl<'a> Observer<'a> {
    pub(super) fn say(&mut self, topic: Topic, text: String) {
        let observation = (topic, text);
        if !self.found.contains(&observation) {
            self.found.push(observation);
        }
    }

    /// Names a location, with its file if that is not the file in question.
    pub(super) fn at(&self, span: Span) -> String {
        let line = span.range.start.line;
        match span.file == self.question.file {
            true => format!("line {line}"),
            false => format!("{}:{line}", self.workspace.file(span.file).path),
        }
    }

    pub(super) fn points(&self) -> impl Iterator<Item = (&'a Body, &'a Point)> + use<'a> {
        let bodies = self.workspace.bodies().iter();
        bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    /// Returns all nodes of the function that is or contains `body`.
    pub(super) fn nodes_of(&self, body: &Body) -> Vec<Node<'a>> {
        let in_test = || node_around(self.trees, body.id, body.points.first()?.span);
        let any = self.trees.of(body.id).or_else(in_test);
        let root = any.map(|node| node.ancestors().last().unwrap_or(node));
        root.into_iter().flat_map(Node::descendants).collect()
    }

    pub(super) fn type_of(&self, node: Node<'_>) -> String {
        type_text(self.workspace, &node.ty())
    }

    /// Describes the construct that receives a value, as a fragment that follows "is".
    pub(super) fn use_of(&self, value: Node<'_>) -> String {
        let Some(user) = value.parent() else {
            return "returned".to_owned();
        };
        let name = user.name();
        let text = match user.kind() {
            _ if value.is_dereferenced() => "dereferenced".to_owned(),
            NodeKind::MethodCall if user.receiver() == Some(value) && is_unwrap(name) => {
                return self.use_of(user);
            }
            NodeKind::Call
                if name == "Some"
                    || name == "Ok"
                    || (name == "new" && user.targets().is_empty()) =>
            {
                return self.use_of(user);
            }
            NodeKind::Try | NodeKind::Block | NodeKind::Tuple => return self.use_of(user),
            NodeKind::Await if value.acquisition().is_some() => return self.use_of(user),
            NodeKind::MethodCall if user.receiver() == Some(value) => {
                format!("the receiver of `{name}`")
            }
            NodeKind::MethodCall | NodeKind::Call | NodeKind::Macro => {
                format!("passed to `{name}`")
            }
            NodeKind::Closure if user.last_child() == Some(value) => {
                return format!("the result of a closure that is {}", self.use_of(user));
            }
            NodeKind::Let | NodeKind::Assign => match user.child(1) {
                Some(target) if target.kind() == NodeKind::Wildcard => "discarded".to_owned(),
                Some(target) if !target.name().is_empty() => {
                    format!("stored in `{}`", target.name())
                }
                _ => "stored".to_owned(),
            },
            NodeKind::FieldValue => format!("stored in the field `{name}`"),
            NodeKind::Statement => "discarded".to_owned(),
            NodeKind::Await => "awaited".to_owned(),
            NodeKind::SelectArm => "a branch of a `select!`".to_owned(),
            NodeKind::Return | NodeKind::Function | NodeKind::Async => "returned".to_owned(),
            _ => "used".to_owned(),
        };
        format!("{text} at {}", self.at(value.span()))
    }

    /// Shows the types of a call, and the definition from which an unknown receiver comes.
    fn type_at(&mut self, node: Node<'a>) {
        if node.kind() == NodeKind::Await && node.point().is_none() {
            let text =
                "this `.await` is assumed never to suspend, so no guard counts as held across it";
            self.say(Topic::Condition, text.to_owned());
        }
        if !matches!(node.kind(), NodeKind::MethodCall | NodeKind::Call) || is_unwrap(node.name()) {
            return;
        }
        if let Some(lost) = self.lost_type(node) {
            return self.say(Topic::UnknownType, lost);
        }
        let text = match node.receiver() {
            Some(receiver) => format!(
                "`{}` on `{}` returns `{}`",
                node.name(),
                self.type_of(receiver),
                self.type_of(node)
            ),
            None => format!("`{}` returns `{}`", node.name(), self.type_of(node)),
        };
        self.say(Topic::Type, text);
    }

    /// Names the expression at which the type of a call's receiver becomes unknown, if it is.
    pub(super) fn lost_type(&self, call: Node<'a>) -> Option<String> {
        let is_unknown = |value: &Node<'_>| self.type_of(*value).starts_with('?');
        let earlier = |value: &Node<'a>| {
            value
                .definition()
                .or(value.child(0).filter(|_| value.kind() != NodeKind::Call))
        };
        let first = std::iter::successors(call.receiver(), earlier)
            .take_while(is_unknown)
            .last()?;
        let known = earlier(&first).map(|value| format!(", after a `{}`", self.type_of(value)));
        let name = if first.name().is_empty() {
            "an expression".to_owned()
        } else {
            format!("`{}`", first.name())
        };
        Some(format!(
            "the receiver's type is unknown, starting from {name} at {}{}: {}",
            self.at(first.span()),
            known.unwrap_or_default(),
            self.type_of(first)
        ))
    }

    fn finish(mut self) -> Vec<(&'static str, String)> {
        self.found.sort_by_key(|(topic, _)| *topic);
        // The types of a line only distract from a lint's own reason.
        if (self.found.first()).is_some_and(|(topic, _)| *topic <= Topic::Task) {
            self.found.retain(|(topic, _)| *topic != Topic::Type);
        }
        let mut lines = Vec::new();
        for same in self.found.chunk_by(|a, b| a.0 == b.0) {
            let label = match same[0].0 {
                Topic::Identity => "identity",
                Topic::Condition => "condition",
                Topic::Task => "task",
                Topic::NotFollowed => "not followed",
                Topic::Guard => "guard",
                Topic::Order | Topic::Reverse => "order",
                Topic::Library => "library",
                Topic::UnknownType | Topic::Type => "type",
            };
            let texts = shortened(same.iter().map(|(_, text)| text.clone()));
            lines.extend(texts.into_iter().map(|text| (label, text)));
        }
        lines
    }
}

/// Joins the first few distinct texts, and counts the rest.
pub(super) fn listed(texts: impl IntoIterator<Item = String>) -> String {
    shortened(texts).join(", ")
}

fn shortened(texts: impl IntoIterator<Item = String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    let mut texts = Vec::from_iter(texts.into_iter().filter(|text| seen.insert(text.clone())));
    if let n_more @ 2.. = texts.len().saturating_sub(MAX_LISTED) {
        texts.truncate(MAX_LISTED);
        texts.push(format!("and {n_more} more"));
    }
    texts
}
