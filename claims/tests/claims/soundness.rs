//! Audits, compiles and runs random programs of locks, calls, closures and stored functions, and
//! asserts that no VERIFIED program locks twice.
//!
//! The audit sees `std::sync::Mutex`. The compiled programs use a watchdog instead, which records
//! an acquisition that would wait forever and lets it proceed, so no timeout is needed.
//! `INTERLOCK_SCALE` sets the number of programs.

use std::path::Path;
use std::process::Command;

use interlock_claims::{ControlMode, Manifest, Verdict, run};
use interlock_source::{Edition, Sources, Workspace};
use rand::rngs::SmallRng;
use rand::{Rng, SeedableRng};

const N_FUNCTIONS: usize = 4;

/// A mutex that records a deadlock instead of waiting. Every thread is joined before its parent
/// continues, so waiting for a held lock would never end.
const WATCHDOG: &str = "
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
static HUNG: AtomicBool = AtomicBool::new(false);
pub struct Mutex<T>(std::sync::Mutex<T>);
impl<T> Mutex<T> {
    const fn new(value: T) -> Self { Mutex(std::sync::Mutex::new(value)) }
    fn lock(&self) -> Option<Option<std::sync::MutexGuard<'_, T>>> {
        let guard = self.0.try_lock().ok();
        HUNG.fetch_or(guard.is_none() && size_of::<T>() == 1, SeqCst);
        Some(guard)
    }
}
";

const ITEMS: &str = "
pub struct State { a: Mutex<u8>, b: Mutex<u16>, hook: fn() }
static S: State = State { a: Mutex::new(0), b: Mutex::new(0), hook: f3 };
fn apply(code: impl FnOnce()) { code() }
fn apply_dyn(code: &dyn Fn()) { code() }
fn under<T>(lock: &Mutex<T>, code: impl FnOnce()) { let _guard = lock.lock().unwrap(); code() }
fn keeping<T>(_kept: T, code: impl FnOnce()) { code() }
struct Defer<F: Fn()>(F);
impl<F: Fn()> Drop for Defer<F> { fn drop(&mut self) { (self.0)() } }
trait Step { fn step(&self); }
pub fn entry() { { let first = S.a.lock().unwrap(); drop(first); } f0(); }
";

/// Statement templates. `@` expands to more statements, `#` to a lock, `$` to a later function, and
/// `%` to a unique name suffix.
const STATEMENTS: [&str; 26] = [
    "let _guard = #.lock().unwrap(); @",
    "{ let _guard = #.lock().unwrap(); @ }",
    "let g% = #.lock().unwrap(); @ drop(g%); @",
    "let g% = Some(#.lock().unwrap()); let _moved = (g%, 1); @",
    "let mut v% = Vec::new(); v%.push(#.lock().unwrap()); @",
    "let l% = &#; { let _guard = l%.lock().unwrap(); @ }",
    "drop(#.lock().unwrap());",
    "under(&#, || { @ });",
    "keeping(#.lock().unwrap(), || { @ });",
    "$();",
    "apply($);",
    "let p%: fn() = $; @ p%();",
    "for code in [$ as fn(), $] { code(); }",
    "(S.hook)(); $();",
    "apply(|| { @ });",
    "apply_dyn(&|| { @ });",
    "let c% = || { @ }; @ c%();",
    "let c%: Box<dyn Fn()> = Box::new(|| { @ }); @ c%();",
    "let i% = (0..2).map(|_| { @ }); @ i%.for_each(drop);",
    "let d% = Defer(|| { @ }); @ drop(d%);",
    "let _deferred = Defer(|| { @ });",
    "struct T%; impl Step for T% { fn step(&self) { @ } } let s%: &dyn Step = &T%; @ s%.step();",
    "struct T%; impl From<u8> for T% { fn from(_: u8) -> T% { @ T% } } @ let _made: T% = 1u8.into();",
    "static Z%: std::sync::LazyLock<u8> = std::sync::LazyLock::new(|| { @ 1 }); @ let _first = *Z%;",
    "std::thread::spawn($).join().unwrap();",
    "for turn in 0..2 { if turn == 1 { @ } else { @ } }",
];

const MANIFEST: &str = "
[target]
path = '.'
[[claim]]
id = 'c'
title = 't'
[[claim.check]]
kind = 'lock-not-acquired-while'
lock = 'State::a'
within = 'entry'
[[claim.control]]
edit = 'entry'
insert_before = 'drop(first)'
with = 'let again = S.a.lock();'
";

