//! The story of a failure: who raced with whom and on what, or who waits for whom, and the few steps
//! that lead there. Every rendering is made from this value, which quotes all the source that it needs.

use std::path::PathBuf;

use interlock_waits::internal::Mode;
use serde::{Deserialize, Deserializer};

use super::step::{ObjectKind, read_mode};
use super::subject::Subject;

/// Defines an enum whose variants are words of the protocol.
macro_rules! words {
    ($(#[$doc:meta])* $name:ident { $($(#[$about:meta])* $variant:ident = $id:literal,)* }) => {
        $(#[$doc])*
        #[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
        pub enum $name {
            $($(#[$about])* #[serde(rename = $id)] $variant,)*
        }

        impl $name {
            /// Returns the name used in JSON lines.
            #[must_use]
            pub fn id(self) -> &'static str {
                match self {
                    $($name::$variant => $id,)*
                }
            }
        }
    };
}
pub(super) use words;

/// A story. Its parts refer to each other by their indices.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Story {
    /// The kind of thing that has failed.
    pub subject: Subject,
    /// The threads and tasks.
    pub actors: Vec<Actor>,
    /// The locks, atomics, channels and files.
    pub objects: Vec<Object>,
    /// The steps, in order.
    pub steps: Vec<Step>,
    /// The two steps in whose other order the test has passed.
    pub race: Option<Race>,
    /// The last steps of the actors that never end.
    pub stuck: Vec<Stuck>,
    /// The steps after which their actors had not gone on when the test failed, if that is no hang.
    pub unresumed: Vec<usize>,
    /// The last look at a file before the failure, if a child process was still running then.
    pub beside_child: Option<usize>,
}

/// A thread or task.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Actor {
    /// A name that no other actor of the story has, usually that of its function.
    pub name: String,
    /// The actor's kind.
    pub kind: ActorKind,
    /// The actor's name in the table of all steps.
    pub task: Option<String>,
    /// The calls that spawned the actor, from the innermost.
    #[serde(default)]
    pub spawned: Vec<Site>,
}

words! {
    /// The kind of an actor.
    ActorKind {
        /// The test's own function.
        Test = "test",
        /// A thread.
        Thread = "thread",
        /// A task.
        Task = "task",
        /// A future that its task has joined with others.
        Future = "future",
    }
}

/// A thing that actors share.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Object {
    /// The object's kind.
    pub kind: Option<ObjectKind>,
    /// The name in the source, after that of its type or function, such as `Stream::in_monitor`.
    pub name: Option<String>,
    /// The calls from which the name is still to be read.
    pub uses: Vec<Site>,
}

/// A step of a story.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Step {
    /// The actor that takes the step.
    pub actor: usize,
    /// The thing that the actor does.
    pub action: Action,
    /// The object of the action.
    pub object: Option<usize>,
    /// The name of the function that is called, or nothing.
    pub method: String,
    /// The calls that lead here, from the innermost.
    pub calls: Vec<Site>,
    /// `true` if only a passing execution has the step: the late one of a race, or the one that ends a wait.
    pub missing: bool,
}

