//! Tests how `cargo interlock model` reports failures: the output matches the tutorial in
//! `docs/models.md`, locks are named with their lints, and long step tables are truncated.

use std::path::Path;

use crate::harness::Scratch;
use crate::model_command::{Run, lines, model, scratch};
use serde_json::Value;

const FAULTS: [&str; 3] = [
    "--manifest-path",
    "fixtures/model-faults/Cargo.toml",
    "--quiet",
];
const FIRST: [&str; 3] = [
    "--manifest-path",
    "fixtures/first-model/Cargo.toml",
    "--quiet",
];

fn text(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

// ---- long executions ----

fn long(format: &str, options: &[&str]) -> Run {
    let test = [
        "run",
        "--test",
        "faults",
        "--features",
        "model-shuttle",
        "fails_after_many_steps",
    ];
    model(
        &[
            &test,
            FAULTS.as_slice(),
            &["--offline", "--message-format", format],
            options,
        ]
        .concat(),
    )
}

#[test]
fn a_table_of_many_steps_has_an_end_and_says_what_is_left_out() {
    for format in ["human", "markdown", "junit"] {
        let run = long(format, &[]);
        assert_eq!(run.code, 1, "{}{}", run.out, run.err);
        assert!(
            run.out.lines().count() < 120,
            "{format}: {} lines",
            run.out.lines().count()
        );
        let extent = match format {
            "junit" => "60 of 30000 steps",
            _ => "16 of 30000 steps",
        };
        for part in ["queue.rs:57", extent] {
            assert!(run.out.contains(part), "{format}: {part}: {}", run.out);
        }
    }

    let human = long("human", &["--verbose"]).out;
    for part in [
        "STUCK",
        "29938 steps left out",
        "60 of 30000 steps (20000 in set-up or clean-up)",
    ] {
        assert!(human.contains(part), "{part}: {human}");
    }
    let rows: Vec<&str> = human.lines().map(str::trim_start).collect();
    let row = |number: &str| {
        rows.iter()
            .any(|row| row.starts_with(&format!("{number}  ")))
    };
    // The step that took the contended lock is shown, although it is early and was not explored.
    assert!(
        row("3") && row("29990") && row("30000") && !row("20000"),
        "{human}"
    );
}

#[test]
fn all_of_many_steps_are_in_a_file_and_results_keep_those_that_matter() {
    let run = long("json", &[]);
    let lines = lines(&run.out);
    let failure = &lines.iter().find(|line| line["reason"] == "model").unwrap()["failure"];
    assert_eq!(
        (&failure["steps_total"], &failure["steps_quiet"]),
        (&30_000.into(), &20_000.into())
    );
    let steps = failure["steps"].as_array().unwrap();
    assert_eq!(
        (steps.len(), &steps[0]["step"], &steps[1]["step"]),
        (2_000, &3.into(), &28_002.into())
    );
    assert!(run.out.len() < 1_000_000, "{} bytes", run.out.len());
    let file = failure["steps_file"].as_str().unwrap();
    assert!(
        file.ends_with("interlock/replay/fails_after_many_steps.steps.txt"),
        "{file}"
    );
    let table = std::fs::read_to_string(file).unwrap();
    assert_eq!(table.lines().count(), 30_003);
}

// ---- the introductory model ----

/// Returns the text between `after` and the end of its fenced code block.
fn block<'a>(page: &'a str, after: &str) -> &'a str {
    page.split_once(after)
        .and_then(|(_, rest)| rest.split_once("\n```"))
        .map(|(block, _)| block)
        .unwrap()
}

/// Removes the parts of the output that vary between machines or source changes: times, and the
/// digests in replay tokens.
fn comparable(text: &str) -> String {
    let line = |line: &str| match line.split_once("replay: ") {
        Some((start, token)) => format!(
            "{start}replay: {}",
            token.split("::").next().unwrap_or_default()
        ),
        None => line
            .split_whitespace()
            .filter(|word| *word != "s" && !is_seconds(word))
            .collect::<Vec<_>>()
            .join(" "),
    };
    text.trim().lines().map(line).collect::<Vec<_>>().join("\n")
}

fn is_seconds(word: &str) -> bool {
    word.split_once('.')
        .is_some_and(|(whole, part)| [whole, part].iter().all(|text| text.parse::<u32>().is_ok()))
}

