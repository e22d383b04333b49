//! The compiler wrapper. Cargo starts it in place of the user's own, which it then calls.
//!
//! A profile (`record`, `schedule`) adds its flags to each crate. A library that has patches is
//! compiled from an edited copy. If that fails, the original is compiled, and a [`PatchReport`] says
//! why.
//!
//! See <https://doc.rust-lang.org/cargo/reference/config.html#buildrustc-wrapper>.

mod blame;
pub(crate) mod computing;
mod optimised;
pub(crate) mod patch_report;
mod record;
mod schedule;

use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

use self::patch_report::{PatchProblem, PatchReport};
use crate::build::canary::compile_in_users_root;
use crate::build::files::{digest, replace};
use crate::build::instrument::environment::{self, RUNNER_ARGUMENT};
use crate::build::instrument::symbols::{SYMBOLIZER_ARGUMENT, symbolize};
use crate::build::invocation::{Invocation, run_aloud};
use crate::build::macros::{read_compiler, run_compiler};
use crate::build::patches::{self, LibraryCopy, Patch, Profile};
use crate::build::private_cargo::{self, CARGO_ARGUMENT};
use crate::build::private_step::SCHEDULER_VARIABLE;
use crate::build::scripts::{self, STUB_ARGUMENT};

/// The environment variable that makes the command act as an overlay's wrapper. It names the overlay's
/// target directory.
pub(super) const FOLDER_VARIABLE: &str = "INTERLOCK_INSTRUMENT_IN";

/// The file in a recorded build's target directory that has the path of the runtime's package. A program
/// knows by it that it is not deployed (`recorder/src/settings.rs`).
pub(super) const RUNTIME_FILE: &str = "interlock-runtime";

/// The variable with which a build only shows that it would begin. It names a file that the wrapper then creates.
pub(super) const PROBE_VARIABLE: &str = "INTERLOCK_BUILD_PROBE";

/// The file of the compiled runtime.
pub(super) const RECORDER_LIBRARY: &str = "libinterlock_recorder.rlib";

/// A program of the build whose place this command takes.
pub(super) struct Shim {
    /// The name under which a recorded build starts the command.
    pub(super) name: &'static str,
    /// The key in cargo's table `build`.
    pub(super) key: &'static str,
    /// The variable that overrides that key.
    pub(super) variable: &'static str,
    /// The variable that hands the user's program to the shim.
    pub(super) inner_variable: &'static str,
}

pub(super) const RUSTC: Shim = Shim {
    name: "interlock-rustc",
    key: "rustc-wrapper",
    variable: "RUSTC_WRAPPER",
    inner_variable: "INTERLOCK_RUSTC_WRAPPER",
};

pub(super) const RUSTDOC: Shim = Shim {
    name: "interlock-rustdoc",
    key: "rustdoc",
    variable: "RUSTDOC",
    inner_variable: "INTERLOCK_RUSTDOC",
};

/// A crate's compilation, as a profile wants it.
struct Compilation {
    rustc: Invocation,
    patches: Vec<&'static Patch>,
    /// The further arguments that patched code needs.
    hook_arguments: Vec<OsString>,
    /// The command with the real `std`, if the profile has replaced that.
    with_real_std: Option<Invocation>,
}

impl Shim {
    /// Returns the program that the user has set in this place, or an empty path. `configured` looks up
    /// a key of the table `build` in cargo's files.
    pub(super) fn users_program(&self, configured: impl Fn(&str) -> Option<PathBuf>) -> PathBuf {
        let program = std::env::var_os(self.variable)
            .or_else(|| std::env::var_os(format!("CARGO_BUILD_{}", self.variable)))
            .map(PathBuf::from)
            .or_else(|| configured(self.key))
            .unwrap_or_default();
        // Cargo starts the compiler in other directories. A bare name is found through `PATH`.
        if program.iter().count() > 1 {
            std::path::absolute(&program).unwrap_or(program)
        } else {
            program
        }
    }

