//! The calls of a trace as places in the source, also in dependencies.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::class::Name;
use crate::search::base::places::{Effect, ObjectKind, Places, shown};
use crate::search::base::symbolizer::Line;
use crate::trace::Calls;
use crate::trace_roles::{End, TraceRole, Use};

/// A running function, and its position.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Frame {
    pub(crate) line: u32,
    pub(crate) column: u32,
    /// The function's name, after that of its type. A closure has the name of its function.
    pub(crate) function: String,
    /// The name under which the file is shown.
    pub(crate) file: String,
    pub(crate) path: PathBuf,
    pub(crate) code: Code,
    /// The analyser's name for the only lock that this line takes.
    pub(crate) lock_class: Option<String>,
    /// `true` if this line takes a lock for the function's caller.
    pub(crate) wraps_lock: bool,
}

/// The part of the build that a frame belongs to.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Code {
    Test,
    #[default]
    Tested,
    Dependency,
}

/// Nested frames, from the innermost.
pub(crate) type Stack = Rc<[Frame]>;

/// The function of `std` or of a trusted library that performs an operation.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Callee {
    pub(crate) method: String,
    pub(crate) effect: Effect,
    pub(crate) object_kind: Option<ObjectKind>,
    /// The type of the value, if this is a method of an atomic.
    pub(crate) atomic: Option<ValueType>,
    pub(crate) makes_channel: bool,
    /// The end of a channel that the function drops.
    pub(crate) drops: Option<End>,
}

/// The type of an atomic's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ValueType {
    Bool,
    Pointer,
    Signed { bits: u32 },
    Unsigned,
}

/// The stacks and callees that have been looked up.
#[derive(Default)]
pub(crate) struct Frames {
    stacks: BTreeMap<Calls, Stack>,
    at_address: BTreeMap<usize, Vec<Frame>>,
    callees: BTreeMap<usize, Rc<Callee>>,
}

impl Frame {
    /// Returns the function's name without that of its type.
    pub(crate) fn method(&self) -> &str {
        self.function.rsplit("::").next().unwrap_or_default()
    }

    /// Returns the directory of the dependency that the frame is in.
    pub(crate) fn package(&self) -> Option<&str> {
        let (package, _) = self.file.split_once('/')?;
        (self.code == Code::Dependency).then_some(package)
    }

    pub(crate) fn is_in_sharded_map(&self) -> bool {
        self.package().is_some_and(|it| it.starts_with("dashmap-"))
    }

    pub(crate) fn is_in_function_of(&self, other: &Frame) -> bool {
        (&self.function, &self.file) == (&other.function, &other.file)
    }
}

impl Frames {
    pub(crate) fn stack(&mut self, places: &mut Places<'_>, start: usize, calls: &Calls) -> Stack {
        if let Some(stack) = self.stacks.get(calls) {
            return stack.clone();
        }
        let mut frames = Vec::new();
        for offset in calls.iter().take_while(|offset| **offset != 0) {
            let call = start + *offset as usize;
            let here = self.at_address.entry(call);
            frames.extend_from_slice(here.or_insert_with(|| frames_at(places, call)));
            // The callers of the test function are made by its attribute.
            if !frames.is_empty() && places.is_in_test_function(call) {
                break;
            }
        }
        frames.dedup_by(|outer, inner| outer.is_in_function_of(inner));
        // A dependency's helper that only calls its caller's closure adds nothing.
        let is_helper =
            |it: &[Frame]| it[1].code == Code::Dependency && it[0].is_in_function_of(&it[2]);
        while let Some(closure) = frames.windows(3).position(is_helper) {
            frames.drain(closure + 1..closure + 3);
        }
        // A pool or an executor that calls the user's code says nothing about it.
        if let Some(outermost) = frames.iter().rposition(|it| it.code != Code::Dependency) {
            frames.truncate(outermost + 1);
        }
        self.stacks.entry(*calls).or_insert(frames.into()).clone()
    }

    pub(crate) fn callee(&mut self, places: &mut Places<'_>, address: usize) -> Rc<Callee> {
        let known = self.callees.entry(address).or_insert_with(|| {
            let atomic = places.symbol_text(address).and_then(value_type);
            let (method, effect, object_kind) = places.operation(address).unwrap_or_default();
            let name = Name::parse(places.symbol_text(address).unwrap_or_default());
            let role = name.trace_role();
            Rc::new(Callee {
                method: if role == TraceRole::KeepsWaker {
                    name.function().to_owned()
                } else {
                    method
                },
                effect,
                object_kind,
                atomic,
                makes_channel: role == TraceRole::MakesChannel,
                drops: match role {
                    TraceRole::Uses(Use::Drop(end)) => Some(end),
                    _ => None,
                },
            })
        });
        known.clone()
    }
}

