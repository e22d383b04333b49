//! The build scripts of an instrumented or recorded build. Cargo has no wrapper for them, so the compiler's wrapper
//! puts a stub in the place of each, which runs it as a `private_step`.

use std::fs;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus, Output};

use interlock_source::internal::RealPath;

use super::files::{digest, replace};
use super::invocation::Invocation;
use super::private_step::{self, SCHEDULER_VARIABLE, Step, USERS_BUILD_VARIABLE};
use super::wrapper::FOLDER_VARIABLE;
use super::{generated_files, mirror};
use crate::process::cargo_layout::script_output;
use crate::process::temporary_copy::temporary_copy_around;

/// The first argument with which a stub starts this command.
pub(super) const STUB_ARGUMENT: &str = "--interlock-build-script";

/// The name of the real script, beside its stub.
const SCRIPT: &str = "interlock-build-script";
/// The file beside a script which says that it has had changes.
const CHANGES_FILE: &str = "interlock-changes-files";
/// The link in a script's `OUT_DIR` to that of its ordinary run.
const ORDINARY_LINK: &str = "interlock-ordinary";
/// The file in the build's directory with the [`OrdinaryRuns`], as JSON.
const ORDINARY_RUNS_FILE: &str = "ordinary-scripts.json";

/// The runs of local packages' scripts in the user's build: each package's directory, and the `OUT_DIR`.
pub(super) type OrdinaryRuns = Vec<(PathBuf, PathBuf)>;

/// Replaces the output of a compilation by a stub, if it is a build script.
pub(super) fn install_stub(folder: &Path, rustc: &Invocation) -> io::Result<()> {
    let output = Path::new(rustc.value_of("--out-dir").unwrap_or_default());
    let is_script = is_script(rustc);
    let is_outside = !output.starts_with(folder);
    if is_script && is_outside && std::env::var_os(SCHEDULER_VARIABLE).is_some() {
        return Err(io::Error::other(
            "cargo builds this script in your `build.build-dir`, where it would change your files; that setting \
             cannot be replaced by a path with a brace, so choose a `CARGO_TARGET_DIR` without one",
        ));
    } else if !is_script || is_outside {
        return Ok(());
    }
    let suffix = rustc.value_of("-Cextra-filename").unwrap_or_default();
    let stub = output.join(format!("{}{suffix}", rustc.crate_name()));
    let script = output.join(SCRIPT);
    fs::rename(&stub, &script)?;
    // Cargo tells a build script its wrapper, which is this command. A shell would drop variables such as
    // `CARGO_FEATURE_V1.2`, and without `nice`, `env` would take a path with `=` for one.
    let text = format!("#!/usr/bin/env -S nice -n 0 ${{RUSTC_WRAPPER}} {STUB_ARGUMENT}\n");
    fs::write(&stub, text)?;
    fs::set_permissions(stub, script.metadata()?.permissions())
}

/// Returns `true` if this compiles a build script, and no test, program or example that is named like one.
fn is_script(rustc: &Invocation) -> bool {
    let name = rustc.crate_name();
    // A test without a harness has no `--test`, and the user's flags may give a script `--cfg test`.
    let is_integration_test = rustc.values_of("--cfg").any(|cfg| cfg == "test")
        && std::env::var_os("CARGO_TARGET_TMPDIR").is_some();
    let is_test = rustc.has("--test") || is_integration_test;
    let is_target = std::env::var("CARGO_BIN_NAME").is_ok_and(|it| it.replace('-', "_") == name);
    name.starts_with("build_script_") && rustc.is_program() && !is_test && !is_target
}

/// Tells the stubs in `folder` where the user's build has the results of its scripts.
pub(super) fn note_ordinary_runs(folder: &Path, runs: &OrdinaryRuns) -> io::Result<()> {
    replace(&folder.join(ORDINARY_RUNS_FILE), &serde_json::to_vec(runs)?)
}