    /// Returns the user's program, inside the shim's process.
    fn inner(&self) -> Option<OsString> {
        std::env::var_os(self.inner_variable).filter(|program| !program.is_empty())
    }
}

/// Like [`run_as_compiler`], for recorded builds too. `arguments` begins with the program's own name.
#[must_use]
pub fn run_as_wrapper(arguments: &[OsString]) -> Option<io::Result<ExitStatus>> {
    let (program, arguments) = arguments.split_first()?;
    // Cargo runs the tests of a recorded build, which would inherit a variable. So that build starts
    // this command through a link in its target directory.
    let program = Path::new(program);
    let name = program.file_stem().unwrap_or_default();
    if name == RUSTC.name {
        Some(match arguments {
            [first, stub, ..] if first == STUB_ARGUMENT => {
                scripts::run(program.parent()?, stub.as_ref())
            }
            _ => compile(Profile::Record, program.parent()?, arguments),
        })
    } else if name == RUSTDOC.name {
        Some(record::run_doctests(program.parent()?, arguments))
    } else {
        run_as_compiler(arguments)
    }
}

/// Runs the compiler if cargo started this process as an overlay's wrapper, and otherwise returns
/// `None`. It also acts as cargo's test runner, which reports a test's environment, as the stub of a build
/// script, as the launcher of a private cargo, and as the scheduler's symbolizer. `arguments`
/// excludes the program's own name.
pub fn run_as_compiler(arguments: &[OsString]) -> Option<io::Result<ExitStatus>> {
    let (first, rest) = arguments
        .split_first()
        .filter(|(first, _)| *first != "interlock")?;
    if first == SYMBOLIZER_ARGUMENT {
        return Some(symbolize(rest.first()?.as_ref()).map(|()| ExitStatus::default()));
    } else if first == CARGO_ARGUMENT {
        return Some(private_cargo::run(rest));
    } else if first == RUNNER_ARGUMENT {
        return Some(environment::print(rest.first()?).map(|()| ExitStatus::default()));
    }
    let folder = PathBuf::from(std::env::var_os(FOLDER_VARIABLE)?);
    if first == STUB_ARGUMENT {
        return Some(scripts::run(&folder, rest.first()?.as_ref()));
    }
    Some(compile(Profile::Schedule, &folder, arguments))
}

/// Returns a hash of what a profile does to a crate. Cargo notices no change of that, nor of the
/// user's wrapper, so the hash is part of the target directory's name.
pub(super) fn fingerprint(profile: Profile, users_wrapper: &Path) -> String {
    let shared = [
        include_str!("../invocation.rs"),
        include_str!("../macros.rs"),
        include_str!("../scripts.rs"),
        include_str!("mod.rs"),
        include_str!("patch_report.rs"),
    ];
    let flags: &[&str] = match profile {
        Profile::Record => &[include_str!("record.rs")],
        Profile::Schedule => &[
            include_str!("computing.rs"),
            include_str!("optimised.rs"),
            include_str!("schedule.rs"),
        ],
    };
    digest((shared, flags, patches::fingerprint(profile), users_wrapper))
}

