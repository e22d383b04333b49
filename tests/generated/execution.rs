//! Compiles programs and runs them on all inputs, with a probe that does not block.

use std::{fs, io, process::Command};

use crate::program::{Program, TEMPLATES};

/// Each run has a new mutex, because a program may leak its guard. The content is one more input.
const RUNTIME: &str = r#"use std::sync::{Mutex, MutexGuard};
static CURRENT: Mutex<Option<&Mutex<Option<u32>>>> = Mutex::new(None);
static HANGS: Mutex<Option<bool>> = Mutex::new(None);
fn current() -> &'static Mutex<Option<u32>> { CURRENT.lock().unwrap().unwrap() }
fn again() -> Result<(), ()> { *HANGS.lock().unwrap().get_or_insert(false) |= current().try_lock().is_err(); Ok(()) }
fn finish(future: &mut dyn std::future::Future<Output = ()>) {
    let mut context = std::task::Context::from_waker(std::task::Waker::noop());
    assert!(unsafe { std::pin::Pin::new_unchecked(future) }.poll(&mut context).is_ready());
}
fn explore(n_inputs: u32, run: fn(u32)) {
    for bits in 0..2 << n_inputs {
        let mutex = Mutex::new((bits & 1 == 1).then_some(1));
        *CURRENT.lock().unwrap() = Some(Box::leak(Box::new(mutex)));
        run(bits >> 1);
    }
    println!("{:?}", HANGS.lock().unwrap().take());
}
"#;

/// Returns for each program whether it hangs on some input, or `None` if no input reaches the
/// probe. The programs have one edition.
///
/// The grammar knows no lifetimes, so the few programs that rustc rejects are printed and removed.
pub(crate) fn hangs(programs: &mut Vec<Program>) -> io::Result<Vec<Option<bool>>> {
    let (mut text, mut main) = (RUNTIME.to_owned(), String::new());
    text.extend(
        TEMPLATES
            .iter()
            .filter(|it| it.role == "item")
            .map(|it| it.text),
    );
    for program in &*programs {
        let (seed, n_inputs) = (program.seed, program.n_inputs());
        let inputs: Vec<_> = (0..n_inputs)
            .map(|idx| format!("bits & {} != 0", 1 << idx))
            .collect();
        let mut call = format!("run{seed}({})", inputs.join(", "));
        if program.is_async() {
            call = format!("finish(&mut {call})");
        }
        text += &format!(
            "\n{} fn go{seed}(bits: u32) {{ {call} }}",
            program.function()
        );
        main += &format!("explore({n_inputs}, go{seed});\n");
    }
    let text = text
        .replace("$AGAIN", "again()")
        .replace("$m", "(*current())");

    let folder = tempfile::tempdir()?;
    let (source, binary) = (folder.path().join("run.rs"), folder.path().join("run.exe"));
    fs::write(&source, format!("{text}\nfn main() {{ {main} }}"))?;
    let mut rustc = Command::new("rustc");
    rustc.args(["--cap-lints=allow", "-Cstrip=symbols"]);
    rustc.arg(format!("--edition={}", programs[0].edition));
    rustc.args(["--error-format=short", "-Ccodegen-units=1", "-o"]);
    let build = rustc.args([&binary, &source]).output()?;
    if !build.status.success() {
        let errors = String::from_utf8_lossy(&build.stderr);
        let (n_before, mut line) = (programs.len(), RUNTIME.lines().count() + 1);
        for program in programs.extract_if(.., |_| {
            line += 1;
            errors.contains(&format!("run.rs:{line}:"))
        }) {
            println!("rejected: {}", program.function());
        }
        println!("{errors}");
        assert!((1..n_before).contains(&programs.len()));
        return hangs(programs);
    }

    let answers = stdout(&mut Command::new(binary), &[0])?;
    assert_eq!(answers.lines().count(), programs.len());
    Ok(answers
        .lines()
        .map(|line| (line != "None").then(|| line == "Some(true)"))
        .collect())
}

/// Returns the output of a command, which must exit with one of the codes.
pub(crate) fn stdout(command: &mut Command, codes: &[i32]) -> io::Result<String> {
    let output = command.output()?;
    let is_expected = output.status.code().is_some_and(|it| codes.contains(&it));
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert!(is_expected, "{command:?}: {}\n{stderr}", output.status);
    String::from_utf8(output.stdout).map_err(io::Error::other)
}