/// Runs the build script beside `stub`. `folder` is the target directory.
pub(super) fn run(folder: &Path, stub: &Path) -> io::Result<ExitStatus> {
    let mut script = Command::new(stub.with_file_name(SCRIPT));
    script.envs(mirror::original_variables());
    let mut package = std::env::current_dir()?;
    if let Some(original) = mirror::original(&package) {
        script.current_dir(&original);
        package = original.real_path()?;
    }
    // Such a script may judge its `OUT_DIR` by a stamp outside, which the user's build has renewed.
    let changes_file = stub.with_file_name(CHANGES_FILE);
    if changes_file.exists() {
        empty_out_dir(folder)?;
    }

    let step = private_step::run(folder, &mut script, Command::output)?;
    if matches!(
        step,
        Step::Ended {
            has_changes: true,
            ..
        }
    ) {
        fs::write(changes_file, "")?;
    }
    // The results of the user's build, which stand in for a step without a copy, are for that build's features too.
    let differs = !matches!(step, Step::Ended { differs: false, .. });
    generated_files::note(
        folder,
        &digest(std::env::var_os("OUT_DIR")),
        &features(),
        differs,
    )?;

    if let Step::Ended { result, .. } = &step
        && let Some(out_dir) = ordinary_out_dir(folder, &package)
        // A script may fail on finding what it has made before, or name a file that only the copy had.
        && (!result.status.success() || (differs && (is_recorded() || sets_other_variables(result, &out_dir))))
    {
        return repeat_ordinary_run(folder, &out_dir);
    }

    let reason = match step {
        Step::Ended {
            result,
            has_changes: true,
            ..
        } if names_lost_file(&result) => "its result names a temporary file of its own".to_owned(),
        Step::Ended {
            result,
            has_changes,
            inputs,
            ..
        } => {
            // Cargo knows of none of a dependency's files in the project.
            if ordinary_out_dir(folder, &package).is_none()
                && !inputs
                    .iter()
                    .any(|file| Path::new(file).starts_with(&package))
            {
                for file in inputs {
                    writeln!(io::stdout(), "cargo:rerun-if-changed={file}")?;
                }
            }
            return pass_on(&result, has_changes);
        }
        Step::NotPrivate(reason) => reason,
        Step::UsesServer(error) => {
            return repeat_ordinary_run(folder, &ordinary_out_dir(folder, &package).ok_or(error)?);
        }
    };
    if let Some(out_dir) = ordinary_out_dir(folder, &package) {
        return repeat_ordinary_run(folder, &out_dir);
    }
    if temporary_copy_around(&package).is_some() {
        private_step::check_unguarded_script(&reason)?;
    }
    expire_with_users_build()?;
    private_step::run_read_only(folder, &mut script, &reason, Command::status)
}

/// Returns `true` in a recorded build, whose scripts have the features and the profile of the ordinary ones.
fn is_recorded() -> bool {
    std::env::var_os(FOLDER_VARIABLE).is_none()
}

/// Returns `true` if a script gives the compiler other variables than its ordinary run, apart from its `OUT_DIR`.
fn sets_other_variables(result: &Output, ordinary: &Path) -> bool {
    let own = std::env::var("OUT_DIR").unwrap_or_default();
    let printed =
        String::from_utf8_lossy(&result.stdout).replace(&own, &ordinary.to_string_lossy());
    let earlier = fs::read_to_string(script_output(ordinary)).unwrap_or_default();
    let mut variables = printed.lines().filter(|line| line.contains(":rustc-env="));
    variables.any(|line| earlier.lines().all(|known| known != line))
}

/// Returns the features of this script's package.
fn features() -> Vec<String> {
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    Vec::from_iter(names.filter_map(|name| Some(name.strip_prefix("CARGO_FEATURE_")?.to_owned())))
}

fn empty_out_dir(folder: &Path) -> io::Result<()> {
    let out_dir = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default());
    if out_dir.starts_with(folder) {
        fs::remove_dir_all(&out_dir)?;
        fs::create_dir(out_dir)?;
    }
    Ok(())
}

/// Returns `true` if a script tells cargo of a temporary file that has gone with its copy.
fn names_lost_file(output: &Output) -> bool {
    let printed = String::from_utf8_lossy(&output.stdout);
    let instructions = printed
        .lines()
        .filter(|line| line.starts_with("cargo:") && !line.contains(":rerun-if-"));
    let mut values = instructions.filter_map(|line| Some(Path::new(line.rsplit_once('=')?.1)));
    values.any(|path| path.starts_with(std::env::temp_dir()) && !path.exists())
}

