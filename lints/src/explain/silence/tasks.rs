//! Observations on a spawn: where its handle goes, and what is known of its task.

use interlock_source::internal::{dependent_uses, stores};
use interlock_source::{Node, NodeKind, Origin, PointKind, Primitive, TaskOutput};

use super::observations::{Observer, Topic, listed};
use crate::queries::words::has_word;

impl<'a> Observer<'a> {
    /// Observes the task that a node starts, or whose handle it uses.
    pub(super) fn task_at(&mut self, node: Node<'a>) {
        if node.spawned().is_some() {
            return self.spawn(node);
        }
        let is_handle = node.content() == Some(Primitive::Task);
        for origin in is_handle
            .then(|| self.trees.origins(node))
            .into_iter()
            .flatten()
        {
            if let Origin::Made(call, _) = origin {
                self.spawn(self.trees.node(call));
            }
        }

        if matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall)
            && has_word(node.name(), &["spawn"])
        {
            let wrappers = node
                .targets()
                .into_iter()
                .filter_map(|id| self.trees.of(id));
            let inner = Vec::from_iter(wrappers.flat_map(Node::descendants));
            inner.into_iter().for_each(|call| self.spawn(call));
            let reason = match node.targets().is_empty() {
                true => "no library model says that it spawns",
                false => "it is a function of the workspace, whose own spawns count",
            };
            self.say(
                Topic::Task,
                format!(
                    "this call of `{}` is no spawn itself: {reason}; its result is {}",
                    node.name(),
                    self.use_of(node)
                ),
            );
        }
    }

    fn spawn(&mut self, node: Node<'a>) {
        let Some((at, PointKind::Spawn(spawn))) =
            node.point().map(|point| (point.span, &point.kind))
        else {
            return;
        };
        let mut points = node.body().points.iter();
        let is_dropped = points.any(
            |point| matches!(point.kind, PointKind::HandleDropped { spawned, .. } if spawned == at),
        );
        let uses = dependent_uses(node)
            .into_iter()
            .map(|used| self.use_of(used));
        let places = stores(self.trees, node)
            .into_iter()
            .filter(|place| place.kind() != NodeKind::FieldValue);
        let uses = listed(uses.chain(places.map(|place| format!("kept in `{}`", place.name()))));

        let operations = self.trees.operations().iter();
        let operations = operations.filter(|own| {
            !has_word(&own.name, &["spawn"])
                && own
                    .origins
                    .contains(&Origin::Made(node.id(), Primitive::Task))
        });
        let operations = listed(operations.map(|own| {
            format!(
                "`{}` at {}",
                own.name,
                self.at(self.trees.node(own.node).span())
            )
        }));
        let fate = match (is_dropped, operations.as_str()) {
            (true, _) => "is dropped".to_owned(),
            _ if let Some(set) = node
                .receiver()
                .filter(|own| own.content() == Some(Primitive::Task)) =>
            {
                format!(
                    "counts as kept by `{}`, whether or not its results are read; seen on it: [{operations}]",
                    set.name()
                )
            }
            _ if node.content() != Some(Primitive::Task) => format!(
                "does not count as dropped: `{}` gives a `{}`",
                spawn.function,
                self.type_of(node)
            ),
            (_, "") => format!("counts as kept, although no join or abort is seen: it is {uses}"),
            _ => format!(
                "counts as kept, whether or not every path joins it: it is {uses}; seen on it: {operations}"
            ),
        };
        self.say(
            Topic::Task,
            format!("the handle of the task from {} {fate}", self.at(at)),
        );

        let code = spawn.body.and_then(|id| self.trees.of(id)).into_iter();
        let exits = listed(code.flat_map(Node::own_descendants).filter_map(|inner| {
            let word = match inner.kind() {
                NodeKind::While => "while",
                _ if !inner.enclosing().any(Node::is_loop) => return None,
                NodeKind::Break => "break",
                NodeKind::Return => "return",
                NodeKind::Try => "?",
                _ => return None,
            };
            Some(format!("`{word}` at {}", self.at(inner.span())))
        }));
        let exits = if exits.is_empty() || spawn.runs_forever {
            String::new()
        } else {
            format!(" ({exits})")
        };
        let output = match spawn.output {
            TaskOutput::Result => "it returns a `Result`",
            TaskOutput::Unknown => "its result's type is unknown",
            TaskOutput::Unit | TaskOutput::Value => "it returns no error",
        };
        let course = match spawn.body {
            None => "its code is not found",
            _ if spawn.runs_forever => "it never ends",
            _ if spawn.loops => "its loops have a way out",
            _ => "no loop is seen in its own code",
        };
        self.say(
            Topic::Task,
            format!("`dropped-task-handle` warns only if it sees a harm, such as a lost error or a loop that outlives its owner; of the task from {}: {output}, and {course}{exits}", self.at(at)),
        );
    }
}
