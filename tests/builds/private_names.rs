//! Tests that no run passes a known bug after a name of `model-runner/docs/private-names.md` has changed. Only the
//! scale `full` renames more than the first entry of each table.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::harness::{Run, Scratch};
use super::overlay_machines::script;

/// A linker that applies the script `rename.sed` to the mangled symbols of each test.
const LINKER: &str = r#"cc "$@" || exit
[[ $* == *-linterlock_scheduler* ]] || exit 0
for word; do [[ $last == -o ]] && out=$word; last=$word; done
nm "$out" | awk '$3 ~ /^_(ZN|R)/ { print $3 }' | sort -u >"$out.old"
sed -Ef "${0%/*}/rename.sed" "$out.old" | paste "$out.old" - | awk '$1 != $2' >"$out.new"
[[ -s $out.new ]] || exit 0
touch "$out.renamed"
objcopy --redefine-syms="$out.new" "$out""#;

/// A test that has the symbols of `alloc::task`, which tokio does not use.
const WAKES: &str = "use std::{sync::Arc, task::{Wake, Waker}};
struct Idle;
impl Wake for Idle { fn wake(self: Arc<Self>) {} }
#[test] fn wakes() { Waker::from(Arc::new(Idle)).wake() }";

const FOUND: &str = "an update is lost";

/// Returns the names in the first column of a section's table.
fn listed(section: &str) -> Vec<&'static str> {
    let page = include_str!("../../model-runner/docs/private-names.md");
    let text = page
        .split("\n## ")
        .find(|text| text.starts_with(section))
        .unwrap();
    let cells = text.lines().filter_map(|line| line.split('|').nth(1));
    let mut names = Vec::from_iter(cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)));
    assert!(names.len() >= 10);
    if !std::env::var("INTERLOCK_SCALE").is_ok_and(|scale| scale == "full") {
        names.truncate(1);
    }
    names
}

/// Copies the fixture `twins`, with its dependencies vendored.
fn vendored_twins(name: &str, config: &str) -> Scratch {
    let scratch = Scratch::new(name).with_fixture("twins");
    let vendor = ["vendor", "--locked", "--respect-source-config"];
    let output = Command::new("cargo")
        .args(vendor)
        .current_dir(&scratch.0)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    scratch.write(
        ".cargo/config.toml",
        [config.as_bytes(), &output.stdout].concat(),
    );
    scratch.write("vendor/tokio/.cargo-checksum.json", {
        let text = std::fs::read(scratch.0.join("vendor/tokio/.cargo-checksum.json")).unwrap();
        let sums: serde_json::Value = serde_json::from_slice(&text).unwrap();
        serde_json::json!({"files": {}, "package": sums["package"]}).to_string()
    });
    scratch
}

/// Calls `check` with each name, while the vendored tokio has another in its place.
fn with_each_renamed(scratch: &Scratch, names: &[&str], check: impl Fn(&str)) {
    let original = scratch.0.join("tokio");
    std::fs::rename(scratch.0.join("vendor/tokio"), &original).unwrap();
    for name in names {
        // Cargo notices a new path, but no edit of a vendored file.
        let copy = format!("vendor/tokio-{name}");
        let mut is_renamed = false;
        for file in files_below(&original) {
            let path = file.strip_prefix(&original).unwrap().to_str().unwrap();
            let text = std::fs::read_to_string(&file).unwrap();
            if path.starts_with("src/") {
                let new = renamed(&text, name);
                is_renamed |= new != text;
                scratch.write(&format!("{copy}/{}", renamed(path, name)), new);
            } else {
                scratch.write(&format!("{copy}/{path}"), text);
            }
        }
        assert!(is_renamed, "tokio has no `{name}`");
        check(name);
        std::fs::remove_dir_all(scratch.0.join(copy)).unwrap();
    }
}

fn renamed(text: &str, name: &str) -> String {
    let mut new = String::new();
    for piece in text.split_inclusive(ends_word) {
        if piece.trim_end_matches(ends_word) == name {
            new.push_str(&piece.replacen(name, &format!("x{name}x"), 1));
        } else {
            new.push_str(piece);
        }
    }
    new
}

fn ends_word(char: char) -> bool {
    !char.is_alphanumeric() && char != '_'
}

fn files_below(folder: &Path) -> Vec<PathBuf> {
    let paths = folder
        .read_dir()
        .into_iter()
        .flatten()
        .map(|entry| entry.unwrap().path());
    paths
        .flat_map(|path| {
            if path.is_dir() {
                files_below(&path)
            } else {
                vec![path]
            }
        })
        .collect()
}

