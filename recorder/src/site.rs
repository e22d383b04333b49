//! Sites: the calls that take a lock.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::Mutex;

use crate::settings::SETTINGS;
use crate::{locked, record};

pub(crate) type Line = &'static Location<'static>;

/// The access that an acquisition asks for. The variants' names are part of the record's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Mode {
    Write,
    Read,
    /// A read that does not queue behind a waiting writer.
    RecursiveRead,
    Upgradable,
    Upgrade,
    Reentrant,
    Permit,
}

/// The kind of a lock. The variants' names are part of the record's format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    Std,
    Once,
    /// A lock on `lock_api`.
    Raw,
    /// A shard of a `DashMap`.
    Map,
    Async,
    /// An async lock whose guard owns an `Arc`, and so can be stored anywhere.
    Owned,
}

/// A call that takes a lock.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Call {
    pub(crate) at: Line,
    pub(crate) mode: Mode,
    pub(crate) kind: Kind,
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

impl Mode {
    /// Returns `true` if an acquisition in this mode waits for another actor's guard.
    pub(crate) fn waits_for(self, held: Mode) -> bool {
        use Mode::{Permit, Read, RecursiveRead, Upgradable, Upgrade};
        !matches!(
            (self, held),
            (Read | RecursiveRead | Upgradable, Read | RecursiveRead)
                | (Read | RecursiveRead | Upgrade, Upgradable)
                | (Permit, _)
        )
    }
}

impl Kind {
    pub(crate) fn is_async(self) -> bool {
        matches!(self, Kind::Async | Kind::Owned)
    }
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
