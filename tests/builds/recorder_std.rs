//! Compares the recorder's `std` with that of the toolchain on the `PATH`, for each installed target.
//!
//! Rustdoc documents one crate of re-exports twice, once with each `std`. Its pages are read, because
//! its JSON is unstable and does not inline another crate's items.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use super::harness::{Scratch, root};

/// The modules that the recorder replaces, and the one with the systems' traits for their types.
const EXPORTS: &str = "#[doc(inline)] pub use std::{fs, os, sync, thread};";

/// `std` lets a `OnceLock` outlive what its value borrows, by an unstable attribute on its `Drop`.
/// The recorder can allow that only by having no `Drop`. `Share` is an unstable trait, which these pages do not say.
const LEFT_OUT: [&str; 3] = [
    "sync/mpsc/struct.Sender.html: impl Share for Sender<T> {}",
    "sync/mpsc/struct.SyncSender.html: impl Share for SyncSender<T> {}",
    "sync/struct.OnceLock.html: impl Drop for OnceLock<T> {}",
];

#[test]
fn the_recorder_has_every_stable_item_of_std() {
    let scratch = Scratch::new("recorder-std");
    scratch.write("exports.rs", EXPORTS);
    let targets = installed_targets();
    assert_ne!(targets, [""; 0]);

    for target in targets {
        let run = |program: &str, flags: &[&str]| {
            let mut command = Command::new(program);
            command.args(["--edition=2021", "--cap-lints=allow", "--target", &target]);
            output_of(command.args(flags).current_dir(&scratch.0));
        };
        let source = root().join("recorder/src/lib.rs");
        run(
            "rustc",
            &[
                "--crate-type=rlib",
                "-o",
                "librecorder.rlib",
                source.to_str().unwrap(),
            ],
        );
        let [real, recorded] = [&[][..], &["--extern=std=librecorder.rlib"]].map(|flags| {
            run("rustdoc", &[&["exports.rs"], flags].concat());
            let items = items_below(&scratch.0.join("doc/exports"), "");
            std::fs::remove_dir_all(scratch.0.join("doc")).unwrap();
            items
        });

        for known in [
            "sync/struct.Mutex.html: pub const fn new(T) -> Mutex<T> {}",
            "sync/struct.Condvar.html: impl Sync for Condvar {}",
            "thread/fn.sleep.html: pub fn sleep(Duration) {}",
        ] {
            assert!(real.contains(known), "the pages were misread: no `{known}`");
        }
        let missing = Vec::from_iter(real.difference(&recorded));
        let others = Vec::from_iter(recorded.difference(&real));
        assert!(
            missing == LEFT_OUT,
            "for {target}, the recorder lacks {missing:#?}\nand has {others:#?}"
        );
    }
}

/// The recorder is outside the workspace, so `cargo test` does not run these.
#[test]
fn the_recorders_unit_tests_pass() {
    let scratch = Scratch::new("recorder-units");
    let (source, program) = (root().join("recorder/src/lib.rs"), scratch.0.join("units"));
    output_of(
        Command::new("rustc")
            .args(["--edition=2021", "--test", "-o"])
            .args([&program, &source]),
    );
    assert!(output_of(&mut Command::new(program)).contains("... ok"));
}

fn installed_targets() -> Vec<String> {
    let sysroot = output_of(Command::new("rustc").arg("--print=sysroot"));
    let entries = Path::new(sysroot.trim())
        .join("lib/rustlib")
        .read_dir()
        .unwrap();
    entries
        .map(Result::unwrap)
        .filter(|entry| entry.path().join("lib").is_dir())
        .map(|entry| entry.file_name().into_string().unwrap())
        .filter(|name| {
            ["-linux-", "-windows-", "-darwin"]
                .iter()
                .any(|own| name.contains(own))
        })
        .collect()
}

fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let [out, err] = [output.stdout, output.stderr].map(|own| String::from_utf8(own).unwrap());
    assert!(output.status.success(), "{out}{err}");
    out
}

