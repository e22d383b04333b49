//! Reads the scripts of the action and of docs/ci.md, and runs them with bash.

use std::path::Path;
use std::process::Command;

use super::harness::{Run, Scratch, root};

pub(crate) fn read(file: &str) -> String {
    std::fs::read_to_string(root().join(file)).unwrap()
}

pub(crate) fn recipe(heading: &str) -> String {
    read("docs/ci.md")
        .split("\n## ")
        .find(|section| section.starts_with(heading))
        .unwrap()
        .to_owned()
}

/// Returns the rest of the line after the first `key`, without quotes.
pub(crate) fn value<'a>(text: &'a str, key: &str) -> &'a str {
    let (_, rest) = text
        .split_once(key)
        .unwrap_or_else(|| panic!("no {key:?} in:\n{text}"));
    rest.lines().next().unwrap().trim_matches([' ', '\'', '"'])
}

pub(crate) fn command(recipe: &str) -> String {
    format!("cargo-interlock {}", value(recipe, "cargo-interlock "))
}

/// Returns the script of a step of the GitHub action, preceded by assignments of `inputs` to that
/// step's variables. An input is named by the end of its expression.
pub(crate) fn step(name: &str, inputs: &[(&str, &str)]) -> String {
    let text = read("action.yml");
    let mut steps = text.split("\n    - name: ");
    let step = steps.find(|own| own.starts_with(name)).unwrap();
    let (head, script) = step.split_once("run: |\n").unwrap();
    let bindings = inputs.iter().map(|(name, input)| {
        let binding = format!(".{name} }}}}");
        let (variable, _) = head
            .lines()
            .find_map(|line| line.strip_suffix(&binding)?.split_once(':'))
            .unwrap();
        format!("export {variable}='{input}'\n")
    });
    bindings.collect::<String>() + script
}

pub(crate) fn bash(scratch: &Scratch, script: &str) -> Run {
    let tool = Path::new(env!("CARGO_BIN_EXE_cargo-interlock"));
    std::fs::create_dir_all(scratch.0.join("target")).unwrap();
    let output = Command::new("bash")
        .args([
            "-eo",
            "pipefail",
            "-c",
            &format!("cargo-interlock() {{ \"$TOOL\" \"$@\"; }}\n{script}"),
        ])
        .env("TOOL", tool)
        .env("GITHUB_ACTION_PATH", root())
        .env("RUNNER_TEMP", scratch.0.join("target"))
        .env(
            "INTERLOCK_SCHEDULER_DIR",
            Path::new(env!("CARGO_TARGET_TMPDIR")).join("scheduler"),
        )
        .env("NO_COLOR", "1")
        .current_dir(&scratch.0)
        .output()
        .unwrap();
    Run {
        code: output.status.code().unwrap(),
        out: String::from_utf8(output.stdout).unwrap(),
        err: String::from_utf8(output.stderr).unwrap(),
    }
}