#[test]
fn the_page_shows_what_the_first_model_shows() {
    let page = text("docs/models.md");
    let run = model(&[&["run"], FIRST.as_slice()].concat());
    assert_eq!(run.code, 1, "{}{}", run.out, run.err);
    let shown = block(&page, "```console\n$ cargo interlock model run\n");
    assert_eq!(comparable(&run.out), comparable(shown), "{}", run.out);

    for file in ["src/lib.rs", "tests/models.rs"] {
        let whole = text(&format!("fixtures/first-model/{file}"));
        assert!(page.contains(&format!("```rust\n{whole}```")), "{file}");
    }

    let token = run
        .out
        .split("model replay '")
        .nth(1)
        .and_then(|rest| rest.split('\'').next())
        .unwrap();
    let again = model(&[&["replay", token], FIRST.as_slice()].concat());
    assert_eq!(again.code, 1, "{}{}", again.out, again.err);
    assert!(again.out.contains("STUCK"), "{}", again.out);
}

#[test]
fn a_failure_names_its_locks_and_its_lints() {
    let run = model(&[&["run", "--message-format", "json"], FIRST.as_slice()].concat());
    let lines = lines(&run.out);
    let failure = &lines.iter().find(|line| line["reason"] == "model").unwrap()["failure"];
    assert_eq!(
        failure["classes"],
        serde_json::json!(["bank::Account::balance"])
    );
    let steps = failure["steps"].as_array().unwrap();
    assert!(
        steps
            .iter()
            .all(|step| step["class"] == "bank::Account::balance"),
        "{steps:?}"
    );
    assert_eq!(failure["lints"][0]["id"], "lock-order-inversion");
    assert_eq!(
        failure["lints"][0]["because"],
        "back and main wait for each other"
    );
}

// ---- workspace suites ----

/// Copies the `first-model` fixture to its own workspace with the given settings.
fn bank(name: &str, settings: &str) -> Scratch {
    let copy = Scratch::lasting(name).with_fixture("first-model");
    // Cargo confuses root packages of the same name in two workspaces that share a target directory.
    let renamed = |file| {
        copy.read(file)
            .replace("name = \"bank\"", &format!("name = \"bank-{name}\""))
    };
    copy.write(
        "Cargo.toml",
        renamed("Cargo.toml") + "\n[lib]\nname = \"bank\"\n",
    )
    .write("Cargo.lock", renamed("Cargo.lock"))
    .write("interlock.toml", settings);
    copy
}

fn manifest_of(package: &Scratch) -> String {
    package.0.join("Cargo.toml").display().to_string()
}

fn run_bank(manifest: &str) -> (Run, Vec<Value>) {
    let run = model(&[
        "run",
        "--quiet",
        "--manifest-path",
        manifest,
        "--message-format",
        "json",
    ]);
    let lines = lines(&run.out);
    (run, lines)
}

#[cfg(all(target_os = "linux", target_env = "gnu"))]
#[test]
fn a_model_ends_when_its_command_is_killed() {
    use crate::processes::{descendants, is_alive, wait_until};

    let bank = bank("orphan", "");
    let manifest = manifest_of(&bank);
    let file = Path::new(&manifest).with_file_name("tests/models.rs");
    let started = Path::new(&manifest).with_file_name("started");
    let body = format!(
        "fn body() {{ std::fs::write({started:?}, []).unwrap(); \
         std::thread::sleep(std::time::Duration::from_secs(900));"
    );
    let model = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, model.replace("fn body() {", &body)).unwrap();

    let mut command = crate::harness::command()
        .args(["model", "run", "--quiet", "--manifest-path", &manifest])
        .env("RUSTFLAGS", "-Copt-level=0")
        .env("CARGO_TARGET_DIR", scratch("target"))
        .stdout(std::process::Stdio::null())
        .stderr(std::process::Stdio::null())
        .spawn()
        .unwrap();
    wait_until(|| started.exists());
    let searches = descendants(command.id());
    assert!(!searches.is_empty());
    command.kill().unwrap();
    command.wait().unwrap();
    wait_until(|| !searches.iter().any(|process| is_alive(*process)));
}

