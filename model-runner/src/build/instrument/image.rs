//! The statics of a test binary, and the functions that were compiled from given lines.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::Path;

use interlock_lints::internal::SourceLines;
use interlock_source::internal::RealPath;
use object::read::elf::ElfFile64;
use object::{Endianness, Object, ObjectSymbol, ReadCache, SymbolKind};

/// A function of a binary.
pub(crate) struct CompiledFunction {
    pub(crate) addresses: Range<u64>,
    /// The indices of the lines from which it has code, also through a macro or by inlining.
    pub(crate) sources: BTreeSet<usize>,
}

/// Returns the path of the static at each of these addresses that has one.
pub(crate) fn statics_at(
    binary: &Path,
    addresses: &BTreeSet<u64>,
) -> io::Result<BTreeMap<u64, String>> {
    let data = ReadCache::new(File::open(binary)?);
    let file = ElfFile64::<Endianness, _>::parse(&data).map_err(io::Error::other)?;
    let mut paths = BTreeMap::new();
    for symbol in file
        .symbols()
        .filter(|symbol| symbol.kind() == SymbolKind::Data)
    {
        for address in addresses.range(symbol.address()..symbol.address() + symbol.size()) {
            let name = format!(
                "{:#}",
                rustc_demangle::demangle(symbol.name().unwrap_or_default())
            );
            let name = name.trim_start_matches('<');
            // `lazy_static!` hides its value in the `Deref` of a type that has the user's name.
            let path = name
                .split(" as core::ops::deref::Deref>")
                .next()
                .unwrap_or(name);
            paths.insert(*address, path.to_owned());
        }
    }
    Ok(paths)
}

/// Returns the functions that have code from `sources`, whose files are below `root`, sorted by address.
pub(crate) fn functions_from(
    binary: &Path,
    root: &Path,
    sources: &[SourceLines],
) -> io::Result<Vec<CompiledFunction>> {
    let failed = |error: Box<dyn std::error::Error>| io::Error::other(error.to_string());
    let files = Vec::from_iter(
        sources
            .iter()
            .map(|it| root.join(&it.file).real_path().ok()),
    );
    let sources_in = |name: &str| {
        let file = Path::new(name).real_path().ok();
        Vec::from_iter((0..files.len()).filter(|at| file.is_some() && files[*at] == file))
    };

    let debug_information = addr2line::Loader::new(binary).map_err(failed)?;
    let mut by_file = HashMap::new();
    let mut hits = BTreeSet::new();
    for (address, _, location) in debug_information
        .find_location_range(0, u64::MAX)
        .map_err(failed)?
    {
        let (Some(file), Some(line)) = (location.file, location.line) else {
            continue;
        };
        let candidates = by_file.entry(file).or_insert_with(|| sources_in(file));
        for at in candidates
            .iter()
            .filter(|at| sources[**at].lines.contains(&line))
        {
            hits.insert((address, *at));
        }
    }

    let data = ReadCache::new(File::open(binary)?);
    let file = ElfFile64::<Endianness, _>::parse(&data).map_err(io::Error::other)?;
    let mut functions = BTreeMap::new();
    for symbol in file
        .symbols()
        .filter(|symbol| symbol.kind() == SymbolKind::Text)
    {
        let addresses = symbol.address()..symbol.address() + symbol.size();
        let within = hits.range((addresses.start, 0)..(addresses.end, 0));
        let sources = BTreeSet::from_iter(within.map(|(_, at)| *at));
        if !sources.is_empty() {
            functions.insert(addresses.start, CompiledFunction { addresses, sources });
        }
    }
    Ok(functions.into_values().collect())
}
