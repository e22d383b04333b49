//! The functions of `std` and tokio that the scheduler must recognise by their symbols, and the roll
//! call by which the canary notices that a release has renamed one.
//!
//! `model-runner/docs/private-names.md` lists the names here that are no public interface.

use crate::class::{Class, Owner, Role};
use crate::lock_methods::LockRole;
use crate::trace_roles::TraceRole;
use crate::waits::internal::{Action, LockKind, Mode};

/// A function that has a role.
struct KnownFunction {
    /// The part of its library that has it: `std`, or a feature of tokio.
    part: &'static str,
    /// The paths that it has had. A `*` stands for any text, so that it may move between modules.
    paths: &'static [&'static str],
    role: Role,
}

const fn known(part: &'static str, paths: &'static [&'static str], role: Role) -> KnownFunction {
    KnownFunction { part, paths, role }
}

/// The functions of `std`. `class.rs` finds them by their types and methods.
#[rustfmt::skip]
const STD: [KnownFunction; 8] = [
    known("std", &["the test function"], Role::Test),
    known("std", &["std::sync::Condvar::wait"], Role::Opaque),
    known("std", &["std::sync::ReentrantLockGuard::drop"], Role::UnlocksOutput),
    known("std", &["std::thread::scope"], Role::Scopes),
    known("std", &["std::hash::RandomState::new"], Role::SeedsHasher),
    known("std", &["std::env::var_os"], Role::ReadsOutside),
    known("std", &["std::fs::File::open"], Role::UsesOutside),
    known("std", &["core::sync::atomic::AtomicU32::fetch_max"], Role::Atomic),
];

/// The functions of tokio. The first match counts.
#[rustfmt::skip]
const TOKIO: [KnownFunction; 17] = [
    known("rt", &["tokio::*::LocalNotified::run", "tokio::runtime::task::Notified::run"], Role::PollsTask),
    known("rt", &["tokio::*::Harness::complete"], Role::EndsTask),
    known("rt", &["tokio::*::UnownedTask::run"], Role::RunsBlockingTask),
    known("rt", &["tokio::*::new_task"], Role::CreatesTask),
    known("rt", &["tokio::task::*yield_now"], Role::Yields),
    known("rt", &["tokio::*::Handle::spawn_blocking"], Role::SpawnsBlockingTask),
    known("rt", &["tokio::*::JoinHandle::poll"], Role::JoinsTask),
    known("rt", &["tokio::*::block_on"], Role::Manages),
    known("rt-multi-thread", &["tokio::*::Launch::launch"], Role::StartsWorkers),
    known("rt-multi-thread", &["tokio::*::worker::run"], Role::RunsWorker),
    known("macros", &["tokio::macros::*thread_rng_n"], Role::Draws),
    known("macros", &["tokio::*::maybe_done"], Role::JoinsFutures),
    known("test-util", &["tokio::time::clock::pause", "tokio::time::clock::resume", "tokio::time::clock::advance"], Role::PausesTime),
    known("time", &["tokio::*::Elapsed::new"], Role::Elapses),
    known("time", &["tokio::*::Timeout::poll"], Role::PollsTimeout),
    known("time", &["tokio::time*::sleep::*", "tokio::time*::Sleep::*"], Role::Sleeps),
    known("time", &["tokio::time::instant::*", "tokio::time*::Instant::*"], Role::ReadsClock),
];

/// Samples of the table of lock operations, each with its part.
#[rustfmt::skip]
const LOCKS: [(&str, &str, LockKind, Mode); 3] = [
    ("std", "std::sync::Mutex::lock", LockKind::Std, Mode::Write),
    ("std", "std::sync::RwLock::read", LockKind::Std, Mode::Read),
    ("sync", "tokio::sync::Mutex::lock", LockKind::Async, Mode::Write),
];

/// The function by which the roll call knows that an operation of `Arc` is one step.
const ARC: (&str, &str) = ("std", "std::sync::Arc::new");

/// The known functions that the executions so far have entered. Zero bytes are a valid value.
pub(crate) struct RollCall {
    pub(crate) is_on: bool,
    is_present: [bool; STD.len() + TOKIO.len() + LOCKS.len() + 1],
}

impl RollCall {
    /// Notes that a function of this class was entered.
    pub(crate) fn answer(&mut self, class: Class) {
        let roles = STD
            .iter()
            .chain(&TOKIO)
            .map(|function| function.role == class.role);
        let locks = LOCKS.map(|(_, _, kind, mode)| match class.lock {
            LockRole::Operation(method) => {
                (method.kind, method.action) == (kind, Action::Acquire(mode))
            }
            _ => false,
        });
        let is_arc = (class.owner, class.role, class.trace)
            == (Owner::Library, Role::None, TraceRole::Allocates);
        for (is_entered, is_present) in roles.chain(locks).chain([is_arc]).zip(&mut self.is_present)
        {
            *is_present |= is_entered;
        }
    }

    /// Returns the functions of these parts that were not entered.
    pub(crate) fn absent(&self, parts: &[String]) -> Vec<&'static str> {
        let roles = STD
            .iter()
            .chain(&TOKIO)
            .map(|function| (function.part, function.paths[0]));
        let locks = LOCKS.map(|(part, path, ..)| (part, path));
        let mut absent = Vec::new();
        for ((part, path), is_present) in roles.chain(locks).chain([ARC]).zip(self.is_present) {
            if !is_present && parts.iter().any(|wanted| wanted == part) {
                absent.push(path);
            }
        }
        absent
    }
}

/// Returns the role of a function of tokio.
pub(crate) fn tokio_role(path: &str) -> Option<Role> {
    TOKIO
        .iter()
        .find(|function| function.paths.iter().any(|pattern| matches(pattern, path)))
        .map(|function| function.role)
}

fn matches(pattern: &str, text: &str) -> bool {
    let Some((before, end)) = pattern.rsplit_once('*') else {
        return pattern == text;
    };
    let mut pieces = before.split('*');
    let start = pieces.next().unwrap_or_default();
    let middle = text
        .strip_suffix(end)
        .and_then(|text| text.strip_prefix(start));
    middle
        .and_then(|middle| pieces.try_fold(middle, |rest, piece| Some(rest.split_once(piece)?.1)))
        .is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_may_move_but_its_closures_have_no_role() {
        assert_eq!(
            tokio_role("tokio::moved::Harness::complete"),
            Some(Role::EndsTask)
        );
        assert_eq!(
            tokio_role("tokio::moved::Harness::complete::{{closure}}"),
            None
        );
    }

    #[test]
    fn no_function_answers_the_roll_call_for_another() {
        let all = || STD.iter().chain(&TOKIO);
        for function in all() {
            assert_eq!(all().filter(|other| other.role == function.role).count(), 1);
        }
    }
}
