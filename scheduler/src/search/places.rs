//! The reading of an event's stack trace: where in the source it happened, and in which operation.
//! The search has the addresses of its executions, because they are its forks.

use std::collections::BTreeMap;
use std::ffi::c_void;
use std::path::Path;

use crate::class::{Name, Owner};
use crate::settings::Settings;
use crate::symbols::Functions;

/// A function on a stack.
struct Symbol {
    name: Name,
    owner: Owner,
    /// The file and line, if they are in the source that steps show.
    place: Option<(String, u32)>,
}

/// The call that an event belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Call {
    /// The innermost position in the source that steps show.
    pub(super) place: (String, u32),
    /// The function that is called there.
    pub(super) operation: String,
    pub(super) effect: Effect,
    /// `true` if the lock is implemented by code under test, so that one call has several steps.
    pub(super) is_custom: bool,
    /// `true` if equal steps in a row are shown once: those inside a dependency, and those of a spin.
    pub(super) is_repeating: bool,
    /// `true` if the step itself is an operation of a trusted library, and no bare atomic access.
    pub(super) is_in_library: bool,
}

impl Call {
    /// Returns `true` if both calls have the same effect in the same line.
    pub(super) fn is_at(&self, other: &Call) -> bool {
        (&self.place, self.effect) == (&other.place, other.effect)
    }
}

/// The effect of a call on a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Effect {
    #[default]
    None,
    Locks,
    Unlocks,
    /// The call waits on a condition variable, and meanwhile releases the last lock.
    Waits,
    /// The call only counts the owners of an `Arc` or a waker.
    Counts,
    /// The call is the work of an executor, between two polls.
    Drives,
}

/// The symbols of the addresses seen so far.
pub(super) struct Places<'a> {
    settings: &'a Settings,
    functions: Option<Functions>,
    /// The functions at each address, inlined ones first.
    known: BTreeMap<usize, Vec<Symbol>>,
}

impl<'a> Places<'a> {
    pub(super) fn new(settings: &'a Settings) -> Places<'a> {
        Places {
            settings,
            functions: Functions::of_executable().ok(),
            known: BTreeMap::new(),
        }
    }

    /// Returns the call of a stack, or `None` if it has no frame in the source that steps show.
    pub(super) fn call(&mut self, frames: &[usize]) -> Option<Call> {
        for address in frames {
            self.known
                .entry(*address)
                .or_insert_with(|| resolve(*address, self.functions.as_ref(), self.settings));
        }
        let stack: Vec<&Symbol> = frames
            .iter()
            .flat_map(|address| &self.known[address])
            .collect();
        let at = stack.iter().position(|symbol| symbol.place.is_some())?;
        let inner = || stack[..at].iter().rev().copied();
        let is_named = |symbol: &&Symbol| {
            [
                "core::sync::atomic",
                "std::fs::",
                "std::env::",
                "std::io::",
                "std::net::",
            ]
            .iter()
            .any(|module| symbol.name.path.starts_with(module))
        };
        let called = inner().find(|symbol| symbol.owner != Owner::Caller || is_named(symbol));
        let is_repeating = called
            .is_none_or(|symbol| symbol.owner == Owner::User || symbol.name.function() == "load");
        let called = called.map(|symbol| &symbol.name);
        let is_primitive = |symbol: &&Symbol| symbol.owner == Owner::Library;
        let mut effects = inner()
            .filter(is_primitive)
            .map(|symbol| effect(&symbol.name));
        // The last owner of an `Arc` drops its content, which may unlock something.
        let effect = match effects.next() {
            Some(Effect::Counts) => effects
                .find(|effect| *effect == Effect::Unlocks)
                .unwrap_or(Effect::Counts),
            first => first.unwrap_or_default(),
        };
        let is_custom = inner()
            .skip_while(|symbol| !is_primitive(symbol))
            .any(|symbol| symbol.owner == Owner::User);

        let operation = match called.map(|name| (name.parent(), name.function())) {
            Some(("_", function)) => function.to_owned(),
            Some((parent, function @ ("drop" | "poll" | "poll_next" | "clone"))) => {
                format!("{parent}::{function}")
            }
            Some((_, function)) => function.trim_start_matches("atomic_").to_owned(),
            None => String::new(),
        };
        let effect = if operation == "block_on" {
            Effect::Drives
        } else {
            effect
        };
        Some(Call {
            place: stack[at].place.clone()?,
            operation,
            effect,
            is_custom,
            is_repeating,
            is_in_library: inner()
                .rfind(|symbol| symbol.owner != Owner::Caller)
                .is_some_and(|symbol| is_primitive(&symbol)),
        })
    }
}

fn effect(name: &Name) -> Effect {
    let is_blocking = name.path.starts_with("std::") || name.path.starts_with("lock_api::");
    let (parent, function) = (name.parent(), name.function());
    let is_lock = parent.ends_with("Mutex") || parent.ends_with("RwLock");
    if is_blocking && name.is_unlock() {
        Effect::Unlocks
    } else if is_blocking
        && is_lock
        && ["lock", "read", "write", "upgradable"]
            .iter()
            .any(|verb| function.starts_with(verb))
    {
        Effect::Locks
    } else if name.path.starts_with("tokio::runtime::builder") {
        Effect::Drives
    } else if matches!(function, "clone_waker" | "drop_waker") {
        Effect::Counts
    } else if parent == "Condvar" && function.starts_with("wait") {
        Effect::Waits
    } else if matches!(
        (parent, function),
        ("Arc" | "Weak", "clone" | "drop" | "downgrade")
    ) {
        Effect::Counts
    } else {
        Effect::None
    }
}

/// Returns the functions at a return address, inlined ones first. Line tables give an inlined
/// function no path, so it counts as part of its caller.
fn resolve(address: usize, functions: Option<&Functions>, settings: &Settings) -> Vec<Symbol> {
    let Some(name) = functions.and_then(|functions| functions.name_at(address.wrapping_sub(1)))
    else {
        return Vec::new();
    };
    let inlined = |place| Symbol {
        name: Name::parse(""),
        owner: Owner::Caller,
        place,
    };
    let mut places = Vec::new();
    backtrace::resolve(address as *mut c_void, |symbol| {
        places.push(
            symbol
                .filename()
                .and_then(|file| shown(file, settings))
                .zip(symbol.lineno()),
        );
    });
    let own = Symbol {
        owner: name.owner(&settings.tested_crates),
        name,
        place: places.pop().flatten(),
    };
    places.into_iter().map(inlined).chain([own]).collect()
}

/// Returns the name of a file in the source that steps show.
fn shown(file: &Path, settings: &Settings) -> Option<String> {
    let file = file.canonicalize().ok()?;
    let within = settings
        .sources
        .iter()
        .filter(|(folder, _)| file.starts_with(folder));
    let (folder, prefix) = within.max_by_key(|(folder, _)| folder.components().count())?;
    let prefix = prefix.as_ref()?;
    Some(format!(
        "{prefix}{}",
        file.strip_prefix(folder).ok()?.display()
    ))
}

/// Returns the name of the function that starts at `address`.
pub(super) fn function_at(address: usize) -> String {
    let mut name = "?".to_owned();
    // Addresses are looked up as return addresses, one byte earlier.
    backtrace::resolve((address + 1) as *mut c_void, |symbol| {
        name = symbol
            .name()
            .map_or(name.clone(), |name| format!("{name:#}"));
    });
    name
}
