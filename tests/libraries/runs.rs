//! Runs the examples, analyses the same text, and compares the answers.

use std::collections::BTreeMap;
use std::fs;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use std::process::Command;

use proc_macro2::TokenTree;
use serde_json::Value;

use crate::declarations::tokens;
use crate::tables::{self, Example, Tables};
use crate::{assert_excused, cargo, fixture, read, stdout};

/// The lints of the forms that are off by default.
const OPTIONAL: &str = "-Wblocking-in-async -Wguard-held-over-blocking-wait -Wpool-starvation";

fn scratch(name: &str) -> PathBuf {
    format!("{}/libraries/{name}", env!("CARGO_TARGET_TMPDIR")).into()
}

/// Returns a line for each example whose findings do not match its run.
fn differences(package: &Path, tables: &Tables, settings: &str) -> Vec<String> {
    fs::remove_dir_all(package).ok();
    fs::create_dir_all(package.join("src/bin")).unwrap();
    fs::write(package.join("interlock.toml"), settings).unwrap();
    let mut inputs = cargo(package, &["--version"]);
    for file in ["Cargo.toml", "Cargo.lock", "src/lib.rs", "src/peers.rs"] {
        fs::copy(fixture(file), package.join(file)).unwrap();
        inputs += &read(&fixture(file));
    }
    for (name, examples) in tables {
        let path = package.join(format!("src/bin/{name}.rs"));
        fs::write(path, program(examples)).unwrap();
    }

    let (findings, mut lines) = (findings(package), Vec::new());
    for (name, examples) in tables {
        let outcomes = outcomes(package, &inputs, name, examples);
        assert_eq!(outcomes.lines().count(), examples.len());
        for ((example, outcome), line) in examples.iter().zip(outcomes.lines()).zip(1..) {
            let found = findings.get(&(format!("src/bin/{name}.rs"), line));
            let mut found = found.into_iter().flatten();
            let finding = found.find(|[_, lint]| example.lints.contains(lint));
            let verdict = match (outcome, finding) {
                ("finishes", None) | ("hangs" | "panics", Some(_)) => continue,
                ("finishes", Some([level, lint])) => format!("false {level} {lint}"),
                ("hangs" | "panics", None) => format!("missed, {outcome}"),
                _ => format!("broken, {outcome}"),
            };
            let Example { owners, code, .. } = example;
            lines.push(format!("{verdict} [{}] {code}", owners[0]));
        }
    }
    lines
}

/// Returns a program with one example on each line.
fn program(examples: &[Example]) -> String {
    let mut text = String::from("#![allow(warnings)] use libraries::*; ");
    let mut list = String::new();
    for (idx, example) in examples.iter().enumerate() {
        let (items, body) = (&example.items, example.given.clone() + &example.code);
        let (keyword, entry) = match awaits(&tokens(&body)) {
            true => ("async", format!("Async(|| Box::pin(e{idx}::run()))")),
            false => ("", format!("Sync(e{idx}::run)")),
        };
        let function = format!("pub(super) {keyword} fn run() {{ {body} }}");
        text += &format!("mod e{idx} {{ {items} use super::*; {function} }}\n");
        list += &format!("Example::{entry},\n");
    }
    format!("{text}fn main() {{ start(&[{list}]) }}\n")
}

/// Returns `true` if the code awaits outside its async blocks.
fn awaits(code: &[TokenTree]) -> bool {
    let is = |at: usize, word| matches!(&code[at], TokenTree::Ident(name) if name == word);
    (0..code.len()).any(|at| match &code[at] {
        TokenTree::Group(_) if at > 0 && (is(at - 1, "async") || is(at - 1, "move")) => false,
        TokenTree::Group(group) => awaits(&Vec::from_iter(group.stream())),
        _ => is(at, "await"),
    })
}

/// Returns the level and lint of the findings above `note`, by file and line.
fn findings(package: &Path) -> BTreeMap<(String, u64), Vec<[String; 2]>> {
    let tool = std::env::var_os("INTERLOCK_TOOL");
    let mut command = Command::new(tool.unwrap_or(env!("CARGO_BIN_EXE_cargo-interlock").into()));
    command.args(["interlock", "check", "--no-cache", "--format=json"]);
    command.args(OPTIONAL.split(' '));
    let output = command.current_dir(package).output().unwrap();
    assert!(matches!(output.status.code(), Some(0 | 1)), "{output:?}");

    let mut found = BTreeMap::<_, Vec<_>>::new();
    for line in String::from_utf8(output.stdout).unwrap().lines() {
        let record: Value = serde_json::from_str(line).unwrap();
        let text = |key| record.pointer(key).unwrap().as_str().unwrap().to_owned();
        if record["reason"] == "finding" && record["level"] != "note" {
            let line = record["primary"]["line"].as_u64().unwrap();
            let on_line = found.entry((text("/primary/file"), line)).or_default();
            on_line.push(["/level", "/lint"].map(text));
        }
    }
    found
}

/// Returns one line for each example. Below full scale, an unchanged table is not run again.
fn outcomes(package: &Path, inputs: &str, name: &str, examples: &[Example]) -> String {
    let key = (inputs, program(examples));
    let digest = BuildHasherDefault::<DefaultHasher>::new().hash_one(key);
    let record = scratch(&format!("{name}-{digest:x}.txt"));
    if record.exists() && std::env::var("INTERLOCK_SCALE").as_deref() != Ok("full") {
        return read(&record);
    }

    let build = ["build", "--locked", "--target-dir=../target", "--bin", name];
    cargo(package, &build);
    let text = stdout(Command::new(scratch("target/debug").join(name)).current_dir(package));
    fs::write(record, &text).unwrap();
    text
}

#[test]
fn findings_match_the_runs() {
    let tables = tables::all();
    let differences = differences(&scratch("examples"), &tables, "");
    let n_examples = tables.values().flatten().count();
    assert_excused("limits.txt", &differences, n_examples);
}

#[test]
fn a_wrong_library_model_is_caught() {
    let table = "[parking_lot::Mutex]\ncode: let g = x.lock(); x.«lock/try_lock»();";
    let tables = Tables::from([("twin".to_owned(), tables::expand(table))]);
    assert_eq!(differences(&scratch("twin"), &tables, ""), [""; 0]);

    let swapped = "[[model]]\ncrate = 'parking_lot'\nsource = '''
        #[lock(mutex)] pub struct Mutex<T>; impl<T> Mutex<T> { pub fn new(value: T) -> Self {}
        #[acquire(exclusive, try)] pub fn lock(&self) -> parking_lot::MutexGuard<T> {}
        #[acquire(exclusive)] pub fn try_lock(&self) {} }'''";
    let lines = differences(&scratch("twin"), &tables, swapped);
    let verdicts = Vec::from_iter(lines.iter().filter_map(|line| line.split(' ').next()));
    assert_eq!(verdicts, ["missed,", "false"]);
}
