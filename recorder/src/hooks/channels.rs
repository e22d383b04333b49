//! Waits for channels and other events. A move cannot be seen, so the other end of a channel is known
//! only by its last user.

use std::panic::Location;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::task::{Context, Poll};

use crate::actor::{Status, Target, with_local};
use crate::site::{Line, is_in_workspace};

/// The runtime's part of a channel.
#[derive(Debug)]
pub struct Channel {
    made_at: Line,
    last_sender: AtomicU32,
    last_receiver: AtomicU32,
}

/// The other end of a channel.
#[derive(Clone, Copy)]
pub(crate) struct Peer {
    pub(crate) made_at: Line,
    /// The actor that used the end last, or 0.
    pub(crate) last_user: u32,
}

/// A wait that may be about to begin. It is empty if only dependencies are involved.
#[derive(Clone, Copy, Default)]
pub struct Wish(pub(super) Option<(Target, Line)>);

/// A blocking wait, which ends when this value is dropped.
pub struct Blocked(Target, Line);

impl Channel {
    #[track_caller]
    pub const fn made() -> Channel {
        Channel {
            made_at: Location::caller(),
            last_sender: AtomicU32::new(0),
            last_receiver: AtomicU32::new(0),
        }
    }

    #[track_caller]
    pub fn send(&self) -> Wish {
        self.used(
            "room in a channel",
            (&self.last_sender, &self.last_receiver),
            1,
        )
    }

    #[track_caller]
    pub fn receive(&self) -> Wish {
        self.used("a message", (&self.last_receiver, &self.last_sender), 0)
    }

    #[track_caller]
    pub fn notified(&self) -> Wish {
        self.used(
            "a notification",
            (&self.last_receiver, &self.last_sender),
            0,
        )
    }

    #[track_caller]
    fn used(
        &self,
        event: &'static str,
        (own, other): (&AtomicU32, &AtomicU32),
        n_sent: u32,
    ) -> Wish {
        let at = Location::caller();
        if !is_in_workspace(at) && !is_in_workspace(self.made_at) {
            return Wish(None);
        }
        with_local(|local| {
            let actor = &local.actor;
            actor
                .n_sent
                .store(actor.n_sent.load(Relaxed).wrapping_add(n_sent), Relaxed);
            if own.load(Relaxed) != actor.id {
                own.store(actor.id, Relaxed);
            }
        });
        let peer = Peer {
            made_at: self.made_at,
            last_user: other.load(Relaxed),
        };
        Wish(Some((Target::Event(event, Some(peer)), at)))
    }
}

impl Wish {
    #[track_caller]
    pub fn event(event: &'static str) -> Wish {
        let at = Location::caller();
        Wish(is_in_workspace(at).then_some((Target::Event(event, None), at)))
    }

    pub fn block(self) -> Option<Blocked> {
        self.0.map(|(target, at)| Blocked::begin(target, at))
    }

    /// Passes on the result of a poll, and begins or ends the wait.
    pub fn polled<T>(self, result: Poll<T>, context: &Context<'_>) -> Poll<T> {
        match result {
            Poll::Pending => self.suspend(context),
            Poll::Ready(_) => self.end(),
        }
        result
    }

    pub(super) fn suspend(self, context: &Context<'_>) {
        if let Some((target, at)) = self.0 {
            let waker = context.waker().data() as usize;
            with_local(|local| local.actor.act().begin_wait(target, at, waker));
        }
    }

    pub(super) fn end(self) {
        if let Some((target, at)) = self.0 {
            with_local(|local| local.actor.act().end_wait(target, at));
        }
    }
}

impl Blocked {
    pub(crate) fn begin(target: Target, at: Line) -> Blocked {
        with_local(|local| {
            let mut state = local.actor.act();
            state.begin_wait(target, at, 0);
            state.status = Status::Blocked;
        });
        Blocked(target, at)
    }
}

impl Drop for Blocked {
    fn drop(&mut self) {
        with_local(|local| {
            let mut state = local.actor.act();
            state.end_wait(self.0, self.1);
            state.status = Status::Running;
        });
    }
}
