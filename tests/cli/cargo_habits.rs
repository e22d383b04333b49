//! Tests the flags and settings that users know from cargo, and the layout of `--help`.

use crate::harness::{Run, Scratch, TWICE, findings, interlock_with};

fn run(scratch: &Scratch, line: &str) -> Run {
    scratch.run(&Vec::from_iter(line.split_whitespace()))
}

/// Returns a function with a finding that `found` reports as `letter`.
fn bug(letter: char, cfg: &str) -> String {
    format!(
        "#[cfg(all({cfg}))] {}",
        TWICE.replace("twice", &format!("bug_{letter}"))
    )
}

fn found(scratch: &Scratch, flags: &str) -> String {
    let run = run(scratch, &format!("--format json {flags}"));
    assert!(run.code < 2, "{}", run.err);
    let text = serde_json::to_string(&findings(&run)).unwrap();
    ('a'..='z')
        .filter(|letter| text.contains(&format!("bug_{letter}")))
        .collect()
}

#[test]
fn flags_select_targets() {
    let scratch = Scratch::new("target-flags");
    scratch.package(&(bug('a', "") + &bug('b', "test")));
    for (letter, folder) in ('c'..).zip(["src/bin", "src/bin", "tests", "examples", "benches"]) {
        scratch.write(&format!("{folder}/x-{letter}.rs"), bug(letter, ""));
    }
    for (flags, expected) in [
        ("-j 1 --frozen", "acd"),
        ("--lib", "a"),
        ("--bins -j -1", "acd"),
        ("--bin x-d", "ad"),
        ("--tests", "abcde"),
        ("--examples", "af"),
        ("--bench x* --test x-e", "abeg"),
        ("--lib --all-targets", "abcdefg"),
    ] {
        assert_eq!(found(&scratch, flags), expected, "{flags}");
    }
    run(&scratch, "--bin y").assert_exit(2, "`--bin=y` matches no target");
    run(&scratch, "-j 0").assert_exit(2, "other than 0");
    run(&scratch, "-vv").assert_exit(1, "x-c.rs of `sample`");
    run(&scratch, "--lib --frozen --also-check").assert_exit(101, "lock file");
    run(&scratch, "--lib --also-check").assert_exit(1, "Finished");
}

#[test]
fn the_platform_and_the_profile_set_cfgs() {
    let scratch = Scratch::new("platform-flags");
    let cfgs = [
        "unix",
        "windows",
        "debug_assertions",
        "panic = \"abort\"",
        "flagged",
        "scripted",
    ];
    scratch.package(&String::from_iter(
        ('a'..).zip(cfgs).map(|(letter, cfg)| bug(letter, cfg)),
    ));
    scratch.write(
        ".cargo/config.toml",
        "[target.i686-pc-windows-msvc]\nrustflags = ['--cfg=flagged']",
    );
    scratch.write("build.rs", r#"fn main() {
        if std::env::var("TARGET").unwrap() == "wasm32-unknown-unknown" && !cfg!(target_arch = "wasm32") {
            println!("cargo:rustc-cfg=scripted");
        }
    }"#);
    assert_eq!(found(&scratch, "--target i686-pc-windows-msvc"), "bce");
    assert_eq!(found(&scratch, "--target wasm32-unknown-unknown"), "cdf");
    let release = "--release --target aarch64-apple-darwin";
    assert_eq!(found(&scratch, release), "a");
    scratch.write(
        ".cargo/config.toml",
        "[profile.release]\ndebug-assertions = true\npanic = 'abort'",
    );
    assert_eq!(found(&scratch, release), "acd");
    scratch.commit();
    assert_eq!(found(&scratch, &format!("{release} --since HEAD")), "");

    run(&scratch, "--target nonesuch").assert_exit(2, "target-list");
    run(&scratch, "prove --target wasm32-unknown-unknown").assert_exit(2, "no --target");
    for flags in ["", "--own-tests", "--overlay --stand-ins"] {
        run(
            &scratch,
            &format!("model run {flags} --target aarch64-unknown-linux-gnu"),
        )
        .assert_exit(2, "--target");
    }
}

#[test]
fn a_profile_inherits_its_settings() {
    let scratch = Scratch::new("named-profiles");
    scratch
        .package(&(bug('a', "debug_assertions") + &bug('b', "panic = \"abort\"") + &bug('c', "")));
    scratch.write(
        ".cargo/config.toml",
        "[profile]
        ship = { inherits = 'bench', panic = 'abort' }
        checked = { inherits = 'ship', package.sample.debug-assertions = true }
        below = { inherits = 'checked', debug-assertions = false, panic = 'unwind' }
        round.inherits = 'round'",
    );
    for (profile, expected) in [
        ("test", "ac"),
        ("bench", "c"),
        ("ship", "bc"),
        ("checked", "abc"),
        ("below", "ac"),
    ] {
        assert_eq!(
            found(&scratch, &format!("--profile {profile}")),
            expected,
            "{profile}"
        );
    }
    run(&scratch, "--profile ship --also-check").assert_exit(1, "`ship` profile");
    run(&scratch, "--profile round").assert_exit(101, "inherits from itself");
    for command in ["check", "test", "prove", "model list", "audit new"] {
        run(&scratch, &format!("{command} --profile x")).assert_exit(101, "`x` is not defined");
        run(&scratch, &format!("{command} --profile ship -r")).assert_exit(2, "--release");
    }
}

