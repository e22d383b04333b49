//! The class of every function of the test binary, by address.

use std::ops::Range;

use crate::class::{Class, Name, Owner, Role};
use crate::sys;

/// The number of bytes of code that share an entry. A function calls its first hook after more
/// bytes than this, so the entry of that call is always the function's own.
const GRANULE: usize = 8;

/// The classes of the test binary's functions.
pub(crate) struct Symbols {
    /// The address of the first byte of code.
    pub(crate) start: usize,
    /// For each granule, the index of its class. Small entries keep the forks cheap.
    classes: Vec<u16>,
    /// The classes that occur, beginning with the default one.
    distinct: Vec<Class>,
    /// The addresses of the functions of `std`, sorted. One of them starts its threads.
    of_std: Vec<usize>,
}

/// The functions of the test binary.
pub(crate) struct Functions {
    /// The amount by which addresses in memory exceed those in the file.
    pub(crate) base: usize,
    /// The addresses of the code.
    code: Range<usize>,
    /// The addresses and the demangled name of each function, sorted.
    all: Vec<(Range<usize>, String)>,
}

impl Functions {
    /// Reads the list that `model-runner/src/build/instrument/symbols.rs` has put beside the program.
    pub(crate) fn of_executable() -> Result<Functions, String> {
        let program = std::env::current_exe().map_err(|error| error.to_string())?;
        let file = program.with_extension("functions");
        let text = std::fs::read_to_string(&file)
            .map_err(|error| format!("{}: {error}", file.display()))?;
        Functions::parse(&text, sys::entry_point())
            .ok_or_else(|| format!("{} is damaged", file.display()))
    }

    fn parse(text: &str, entry_point: usize) -> Option<Functions> {
        let mut lines = text.lines();
        let base = entry_point.checked_sub(lines.next()?.parse().ok()?)?;
        let mut ranges = lines.map(|line| {
            let mut fields = line.splitn(3, ' ');
            let start = base.checked_add(fields.next()?.parse().ok()?)?;
            let end = start.checked_add(fields.next()?.parse().ok()?)?;
            Some((start..end, fields.next()?.to_owned()))
        });
        let (code, _) = ranges.next()??;
        let all = ranges.collect::<Option<_>>()?;
        Some(Functions { base, code, all })
    }

    /// Returns the name of the function that contains `address`.
    pub(crate) fn name_at(&self, address: usize) -> Option<Name> {
        let after = self
            .all
            .partition_point(|(range, _)| range.start <= address);
        let (range, name) = self.all.get(after.checked_sub(1)?)?;
        range.contains(&address).then(|| Name::parse(name))
    }
}

impl Symbols {
    /// Classifies the functions of the running program.
    pub(crate) fn of_executable(test: &str, tested_crates: &[String]) -> Result<Symbols, String> {
        let Functions { code, all, .. } = Functions::of_executable()?;
        let mut symbols = Symbols {
            start: code.start,
            classes: vec![0; code.len().div_ceil(GRANULE)],
            distinct: vec![Class::default()],
            of_std: Vec::new(),
        };

        let test = test.replace("r#", "");
        let mut mains = Vec::new();
        let mut has_libtest = false;
        let mut has_test_function = false;
        for (range, name) in all
            .into_iter()
            .filter(|(range, _)| code.contains(&range.start))
        {
            let name = Name::parse(&name);
            let entries = (range.start - code.start).div_ceil(GRANULE)
                ..(range.end - code.start).div_ceil(GRANULE);
            let class = name.class(tested_crates, &test);
            has_libtest |= name.path.starts_with("test::");
            has_test_function |= class.role == Role::Test;
            if name.path.starts_with("std::") {
                symbols.of_std.push(range.start);
            }
            if name.function() == "main" && name.path.matches("::").count() == 1 {
                mains.push(entries.clone());
            }
            symbols.set(entries, class);
        }
        if symbols.of_std.is_empty() && mains.is_empty() {
            return Err("the test binary has no symbols".to_owned());
        }
        // The harness's `main` is generated into the user's crate.
        if has_libtest && has_test_function {
            for entries in mains {
                symbols.set(entries, Class::default());
            }
        }
        // Each page that the process keeps makes every fork slower.
        sys::trim_heap();
        Ok(symbols)
    }

    fn set(&mut self, entries: Range<usize>, class: Class) {
        let class_idx = self.distinct.iter().position(|known| *known == class);
        let class_idx = class_idx.unwrap_or_else(|| {
            self.distinct.push(class);
            self.distinct.len() - 1
        });
        self.classes
            .get_mut(entries)
            .unwrap_or_default()
            .fill(class_idx as u16);
    }

    /// Returns the class of the function that contains `address`.
    pub(crate) fn class(&self, address: usize) -> &Class {
        let entry = address.wrapping_sub(self.start) / GRANULE;
        &self.distinct[usize::from(self.classes.get(entry).copied().unwrap_or(0))]
    }

    /// Returns the address after the last byte of code.
    pub(crate) fn end(&self) -> usize {
        self.start + self.classes.len() * GRANULE
    }

    /// Returns `true` if a thread with this start function runs Rust code.
    pub(crate) fn starts_rust_thread(&self, address: usize) -> bool {
        self.of_std.binary_search(&address).is_ok() || self.class(address).owner != Owner::Caller
    }
}
