//! Follows the pages of the guide as a reader does, and compares the output with theirs.
//!
//! A `rust` block is appended to `src/lib.rs`, a `diff` block edits that file, and the commands of a
//! `console` block run. Other blocks are only shown. In output, a line `..` stands for any lines, and
//! `..` at the end of a line for its rest. A command that is shown without output must succeed.

use super::harness::{Scratch, root};
use super::support::recipe::{bash, read};

/// The reader's shell: the tool is installed, and git knows an author.
const PROFILE: &str = r#"
cargo() { if [[ $1 == interlock ]]; then cargo-interlock "$@"; else command cargo "$@"; fi; }
export COLUMNS=100 GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
export GIT_{AUTHOR,COMMITTER}_{NAME=test,EMAIL=test@example.com}
unset CI INTERLOCK_SCALE CARGO_TARGET_DIR RUST_BACKTRACE
exec 2>&1
"#;

/// A reader's progress through a page.
struct Reader {
    scratch: Scratch,
    folder: String,
    source: String,
    exit_code: Option<i32>,
}

impl Reader {
    fn follow(page: &str) -> Reader {
        let mut reader = Reader {
            scratch: Scratch::new(&page.replace('/', "-")),
            folder: ".".to_owned(),
            source: String::new(),
            exit_code: None,
        };
        for (language, block) in blocks(&read(page)) {
            match language {
                "rust" => reader.save(reader.source.clone() + block),
                "diff" => reader.save(edited(&reader.source, block)),
                "console" => commands(block).for_each(|(line, shown)| reader.enter(line, shown)),
                _ => {}
            }
        }
        assert!(reader.exit_code.is_some(), "{page} has no command");
        reader
    }

    fn save(&mut self, source: String) {
        self.scratch
            .write(&format!("{}/src/lib.rs", self.folder), &source);
        self.source = source;
    }

    fn enter(&mut self, line: &str, shown: &str) {
        let line = if line == "echo $?" {
            format!("echo {}", self.exit_code.unwrap())
        } else {
            line.to_owned()
        };

        let (checkout, folder) = (root().display(), &self.folder);
        let script = format!("{PROFILE}CHECKOUT='{checkout}'\ncd {folder}\n{line}");
        let run = bash(&self.scratch, &script);
        if shown.is_empty() {
            run.assert_exit(0, "");
        } else {
            assert!(
                shows(shown, &run.out),
                "$ {line}\n{}\nbut the page has:\n{shown}",
                run.out
            );
        }

        if let Some((_, folder)) = line.split_once("&& cd ") {
            folder.clone_into(&mut self.folder);
        }
        self.exit_code = Some(run.code);
    }
}

/// Returns the language and the text of each code block.
fn blocks(page: &str) -> impl Iterator<Item = (&str, &str)> {
    let blocks = page.split("```").skip(1).step_by(2);
    blocks.map(|block| block.split_once('\n').unwrap())
}

/// Returns each command of a block with its output.
fn commands(block: &str) -> impl Iterator<Item = (&str, &str)> {
    let commands = block.strip_prefix("$ ").unwrap().split("\n$ ");
    commands.map(|command| command.split_once('\n').unwrap_or((command, "")))
}

fn edited(source: &str, diff: &str) -> String {
    let without = |sign: char| -> String {
        let lines = diff.lines().filter(|line| !line.starts_with(sign));
        lines
            .flat_map(|line| [line.get(1..).unwrap_or(""), "\n"])
            .collect()
    };
    assert_eq!(source.matches(&without('+')).count(), 1, "{diff}");
    source.replace(&without('+'), &without('-'))
}

/// The pages leave out the line of progress that says how long the analysis took.
fn shows(shown: &str, output: &str) -> bool {
    let output = output.trim_end().lines().map(str::trim_end);
    let output: Vec<_> = output
        .filter(|line| !line.starts_with("analysed "))
        .collect();
    lines_match(&shown.lines().collect::<Vec<_>>(), &output)
}

fn lines_match(shown: &[&str], output: &[&str]) -> bool {
    match (shown, output) {
        (["..", rest @ ..], _) => (0..=output.len()).any(|idx| lines_match(rest, &output[idx..])),
        ([line, rest @ ..], [printed, later @ ..]) => {
            let start = line.strip_suffix("..");
            start.map_or(line == printed, |start| printed.starts_with(start))
                && lines_match(rest, later)
        }
        _ => shown.is_empty() && output.is_empty(),
    }
}

#[test]
fn a_deadlock_is_found_and_drawn() {
    let picture = "docs/guide/locks.svg";
    let drawn = Reader::follow("docs/first-check.md")
        .scratch
        .read("shop/locks.svg");
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(root().join(picture), &drawn).unwrap();
    }
    assert_eq!(
        drawn,
        read(picture),
        "run INTERLOCK_BLESS=1 cargo test --test builds guide"
    );
}

#[test]
fn an_old_project_adopts_the_tool() {
    Reader::follow("docs/guide/adopt.md");
}

#[test]
fn every_task_is_awaited() {
    Reader::follow("docs/guide/task-handles.md");
}

#[test]
fn a_flaky_test_is_explained() {
    Reader::follow("docs/guide/flaky-test.md");
}

#[test]
fn a_store_is_tested_on_a_failing_disk() {
    Reader::follow("docs/guide/failing-disk.md");
}

#[test]
fn a_fix_is_audited() {
    Reader::follow("docs/audit-a-fix.md");
}

#[test]
fn a_job_is_tried_before_it_is_pushed() {
    Reader::follow("docs/ci.md");
}

#[test]
fn a_hung_server_is_explained() {
    Reader::follow("docs/guide/hung-server.md");
}

#[test]
fn a_silent_lint_is_turned_on() {
    Reader::follow("docs/guide/problems.md");
}

#[test]
fn the_readme_quotes_the_guide() {
    let pages = ["first-check", "guide/flaky-test", "audit-a-fix"];
    let guide = pages.map(|page| read(&format!("docs/{page}.md"))).concat();
    for (_, quote) in blocks(&read("README.md")).filter(|(language, _)| *language == "console") {
        let quote = format!("..\n{quote}..");
        assert!(
            blocks(&guide).any(|(_, block)| shows(&quote, block)),
            "{quote}"
        );
    }
}

#[test]
fn output_that_differs_is_caught() {
    let output = "one\ntwo\nthree\n";
    assert!(shows("one\n..\nth..\n", output));
    for shown in [
        "one\nthree",
        "one\ntwo",
        "two\n..",
        "..\nth",
        "..\ntwo\n..\none\n..",
    ] {
        assert!(!shows(shown, output), "{shown}");
    }
}
