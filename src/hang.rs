//! `cargo interlock hang`.

use std::io::Read;
use std::path::Path;

use anyhow::Context;
use interlock_lints::internal::explain_hang;
use interlock_lints::{Dump, DumpError, HangVerdict};
use interlock_reports::Heading;
use interlock_reports::internal::{NextCommand, hang_json, hang_text};

use crate::args::HangArgs;
use crate::documents::targets;
use crate::ending::{advised, explain, print_next, retry};
use crate::exit_code::{Outcome, UsageError};
use crate::input::as_utf8;
use crate::output::print_stderr;

/// The size of the largest dump that is read, in MiB.
const MAX_DUMP_MIB: u64 = 64;

const HOW_TO_DUMP: &str = "gdb -p PID -batch -ex 'thread apply all bt' > dump.txt";

#[derive(Clone, Copy)]
enum Format {
    Human,
    Json,
}

const FORMATS: [(&str, Format); 2] = [("human", Format::Human), ("json", Format::Json)];

/// Explains the dump of a hung process. No dump is clean: it is explained or not.
pub(crate) fn run(args: &HangArgs) -> anyhow::Result<Outcome> {
    let targets = targets(&args.message_format, &FORMATS)?;
    let name = match args.dump.to_str() {
        Some("-") => "stdin".to_owned(),
        _ => args.dump.display().to_string(),
    };
    let refused = |error: DumpError| {
        let problem = format!("failed to explain {name}: {error}");
        if matches!(error, DumpError::NoStacks) {
            return advised(
                UsageError(problem),
                NextCommand::new("to take a dump", HOW_TO_DUMP),
            );
        }
        let help = "pass only the last dump, or only the threads that are not idle";
        advised(UsageError(format!("{problem}\nhelp: {help}")), retry())
    };
    let dump = Dump::parse(&read(&args.dump, &name)?).map_err(refused)?;

    let start = std::time::Instant::now();
    let (sources, settings) = crate::run::read(&args.workspace.options())?;
    let workspace = crate::run::analyse(sources, &settings, &args.workspace, start);
    crate::run::note_gaps(&workspace);
    if workspace.coverage().n_bodies == 0 {
        print_stderr("error: the workspace has no function to compare the dump with");
        return Ok(Outcome::NothingAnalysed);
    }

    let hang = explain_hang(&workspace, &dump).map_err(refused)?;
    let heading = Heading {
        workspace: workspace.name(),
        version: env!("CARGO_PKG_VERSION"),
    };
    for target in &targets {
        target.write(&match target.format {
            Format::Human => hang_text(&hang, &workspace),
            Format::Json => hang_json(&hang, heading, &workspace),
        })?;
    }
    print_next(&match hang.findings.first() {
        Some(finding) => explain(finding.lint.id),
        None => NextCommand::new(
            "to get a build that explains its own hangs",
            "cargo interlock build",
        ),
    });
    Ok(match hang.verdict {
        HangVerdict::Unexplained => Outcome::Undecided,
        _ => Outcome::Findings,
    })
}

/// Reads the dump. Invalid UTF-8 is replaced, because a debugger prints the program's memory.
fn read(path: &Path, name: &str) -> anyhow::Result<String> {
    let failed = || format!("failed to read {name}");
    let source: Box<dyn Read> = match path.to_str() {
        Some("-") => Box::new(std::io::stdin().lock()),
        _ => Box::new(std::fs::File::open(path).with_context(failed)?),
    };
    let (mut bytes, limit) = (Vec::new(), MAX_DUMP_MIB << 20);
    source
        .take(limit + 1)
        .read_to_end(&mut bytes)
        .with_context(failed)?;

    let refusal = if bytes.starts_with(b"\x7fELF") || bytes.starts_with(b"\xcf\xfa\xed\xfe") {
        "it is a program or a core file\nhelp: print its stacks with: \
         gdb PROGRAM CORE -batch -ex 'thread apply all bt' > dump.txt"
            .to_owned()
    } else if bytes.starts_with(b"\x1f\x8b") || bytes.starts_with(b"PK\x03\x04") {
        "it is compressed\nhelp: unpack it first".to_owned()
    } else if bytes.len() as u64 > limit {
        format!(
            "it is larger than {MAX_DUMP_MIB} MiB\n\
             help: cut the dump out of the log, or take it with `bt` in place of `bt full`"
        )
    } else {
        return Ok(String::from_utf8_lossy(&as_utf8(bytes)).into_owned());
    };
    Err(UsageError(format!("failed to explain {name}: {refusal}")).into())
}
