//! The reading of an event's stack trace: where in the source it happened, and in which operation.
//! The search has the addresses of its executions, because they are its forks.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::Path;

use super::hints::Hints;
use super::symbolizer::{Line, Symbolizer};
use crate::class::{Name, Owner, Role};
use crate::lock_methods::LockRole;
use crate::settings::Settings;
use crate::source::Sources;
use crate::symbols::Functions;
use crate::sys;
use crate::trace_roles::{TraceRole, Use};
use crate::waits::internal::{Action, LockKind, Mode};

/// The modules and types of asynchronous timers.
const TIMERS: [&str; 3] = ["tokio::time", "async_io::Timer", "futures_timer"];

/// The modules of general code whose functions name a step.
const NAMED: [&str; 5] = [
    "core::sync::atomic",
    "std::fs::",
    "std::env::",
    "std::io::",
    "std::net::",
];

/// A file and a line.
pub(crate) type Place = (String, u32);

/// The innermost line of a stack in the source that steps show.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Origin {
    pub(crate) place: Place,
    /// `true` if the line belongs to a test or a helper of tests, and not to the code under test.
    pub(crate) is_test_code: bool,
}

/// The meaning of a return address.
pub(crate) struct Location {
    /// The path of the function.
    pub(crate) function: String,
    pub(crate) origin: Option<Origin>,
}

/// The return addresses that [`Places::locate`] has resolved. Asking for any other is a bug.
#[derive(Default)]
pub(crate) struct Locations(pub(crate) BTreeMap<usize, Location>);

impl Locations {
    /// Returns the innermost of some return addresses that is in the source that steps show.
    pub(crate) fn origin(&self, stack: &[usize]) -> Option<Origin> {
        stack.iter().find_map(|call| self.0[call].origin.clone())
    }

    pub(crate) fn place(&self, address: usize) -> Option<Place> {
        Some(self.origin(&[address])?.place)
    }

    pub(crate) fn function(&self, address: usize) -> &str {
        &self.0[&address].function
    }
}

/// A function on a stack.
struct Symbol {
    name: Name,
    owner: Owner,
    /// The file and line, if they are in the source that steps show.
    place: Option<Place>,
    column: u32,
    role: Role,
    lock: LockRole,
    trace: TraceRole,
}

/// The call that an event belongs to.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Call {
    /// The innermost position in the source that steps show, outside any wrapper of a lock.
    pub(crate) place: Place,
    /// The column of that position, or 0.
    pub(crate) column: u32,
    /// `true` if the call polls a timer.
    pub(crate) has_timer: bool,
    /// The name of the lock that the call takes.
    pub(crate) class: Option<String>,
    /// The function that is called there.
    pub(crate) operation: String,
    pub(crate) effect: Effect,
    pub(crate) object_kind: Option<ObjectKind>,
    /// `true` if the call is a method of an atomic.
    pub(crate) is_atomic: bool,
    /// `true` if the call notifies waiters.
    pub(crate) notifies: bool,
    /// `true` if the lock is implemented by code under test, so that one call has several steps.
    pub(crate) is_custom: bool,
    /// `true` if equal steps in a row are shown once: those inside a dependency, and those of a spin.
    pub(crate) is_repeating: bool,
    /// `true` if the step itself is an operation of a trusted library, and no bare atomic access.
    pub(crate) is_in_library: bool,
}

impl Call {
    /// Returns `true` if both calls have the same effect in the same line.
    pub(crate) fn is_at(&self, other: &Call) -> bool {
        (&self.place, self.effect) == (&other.place, other.effect)
    }
}

/// The effect of a call on a lock.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Effect {
    #[default]
    None,
    Locks,
    Unlocks,
    /// The call waits on a condition variable.
    Waits,
    /// The call only counts the owners of an `Arc` or a waker.
    Counts,
    /// The result depends on the number of owners of an `Arc`.
    ReadsCounts,
    /// The call is the work of an executor, between two polls.
    Drives,
}

/// The kind of the object that a call uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ObjectKind {
    Lock,
    Shard,
    Once,
    AsyncLock,
    Semaphore,
    Condvar,
    Channel,
    Notify,
    Task,
}

impl ObjectKind {
    /// Returns `true` for a lock whose waiter blocks its thread.
    pub(crate) fn blocks(self) -> bool {
        matches!(
            self,
            ObjectKind::Lock | ObjectKind::Shard | ObjectKind::Once
        )
    }
}