fn pass_on(output: &Output, has_changes: bool) -> io::Result<ExitStatus> {
    let mut stdout = io::stdout();
    stdout.write_all(&output.stdout)?;
    io::stderr().write_all(&output.stderr)?;
    if has_changes && !is_recorded() {
        writeln!(
            stdout,
            "\ncargo:warning=outside `OUT_DIR`, this script's files stay as the ordinary build has them; if they do not compile, explore one package at a time"
        )?;
    }
    if has_changes {
        expire_with_users_build()?;
    }
    // Without any `rerun-if`, the files of the user's build make the script due.
    if let Some((variable, _)) = generated_files::current_stamp()
        && String::from_utf8_lossy(&output.stdout).contains(":rerun-if-")
    {
        writeln!(stdout, "\ncargo:rerun-if-env-changed={variable}")?;
    }
    Ok(output.status)
}

/// Has cargo run this script again once the user's build is made. Its result may name files that only that writes.
fn expire_with_users_build() -> io::Result<()> {
    if private_step::follows_users_build() {
        return Ok(());
    }
    writeln!(
        io::stdout(),
        "\ncargo:rerun-if-env-changed={USERS_BUILD_VARIABLE}"
    )
}

/// Returns the `OUT_DIR` that a local package has in the user's build, for the platform of this run.
fn ordinary_out_dir(folder: &Path, package: &Path) -> Option<PathBuf> {
    let runs = fs::read(folder.join(ORDINARY_RUNS_FILE)).ok()?;
    let runs: OrdinaryRuns = serde_json::from_slice(&runs).ok()?;
    let triple = std::env::var_os("TARGET")?;
    let is_for_host = std::env::var_os("HOST")? == triple;
    let out_dirs = runs.into_iter().filter(|(local, _)| local == package);
    let own = PathBuf::from(std::env::var_os("OUT_DIR")?);
    // Cargo names that directory's parent after the features and the profile.
    let unit = |out_dir: &Path| Some(out_dir.parent()?.file_name()?.to_owned());
    out_dirs.map(|(_, out_dir)| out_dir).min_by_key(|out_dir| {
        let is_other_platform = out_dir.iter().any(|name| name == triple) == is_for_host;
        (unit(out_dir) != unit(&own), is_other_platform)
    })
}

/// Gives cargo the result that the script had in the user's build, without running it.
fn repeat_ordinary_run(folder: &Path, out_dir: &Path) -> io::Result<ExitStatus> {
    let printed = script_output(out_dir);
    let mut stdout = io::stdout();
    let output = fs::read(&printed)?;
    stdout.write_all(&output)?;
    search_libraries_through_link(out_dir, &String::from_utf8_lossy(&output))?;
    writeln!(stdout, "\ncargo:rustc-env=OUT_DIR={}", out_dir.display())?;
    for source in [printed, folder.join(ORDINARY_RUNS_FILE)] {
        writeln!(stdout, "cargo:rerun-if-changed={}", source.display())?;
    }
    Ok(ExitStatus::default())
}

/// Repeats the directories in which the ordinary run has its libraries. Cargo lets a test find a shared one only
/// below the target directory, so they are named through a link there.
fn search_libraries_through_link(out_dir: &Path, output: &str) -> io::Result<()> {
    let link = PathBuf::from(std::env::var_os("OUT_DIR").unwrap_or_default()).join(ORDINARY_LINK);
    let searched = output
        .lines()
        .filter(|line| line.starts_with("cargo:") && line.contains(":rustc-link-search="));
    for line in searched {
        if let Some((instruction, rest)) = line.split_once(&*out_dir.to_string_lossy()) {
            let _ = fs::remove_file(&link);
            #[cfg(unix)]
            std::os::unix::fs::symlink(out_dir, &link)?;
            writeln!(io::stdout(), "\n{instruction}{}{rest}", link.display())?;
        }
    }
    Ok(())
}
