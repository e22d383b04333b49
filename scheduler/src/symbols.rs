//! The class of every function of the test binary, by address.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, DefaultHasher};
use std::ops::Range;

use crate::class::{Class, Name, Owner, Role};
use crate::source::Sources;
use crate::sys;

/// The number of bytes of code that share an entry. A function calls its first hook after more
/// bytes than this, so the entry of that call is always the function's own.
const GRANULE: usize = 8;

/// The classes of the test binary's functions.
pub(crate) struct Symbols {
    /// The address of the first byte of code.
    pub(crate) start: usize,
    end: usize,
    /// For each granule, the index of its class. Small entries keep the forks cheap.
    classes: &'static mut [u16],
    /// The classes that occur, beginning with the default one.
    distinct: Vec<Class>,
    /// The addresses of the functions of `std`, sorted. One of them starts its threads.
    of_std: Vec<usize>,
    /// The addresses of the functions that make bounded channels.
    constructors: Vec<Range<usize>>,
    /// The addresses of the functions called `main` that count as general code.
    hidden_mains: Vec<Range<usize>>,
}

/// The functions of the test binary.
pub(crate) struct Functions {
    /// The amount by which addresses in memory exceed those in the file.
    pub(crate) base: usize,
    /// The addresses of the code.
    code: Range<usize>,
    /// The addresses of each function, sorted, and the position of its demangled name in `text`. A
    /// string for each would leave the heap in fragments, at the cost of page faults in every execution.
    all: Vec<(Range<usize>, Range<usize>)>,
    text: String,
}

/// The meaning of a name, which the instances of a generic function share.
#[derive(Clone, Copy)]
struct Meaning {
    class_idx: u16,
    is_of_std: bool,
    is_main: bool,
    is_constructor: bool,
}

impl Functions {
    /// Reads the list that `model-runner/src/build/instrument/symbols.rs` has put beside the program.
    pub(crate) fn of_executable() -> Result<Functions, String> {
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let file = program.with_extension("functions");
        let text = std::fs::read_to_string(&file)
            .map_err(|error| format!("{}: {error}", file.display()))?;
        Functions::parse(text, sys::entry_point())
            .ok_or_else(|| format!("{} is damaged", file.display()))
    }

    fn parse(text: String, entry_point: usize) -> Option<Functions> {
        let mut lines = text.lines();
        let base = entry_point.checked_sub(lines.next()?.parse().ok()?)?;
        let mut ranges = lines.map(|line| {
            let mut fields = line.splitn(3, ' ');
            let start = base.checked_add(fields.next()?.parse().ok()?)?;
            let end = start.checked_add(fields.next()?.parse().ok()?)?;
            let name = fields.next()?;
            let offset = name.as_ptr().addr() - text.as_ptr().addr();
            Some((start..end, offset..offset + name.len()))
        });
        let (code, _) = ranges.next()??;
        let all = ranges.collect::<Option<_>>()?;
        Some(Functions {
            base,
            code,
            all,
            text,
        })
    }

    /// Returns the name of the function that contains `address`.
    pub(crate) fn name_at(&self, address: usize) -> Option<Name> {
        self.symbol_at(address).map(Name::parse)
    }

    /// Returns that name as it was demangled, with its generic arguments.
    pub(crate) fn symbol_at(&self, address: usize) -> Option<&str> {
        let after = self
            .all
            .partition_point(|(range, _)| range.start <= address);
        let (range, name) = self.all.get(after.checked_sub(1)?)?;
        range.contains(&address).then(|| &self.text[name.clone()])
    }
}