fn statements(random: &mut SmallRng, function: usize, depth: u32) -> String {
    // Two in five statements are drawn from the first templates, which acquire a lock.
    let n_kinds = if random.gen_ratio(2, 5) {
        7
    } else {
        STATEMENTS.len()
    };
    let (form, name) = (
        STATEMENTS[random.gen_range(0..n_kinds)],
        random.r#gen::<u32>(),
    );
    if depth == 0 || (form.contains('$') && function + 1 == N_FUNCTIONS) {
        return String::new();
    }
    let fill = |sign| match sign {
        '@' => statements(random, function, depth - 1),
        '#' => if random.gen_ratio(2, 3) { "S.a" } else { "S.b" }.to_owned(),
        '$' => format!("f{}", random.gen_range(function + 1..N_FUNCTIONS)),
        '%' => name.to_string(),
        other => other.to_string(),
    };
    form.chars().map(fill).collect()
}

fn program(seed: u64) -> String {
    let mut random = SmallRng::seed_from_u64(seed);
    let functions = (0..N_FUNCTIONS).map(|at| {
        format!(
            "fn f{at}() {{ {} }}\n",
            statements(&mut random, at, if at == 0 { 3 } else { 2 })
        )
    });
    functions.collect()
}

fn verdict(program: &str) -> Verdict {
    let text = format!("use std::sync::Mutex;{ITEMS}{program}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
    run(
        &Manifest::parse("audit.toml", MANIFEST).unwrap(),
        &workspace,
        ControlMode::Run,
        &mut |_| (),
    )
    .claims
    .remove(0)
    .verdict
}

/// Compiles and runs the programs. Returns, for each, `true` if it locked `State::a` twice.
fn executed(programs: &[String]) -> Vec<bool> {
    let (mut text, mut main) = (WATCHDOG.to_owned(), String::new());
    for (at, program) in programs.iter().enumerate() {
        text += &format!("mod m{at} {{ use crate::Mutex; {ITEMS}{program} }}\n");
        main += &format!("m{at}::entry(); println!(\"{{}}\", HUNG.swap(false, SeqCst));\n");
    }

    let source = Path::new(env!("CARGO_TARGET_TMPDIR")).join("random_programs.rs");
    let binary = source.with_extension(std::env::consts::EXE_EXTENSION);
    std::fs::write(&source, format!("{text} fn main() {{ {main} }}")).unwrap();
    let built = Command::new("rustc")
        .args(["--edition=2021", "--cap-lints=allow", "-o"])
        .args([&binary, &source])
        .output()
        .unwrap();
    assert!(
        built.status.success(),
        "{}",
        String::from_utf8_lossy(&built.stderr)
    );

    String::from_utf8(Command::new(binary).output().unwrap().stdout)
        .unwrap()
        .lines()
        .map(|line| line == "true")
        .collect()
}

#[test]
fn no_verified_program_locks_twice_and_no_other_is_refuted() {
    let n_programs = match std::env::var("INTERLOCK_SCALE").as_deref() {
        Ok("full") => 2000,
        Ok("ci") => 200,
        _ => 40,
    };
    let programs: Vec<String> = (0..n_programs).map(program).collect();
    let results: Vec<(Verdict, bool)> = programs
        .iter()
        .map(|program| verdict(program))
        .zip(executed(&programs))
        .collect();
    assert_eq!(results.len(), programs.len());

    let wrong = results.iter().zip(&programs).filter(|(result, _)| {
        matches!(
            result,
            (Verdict::Verified, true) | (Verdict::Refuted, false)
        )
    });
    let wrong: Vec<String> = wrong
        .map(|((verdict, _), program)| format!("{verdict}:\n{program}"))
        .collect();
    assert!(
        wrong.is_empty(),
        "{} wrong verdicts\n{}",
        wrong.len(),
        wrong.join("\n")
    );

    let n_hung = results.iter().filter(|(_, has_hung)| *has_hung).count();
    let n_verified = results
        .iter()
        .filter(|(verdict, _)| *verdict == Verdict::Verified)
        .count();
    assert!(
        n_hung * 4 > programs.len(),
        "only {n_hung} programs lock twice"
    );
    assert!(
        n_verified * 3 > programs.len() - n_hung,
        "only {n_verified} programs are verified, and {n_hung} lock twice"
    );
}
