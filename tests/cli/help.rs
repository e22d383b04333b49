//! Tests that `-h` is short and true, and that `--help` and the reference have the rest.

use super::harness::{interlock_in, root};

const TAUGHT: [&str; 7] = ["check", "test", "audit", "ci", "explain", "graph", "init"];

fn help(line: &str) -> String {
    let run = interlock_in(root(), &Vec::from_iter(line.split_whitespace()));
    run.assert_exit(0, "Usage: ");
    run.out
}

/// Returns the number of rows that a text takes on a terminal with 80 columns.
fn n_rows(text: &str) -> usize {
    text.lines()
        .map(|line| line.chars().count().div_ceil(80).max(1))
        .sum()
}

/// Returns the commands in the lists of a top-level page.
fn commands(page: &str) -> Vec<&str> {
    let entries = page
        .lines()
        .filter_map(|line| line.strip_prefix("  ")?.split_once("  "));
    entries
        .map(|(name, _)| name)
        .filter(|name| name.starts_with(char::is_alphabetic))
        .collect()
}

fn flags(page: &str) -> Vec<&str> {
    let words = page.split(|sign: char| sign != '-' && !sign.is_alphabetic());
    words.filter(|word| word.starts_with('-')).collect()
}

#[test]
fn short_help_fits_one_screen() {
    for command in TAUGHT.into_iter().chain(["", "test --explore"]) {
        let page = help(&format!("{command} -h"));
        assert!(n_rows(&page) <= 40, "{page}");
    }
    assert!(n_rows(&help("check --help")) > 40);
    assert_eq!(n_rows(&"x".repeat(81)), 2);
}

#[test]
fn short_help_teaches_seven_commands_and_the_reference_has_all() {
    assert_eq!(commands(&help("-h")), TAUGHT);
    let long = help("--help");
    assert_eq!(commands(&long)[..TAUGHT.len()], TAUGHT);
    let reference = std::fs::read_to_string(root().join("docs/commands.md")).unwrap();
    for command in commands(&long) {
        assert!(
            reference.contains(&format!("| [`{command}`](")),
            "{command}"
        );
    }
}

#[test]
fn short_help_names_only_options_that_exist() {
    for command in TAUGHT {
        let long = help(&format!("{command} --help"));
        for line in help(&format!("{command} -h")).lines() {
            if let Some(example) = line.strip_prefix("  cargo interlock ") {
                help(&format!("{example} --help"));
            } else {
                assert!(
                    flags(line).iter().all(|flag| flags(&long).contains(flag)),
                    "{line}"
                );
            }
        }
    }
}