fn compile(profile: Profile, folder: &Path, given: &[OsString]) -> io::Result<ExitStatus> {
    // For a member of the workspace, the user's `rustc-workspace-wrapper` precedes the compiler.
    let n_programs = given
        .iter()
        .take_while(|word| !matches!(word.as_encoded_bytes(), [b'-' | b'@', ..]))
        .count();
    let mut programs = Vec::from_iter(RUSTC.inner());
    programs.extend_from_slice(&given[..n_programs]);
    let mut rustc = Invocation::new(programs, &given[n_programs..])?;

    // Cargo's questions ask for no JSON.
    if let Some(file) =
        std::env::var_os(PROBE_VARIABLE).filter(|_| rustc.value_of("--json").is_some())
    {
        std::fs::write(file, "")?;
        return Err(io::Error::other("this build was only a probe"));
    }

    let is_instrumented = match profile {
        Profile::Record => record::applies_to(&rustc),
        Profile::Schedule => {
            schedule::configure(&mut rustc)?;
            schedule::applies_to(&rustc)
        }
    };
    if !is_instrumented {
        let status = run_compiler(folder, &rustc)?;
        if status.success() && profile == Profile::Schedule {
            scripts::install_stub(folder, &rustc)?;
        }
        return Ok(status);
    }

    rustc.keep_true_paths();
    compile_in_users_root(&mut rustc)?;
    let compilation = match profile {
        Profile::Record => record::instrument(folder, rustc)?,
        Profile::Schedule => schedule::instrument(folder, rustc)?,
    };
    // A program such as `examples/tokio.rs` only shares a library's name.
    let package = std::env::var("CARGO_PKG_NAME").unwrap_or_default();
    let is_namesake = compilation.rustc.is_program()
        && package.replace('-', "_") != compilation.rustc.crate_name();
    if compilation.patches.is_empty() || is_namesake {
        return compile_original(folder, compilation);
    }

    let report_file = PatchReport::file_for(folder, &compilation.rustc);
    let report = compile_patched(profile, folder, &compilation)?;
    if report.applied.is_empty() {
        let status = compile_original(folder, compilation)?;
        if !status.success() {
            // The patches are not to blame, so nothing is kept against them.
            return Ok(status);
        }
    }
    report.write(&report_file)?;
    Ok(ExitStatus::default())
}

/// Compiles an edited copy of a library. If the report has no applied patch, nothing was built.
fn compile_patched(
    profile: Profile,
    folder: &Path,
    compilation: &Compilation,
) -> io::Result<PatchReport> {
    let mut rustc = compilation.rustc.clone();
    let mut report = PatchReport::of_current_package()?;
    if !rustc.is_dependency {
        return Ok(report.with_problem(PatchProblem::ByPath));
    }
    let Some(mut copy) = LibraryCopy::of(&rustc.arguments) else {
        return Ok(report.with_problem(PatchProblem::UnknownLayout));
    };

    let patched = patches::apply(&compilation.patches, &report.version, &mut copy);
    if !patched.misfits.is_empty() {
        let misfits = patched.misfits.iter().map(ToString::to_string).collect();
        report.problem = Some(PatchProblem::Misfits(misfits));
        // A recorder that saw acquisitions without their releases would report false deadlocks. The
        // scheduler can still find real bugs with the remaining choices.
        if profile == Profile::Record {
            return Ok(report);
        }
    }
    if patched.applied.is_empty() {
        return Ok(report);
    }

    rustc
        .arguments
        .extend_from_slice(&compilation.hook_arguments);
    copy.substitute(&folder.join("libraries"), &mut rustc.arguments)?;
    // The output is held back: at one of its lines, cargo would start the library's dependents.
    let output = rustc.run(folder, Command::output)?;
    match output.status.code() {
        Some(0) => {
            io::stdout().write_all(&output.stdout)?;
            io::stderr().write_all(&output.stderr)?;
            report.applied = patched.applied.into_iter().map(str::to_owned).collect();
            Ok(report)
        }
        Some(_) => {
            let log = PatchReport::file_for(folder, &rustc).with_extension("log");
            replace(&log, blame::rendered(&output.stderr).as_bytes())?;
            let log = log.display().to_string();
            Ok(report.with_problem(PatchProblem::CompileError { log }))
        }
        None => Err(io::Error::other(output.status.to_string())),
    }
}

fn compile_original(folder: &Path, compilation: Compilation) -> io::Result<ExitStatus> {
    let Some(with_real_std) = compilation.with_real_std else {
        return run_compiler(folder, &compilation.rustc);
    };
    let (status, stderr) = read_compiler(folder, &compilation.rustc, run_aloud)?;
    if status.success() && std::env::var_os(SCHEDULER_VARIABLE).is_some() {
        scripts::install_stub(folder, &compilation.rustc)?;
    }
    // Any other failure is a crash or a signal.
    if status.code() == Some(1)
        && let Some(message) = blame::blame(with_real_std, &stderr, folder)?
    {
        writeln!(io::stderr(), "{message}")?;
    }
    Ok(status)
}