/// The symbols of the addresses seen so far.
pub(crate) struct Places<'a> {
    pub(crate) settings: &'a Settings,
    pub(crate) hints: Hints,
    functions: OnceCell<Option<Functions>>,
    pub(crate) symbolizer: Symbolizer<'a>,
    /// The functions at each address, inlined ones first.
    known: BTreeMap<usize, Vec<Symbol>>,
    locations: Locations,
}

impl<'a> Places<'a> {
    pub(crate) fn new(settings: &'a Settings) -> Places<'a> {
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
            locations: Locations::default(),
        }
    }

    /// Resolves return addresses, and returns them with all earlier ones.
    pub(crate) fn locate(&mut self, addresses: impl Iterator<Item = usize>) -> &Locations {
        for address in addresses {
            if !self.locations.0.contains_key(&address) {
                let location = Location {
                    function: self.function(address),
                    origin: self.origin(&[address]),
                };
                self.locations.0.insert(address, location);
            }
        }
        &self.locations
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

    fn functions(&self) -> Option<&Functions> {
        let functions = self
            .functions
            .get_or_init(|| Functions::of_executable().ok());
        functions.as_ref()
    }

    /// Returns the whole symbol of the function that a return address is in.
    pub(crate) fn symbol_text(&self, address: usize) -> Option<&str> {
        self.functions()?.symbol_at(address.wrapping_sub(1))
    }

    /// Returns the position of the call before a return address in each function, inlined ones first.
    pub(crate) fn lines_before(&mut self, address: usize) -> Vec<Option<Line>> {
        let Some(base) = self.functions().map(|functions| functions.base) else {
            return Vec::new();
        };
        self.symbolizer.lines_at(address.wrapping_sub(base + 1))
    }

    /// Returns the name, the effect and the kind of object of the function that an address is in.
    pub(crate) fn operation(&self, address: usize) -> Option<(String, Effect, Option<ObjectKind>)> {
        let name = Name::parse(self.symbol_text(address)?);
        let symbol = Symbol::new(name, self.settings);
        let is_named =
            symbol.owner != Owner::Caller || symbol.is_in(&NAMED) || symbol.role == Role::Combines;
        is_named.then(|| {
            (
                operation_name(&symbol.name),
                symbol.effect(),
                symbol.object_kind(),
            )
        })
    }

    /// Returns `true` if a return address is in a line of a finding.
    pub(crate) fn is_aimed(&mut self, address: usize) -> bool {
        self.look_up(address);
        let mut places = self.known[&address].iter().flat_map(|symbol| &symbol.place);
        places.any(|place| self.hints.aims_at(place))
    }

    /// Returns the path of the function that contains an address.
    pub(crate) fn function(&mut self, address: usize) -> String {
        self.look_up(address);
        let path = self.known[&address]
            .last()
            .map_or("?", |symbol| &symbol.name.path);
        // The body of an `async fn` has the name of a closure.
        path.split("::{").next().unwrap_or(path).to_owned()
    }

    /// Returns the file and line of a return address, if it is in the source that steps show.
    pub(crate) fn place(&mut self, address: usize) -> Option<Place> {
        self.look_up(address);
        self.known[&address]
            .iter()
            .find_map(|symbol| symbol.place.clone())
    }

    /// Returns the innermost of some return addresses that is in the source that steps show.
    pub(crate) fn origin(&mut self, stack: &[usize]) -> Option<Origin> {
        stack
            .iter()
            .find_map(|call| self.origins_at(*call).flatten().next())
    }

    /// Returns the origin of each function at a return address, inlined ones first.
    pub(crate) fn origins_at(&mut self, address: usize) -> impl Iterator<Item = Option<Origin>> {
        self.look_up(address);
        let sources = Sources::new(&self.settings.test, &self.settings.tested_crates);
        self.known[&address].iter().map(move |symbol| {
            let place = symbol.place.clone()?;
            Some(Origin {
                is_test_code: sources.is_test_code(&symbol.name, symbol.role, &place.0),
                place,
            })
        })
    }

    /// Returns the line that has raised a panic, with its file's whole path. It may be a dependency's.
    pub(crate) fn line_of_panic(&mut self, stack: &[usize]) -> Option<Place> {
        stack.iter().find_map(|call| {
            self.look_up(*call);
            if self.known[call].last()?.trace == TraceRole::Unwinds {
                return None;
            }
            let line = self.lines_before(*call).pop()??;
            Some((line.file.display().to_string(), line.line))
        })
    }

    /// Returns `true` if a return address is in the test's own function, or in a closure of it.
    pub(crate) fn is_in_test_function(&mut self, address: usize) -> bool {
        self.look_up(address);
        self.known[&address]
            .iter()
            .any(|symbol| symbol.role == Role::Test)
    }

    /// Returns the text of a file, given the name under which steps show it.
    pub(crate) fn source(&self, file: &str) -> Option<String> {
        self.settings.sources.iter().find_map(|(folder, prefix)| {
            std::fs::read_to_string(folder.join(file.strip_prefix(prefix.as_ref()?)?)).ok()
        })
    }

    /// Returns the call of a stack, or `None` if it has no frame in the source that steps show.
    pub(crate) fn call(&mut self, frames: &[usize]) -> Option<Call> {
        for address in frames {
            self.look_up(*address);
        }
        let stack: Vec<&Symbol> = frames
            .iter()
            .flat_map(|address| &self.known[address])
            .take_while(|symbol| symbol.role != Role::PollsTask)
            .collect();
        let caller_idx = stack.iter().position(|symbol| symbol.place.is_some())?;
        let caller = stack[caller_idx];
        let mut callees = Vec::from_iter(stack[..caller_idx].iter().rev().copied());
        // The closures of a macro such as `select!` have its lines, but belong to their function.
        callees.retain(|symbol| symbol.name.segments().ne(caller.name.segments()));

        let called = callees
            .iter()
            .find(|symbol| symbol.owner != Owner::Caller || symbol.is_in(&NAMED));
        let function = called.map_or("", |symbol| symbol.name.function());
        // A logger's work is noise, but a future in one of its spans is not.
        if called.is_some_and(|symbol| symbol.role == Role::Logs) && function != "poll" {
            return None;
        }
        let effect = if matches!(function, "block_on" | "run_until") {
            Effect::Drives
        } else {
            effect_of(&callees)
        };
        let object_kind = object_kind(&callees);

        let locks = effect == Effect::Locks || object_kind == Some(ObjectKind::AsyncLock);
        let mut places = stack.iter().flat_map(|symbol| &symbol.place);
        let acquisition = places.find(|place| locks && !self.hints.is_in_wrapper(place));
        let mut owners = callees.iter().map(|symbol| symbol.owner);
        Some(Call {
            place: acquisition.or(caller.place.as_ref())?.clone(),
            column: caller.column,
            has_timer: callees.iter().any(|symbol| symbol.is_in(&TIMERS)),
            class: acquisition
                .and_then(|place| self.hints.lock_at(place))
                .map(str::to_owned),
            operation: called.map_or_else(String::new, |symbol| operation_name(&symbol.name)),
            effect,
            object_kind,
            is_atomic: called.is_some_and(|symbol| symbol.is_in(&["core::sync::atomic"])),
            notifies: function.starts_with("notify"),
            is_custom: owners
                .clone()
                .skip_while(|owner| *owner != Owner::Library)
                .any(|owner| owner == Owner::User),
            is_repeating: function == "load"
                || called.is_none_or(|symbol| symbol.owner == Owner::User),
            is_in_library: owners.rfind(|owner| *owner != Owner::Caller) == Some(Owner::Library),
        })
    }
}

impl Symbol {
    fn new(name: Name, settings: &Settings) -> Symbol {
        let class = name.class(&settings.tested_crates, &settings.test);
        Symbol {
            name,
            owner: class.owner,
            place: None,
            column: 0,
            role: class.role,
            lock: class.lock,
            trace: class.trace,
        }
    }

