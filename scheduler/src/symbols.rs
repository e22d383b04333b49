//! The class of every function of the test binary, by address.

use std::ops::Range;

use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSymbol, SymbolKind};

use crate::class::{Class, Name, Owner};

/// The number of bytes of code that share an entry. A function calls its first hook after more
/// bytes than this, so the entry of that call is always the function's own.
const GRANULE: usize = 8;

/// The classes of the test binary's functions.
pub(crate) struct Symbols {
    /// The address of the first byte of code.
    pub(crate) start: usize,
    classes: Vec<Class>,
    /// `true` if the binary has the standard test harness, which runs the test on a new thread.
    pub(crate) has_harness: bool,
    /// The start function of the threads of `std`.
    thread_starts: Vec<usize>,
}

/// The functions of the test binary.
pub(crate) struct Functions {
    /// The addresses of the code.
    code: Range<usize>,
    /// The addresses and the mangled name of each function, sorted.
    all: Vec<(Range<usize>, String)>,
}

impl Functions {
    /// Reads the symbol table of the running program.
    pub(crate) fn of_executable() -> Result<Functions, String> {
        let bytes = std::fs::read("/proc/self/exe").map_err(|error| error.to_string())?;
        let file: ElfFile64<'_> = ElfFile64::parse(&*bytes).map_err(|error| error.to_string())?;
        let text = file
            .section_by_name(".text")
            .ok_or("the test has no code")?;
        // SAFETY: `getauxval` has no preconditions.
        let base = unsafe { libc::getauxval(libc::AT_ENTRY) } - file.entry();
        let range = |address, size| (base + address) as usize..(base + address + size) as usize;
        let functions = file
            .symbols()
            .filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0);
        let mut all: Vec<_> = functions
            .filter_map(|symbol| {
                Some((
                    range(symbol.address(), symbol.size()),
                    symbol.name().ok()?.to_owned(),
                ))
            })
            .collect();
        all.sort_unstable_by_key(|(range, _)| range.start);
        Ok(Functions {
            code: range(text.address(), text.size()),
            all,
        })
    }

    /// Returns the name of the function that contains `address`.
    pub(crate) fn name_at(&self, address: usize) -> Option<Name> {
        let after = self
            .all
            .partition_point(|(range, _)| range.start <= address);
        let (range, mangled) = self.all.get(after.checked_sub(1)?)?;
        range.contains(&address).then(|| demangled(mangled))
    }
}

fn demangled(mangled: &str) -> Name {
    Name::parse(&format!("{:#}", rustc_demangle::demangle(mangled)))
}

impl Symbols {
    /// Classifies the functions of the running program.
    pub(crate) fn of_executable(test: &str, tested_crates: &[String]) -> Result<Symbols, String> {
        let Functions { code, all } = Functions::of_executable()?;
        let mut symbols = Symbols {
            start: code.start,
            classes: vec![Class::default(); code.len().div_ceil(GRANULE)],
            has_harness: false,
            thread_starts: Vec::new(),
        };

        let test = test.replace("r#", "");
        let mut mains = Vec::new();
        for (range, mangled) in all
            .into_iter()
            .filter(|(range, _)| code.contains(&range.start))
        {
            let name = demangled(&mangled);
            let entries = (range.start - code.start).div_ceil(GRANULE)
                ..(range.end - code.start).div_ceil(GRANULE);
            symbols.has_harness |= name.path == "test::test_main_static";
            if name.path.starts_with("std::") && name.function() == "thread_start" {
                symbols.thread_starts.push(range.start);
            }
            if name.function() == "main" && name.path.matches("::").count() == 1 {
                mains.push(entries.clone());
            }
            symbols.set(entries, name.class(tested_crates, &test));
        }
        if symbols.thread_starts.is_empty() && mains.is_empty() {
            return Err("the test binary has no symbols".to_owned());
        }
        // The harness's `main` is generated into the user's crate.
        if symbols.has_harness {
            mains
                .into_iter()
                .for_each(|entries| symbols.set(entries, Class::default()));
        }
        // Each page that the process keeps makes every fork slower.
        // SAFETY: `malloc_trim` has no preconditions.
        unsafe { libc::malloc_trim(0) };
        Ok(symbols)
    }

    fn set(&mut self, entries: Range<usize>, class: Class) {
        self.classes
            .get_mut(entries)
            .unwrap_or_default()
            .fill(class);
    }

    /// Returns the class of the function that contains `address`.
    pub(crate) fn class(&self, address: usize) -> Class {
        let entry = address.wrapping_sub(self.start) / GRANULE;
        self.classes.get(entry).copied().unwrap_or_default()
    }

    /// Returns the address after the last byte of code.
    pub(crate) fn end(&self) -> usize {
        self.start + self.classes.len() * GRANULE
    }

    /// Returns `true` if a thread with this start function runs Rust code.
    pub(crate) fn starts_rust_thread(&self, address: usize) -> bool {
        self.thread_starts.contains(&address) || self.class(address).owner != Owner::Caller
    }
}
