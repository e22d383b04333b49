//! Sites: the calls that take a lock.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::Mutex;

use crate::settings::SETTINGS;
use crate::waits::internal::{LockKind, Mode};
use crate::{locked, record};

pub(crate) type Line = &'static Location<'static>;

/// A call that takes a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Call {
    pub(crate) at: Line,
    pub(crate) mode: Mode,
    pub(crate) kind: LockKind,
    /// `false` for a `try_` call, also one with a timeout.
    pub(crate) waits: bool,
    /// The guarded type, which tells apart the locks that a generic function takes.
    pub(crate) guarded: &'static str,
}

/// A call, with its number in the record.
pub(crate) struct Site {
    pub(crate) id: u32,
    pub(crate) call: Call,
}

impl Site {
    pub(crate) fn of(call: Call) -> &'static Site {
        static SITES: Mutex<BTreeMap<Call, &'static Site>> = Mutex::new(BTreeMap::new());
        let mut sites = locked(&SITES);
        let id = sites.len() as u32 + 1;
        sites.entry(call).or_insert_with(|| {
            let Call {
                at,
                mode,
                kind,
                waits,
                guarded,
            } = call;
            record::write(&format!(
                "site\t{id}\t{at}\t{mode:?}\t{kind:?}\t{waits}\t{guarded}"
            ));
            Box::leak(Box::new(Site { id, call }))
        })
    }

    pub(crate) fn lock_name(&self) -> String {
        match SETTINGS.name_at(self.call.at) {
            Some(name) => format!("`{name}`"),
            None if self.call.mode == Mode::Permit => "a semaphore".to_owned(),
            None => format!("a lock of `{}`", self.call.guarded),
        }
    }
}

/// Returns `true` for a line of the workspace. Cargo gives all other files by their absolute paths.
#[inline]
pub(crate) fn is_in_workspace(at: Line) -> bool {
    !matches!(at.file().as_bytes(), [b'/' | b'\\', ..] | [_, b':', ..])
}