/// The thing that an actor does in a step.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(tag = "kind", rename_all = "kebab-case")]
#[expect(missing_docs, reason = "the variants say what their fields are")]
pub enum Action {
    /// The actor finds this value in an atomic, and leaves it.
    Read { value: String },
    /// The actor replaces an atomic's value.
    Write { before: String, after: String },
    /// The actor gets a guard. A brief one is dropped before the next step.
    Lock {
        #[serde(default, deserialize_with = "read_mode")]
        mode: Option<Mode>,
        brief: bool,
    },
    /// The actor drops a guard.
    Unlock,
    /// The actor drops a sender of a channel.
    DropSender,
    /// The actor drops a receiver.
    DropReceiver,
    /// The actor uses a file, or a socket or pipe if the step has no object.
    Io { verb: IoVerb },
    /// The actor begins to wait.
    Wait { until: Awaited },
    /// A future keeps the actor's waker.
    KeepWaker,
    /// A future asks whether a stored waker is its own.
    CompareWaker,
    /// The actor runs for the first time.
    Start,
    /// The actor goes on from its last step.
    Resume,
    /// The actor's wait times out.
    TimeOut,
    /// The actor spawns this one.
    Spawn { actor: usize },
    /// The actor has joined this one.
    Join { actor: usize },
    /// The actor ends.
    End,
    /// The actor's future is dropped.
    Cancel,
    /// The actor panics.
    Panic,
    /// The test returns an error, or its process ends.
    Fail,
    /// A `?` passes on an error.
    PassError,
    /// A system call has failed with this error.
    Error { text: String },
    /// This fault is injected.
    Fault { text: String },
    /// The clock runs ahead by this time.
    Delay { text: String },
    /// The actor starts a child process.
    StartChild,
    /// Any other call.
    #[default]
    #[serde(other)]
    Call,
}

words! {
    /// The event that ends a wait.
    Awaited {
        /// A lock becomes free.
        Lock = "lock",
        /// A semaphore has a permit.
        Permit = "permit",
        /// Other actors end.
        End = "end",
        /// A channel has a message.
        Message = "message",
        /// A channel has room.
        Room = "room",
        /// A condition variable or a `Notify` is notified.
        Notification = "notification",
        /// A timer fires.
        Timer = "timer",
        /// A socket or pipe is ready.
        Io = "io",
        /// A child process ends.
        Child = "child",
        /// Anything else.
        WakeUp = "wake-up",
    }
}

words! {
    /// The use of a file.
    IoVerb {
        /// Its metadata is read.
        Inspect = "inspect",
        /// It is opened.
        Open = "open",
        /// It is opened for writing, and perhaps created or emptied.
        OpenToWrite = "open-to-write",
        /// It is read.
        Read = "read",
        /// It is created.
        Create = "create",
        /// It is written.
        Write = "write",
        /// Another file gets its name.
        Replace = "replace",
        /// It is removed.
        Remove = "remove",
    }
}

/// Two steps whose other order has been run.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
pub struct Race {
    /// The step that comes too early.
    pub early: usize,
    /// The step that comes first when the test passes.
    pub late: usize,
    /// The object that both use, if one is known.
    pub object: Option<usize>,
    /// `true` if the other order was run only until it was well past the failure.
    pub endless: bool,
    /// The step with which the late actor has begun an update that the early step interrupts.
    pub first_end: Option<usize>,
    /// The one of two acquisitions that only reads the lock's data, if the other changes that.
    pub reader: Option<usize>,
}

/// A wait that never ends, or the last step of an actor that keeps running.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Stuck {
    /// The step.
    pub step: usize,
    /// The actors that could have ended the wait, or that are in its way.
    pub peers: Vec<Peer>,
}

/// An actor on which a wait depends.
#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Eq)]
pub struct Peer {
    /// The actor.
    pub actor: usize,
    /// Its acquisition, its own wait, or its last use of the object.
    pub step: Option<usize>,
    /// The reason why it does not end the wait.
    pub fate: Fate,
}

words! {
    /// The final state of a peer.
    Fate {
        /// It has returned.
        Ended = "ended",
        /// It has panicked.
        Panicked = "panicked",
        /// It was cancelled.
        Cancelled = "cancelled",
        /// It waits too.
        Waits = "waits",
        /// It is in no known wait.
        Runs = "runs",
        /// It needs the thread that the wait blocks.
        NeedsThread = "needs-thread",
        /// It has a future in the object's queue, and no longer polls that.
        LeftFuture = "left-future",
    }
}

