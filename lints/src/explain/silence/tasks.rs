//! Observations on a spawn, from the queries with which `dropped-task-handle` judges it.

use interlock_source::internal::creations;
use interlock_source::{Node, NodeKind, Operation, Primitive};

use super::observations::{Observer, Topic, listed};
use crate::findings::finding::place_of;
use crate::queries::handle_uses::HandleUse;
use crate::queries::looping_tasks::{LoopingTask, exits};
use crate::queries::recurrence::Recurrence;
use crate::queries::spawned_tasks::{SpawnedTask, may_end_task, spawned_tasks};
use crate::queries::stop_signals::is_join;
use crate::queries::task_failures::unwatched_failure;
use crate::queries::task_owners::{has_own_runtime, serves_static};
use crate::queries::task_sets::{set_spawns, unread_set};
use crate::queries::words::has_word;
use crate::rules::dropped_task_handle::{LINT, is_spared};
use crate::{Config, LintContext};

impl<'a> Observer<'a> {
    /// Observes the tasks that the nodes start, or else those whose handles they use.
    pub(super) fn tasks_at(&mut self, nodes: &[Node<'a>]) {
        let is_spawn = |node: &Node<'_>| {
            node.spawned().is_some()
                || matches!(node.kind(), NodeKind::Call | NodeKind::MethodCall)
                    && has_word(node.name(), &["spawn"])
        };
        let context = LintContext {
            workspace: self.workspace,
            graph: self.graph,
            config: &Config::default(),
        };
        let tasks = spawned_tasks(&context, self.trees);
        let in_sets = set_spawns(&context, self.trees);
        let task_of = |spawn: &Node<'a>| tasks.iter().find(|task| task.spawn == *spawn);

        let mut spawns = nodes.to_vec();
        spawns.retain(|node| is_spawn(node) || task_of(node).is_some());
        if spawns.is_empty() {
            let used = tasks
                .iter()
                .filter(|task| task.uses.iter().any(|own| nodes.contains(&own.1)));
            spawns.extend(used.map(|task| task.spawn));
        }
        if spawns.is_empty() {
            for handle in nodes
                .iter()
                .filter(|node| node.content() == Some(Primitive::Task))
            {
                let origins = self.trees.origins(*handle);
                spawns.extend(creations(self.trees, &origins).filter(is_spawn));
            }
        }

        for spawn in spawns {
            let subject = format!("the task spawned at {}", self.at(spawn.span()));
            let is_reported = self.findings.iter().any(|own| {
                own.lint.id == LINT.id
                    && own.steps.iter().any(|step| step.place.span == spawn.span())
            });
            let texts = match (task_of(&spawn), spawn.receiver()) {
                _ if is_reported => continue,
                _ if self.workspace.is_non_production(spawn.body())
                    || is_spared(self.workspace, &place_of(spawn)) =>
                {
                    vec![format!(
                        "{subject} is not checked: only tests or examples run it, or nothing does"
                    )]
                }
                (_, Some(set)) if in_sets.contains(&spawn) => vec![format!(
                    "{subject} is in the set `{}`, {}",
                    set.name(),
                    self.set_fate(set, spawn)
                )],
                (Some(task), _) => {
                    let mut texts = vec![
                        format!("the handle of {subject} {}", self.handle_fate(task)),
                        format!(
                            "{subject} is not reported as leaked: {}",
                            self.no_leak(task)
                        ),
                    ];
                    let reason = unwatched_failure(self.trees, task).err();
                    texts.extend(reason.map(|own| {
                        format!("{subject} is not reported as failing silently: {own}")
                    }));
                    texts
                }
                _ => vec![self.no_task(spawn, &tasks)],
            };
            for text in texts {
                self.say(Topic::Task, text);
            }
        }
    }