/// Returns a line for each stable item, method and implementation of a module and its submodules.
fn items_below(pages: &Path, module: &str) -> BTreeSet<String> {
    let mut items = BTreeSet::new();
    for entry in pages.join(module).read_dir().unwrap() {
        let name = format!("{module}{}", entry.unwrap().file_name().display());
        if pages.join(&name).is_dir() {
            items.extend(items_below(pages, &format!("{name}/")));
        } else {
            let page = std::fs::read_to_string(pages.join(&name)).unwrap();
            items.extend(items_of(&page).iter().map(|own| format!("{name}: {own}")));
        }
    }
    items
}

fn items_of(page: &str) -> Vec<String> {
    // The rest of a page follows from the other pages.
    let ends = ["<h2 id=\"blanket-implementations", "<h2 id=\"implementors"];
    let page = &page[..ends
        .iter()
        .find_map(|end| page.find(end))
        .unwrap_or(page.len())];
    let (mut items, mut impl_bounds) = (Vec::new(), BTreeSet::new());
    for section in page.split("<section id=\"").skip(1) {
        let is_stable = !section.contains("class=\"stab unstable\"");
        let declaration = between(section, "item-decl\">", "</pre>");
        if declaration.is_some() && !is_stable {
            break;
        }
        let Some(code) = declaration.or(between(section, "code-header\">", "</h")) else {
            continue;
        };

        let (head, mut bounds) = signature(&with_unnamed_lifetimes(&text_of(code)));
        if head.starts_with("impl !") {
            bounds.clear();
        }
        if head.starts_with("impl ") {
            impl_bounds.clone_from(&bounds);
        }
        bounds.extend(impl_bounds.iter().cloned());
        // Methods may be grouped in other blocks, and those of a trait come with its implementation.
        let is_implied =
            head.starts_with("fn ") || (head.starts_with("impl ") && !head.contains(" for "));
        if is_stable && !is_implied {
            items.push(format!("{head} {bounds:?}"));
        }
    }
    items
}

/// Splits a declaration into its head and its single bounds. The head lacks what a caller cannot see.
fn signature(code: &str) -> (String, BTreeSet<String>) {
    let code = code
        .replace("(/* private fields */)", "")
        .replace("{ /* private fields */ }", "");
    let (head, clause) = code.split_once("where\n").unwrap_or((&code, ""));
    let predicates = clause
        .lines()
        .filter_map(|line| line.trim_matches([' ', ',', ';']).split_once(": "));
    let bounds =
        predicates.flat_map(|(ty, all)| all.split(" + ").map(move |own| format!("{ty}: {own}")));

    let head = head.replace('(', "( ");
    let words = head.split_whitespace().filter(|word| !word.ends_with(':'));
    let head = Vec::from_iter(words)
        .join(" ")
        .replace("( ", "(")
        .replace(", )", ")");
    // Rustdoc adds the type's defaults to the parameters of some implementations.
    let head = match head.replace("->", "→").strip_prefix("impl<") {
        Some(rest) => format!("impl {}", rest.split_once("> ").unwrap().1),
        None => head.trim_end_matches(';').to_owned(),
    };
    (head, bounds.collect())
}

fn with_unnamed_lifetimes(code: &str) -> String {
    let mut parts = code.split('\'');
    let start = parts.next().unwrap().to_owned();
    parts.fold(start, |code, part| match part.starts_with("static") {
        true => code + "'" + part,
        false => {
            code + "'_" + part.trim_start_matches(|own: char| own.is_alphanumeric() || own == '_')
        }
    })
}

fn text_of(html: &str) -> String {
    let parts = html
        .split('<')
        .map(|part| part.split_once('>').map_or(part, |own| own.1));
    String::from_iter(parts)
        .replace("&lt;", "<")
        .replace("&gt;", ">")
        .replace("&amp;", "&")
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    Some(text.split_once(start)?.1.split_once(end)?.0)
}
