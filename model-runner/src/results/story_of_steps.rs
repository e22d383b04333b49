//! The story of a failure that has only a table of steps, as one of loom or shuttle has. It names no
//! race, because no other order has been run.

use std::path::Path;

use crate::protocol::failure::Failure;
use crate::protocol::step::{FailureStep, ObjectKind, StepKind};
use crate::protocol::story::{
    Action, Actor, ActorKind, Awaited, Fate, Object, Peer, Site, Step, Story, Stuck,
};

/// The number of steps, unless more are stuck or hold an awaited lock.
const N_STEPS: usize = 16;
/// The number of actors beyond which a table reads better than columns.
const ACTORS_MAX: usize = 8;

impl Failure {
    /// Gives the failure a story unless it has one, or its steps do not say what the tasks did. Their
    /// paths start at `root`.
    pub fn add_story(&mut self, root: &Path) {
        if self.story.is_none() {
            self.story = self.story_of_steps(root);
        }
    }

    fn story_of_steps(&self, root: &Path) -> Option<Story> {
        let chosen = self.steps.iter().zip(self.chosen(N_STEPS));
        let mut shown = Vec::from_iter(chosen.filter(|(_, it)| *it).map(|(step, _)| step));
        shown.retain(|step| {
            !matches!(
                step.kind,
                StepKind::Gap | StepKind::Repeat | StepKind::Overtaken
            )
        });

        let mut story = Story::default();
        let mut keys = Vec::new();
        for step in &shown {
            let object = step.object_id.map(|_| {
                let known = keys.iter().position(|key| *key == step.object_key());
                known.unwrap_or_else(|| {
                    keys.push(step.object_key());
                    story.objects.push(object(step));
                    keys.len() - 1
                })
            });
            let site = step.file.clone().zip(step.line).map(|(file, line)| Site {
                path: Some(root.join(&file)),
                file,
                line,
                column: step.column,
                ..Site::default()
            });
            let actor = story.actor(&step.task);
            story.steps.push(Step {
                actor,
                action: action(step)?,
                object,
                method: step.operation.clone(),
                calls: Vec::from_iter(site),
                missing: false,
            });
        }

        for (at, step) in (0..).zip(&shown).filter(|(_, step)| step.is_stuck()) {
            let holders = step.holders.iter().map(|holder| {
                let is_it = |other: &&FailureStep| {
                    other.object_key() == step.object_key() && other.is_acquisition_by(holder)
                };
                (&holder.task, shown.iter().rposition(is_it))
            });
            let others = holders.chain(step.joins.iter().map(|task| (task, None)));
            let peers = Vec::from_iter(others.map(|(task, step)| {
                let waits = shown
                    .iter()
                    .any(|it| it.kind == StepKind::Stuck && it.task == *task);
                Peer {
                    actor: story.actor(task),
                    step,
                    fate: if waits { Fate::Waits } else { Fate::Runs },
                }
            }));
            story.stuck.push(Stuck { step: at, peers });
        }
        story.read_source();
        (1..=ACTORS_MAX)
            .contains(&story.actors.len())
            .then_some(story)
    }
}

impl Story {
    fn actor(&mut self, task: &str) -> usize {
        let known = self.actors.iter().position(|actor| actor.name == task);
        known.unwrap_or_else(|| {
            self.actors.push(Actor {
                name: task.to_owned(),
                kind: ActorKind::Task,
                task: Some(task.to_owned()),
                spawned: Vec::new(),
            });
            self.actors.len() - 1
        })
    }
}

fn object(step: &FailureStep) -> Object {
    let numbered = match &step.made {
        Some(made) => format!("{} of {}:{}", step.object_name, made.file, made.line),
        None => step.object_name.clone(),
    };
    Object {
        kind: step.object_kind,
        name: Some(step.class.clone().unwrap_or(numbered)),
        uses: Vec::new(),
    }
}

fn action(step: &FailureStep) -> Option<Action> {
    let text = step.object.clone();
    Some(match step.kind {
        // An older model names its holders only in words.
        _ if step.held_by.is_some() && step.holders.is_empty() && step.object_kind.is_none() => {
            return None;
        }
        StepKind::Acquire | StepKind::AcquireAfterWait => Action::Lock {
            mode: step.mode,
            brief: false,
        },
        StepKind::Wait | StepKind::Stuck => Action::Wait {
            until: match step.object_kind {
                _ if step.is_on_lock() => Awaited::Lock,
                _ if step.joins.is_some() => Awaited::End,
                Some(ObjectKind::Semaphore) => Awaited::Permit,
                _ => Awaited::WakeUp,
            },
        },
        StepKind::Release => Action::Unlock,
        StepKind::Resume => Action::Resume,
        StepKind::Cancel => Action::Cancel,
        StepKind::Timeout => Action::TimeOut,
        StepKind::Panic => Action::Panic,
        StepKind::Fault => Action::Fault { text },
        StepKind::Clock => Action::Delay { text },
        StepKind::Notify | StepKind::Spawn | StepKind::Operation | StepKind::Unfinished => {
            Action::Call
        }
        _ => return None,
    })
}
