//! The objects that threads and tasks have in common, and the orders in which they touch them.
//!
//! An *order* is a pair of calls in the code under test that touch one object one after the other,
//! for different threads or tasks. A search that finds no new ones has little left to show.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

use super::{Access, Execution};
use crate::class::Role;
use crate::random::mix;
use crate::shared::{Actor, Seen};

/// The address that stands for all files, pipes and sockets, and for the environment.
pub(super) const OUTSIDE: usize = 1;

/// The last use of an object.
#[derive(Clone, Copy, Debug)]
pub(super) struct Touch {
    actor: Actor,
    call: u32,
    /// The call that touched the object first, by which later executions recognise it.
    first_call: u32,
    /// `true` if threads have shared and changed such an object, in this execution or an earlier one.
    is_meeting_point: bool,
    /// The number of further times in a row that the actor has touched it, so that the rounds of a short loop
    /// count as different.
    n_rounds: u8,
    is_written: bool,
    has_several_users: bool,
}

/// The last touch of each object, by address.
pub(super) type Objects = HashMap<usize, Touch, BuildHasherDefault<AddressHasher>>;

/// A quick hasher that draws no random numbers.
#[derive(Default)]
pub(super) struct AddressHasher(u64);

impl Hasher for AddressHasher {
    fn write(&mut self, bytes: &[u8]) {
        bytes
            .iter()
            .for_each(|byte| self.write_usize(usize::from(*byte)));
    }

    fn write_usize(&mut self, address: usize) {
        self.write_u64(address as u64);
    }

    fn write_u64(&mut self, site: u64) {
        self.0 = (self.0 ^ site)
            .wrapping_mul(0xf135_7aea_2e62_a9c5)
            .rotate_left(26);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}

impl Execution {
    /// Notes that a thread touches the object at `address`.
    #[inline]
    pub(super) fn touch(&mut self, me: usize, address: usize, kind: Access) {
        let frame = self.top(me);
        // A lock also reads the global count of panics, which connects nothing.
        let is_locking = frame.context.always_writes() || frame.role == Role::Commutes;
        if frame.touches && !(is_locking && kind == Access::Read) {
            // Threads that only log have not met, and the order of their lines is nothing new.
            if !frame.is_logging {
                self.add_touch(me, address, kind);
            }
            if address == OUTSIDE && kind == Access::Write {
                self.count_io(me);
            }
        }
    }

    #[inline(never)]
    fn add_touch(&mut self, me: usize, address: usize, kind: Access) {
        let actor = self.actor(me);
        let call = self.top(me).user_call.wrapping_sub(self.symbols.start) as u32;
        let shared = &mut *self.shared;
        let last = self.objects.entry(address).or_insert_with(|| Touch {
            actor,
            call,
            first_call: call,
            is_meeting_point: shared.meetings.contains(mix(call.into(), 1)),
            n_rounds: 0,
            is_written: false,
            has_several_users: false,
        });
        last.is_written |= kind == Access::Write;
        let is_handed_over = std::mem::replace(&mut last.actor, actor) != actor;
        let earlier_call = std::mem::replace(&mut last.call, call);
        let n_rounds = last.n_rounds;
        last.n_rounds = if is_handed_over {
            0
        } else {
            n_rounds.saturating_add(1)
        };
        if is_handed_over {
            // Readers share too, since the write of a `Once` is in precompiled code.
            shared.outcome.seen.add(Seen::SHARING);
            last.has_several_users = true;
        }
        if last.has_several_users && last.is_written && !last.is_meeting_point {
            last.is_meeting_point = true;
            shared.meetings.insert(mix(last.first_call.into(), 1));
        }
        if last.is_meeting_point {
            shared.meetings.insert(mix(call.into(), 0));
        }
        if is_handed_over && last.is_written {
            shared.meetings.insert(mix(earlier_call.into(), 0));
            let order = mix(
                u64::from(earlier_call) << 8 | u64::from(n_rounds),
                call.into(),
            );
            shared.outcome.has_new_order |= !shared.orders.contains(order);
            shared.orders.insert(order);
        }
    }

    /// Returns `true` if a thread's current call has touched an object that threads share and change,
    /// in any execution so far. The objects of precompiled code are unknown, and count as such.
    pub(super) fn is_at_meeting(&self, me: usize) -> bool {
        let call = self.top(me).user_call.wrapping_sub(self.symbols.start);
        (!self.top(me).is_logging && self.shared.meetings.contains(mix(call as u64, 0)))
            || matches!(self.top(me).role, Role::Opaque | Role::Atomic)
    }
}