/// Makes the next run link its tests again, with the last letter of `path` changed in both manglings.
fn rename_symbols(scratch: &Scratch, path: &str) {
    let counted = String::from_iter(path.split("::").map(|word| format!("{}{word}", word.len())));
    let dotted = path.replace("::", r"\.\.");
    let rule = |before: &str, name: &str| {
        let (start, last) = name.split_at(name.len() - 1);
        format!("s/({before}{start}){last}/\\1X/g\n")
    };
    scratch.write("rename.sed", rule("", &counted) + &rule("[$.]", &dotted));
    for marker in markers(scratch) {
        std::fs::remove_file(marker).unwrap();
    }
    for file in files_below(&scratch.0.join("target")) {
        if file.extension() == Some("functions".as_ref()) {
            let _ = std::fs::remove_file(file.with_extension(""));
        }
    }
}

/// Returns the files by which the linker says that it has renamed a symbol. Only the build keeps what it writes.
fn markers(scratch: &Scratch) -> Vec<PathBuf> {
    let mut files = files_below(&scratch.0.join("target"));
    files.retain(|file| file.extension() == Some("renamed".as_ref()));
    files
}

fn overlay(scratch: &Scratch) -> Run {
    scratch.run(&[
        "model",
        "run",
        "--overlay",
        "--schedules=100",
        "--target-dir=target",
        "race",
        "twin_with_one_step",
    ])
}

/// Asserts that the race is found, or that the run says why it cannot pass. The twin passes only
/// beside a found race.
fn assert_found_or_refused(name: &str, run: &Run) {
    let all = format!("{}{}", run.out, run.err);
    let is_refused = all.contains("self-test fails");
    let is_found = run.code == 1 && run.out.contains(FOUND);
    report(name, is_found, is_refused);
    assert!(run.code != 0 && (is_found || is_refused), "{name}: {all}");
    assert_eq!(
        run.out.contains("sampled 100"),
        !is_refused,
        "{name}: {all}"
    );
}

#[expect(
    clippy::print_stdout,
    reason = "the figures are shown with --nocapture"
)]
fn report(name: &str, is_found: bool, is_refused: bool) {
    println!("{name}: found {is_found}, refused {is_refused}");
}

#[test]
fn a_renamed_symbol_of_std_or_libtest_hides_no_race() {
    let scratch = vendored_twins("names-std", "target.'cfg(unix)'.linker = './linker'\n");
    script(&scratch, "linker", LINKER);
    scratch.write("tests/wakes.rs", WAKES);

    rename_symbols(&scratch, "test_main_static");
    overlay(&scratch)
        .assert_exit(1, FOUND)
        .assert_exit(1, "sampled 100");

    for name in listed("Symbols of") {
        rename_symbols(&scratch, name);
        let run = overlay(&scratch);
        assert!(!markers(&scratch).is_empty(), "no symbol has `{name}`");
        assert_found_or_refused(name, &run);
        if name == "std::sync" {
            run.assert_exit(1, "no function is recognised as `std::sync::")
                .assert_exit(1, "`std::sync::Mutex::lock`");
        }
    }
}

#[test]
fn the_overlay_passes_nothing_after_a_rename_in_tokio() {
    let scratch = vendored_twins("names-overlay", "");
    with_each_renamed(&scratch, &listed("Names of tokio in the overlay"), |name| {
        let run = overlay(&scratch);
        assert_found_or_refused(name, &run);
        assert!(!run.out.contains("sampled"), "{name}: {}", run.out);
    });
}

#[test]
fn a_rename_in_tokio_hides_no_inversion_silently() {
    let scratch = vendored_twins("names-recorder", "");
    with_each_renamed(
        &scratch,
        &listed("Names of tokio in the recorder"),
        |name| {
            let run = scratch.run(&["test", "--target-dir=target", "inversion"]);
            let all = format!("{}{}", run.out, run.err);
            let is_found = run.code == 1 && all.contains("lock-order-inversion");
            let is_named = all.contains("are not recorded");
            report(name, is_found, is_named);
            assert!(is_found || is_named, "{name}: {all}");

            // The next tokio has the same version, and must not inherit the note.
            for file in files_below(&scratch.0.join("target")) {
                if file
                    .parent()
                    .is_some_and(|folder| folder.ends_with("patched"))
                {
                    std::fs::remove_file(file).unwrap();
                }
            }
        },
    );
}

#[test]
fn an_unchanged_tokio_passes_the_canary_even_with_a_patched_dependency() {
    let scratch = vendored_twins("names-unchanged", "");
    std::fs::rename(
        scratch.0.join("vendor/pin-project-lite"),
        scratch.0.join("fork"),
    )
    .unwrap();
    let manifest = std::fs::read_to_string(scratch.0.join("Cargo.toml")).unwrap();
    scratch.write(
        "Cargo.toml",
        manifest + "[patch.crates-io]\npin-project-lite.path = 'fork'\n",
    );
    scratch
        .run(&["test", "twin_with_one_order"])
        .assert_exit(0, "nothing found");
}
