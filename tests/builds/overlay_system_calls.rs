//! Tests that each call which the scheduler emulates gives the result and `errno` of the real one.
//! The calls are in `fixtures/system-calls`.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use super::harness::{Scratch, interlock_with, root};
use super::lasting_file::lasting_file;

/// The prefixes of the hooks that replace nothing of the system.
const INSTRUMENTATION: [&str; 4] = ["__interlock_", "__sanitizer_", "__tsan_", "interlock_"];

#[test]
fn every_emulated_call_gives_the_result_of_the_real_one() {
    let scratch = Scratch::new("system-calls");
    let fixture = root().join("fixtures/system-calls");
    let target = scratch.0.join("target");
    let transcript = scratch.0.join("transcript");
    let _transcript = lasting_file(&transcript);
    let variables = [("CARGO_TARGET_DIR", &*target), ("TRANSCRIPT", &transcript)];

    // One test's signals must not reach another's calls.
    output_of(
        Command::new("cargo")
            .args(["test", "--", "--test-threads=1"])
            .current_dir(&fixture)
            .envs(variables),
    );
    let real = take_lines(&transcript);
    let run = interlock_with(
        &fixture,
        &variables,
        &["model", "run", "--overlay", "--schedules=4"],
    );
    let emulated = take_lines(&transcript);

    let mut differences = Vec::new();
    differences.extend(
        real.difference(&emulated)
            .map(|line| format!("{line}\treal")),
    );
    differences.extend(
        emulated
            .difference(&real)
            .map(|line| format!("{line}\timitated")),
    );
    differences.sort();
    assert!(
        differences.is_empty(),
        "{}\n{}{}",
        differences.join("\n"),
        run.out,
        run.err
    );
    run.assert_exit(0, " ok: ");

    let mut untested = replaced_functions(&target);
    untested.extend(emulated_system_calls());
    assert!(untested.contains("pthread_create"), "{untested:?}");
    assert!(untested.contains("SYS_futex"), "{untested:?}");
    // That call is refused on purpose.
    untested.remove("SYS_io_uring_setup");
    for line in &real {
        for name in line.split('\t').nth(1).unwrap().split(' ') {
            untested.remove(name);
        }
    }
    assert!(untested.is_empty(), "the fixture never calls {untested:?}");
}

/// Returns the distinct lines of a file, and empties it.
fn take_lines(file: &Path) -> BTreeSet<String> {
    let text = std::fs::read_to_string(file).unwrap();
    std::fs::write(file, "").unwrap();
    text.lines().map(str::to_owned).collect()
}

/// Returns the system's functions that the scheduler in a target directory exports.
fn replaced_functions(target: &Path) -> BTreeSet<String> {
    let triple = format!("{}-unknown-linux-gnu", std::env::consts::ARCH);
    let library = std::fs::read_dir(target.join("interlock"))
        .unwrap()
        .map(|build| build.unwrap().path().join(&triple))
        .map(|folder| folder.join("libinterlock_scheduler.so"))
        .find(|library| library.exists())
        .unwrap();
    let symbols = output_of(
        Command::new("nm")
            .args(["--dynamic", "--defined-only"])
            .arg(library),
    );
    symbols
        .lines()
        .filter_map(|line| Some(line.split_once(" T ")?.1.to_owned()))
        .filter(|name| {
            !INSTRUMENTATION
                .iter()
                .any(|prefix| name.starts_with(prefix))
        })
        .collect()
}

/// Returns the system calls that the scheduler dispatches on this processor.
fn emulated_system_calls() -> BTreeSet<String> {
    let declared = system_calls_in(&format!("arch/{}.rs", std::env::consts::ARCH));
    &system_calls_in("shims/mod.rs") & &declared
}

fn system_calls_in(file: &str) -> BTreeSet<String> {
    let source = std::fs::read_to_string(root().join("scheduler/src/sys").join(file)).unwrap();
    source
        .split(|char: char| !char.is_alphanumeric() && char != '_')
        .filter(|word| word.starts_with("SYS_"))
        .map(str::to_owned)
        .collect()
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}