/// A position in a running function.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
#[serde(default)]
pub struct Site {
    /// The function's name, after that of its type. It may be empty.
    pub function: String,
    /// The path from the workspace's root, or from a dependency's directory.
    pub file: String,
    /// The line in `file`.
    pub line: u32,
    /// The column, or 0.
    pub column: u32,
    /// `true` if the file belongs to a dependency.
    pub dependency: bool,
    /// `true` if the function is a test, or a helper of tests.
    pub test: bool,
    /// The file on this machine, until it has been quoted.
    pub path: Option<PathBuf>,
    /// The call on one line.
    pub code: Option<String>,
    /// The lines around the call.
    pub quote: Option<Quote>,
}

/// Some lines of source, with a marked range.
#[derive(Clone, Debug, Deserialize, PartialEq, Eq)]
pub struct Quote {
    /// The number of the first line.
    pub first_line: u32,
    /// The lines.
    pub lines: Vec<String>,
    /// The line and the column at which the mark starts.
    pub start: (u32, u32),
    /// The same, just after its end.
    pub end: (u32, u32),
}

impl Story {
    /// Returns `true` if the story has a race, or says who is in the way of a wait. Otherwise its steps
    /// only lead to the place where the failure shows.
    #[must_use]
    pub fn tells_cause(&self) -> bool {
        self.race.is_some()
            || self.stuck.iter().any(|stuck| {
                !stuck.peers.is_empty()
                    && self.steps[stuck.step].action
                        != Action::Wait {
                            until: Awaited::End,
                        }
            })
    }

    /// Returns the two steps of the race, or else the waits for a lock whose holder cannot go on.
    #[must_use]
    pub fn decisive_steps(&self) -> Vec<&Step> {
        if let Some(race) = self.race {
            return vec![&self.steps[race.late], &self.steps[race.early]];
        }
        let is_blocked = |peer: &Peer| matches!(peer.fate, Fate::Waits | Fate::NeedsThread);
        let blocked = self
            .stuck
            .iter()
            .filter(|it| it.peers.iter().any(is_blocked));
        let waits = blocked.map(|stuck| &self.steps[stuck.step]);
        waits
            .filter(|step| {
                step.action
                    == Action::Wait {
                        until: Awaited::Lock,
                    }
            })
            .collect()
    }

    /// Returns the sites of the steps and of the spawns.
    pub fn sites_mut(&mut self) -> impl Iterator<Item = &mut Site> {
        let of_steps = self.steps.iter_mut().flat_map(|step| &mut step.calls);
        of_steps.chain(self.actors.iter_mut().flat_map(|actor| &mut actor.spawned))
    }

    /// Returns `true` if there are steps, and every index is in range.
    fn is_sound(&self) -> bool {
        let is_actor = |at: usize| at < self.actors.len();
        let is_step = |at: usize| at < self.steps.len();
        let is_object = |at: usize| at < self.objects.len();
        let mut peers = self.stuck.iter().flat_map(|stuck| &stuck.peers);
        let fits = |step: &Step| match step.action {
            Action::Spawn { actor } | Action::Join { actor } if !is_actor(actor) => false,
            _ => is_actor(step.actor) && step.object.is_none_or(is_object),
        };
        !self.steps.is_empty()
            && self.steps.iter().all(fits)
            && self.stuck.iter().all(|stuck| is_step(stuck.step))
            && peers.all(|peer| is_actor(peer.actor) && peer.step.is_none_or(is_step))
            && self.race.is_none_or(|race| {
                let steps = [
                    Some(race.early),
                    Some(race.late),
                    race.first_end,
                    race.reader,
                ];
                steps.into_iter().flatten().all(is_step) && race.object.is_none_or(is_object)
            })
            && self.unresumed.iter().copied().all(is_step)
            && self.beside_child.is_none_or(is_step)
    }
}

/// Reads a story. One that is damaged or of a later version is no error, since the failure still has
/// its steps.
pub(crate) fn read_story<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Story>, D::Error> {
    let story = serde_json::from_value(serde_json::Value::deserialize(from)?);
    Ok(story.ok().filter(Story::is_sound))
}