    /// Explains why the lint has no task for a call that seems to start one.
    fn no_task(&self, call: Node<'a>, tasks: &[SpawnedTask<'a>]) -> String {
        let callees = call.targets();
        let inner = tasks
            .iter()
            .filter(|task| callees.contains(&task.spawn.body().id));
        let inner = listed(inner.map(|task| self.at(task.spawn.span())));
        let reason = match inner.as_str() {
            _ if call.spawned().is_some() => {
                "it spawns one of the function's parameters, so each caller is checked instead"
            }
            _ if callees.is_empty() => "it is not a function that the tool knows to spawn",
            "" => "it does not seem to pass an argument on to a spawn",
            _ => &format!("the spawn inside it is checked instead ({inner})"),
        };
        format!(
            "`{}` at {} is not treated as starting a task: {reason}; its result is {}",
            call.name(),
            self.at(call.span()),
            self.use_of(call)
        )
    }

    fn set_fate(&self, set: Node<'a>, spawn: Node<'a>) -> String {
        if unread_set(self.trees, set).is_some() {
            let growth = match Recurrence::of(self.trees, spawn) {
                Recurrence::Often(_) => {
                    "the set of tasks seems to be dropped after the loop, so they do not \
                     pile up"
                }
                _ => "no nearby loop adds tasks to it without limit",
            };
            return format!(
                "whose results are not collected before shutdown, but {growth}, and no error \
                 seems to be lost"
            );
        }
        let operations = self.trees.operations_on(&self.trees.origins(set));
        match self.operations(operations.into_iter().filter(|own| is_join(own))) {
            Some(joins) => format!("whose results are collected by {joins}"),
            None => {
                "whose results may be collected by code that the analysis cannot follow".to_owned()
            }
        }
    }

    fn handle_fate(&self, task: &SpawnedTask<'a>) -> String {
        if task.uses.is_empty() {
            return format!(
                "is not tracked: dropping a `{}` is not known to leave its task running",
                self.type_of(task.spawn)
            );
        }
        let uses = task.uses.iter().map(|(kind, node)| {
            let at = self.at(node.span());
            match kind {
                HandleUse::Dropped => format!("dropped at {at}"),
                HandleUse::Raced => format!("raced against another future at {at}"),
                HandleUse::Stored => {
                    let field = node.descendants().find(|part| {
                        part.kind() == NodeKind::Field && node.kind() != NodeKind::FieldValue
                    });
                    format!("stored in `{}` at {at}", field.unwrap_or(*node).name())
                }
                HandleUse::Other => self.use_of(*node),
            }
        });
        format!("is {}", listed(uses))
    }

    /// Names the first condition of a leak that a task does not meet.
    fn no_leak(&self, task: &SpawnedTask<'a>) -> String {
        let Some(looping) = LoopingTask::of(self.trees, task) else {
            return match task.facts.body {
                Some(_) => "it has no long-running loop, so it is assumed to end by itself",
                None => "its code is not found",
            }
            .to_owned();
        };
        if let Some(requests) = self.operations(looping.requests.iter().copied()) {
            return format!("it is asked to stop ({requests})");
        }
        if !looping.is_endless && !task.serves_until_error() {
            let repeat = looping.main_loop;
            let test = Some(repeat).filter(|own| own.kind() != NodeKind::Loop);
            let ends = test
                .into_iter()
                .chain(exits(repeat))
                .chain(repeat.own_descendants().filter(|node| may_end_task(*node)));
            let ends = listed(ends.map(|end| {
                let word = match end.kind() {
                    NodeKind::While => "while",
                    NodeKind::For => "for",
                    NodeKind::Break => "break",
                    NodeKind::Return => "return",
                    NodeKind::Try => "?",
                    NodeKind::Other => return format!("unread code at {}", self.at(end.span())),
                    _ => end.name(),
                };
                format!("`{word}` at {}", self.at(end.span()))
            }));
            return format!("its loop has a way out ({ends})");
        }

        let is_dropped = task.only(HandleUse::Dropped).is_some();
        let reason = match self.operations(looping.aborts().chain(looping.joins())) {
            Some(ends) if !is_dropped => &format!("it is joined or aborted on some path ({ends})"),
            _ if has_own_runtime(task) => "its owner's runtime cancels it",
            _ if Recurrence::of(self.trees, task.spawn) == Recurrence::Once => {
                "it is started once, for the life of the process"
            }
            _ if !is_dropped => "the code that gets its handle may end it",
            _ if task.captures().next().is_none() || serves_static(task) => {
                "it captures nothing from an object that it could outlive"
            }
            _ => {
                "it is not seen to outlive the object that started it, and no nearby loop starts it again"
            }
        };
        format!("it does not end by itself, but {reason}")
    }

    /// Lists operations with their locations, if there are any.
    fn operations(&self, all: impl Iterator<Item = &'a Operation>) -> Option<String> {
        let at = |own: &Operation| self.at(self.trees.node(own.node).span());
        Some(listed(
            all.map(|own| format!("`{}` at {}", own.name, at(own))),
        ))
        .filter(|text| !text.is_empty())
    }
}
