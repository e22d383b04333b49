//! The class of every function of the test binary, by address.

use object::read::elf::ElfFile64;
use object::{Object, ObjectSection, ObjectSymbol, SymbolKind};

use crate::class::{Class, Name, Owner};
use crate::settings::Settings;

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

impl Symbols {
    /// Reads the symbol table of the running program.
    pub(crate) fn of_executable(settings: &Settings) -> Result<Symbols, String> {
        let bytes = std::fs::read("/proc/self/exe").map_err(|error| error.to_string())?;
        let file: ElfFile64<'_> = ElfFile64::parse(&*bytes).map_err(|error| error.to_string())?;
        let text = file
            .section_by_name(".text")
            .ok_or("the test has no code")?;
        // SAFETY: `getauxval` has no preconditions.
        let entry = unsafe { libc::getauxval(libc::AT_ENTRY) };
        let mut symbols = Symbols {
            start: (entry - file.entry() + text.address()) as usize,
            classes: vec![Class::default(); (text.size() as usize).div_ceil(GRANULE)],
            has_harness: false,
            thread_starts: Vec::new(),
        };

        let mut mains = Vec::new();
        let mut has_user_code = false;
        for symbol in file
            .symbols()
            .filter(|symbol| symbol.kind() == SymbolKind::Text)
        {
            let demangled = symbol
                .name()
                .ok()
                .and_then(|name| rustc_demangle::try_demangle(name).ok());
            let (Some(demangled), Some(offset)) =
                (demangled, symbol.address().checked_sub(text.address()))
            else {
                continue;
            };
            let name = Name::parse(&format!("{demangled:#}"));
            let (offset, size) = (offset as usize, symbol.size() as usize);
            let entries = offset.div_ceil(GRANULE)..(offset + size).div_ceil(GRANULE);
            let class = name.class(&settings.tested_crates, &settings.test);
            has_user_code |= class.owner == Owner::User;
            symbols.has_harness |= name.path == "test::test_main_static";
            if name.path.starts_with("std::") && name.function() == "thread_start" {
                symbols.thread_starts.push(symbols.start + offset);
            }
            if name.function() == "main" && name.path.matches("::").count() == 1 {
                mains.push(entries.clone());
            }
            symbols
                .classes
                .get_mut(entries)
                .unwrap_or_default()
                .fill(class);
        }
        for entries in mains.into_iter().filter(|_| symbols.has_harness) {
            symbols
                .classes
                .get_mut(entries)
                .unwrap_or_default()
                .fill(Class::default());
        }
        match has_user_code {
            true => Ok(symbols),
            false => Err("the test binary has no symbols".to_owned()),
        }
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