impl Symbols {
    /// Classifies the functions of the running program. Also returns those that may be patched.
    pub(crate) fn of_executable(
        test: &str,
        tested_crates: &[String],
    ) -> Result<(Symbols, Vec<Range<usize>>), String> {
        let Functions {
            code,
            mut all,
            text,
            ..
        } = Functions::of_executable()?;
        all.retain(|(range, _)| code.contains(&range.start) && range.end <= code.end);
        let mut symbols = Symbols {
            start: code.start,
            end: code.end,
            classes: sys::new_table(code.len().div_ceil(GRANULE)).ok_or("out of memory")?,
            distinct: vec![Class::default()],
            of_std: Vec::new(),
            constructors: Vec::new(),
            hidden_mains: Vec::new(),
        };

        let test = test.replace("r#", "");
        let sources = Sources::new(&test, tested_crates);
        let mut mains = Vec::new();
        let mut patchable = Vec::with_capacity(all.len());
        let mut has_libtest = false;
        let hasher = BuildHasherDefault::<DefaultHasher>::new();
        let mut meanings = HashMap::with_capacity_and_hasher(all.len() / 2, hasher);
        for (range, name) in all {
            let meaning = *meanings.entry(&text[name]).or_insert_with_key(|name| {
                let name = Name::parse(name);
                has_libtest |= name.path.starts_with("test::");
                let mut class = name.class(tested_crates, &test);
                class.source = sources.of(&name, class);
                Meaning {
                    class_idx: symbols.intern(class),
                    is_of_std: name.path.starts_with("std::"),
                    is_main: name.function() == "main" && name.path.matches("::").count() == 1,
                    is_constructor: name.makes_bounded_channel(),
                }
            });
            symbols.set(&range, meaning.class_idx);
            if meaning.is_of_std {
                symbols.of_std.push(range.start);
            }
            if meaning.is_constructor {
                symbols.constructors.push(range.clone());
            }
            // The hook in `main` shows that the test is instrumented.
            if meaning.is_main {
                mains.push(range);
            } else {
                patchable.push(range);
            }
        }
        if symbols.of_std.is_empty() && mains.is_empty() {
            return Err("the test binary has no symbols".to_owned());
        }
        // The harness's `main` is generated into the user's crate.
        if has_libtest
            && symbols
                .distinct
                .iter()
                .any(|class| class.role == Role::Test)
        {
            for range in &mains {
                symbols.set(range, 0);
            }
            symbols.hidden_mains = mains;
        }
        Ok((symbols, patchable))
    }

    fn intern(&mut self, class: Class) -> u16 {
        let class_idx = self.distinct.iter().position(|known| *known == class);
        class_idx.unwrap_or_else(|| {
            self.distinct.push(class);
            self.distinct.len() - 1
        }) as u16
    }

    fn set(&mut self, function: &Range<usize>, class_idx: u16) {
        let first = (function.start - self.start).div_ceil(GRANULE);
        self.classes[first..(function.end - self.start).div_ceil(GRANULE)].fill(class_idx);
    }

    /// Returns the class of the function that contains `address`.
    pub(crate) fn class(&self, address: usize) -> &Class {
        let entry = address.wrapping_sub(self.start) / GRANULE;
        &self.distinct[usize::from(self.classes.get(entry).copied().unwrap_or(0))]
    }

    /// Returns the start of the function that contains `address`, if it makes a bounded channel.
    pub(crate) fn constructor_at(&self, address: usize) -> Option<usize> {
        let mut functions = self.constructors.iter();
        Some(functions.find(|range| range.contains(&address))?.start)
    }

    /// Returns `true` for an address in the harness's `main`, or in the program's, which has its name.
    pub(crate) fn is_in_hidden_main(&self, address: usize) -> bool {
        self.hidden_mains.iter().any(|main| main.contains(&address))
    }

    /// Returns the address after the last byte of code.
    pub(crate) fn end(&self) -> usize {
        self.end
    }

    /// Returns `true` if a thread with this start function runs Rust code.
    pub(crate) fn starts_rust_thread(&self, address: usize) -> bool {
        self.of_std.binary_search(&address).is_ok() || self.class(address).owner != Owner::Caller
    }
}