#[test]
fn a_package_is_selected_by_pattern_or_version() {
    let scratch = Scratch::new("package-specs");
    scratch.write(
        "Cargo.toml",
        "[workspace]\nmembers = ['one', 'other', 'third']",
    );
    for (letter, name) in ('a'..).zip(["one", "other", "third"]) {
        let manifest = format!("[package]\nname = '{name}'\nversion = '1.2.3'\nedition = '2021'");
        scratch.write(&format!("{name}/Cargo.toml"), manifest);
        scratch.write(
            &format!("{name}/src/lib.rs"),
            bug(letter, "") + "#[test] fn t() {}",
        );
    }
    assert_eq!(found(&scratch, "-p o*"), "ab");
    assert_eq!(found(&scratch, "-p one@1 -p third@1.2.3"), "ac");
    assert_eq!(found(&scratch, "--workspace --exclude *h?r"), "ac");
    for line in ["-p one@1.1", "-p x*", "model list -p one@2"] {
        run(&scratch, line).assert_exit(2, "no package is called");
    }
    for flags in ["-p t*", "--workspace -p one --exclude o*"] {
        let listed = run(
            &scratch,
            &format!("model list --own-tests --lib {flags} --format json"),
        );
        assert!(!listed.assert_exit(0, "third").out.contains("\"one"));
    }
    run(&scratch, "model list --exclude *").assert_exit(2, "leaves no package");
}

#[test]
fn the_target_directory_is_cargos() {
    let scratch = Scratch::new("target-dir");
    scratch
        .package(TWICE)
        .write(".cargo/config.toml", "build.target-dir = 'configured'");
    for (variable, arguments, folder) in [
        ("", &[][..], "configured"),
        ("set", &[], "src/set"),
        ("set", &["--target-dir=given"], "src/given"),
        (
            "set",
            &["model", "run", "--own-tests", "--target-dir=built"],
            "src/built",
        ),
    ] {
        let variables = [("CARGO_TARGET_DIR", variable.as_ref())];
        let run = interlock_with(&scratch.0.join("src"), &variables, arguments);
        assert!(
            scratch.0.join(folder).join("interlock").exists(),
            "{folder}: {}",
            run.err
        );
    }
    assert!(!scratch.0.join("target").exists());
}

#[test]
fn both_spellings_of_the_format_work() {
    let scratch = Scratch::new("format-alias");
    run(scratch.package(TWICE), "graph --message-format mermaid").assert_exit(0, "flowchart");
    for command in [
        "check",
        "hang x",
        "prove x",
        "audit",
        "audit diff a b",
        "model run",
    ] {
        run(&scratch, &format!("{command} --format x")).assert_exit(2, "unknown message format");
    }
}

#[test]
fn help_is_grouped_and_lists_every_command() {
    let scratch = Scratch::new("help");
    let (top, man) = (run(&scratch, "--help"), run(&scratch, "man").out);
    top.assert_exit(0, "Start with these:\n  check");
    for section in man.split(".SH \"cargo interlock ").skip(1) {
        top.assert_exit(
            0,
            &format!("\n  {} ", section.split([' ', '"']).next().unwrap()),
        );
    }
    let help = run(&scratch, "check --help").out;
    let places = [
        "Output:",
        "Lint levels:",
        "--lib",
        "Rarely needed:",
        "--stats",
    ];
    assert!(
        places.map(|own| help.find(own).unwrap()).is_sorted(),
        "{help}"
    );
}

#[test]
fn without_a_manifest_those_below_are_named() {
    let scratch = Scratch::new("manifests-below");
    scratch
        .write("server/Cargo.toml", "")
        .write("docs/index.md", "");
    for command in ["check", "graph", "init", "audit new", "model list"] {
        let run = run(&scratch, command);
        assert!(
            !run.assert_exit(101, "--manifest-path server")
                .err
                .contains("docs")
        );
    }
}

#[test]
fn the_edition_chooses_the_resolver() {
    let scratch = Scratch::new("resolver-of-edition");
    let source = format!("#[cfg(feature = \"a\")] {}", super::harness::TWICE);
    scratch.package("").write("part/src/lib.rs", source).write(
        "part/Cargo.toml",
        "[package]\nname = 'part'\n[features]\na = []",
    );
    // Only the first resolver turns on what another platform asks for.
    for (edition, is_on) in [("2015", true), ("2018", true), ("2021", false)] {
        let manifest = format!(
            "[package]\nname = 'app'\nedition = '{edition}'\n[workspace]\n[dependencies]\npart.path = 'part'\n\
             [target.'cfg(any())'.dependencies]\npart = {{ path = 'part', features = ['a'] }}"
        );
        let run = scratch.write("Cargo.toml", manifest).run(&["--workspace"]);
        assert_eq!(
            run.out.contains("deny[reentrant-lock]"),
            is_on,
            "{edition}: {}",
            run.out
        );
    }
}