/// Commits the working tree's libraries to a repository of their own, and returns its URL and the
/// commit. Both stay the same while the libraries do, so cargo keeps its checkout and its build.
fn published_libraries() -> (String, String) {
    let repository = scratch("libraries.git").display().to_string();
    let scratch = Scratch::new("libraries");
    scratch.git(&["init", "-q", "--bare", &repository]);
    let of_tree = [
        "-C",
        env!("CARGO_MANIFEST_DIR"),
        "--git-dir",
        &repository,
        "--work-tree=.",
    ];
    let git = |arguments: &[&str]| scratch.git(&[&of_tree, arguments].concat());
    git(&["add", "-A", "Cargo.toml", "sync", "loom-models"]);
    if !git(&["diff", "--cached", "--name-only"]).is_empty() {
        git(&["commit", "-q", "-m", "libraries"]);
    }
    (format!("file://{repository}"), git(&["rev-parse", "HEAD"]))
}

#[test]
fn the_page_can_be_followed_to_its_end_with_git_dependencies() {
    let (page, (url, commit)) = (text("docs/models.md"), published_libraries());
    let bank = bank("fixed", "");
    let manifest = manifest_of(&bank);
    let edit = |file: &str, change: &dyn Fn(String) -> String| {
        let file = Path::new(&manifest).with_file_name(file);
        std::fs::write(&file, change(std::fs::read_to_string(&file).unwrap())).unwrap();
    };
    let tables = block(&page, "```toml\n");
    let tables = tables
        .replace("URL", &url)
        .replace("[dev-dependencies]", "");
    edit("Cargo.toml", &|mut text| {
        text.replace_range(
            text.find("[features]").unwrap()..text.find("\n[lib]").unwrap(),
            &tables,
        );
        text
    });
    // With a complete lock file, cargo does not ask the registry.
    edit("Cargo.lock", &|text| {
        let name = "name = \"interlock-";
        text.replace(name, &format!("source = \"git+{url}#{commit}\"\n{name}"))
    });
    edit("src/lib.rs", &|text| {
        let kept = text.split_inclusive("pub fn transfer").next().unwrap();
        kept.to_owned() + block(&page, "```rust\npub fn transfer")
    });
    edit("tests/models.rs", &|text| {
        let fields = block(&page, "```rust\npinned");
        text.replace("search:", &format!("pinned{fields} search:"))
    });

    let (run, lines) = run_bank(&manifest);
    assert!(run.out.contains("given-order"), "{}{}", run.out, run.err);
    assert_eq!(run.code, 0, "{}{}", run.out, run.err);
    let line = lines.iter().find(|line| line["reason"] == "model").unwrap();
    assert_eq!(line["verdict"]["kind"], "complete", "{line}");
    let said = format!(
        "the same model is `ok (complete)` after {} executions",
        line["executions"]
    );
    assert!(page.contains(&said), "{said}");
}

#[test]
fn a_suite_of_the_settings_is_run_as_it_says() {
    let suite = |more: &str| {
        format!("[[model-suite]]\npackage = \"bank-suite\"\nfeatures = [\"model-shuttle\"]\n{more}")
    };

    let (run, lines) = run_bank(&manifest_of(&bank(
        "suite",
        &suite("test = [\"models\"]\n"),
    )));
    assert_eq!(run.code, 1, "{}{}", run.out, run.err);
    let models: Vec<&Value> = lines
        .iter()
        .filter(|line| line["reason"] == "model")
        .collect();
    assert_eq!(
        (models.len(), &models[0]["name"], &models[0]["kind"]),
        (1, &"opposite_transfers".into(), &"interlock".into())
    );

    // Run as a plain test, the model reports only pass or fail, and it fails.
    let (run, lines) = run_bank(&manifest_of(&bank(
        "suite",
        &suite("test = [\"models\"]\nown-tests = true\n"),
    )));
    assert_eq!(run.code, 1, "{}{}", run.out, run.err);
    let own = lines
        .iter()
        .find(|line| line["kind"] == "own-test")
        .unwrap();
    assert_eq!(own["verdict"]["kind"], "failed");

    let (run, _) = run_bank(&manifest_of(&bank(
        "suite",
        &suite("test = [\"no-such-target\"]\n"),
    )));
    assert_eq!(run.code, 101, "{}{}", run.out, run.err);
}
