//! The reading of an event's stack trace: where in the source it happened, and in which operation.
//! The search has the addresses of its executions, because they are its forks.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::Path;

use super::hints::Hints;
use super::symbolizer::Symbolizer;
use crate::class::{Awaits, Name, Owner, Role};
use crate::settings::Settings;
use crate::symbols::Functions;
use crate::sys;

/// The modules of channels, tasks and timers.
const MESSAGES: [&str; 10] = [
    "tokio::sync::mpsc",
    "tokio::sync::oneshot",
    "tokio::sync::watch",
    "tokio::sync::broadcast",
    "tokio::task",
    "tokio::runtime",
    "tokio::time",
    "futures_",
    "std::sync::mpsc",
    "tracing",
];

/// A file and a line.
pub(super) type Place = (String, u32);

/// A function on a stack.
struct Symbol {
    name: Name,
    owner: Owner,
    /// The file and line, if they are in the source that steps show.
    place: Option<Place>,
    role: Role,
    /// `true` if the function is in the test's module, or in a directory of tests.
    is_test_code: bool,
}

/// The call that an event belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Call {
    /// The innermost position in the source that steps show, outside any wrapper of a lock.
    pub(super) place: Place,
    /// `true` if that position is in test code.
    pub(super) is_in_test: bool,
    /// `true` if the object is a channel, a task or a timer, whose order nothing promises.
    pub(super) is_message: bool,
    /// The name of the lock that the call takes.
    pub(super) class: Option<String>,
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
    /// The result depends on the number of owners of an `Arc`.
    ReadsCounts,
    /// The call is the work of an executor, between two polls.
    Drives,
}

/// The symbols of the addresses seen so far.
pub(super) struct Places<'a> {
    settings: &'a Settings,
    pub(super) hints: Hints,
    functions: OnceCell<Option<Functions>>,
    pub(super) symbolizer: Symbolizer<'a>,
    /// The functions at each address, inlined ones first.
    known: BTreeMap<usize, Vec<Symbol>>,
}

impl<'a> Places<'a> {
    pub(super) fn new(settings: &'a Settings) -> Places<'a> {
        Places {
            settings,
            hints: settings
                .hints
                .as_deref()
                .map(Hints::read)
                .unwrap_or_default(),
            functions: OnceCell::new(),
            symbolizer: Symbolizer::new(&settings.symbolizer),
            known: BTreeMap::new(),
        }
    }

    fn look_up(&mut self, address: usize) {
        let functions = self
            .functions
            .get_or_init(|| Functions::of_executable().ok());
        self.known.entry(address).or_insert_with(|| {
            resolve(
                address,
                functions.as_ref(),
                &mut self.symbolizer,
                self.settings,
            )
        });
    }

    /// Returns `true` if a return address is in a line of a finding.
    pub(super) fn is_aimed(&mut self, address: usize) -> bool {
        self.look_up(address);
        let mut places = self.known[&address].iter().flat_map(|symbol| &symbol.place);
        places.any(|place| self.hints.aims_at(place))
    }

    /// Returns the call of a stack, or `None` if it has no frame in the source that steps show.
    pub(super) fn call(&mut self, frames: &[usize]) -> Option<Call> {
        frames.iter().for_each(|address| self.look_up(*address));
        let stack: Vec<&Symbol> = frames
            .iter()
            .flat_map(|address| &self.known[address])
            .take_while(|symbol| symbol.role != Role::PollsTask)
            .collect();
        let at = stack.iter().position(|symbol| symbol.place.is_some())?;
        // The closures of a macro such as `select!` have its lines, but belong to their function.
        let is_other = |symbol: &&Symbol| symbol.name.segments().ne(stack[at].name.segments());
        let inner = || stack[..at].iter().rev().copied().filter(is_other);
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
        // A logger's work is noise, but a future in one of its spans is not.
        if called
            .is_some_and(|symbol| symbol.role == Role::Logs && symbol.name.function() != "poll")
        {
            return None;
        }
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
        let effect = if matches!(&*operation, "block_on" | "run_until") {
            Effect::Drives
        } else {
            effect
        };
        let locks = effect == Effect::Locks
            || inner().any(|symbol| symbol.role == Role::Awaits(Awaits::AsyncLock));
        let mut places = stack.iter().flat_map(|symbol| &symbol.place);
        let outside = places.find(|place| locks && !self.hints.is_in_wrapper(place));
        let place = outside.or(stack[at].place.as_ref())?;
        Some(Call {
            place: place.clone(),
            is_in_test: stack[at].is_test_code,
            is_message: inner().any(|symbol| {
                MESSAGES
                    .iter()
                    .any(|module| symbol.name.path.starts_with(module))
            }),
            class: outside
                .and_then(|place| self.hints.lock_at(place))
                .map(str::to_owned),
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
    } else if matches!(parent, "Arc" | "Weak") {
        Effect::ReadsCounts
    } else {
        Effect::None
    }
}

/// Returns the functions at a return address, inlined ones first. Line tables give an inlined
/// function no path, so it counts as part of its caller.
fn resolve(
    address: usize,
    functions: Option<&Functions>,
    symbolizer: &mut Symbolizer<'_>,
    settings: &Settings,
) -> Vec<Symbol> {
    let call = address.wrapping_sub(1);
    let Some((functions, name)) = functions.and_then(|all| Some((all, all.name_at(call)?))) else {
        return Vec::new();
    };
    let inlined = |place| Symbol {
        name: Name::parse(""),
        owner: Owner::Caller,
        place,
        role: Role::None,
        is_test_code: false,
    };
    let lines = symbolizer.lines_at(call - functions.base).into_iter();
    let mut places: Vec<Option<Place>> = lines
        .map(|line| line.and_then(|(file, line)| Some((shown(&file, settings)?, line))))
        .collect();
    let (class, place) = (
        name.class(&settings.tested_crates, &settings.test),
        places.pop().flatten(),
    );
    let module = settings
        .test
        .rsplit_once("::")
        .map(|(module, _)| format!("::{module}::"));
    let is_in_tests = |(file, _): &Place| file.split('/').any(|folder| folder == "tests");
    let own = Symbol {
        is_test_code: class.role == Role::Test
            || module.is_some_and(|module| name.path.contains(&module))
            || place.as_ref().is_some_and(is_in_tests),
        owner: class.owner,
        role: class.role,
        name,
        place,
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

/// Returns the name of the function at `address`, or else that of its shared library.
pub(super) fn function_at(address: usize) -> String {
    let functions = Functions::of_executable().ok();
    if let Some(name) = functions.and_then(|functions| functions.name_at(address)) {
        return name.path;
    }
    sys::dynamic_symbol_at(address).unwrap_or_else(|| "?".to_owned())
}