/// Returns the frames at a return address that have source, inlined ones first.
fn frames_at(places: &mut Places<'_>, call: usize) -> Vec<Frame> {
    let name = Name::parse(places.symbol_text(call).unwrap_or_default());
    if name.is_of_scenario_library() {
        return Vec::new();
    }
    let origins = Vec::from_iter(places.origins_at(call));
    let crates = &places.settings.tested_crates;
    let own_crate = (name.segments().last()).filter(|name| crates.iter().any(|it| it == name));
    // The closures of a macro such as `select!` have its lines. A test may be named after a dependency.
    let is_of_macro = |file: &str| {
        let package = file.split(['/', '.']).next().unwrap_or_default();
        let package = package.trim_end_matches(|char: char| char.is_ascii_digit());
        own_crate.is_some_and(|name| package.trim_end_matches('-').replace('-', "_") != name)
    };

    let lines = places.lines_before(call);
    let mut frames = Vec::new();
    for (depth, line) in (1..).zip(&lines) {
        let Some(line) = line else { continue };
        let is_inlined = depth < lines.len();
        let origin = origins.get(depth - 1).and_then(Option::as_ref);
        let (file, code) = match shown(&line.file, places.settings) {
            Some((prefix, file)) if prefix.ends_with('/') => (file, Code::Dependency),
            Some((_, file)) if origin.is_some_and(|it| it.is_test_code) => (file, Code::Test),
            Some((_, file)) => (file, Code::Tested),
            None => match name_in_package(&line.file) {
                Some(file) if is_inlined || !is_of_macro(&file) => (file, Code::Dependency),
                _ => continue,
            },
        };
        let place = (file.clone(), line.line);
        frames.push(Frame {
            lock_class: places.hints.lock_at(&place).map(str::to_owned),
            wraps_lock: places.hints.is_in_wrapper(&place),
            line: line.line,
            column: line.column,
            function: if is_inlined {
                inlined_name(line)
            } else {
                short_name(&name)
            },
            file,
            path: line.file.clone(),
            code,
        });
    }
    frames
}

/// Returns a file's path from its package's directory, such as `flume-0.11.1/src/lib.rs`. The files of
/// `std` have none.
fn name_in_package(file: &Path) -> Option<String> {
    let file = file.canonicalize().ok()?;
    let package = file
        .ancestors()
        .find(|it| it.join("Cargo.toml").is_file())?;
    let is_standard = package.parent()?.ends_with("rustlib/src/rust/library");
    let name = file.strip_prefix(package.parent()?).ok()?;
    (!is_standard).then(|| name.display().to_string())
}

fn inlined_name(line: &Line) -> String {
    short_name(&Name::parse(&line.function))
}

fn short_name(name: &Name) -> String {
    if name.parent().starts_with(char::is_uppercase) {
        format!("{}::{}", name.parent(), name.function())
    } else {
        name.function().to_owned()
    }
}

/// Reads the type from a symbol such as `AtomicI32::load` or `Atomic<i32>::load`.
fn value_type(symbol: &str) -> Option<ValueType> {
    let rest = symbol.trim_start_matches('<');
    let rest = rest.strip_prefix("core::sync::atomic::")?.to_lowercase();
    let name = rest.strip_prefix("atomic")?.trim_start_matches('<');
    Some(match name.split_at_checked(1)? {
        ("b", _) => ValueType::Bool,
        ("p" | "*", _) => ValueType::Pointer,
        ("i", size) => {
            let digits = size.split(|char: char| !char.is_ascii_digit()).next()?;
            ValueType::Signed {
                bits: digits.parse().unwrap_or(usize::BITS),
            }
        }
        _ => ValueType::Unsigned,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_type_of_an_atomic_is_read_from_both_spellings() {
        for (name, expected) in [
            ("AtomicBool::swap", ValueType::Bool),
            ("Atomic<bool>>::swap", ValueType::Bool),
            ("AtomicPtr<T>::load", ValueType::Pointer),
            ("Atomic<*mut a::B>>::load", ValueType::Pointer),
            ("AtomicI16::load", ValueType::Signed { bits: 16 }),
            ("Atomic<isize>>::load", ValueType::Signed { bits: 64 }),
            ("AtomicUsize::load", ValueType::Unsigned),
        ] {
            let symbol = format!("<core::sync::atomic::{name}");
            assert_eq!(value_type(&symbol), Some(expected), "{name}");
        }
        assert_eq!(value_type("core::sync::atomic::fence"), None);
    }
}
