//! The names and lines of a test binary's functions. The scheduler has no libraries for ELF and DWARF,
//! so this command reads them: the names once after the build, and lines as the *symbolizer*, a
//! process that the scheduler starts.

use std::fs::File;
use std::io::{self, BufRead, Write};
use std::path::Path;
use std::time::SystemTime;

use object::read::elf::ElfFile64;
use object::{Endianness, Object, ObjectSection, ObjectSymbol, SymbolKind};

use super::demangle::demangle;
use crate::build::files::replace;
use crate::protocol::explore_request::THREAD_LOCALS_REQUEST;

/// The first argument of the symbolizer.
pub(crate) const SYMBOLIZER_ARGUMENT: &str = "--interlock-symbolize";

/// Writes the file `BINARY.functions`, unless it is current. Its first line is the entry point. The
/// others are `ADDRESS SIZE NAME`: first for the whole code, and then for each function in order.
pub(crate) fn list_functions(binary: &Path) -> io::Result<()> {
    let list = binary.with_extension("functions");
    let linked_at = modified(binary)?;
    if modified(&list).is_ok_and(|listed_at| listed_at == linked_at) {
        return Ok(());
    }

    let unreadable = |cause: String| io::Error::other(format!("{}: {cause}", binary.display()));
    let bytes = std::fs::read(binary)?;
    let file =
        ElfFile64::<Endianness>::parse(&*bytes).map_err(|error| unreadable(error.to_string()))?;
    let code = file
        .section_by_name(".text")
        .ok_or_else(|| unreadable("it has no code".to_owned()))?;
    let mut functions = Vec::from_iter(
        file.symbols()
            .filter(|symbol| symbol.kind() == SymbolKind::Text && symbol.size() > 0),
    );
    functions.sort_by_cached_key(ObjectSymbol::address);

    let mut text = Vec::new();
    writeln!(
        text,
        "{}\n{} {} .text",
        file.entry(),
        code.address(),
        code.size()
    )?;
    for function in functions {
        let name = demangle(function.name().unwrap_or_default());
        writeln!(text, "{} {} {name}", function.address(), function.size())?;
    }
    replace(&list, &text)?;
    File::options()
        .write(true)
        .open(list)?
        .set_modified(linked_at)
}

fn modified(file: &Path) -> io::Result<SystemTime> {
    std::fs::metadata(file)?.modified()
}

/// Answers each address on stdin with a JSON line that has the file, line, column and name of each
/// function there, inlined ones first. Also answers [`THREAD_LOCALS_REQUEST`].
pub(crate) fn symbolize(binary: &Path) -> io::Result<()> {
    let failed = |error: Box<dyn std::error::Error>| io::Error::other(error.to_string());
    let debug_information = addr2line::Loader::new(binary).map_err(failed)?;
    for request in io::stdin().lock().lines() {
        let request = request?;
        if request == THREAD_LOCALS_REQUEST {
            writeln!(
                io::stdout(),
                "{}",
                serde_json::json!(thread_locals(binary)?)
            )?;
            continue;
        }
        let address = request.parse().map_err(io::Error::other)?;
        let mut frames = debug_information.find_frames(address).map_err(failed)?;
        let mut lines = Vec::new();
        while let Some(frame) = frames.next().map_err(io::Error::other)? {
            let name = frame
                .function
                .and_then(|it| Some(demangle(&it.raw_name().ok()?)));
            lines.push(frame.location.map(|it| (it.file, it.line, it.column, name)));
        }
        writeln!(io::stdout(), "{}", serde_json::json!(lines))?;
    }
    Ok(())
}

/// Returns the name, the offset in a thread's block, and the size of each thread-local.
fn thread_locals(binary: &Path) -> io::Result<Vec<(String, u64, u64)>> {
    let bytes = std::fs::read(binary)?;
    let file = ElfFile64::<Endianness>::parse(&*bytes).map_err(io::Error::other)?;
    let variables = file.symbols().filter(|it| it.kind() == SymbolKind::Tls);
    Ok(Vec::from_iter(variables.map(|variable| {
        let name = demangle(variable.name().unwrap_or_default());
        (name, variable.address(), variable.size())
    })))
}
