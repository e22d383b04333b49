//! The patches of `lock_api`. Its locks and guards all end in calls of a raw lock, so only those
//! calls get hooks.

use interlock_waits::internal::{Action, Mode, Operation};

use super::Profile::Record;
use super::library_copy::{EditResult, LibraryCopy, MissingCode, expand};
use super::{Patch, parking_lot, rewrite};

pub(super) const PATCHES: &[Patch] = &[
    Patch::new("mutex", Record, mutex),
    Patch::new("rwlock", Record, rwlock),
    Patch::new("reentrant-mutex", Record, reentrant_mutex),
    Patch::new("condvar", Record, parking_lot::condvar).since((0, 5)),
];

/// The prefixes of the raw methods after which the caller holds what it held before.
const NEUTRAL_METHODS: [&str; 2] = ["is_", "bump"];

fn mutex(copy: &mut LibraryCopy) -> EditResult {
    wrap_raw_lock(copy, "mutex.rs", "R")?;
    hook_raw_calls(copy, "mutex.rs", "RawMutex")
}

fn rwlock(copy: &mut LibraryCopy) -> EditResult {
    wrap_raw_lock(copy, "rwlock.rs", "R")?;
    hook_raw_calls(copy, "rwlock.rs", "RawRwLock")
}

fn reentrant_mutex(copy: &mut LibraryCopy) -> EditResult {
    let file = "remutex.rs";
    wrap_raw_lock(copy, file, "RawReentrantMutex<R, G>")?;
    hook_raw_calls(copy, file, "RawReentrantMutex")?;
    let start = "raw: RawReentrantMutex {";
    copy.edit(file, start, |text| {
        rewrite::literals(text, start, |field| {
            field.replacen("raw: ", &expand("raw: H::RawLock::new("), 1) + ")"
        })
    })
}

/// Puts the fields `raw`, which have the type `ty`, into a `RawLock`.
fn wrap_raw_lock(copy: &mut LibraryCopy, file: &str, ty: &str) -> EditResult {
    for start in [" raw: ", " raw: &'a "] {
        copy.replace(
            file,
            &format!("{start}{ty},"),
            &format!("{start}H::RawLock<{ty}>,"),
        )?;
    }
    for value in ["R::INIT", "raw_mutex", "raw_rwlock"] {
        _ = copy.replace(
            file,
            &format!(" raw: {value},"),
            &format!(" raw: H::RawLock::new({value}),"),
        );
    }
    for moved in ["self.raw,", "self.raw.mutex,", "self.raw.get_thread_id,"] {
        _ = copy.replace(file, moved, &moved.replace(".raw", ".raw.raw"));
    }
    Ok(())
}

/// Passes each call of a raw lock through the hook that the rows of `owner` call for.
fn hook_raw_calls(copy: &mut LibraryCopy, file: &str, owner: &'static str) -> EditResult {
    let mut unknown = None;
    copy.edit(file, ".raw.", |text| {
        rewrite::calls(text, ".raw", |method, call| {
            let hooked = Operation::find("lock_api", owner, method)
                .and_then(|operation| hooked_call(operation, call));
            if hooked.is_none()
                && !NEUTRAL_METHODS
                    .iter()
                    .any(|start| method.starts_with(start))
            {
                unknown = Some(method.to_owned());
            }
            hooked
        })
    })?;
    if let Some(method) = unknown {
        return Err(MissingCode::Operation { owner, method });
    }
    copy.track_caller(file, "pub fn ")
}

/// Returns the call of `RawLock` that stands for a call of a raw lock.
fn hooked_call(operation: &Operation, call: &str) -> Option<String> {
    let (hook, mode) = match operation.action {
        Action::Acquire(Mode::Upgrade) => ("upgrading", Mode::Write),
        Action::Try(Mode::Upgrade) => ("trying_upgrade", Mode::Write),
        Action::Acquire(mode) => ("acquiring", mode),
        Action::Try(mode) => ("trying", mode),
        Action::Downgrade(mode) => ("downgrading", mode),
        Action::Release(mode) => ("releasing", mode),
        _ => return None,
    };
    Some(expand(&format!(
        "{hook}::<T, _>(H::Mode::{mode:?}, |raw| raw.{call})"
    )))
}