    fn inlined((place, column): (Option<Place>, u32)) -> Symbol {
        Symbol {
            name: Name::parse(""),
            owner: Owner::Caller,
            place,
            column,
            role: Role::None,
            lock: LockRole::None,
            trace: TraceRole::None,
        }
    }

    fn is_in(&self, modules: &[&str]) -> bool {
        modules
            .iter()
            .any(|module| self.name.path.starts_with(module))
    }

    fn effect(&self) -> Effect {
        match (self.lock, self.name.parent(), self.name.function()) {
            (LockRole::Operation(method), ..) => match method.action {
                Action::Release(_) => Effect::Unlocks,
                Action::Acquire(_) | Action::Try(_) | Action::Initialise => Effect::Locks,
                Action::Downgrade(_) => Effect::None,
            },
            (LockRole::CondvarWait, ..) => Effect::Waits,
            _ if self.is_in(&["tokio::runtime::builder"]) => Effect::Drives,
            (_, _, "clone_waker" | "drop_waker")
            | (_, "Arc" | "Weak", "clone" | "drop" | "downgrade") => Effect::Counts,
            (_, "Arc" | "Weak", _) => Effect::ReadsCounts,
            _ => Effect::None,
        }
    }

    fn object_kind(&self) -> Option<ObjectKind> {
        Some(match self.lock {
            LockRole::Operation(method) => match (method.kind, method.action) {
                (_, Action::Acquire(Mode::Permit) | Action::Try(Mode::Permit)) => {
                    ObjectKind::Semaphore
                }
                (LockKind::Std | LockKind::Raw, _) => ObjectKind::Lock,
                (LockKind::Map, _) => ObjectKind::Shard,
                (LockKind::Once, _) => ObjectKind::Once,
                (LockKind::Async | LockKind::Owned, _) => ObjectKind::AsyncLock,
            },
            LockRole::Wrapper { is_async: true } => ObjectKind::AsyncLock,
            LockRole::PermitWrapper => ObjectKind::Semaphore,
            LockRole::CondvarWait => ObjectKind::Condvar,
            _ if self.role == Role::JoinsTask => ObjectKind::Task,
            _ => match self.trace {
                TraceRole::Uses(usage) if usage.is_of_channel() => ObjectKind::Channel,
                TraceRole::Uses(Use::AwaitNotify) => ObjectKind::Notify,
                _ => return None,
            },
        })
    }
}

/// Returns the effect of a call, given its callees from the outermost.
fn effect_of(callees: &[&Symbol]) -> Effect {
    let mut effects = callees
        .iter()
        .filter(|symbol| symbol.owner == Owner::Library)
        .map(|symbol| symbol.effect());
    match effects.next() {
        // The last owner of an `Arc` drops its content, which may unlock something.
        Some(Effect::Counts) if effects.any(|effect| effect == Effect::Unlocks) => Effect::Unlocks,
        first => first.unwrap_or_default(),
    }
}

fn object_kind(callees: &[&Symbol]) -> Option<ObjectKind> {
    // Deeper functions use the library's private locks, unless they are in a timeout or a span.
    let primitive = callees.iter().find(|symbol| {
        symbol.owner == Owner::Library && !matches!(symbol.role, Role::PollsTimeout | Role::Logs)
    })?;
    match primitive.object_kind() {
        Some(ObjectKind::Lock) if callees.iter().any(|symbol| symbol.is_in(&["dashmap::"])) => {
            Some(ObjectKind::Shard)
        }
        kind => kind,
    }
}

/// Returns the name under which a step shows a function. That of a common trait needs its type.
fn operation_name(name: &Name) -> String {
    match (name.parent(), name.function()) {
        ("_", function) => function.to_owned(),
        (parent, function @ ("drop" | "poll" | "poll_next" | "clone")) => {
            format!("{parent}::{function}")
        }
        (_, function) => function.trim_start_matches("atomic_").to_owned(),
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
    if name.is_of_scenario_library() {
        return Vec::new();
    }
    let lines = symbolizer.lines_at(call - functions.base).into_iter();
    let mut places = Vec::from_iter(lines.map(|line| {
        let Some(line) = line else { return (None, 0) };
        let place = shown(&line.file, settings).map(|(_, file)| (file, line.line));
        (place, line.column)
    }));
    let (place, column) = places.pop().unwrap_or_default();
    let outermost = Symbol {
        column,
        place,
        ..Symbol::new(name, settings)
    };
    places
        .into_iter()
        .map(Symbol::inlined)
        .chain([outermost])
        .collect()
}

/// Returns the prefix of a file in the source that steps show, and its name.
pub(crate) fn shown<'a>(file: &Path, settings: &'a Settings) -> Option<(&'a str, String)> {
    let file = file.canonicalize().ok()?;
    let within = settings
        .sources
        .iter()
        .filter(|(folder, _)| file.starts_with(folder));
    let (folder, prefix) = within.max_by_key(|(folder, _)| folder.components().count())?;
    let prefix = prefix.as_ref()?;
    let rest = file.strip_prefix(folder).ok()?.display();
    Some((prefix, format!("{prefix}{rest}")))
}

/// Returns the name of the function at `address`, or else that of its shared library.
pub(crate) fn function_at(address: usize) -> String {
    let functions = Functions::of_executable().ok();
    if let Some(name) = functions.and_then(|functions| functions.name_at(address)) {
        return name.path;
    }
    sys::dynamic_symbol_at(address).unwrap_or_else(|| "?".to_owned())
}
