//! Tests that the build for exploring changes only those of the user's files that `cargo test` would.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use super::harness::{Run, Scratch, interlock_with};
use super::support::recipe::bash;

#[test]
fn a_build_script_changes_only_what_it_would_under_cargo() {
    let package = Scratch::new("explore-build-script");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        let script = "echo >> runs; echo 1 > limit; echo 2 > $OUT_DIR/factor";
        std::process::Command::new("sh").args(["-c", script]).status().unwrap();
    }"#;
    package.write("build.rs", script).package(
        r#"#[test]
        fn has_the_default() {
            assert_eq!(include!("../limit") * include!(concat!(env!("OUT_DIR"), "/factor")), 2);
        }"#,
    );
    let target = [("CARGO_TARGET_DIR", Path::new("target"))];
    let explore = || {
        interlock_with(
            &package.0,
            &target,
            &["test", "--explore", "--executions=4"],
        )
    };
    explore().assert_exit(0, "has_the_default ... ok");
    assert_eq!(package.read("runs"), "\n");

    package.write("limit", "21");
    fs::remove_dir_all(package.0.join("target/interlock")).unwrap();
    explore().assert_exit(1, "left: 42");
    assert_eq!([package.read("runs"), package.read("limit")], ["\n", "21"]);
}

#[test]
fn a_script_changes_the_users_cache_only_in_the_users_build() {
    let top = Scratch::new("explore-cache-of-script");
    let script = r#"fn main() {
        let folder = std::path::Path::new(&std::env::var("XDG_CACHE_HOME").unwrap()).join("app");
        let _ = std::fs::remove_dir_all(&folder);
        std::fs::create_dir(&folder).unwrap();
        std::fs::write(folder.join("download"), "1").unwrap();
        println!("cargo:rerun-if-changed=build.rs\ncargo:rustc-env=APP={}", folder.display());
    }"#;
    let test =
        r#"#[test] fn includes() { assert_eq!(include!(concat!(env!("APP"), "/download")), 1); }"#;
    top.write("cache/CACHEDIR.TAG", "")
        .write("user/Cargo.toml", "package.name = 'user'\nworkspace = {}")
        .write("user/build.rs", script)
        .write("user/src/lib.rs", test);
    let command = r#"XDG_CACHE_HOME=$PWD/../cache "$TOOL" test --explore --executions=4"#;
    run_in_user(&top, command).assert_exit(0, "includes ... ok");

    top.write("cache/app/results", "mine");
    fs::remove_dir_all(top.0.join("user/target/interlock")).unwrap();
    run_in_user(&top, command).assert_exit(0, "includes ... ok");
    assert_eq!(top.read("cache/app/results"), "mine");
}

#[test]
fn a_script_that_cargo_builds_elsewhere_is_refused() {
    let top = Scratch::new("explore-script-elsewhere");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("limit", "1").unwrap();
    }"#;
    let settings = format!("build.build-dir = '{}/builds'", top.0.display());
    top.write("{user}/Cargo.toml", "package.name = 'user'\nworkspace = {}")
        .write("{user}/.cargo/config.toml", settings)
        .write("{user}/build.rs", script)
        .write("{user}/src/lib.rs", "#[test] fn passes() {}");
    let command = r#"cd '{user}'; unset CARGO_TARGET_DIR; cargo test; echo 21 > limit; "$TOOL" test --explore"#;
    bash(&top, command).assert_exit(0, "passes ... ok");
    assert_eq!(top.read("{user}/limit"), "21\n");

    // From here, cargo does not name that directory, so the tool's own has the brace.
    let command = r#"unset CARGO_TARGET_DIR; from='--manifest-path {user}/Cargo.toml'
        cargo test $from; echo 21 > '{user}/limit'; "$TOOL" model run --overlay $from"#;
    bash(&top, command).assert_exit(101, "choose a `CARGO_TARGET_DIR` without one");
    assert_eq!(top.read("{user}/limit"), "21\n");
}

#[test]
fn the_users_build_is_made_once_as_typed_and_before_every_test() {
    let members = Scratch::new("explore-users-build");
    let script = r#"fn main() {
        println!("cargo:rerun-if-env-changed=LIMIT.MAX");
        let runs = std::fs::read_to_string("runs").unwrap_or_default();
        std::fs::write("runs", runs + if cfg!(typed) { "t" } else { "?" }).unwrap();
        std::fs::write("limit", std::env::var("LIMIT.MAX").unwrap()).unwrap();
        assert!(std::env::var("CARGO_BUILD_BUILD_DIR").is_err());
    }"#;
    members
        .write("Cargo.toml", "workspace.members = ['a', 'b']")
        .write("a/Cargo.toml", "package = { name = 'a', edition = '2021' }")
        .write("a/.cargo/config.toml", "build.rustflags = ['--cfg=typed']")
        .write("a/build.rs", script)
        .write(
            "a/src/lib.rs",
            r#"#[cfg(typed)] #[test] fn low() { assert_eq!(include!("../limit"), 1); }"#,
        )
        .write("b/Cargo.toml", "package = { name = 'b', edition = '2021' }")
        .write("b/src/lib.rs", "#[test] fn other() {}");
    let run = |limit: u8, command: &str| {
        let script =
            format!("cd a; env -u CARGO_TARGET_DIR LIMIT.MAX={limit} {command} --workspace");
        bash(&members, &script)
    };
    let explore = |limit| run(limit, r#""$TOOL" test --explore --executions=4"#);
    explore(2).assert_exit(1, "left: 2");
    assert_eq!(members.read("a/runs"), "t");

    // The script is now due only in the user's build.
    run(1, "cargo test").assert_exit(0, "1 passed");
    explore(2).assert_exit(1, "left: 2");
    assert_eq!(members.read("a/runs"), "ttt");

    let overlay = r#""$TOOL" model run --overlay --schedules=4"#;
    run(2, overlay).assert_exit(1, "left: 2");
    assert_eq!(members.read("a/runs"), "ttt");

    // A script that repairs a file and then fails would pass in the next build.
    let repairs = r#"fn main() {
        let was_right = std::fs::read_to_string("limit").unwrap() == "1";
        std::fs::write("limit", "1").unwrap();
        assert!(was_right);
    }"#;
    members.write("a/build.rs", repairs);
    explore(1).assert_exit(101, "before the end of your build scripts");
}

#[test]
fn a_macro_or_a_dependencys_script_changes_only_what_it_would_under_cargo() {
    for writer in ["macro", "inner-macro", "script"] {
        let top = project_with_writer(writer, writer);
        let explore = || run_in_user(&top, r#""$TOOL" test --explore --executions=4"#);
        explore().assert_exit(0, "reads ... ok");
        assert_eq!(top.read("user/limit"), "1", "{writer}");

        top.write("user/limit", "21");
        fs::remove_dir_all(top.0.join("user/target/interlock")).unwrap();
        explore().assert_exit(1, r#"left: "21""#);
        assert_eq!(top.read("user/limit"), "21", "{writer}");
    }
}

#[test]
fn a_filter_of_nextest_adds_no_target_to_the_users_build() {
    let top = project_with_writer("nextest-filter", "macro");
    let manifest = top.read("user/Cargo.toml") + "\nlib.test = false";
    top.write("user/Cargo.toml", manifest)
        .write("user/tests/all.rs", "#[test] fn passes() {}");
    let commands =
        r#"cargo test --no-run && printf 21 > limit && "$TOOL" test --explore --nextest passes"#;
    run_in_user(&top, commands).assert_exit(0, "passes ... ok");
    assert_eq!(top.read("user/limit"), "21");
}

#[test]
fn a_crate_is_compiled_again_with_the_files_of_the_users_build() {
    let top = project_with_writer("early", "macro");
    let test = "#[test] fn read_it_early() { assert_eq!(tools::import!(), 2); }";
    top.write("user/limit", "2")
        .write("user/tests/early.rs", test);
    run_in_user(&top, r#""$TOOL" test --explore --executions=4"#).assert_exit(1, "left: 1");
}

#[test]
fn a_macro_works_in_the_users_directory_although_cargo_builds_a_mirror() {
    let package = Scratch::new("explore-macro-in-mirror");
    let macros = r#"use proc_macro::TokenStream as Code;
        #[proc_macro] pub fn export(input: Code) -> Code {
            let _ = std::fs::remove_file("api");
            std::fs::write("api", input.to_string()).unwrap();
            Code::new()
        }"#;
    let manifest = "package = { name = 'user', edition = '2021' }\nworkspace = {}\n\
                    dependencies.macros.path = 'macros'\ndev-dependencies.timer.path = 'timer'";
    let test = r#"macros::export!(new);
        #[test] fn is_stable() { assert_eq!(std::fs::read_to_string("api").unwrap(), "old"); }"#;
    package
        .write("Cargo.toml", manifest)
        .write("src/lib.rs", test)
        .write("api", "old")
        .write("benches/speed.rs", "use timer as _;")
        .write("timer/Cargo.toml", "package.name = 'timer'")
        .write("timer/src/lib.rs", "")
        .write(
            "macros/Cargo.toml",
            "package = { name = 'macros', edition = '2021' }\nlib.proc-macro = true",
        )
        .write("macros/src/lib.rs", macros);
    bash(
        &package,
        r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore"#,
    )
    .assert_exit(1, r#"left: "new""#);
}

#[test]
fn no_package_learns_a_path_in_the_mirror() {
    let top = Scratch::new("explore-paths-of-mirror");
    let members = "package.name = 'benched'\nworkspace.members = ['linked']\n\
                   dev-dependencies.timer.path = '../timer'";
    let script = r#"fn main() {
        println!("cargo:rustc-env=OF_SCRIPT={}", std::env::var("CARGO_MANIFEST_DIR").unwrap());
    }"#;
    let test = r#"#[test] fn has_real_paths() {
        let manifest = std::env::var("CARGO_MANIFEST_PATH").unwrap();
        for path in [env!("CARGO_MANIFEST_DIR"), env!("OF_SCRIPT"), &manifest, outer::FILE] {
            assert!(!path.contains("/inner/target/"), "{}", path);
        }
    }"#;
    top.write(
        "Cargo.toml",
        "package.name = 'outer'\nworkspace.exclude = ['inner']",
    )
    .write("src/lib.rs", "pub const FILE: &str = file!();")
    .write("timer/Cargo.toml", "package.name = 'timer'")
    .write("timer/src/lib.rs", "")
    .write("inner/Cargo.toml", members)
    .write("inner/src/lib.rs", "")
    .write("inner/benches/speed.rs", "extern crate timer;")
    .write(
        "inner/linked/Cargo.toml",
        "package.name = 'linked'\ndependencies.outer.path = '../..'",
    )
    .write("inner/linked/build.rs", script)
    .write("inner/linked/src/lib.rs", test);
    let command = r#"cd inner; unset CARGO_TARGET_DIR
        "$TOOL" test --explore --workspace && ls target/interlock/*/mirrors/*/inner"#;
    bash(&top, command)
        .assert_exit(0, "has_real_paths ... ok")
        .assert_exit(0, "Cargo.lock");
}

#[test]
fn a_script_may_name_a_temporary_file_of_its_own() {
    let package = Scratch::new("explore-temporary-of-script");
    let script = r#"fn main() {
        let file = std::env::temp_dir().join(std::process::id().to_string());
        std::fs::write(&file, "1").unwrap();
        println!("cargo:rerun-if-changed=build.rs\ncargo:rustc-env=LIMIT={}", file.display());
    }"#;
    package
        .write("build.rs", script)
        .package(r#"#[test] fn includes() { assert_eq!(include!(env!("LIMIT")), 1); }"#);
    let command = r#"mkdir tmp; env -u CARGO_TARGET_DIR TMPDIR=$PWD/tmp "$TOOL" test --explore"#;
    bash(&package, command).assert_exit(0, "includes ... ok");
}

#[test]
fn the_examples_are_built_whenever_cargo_would_and_only_then() {
    let package = Scratch::new("explore-stale-example");
    let test = r#"#[test] fn shows() {
        assert_eq!(std::process::Command::new("target/debug/examples/demo").output().unwrap().stdout, b"1");
    }"#;
    package
        .package(test)
        .write("examples/demo.rs", "fn main() { print!(\"1\") }");
    let run = |command: &str| bash(&package, &format!("unset CARGO_TARGET_DIR; {command}"));
    run("cargo build --examples").assert_exit(0, "");
    package.write("examples/demo.rs", "fn main() { print!(\"2\") }");
    run(r#""$TOOL" test --explore --lib --executions=4"#).assert_exit(0, "shows ... ok");
    run(r#""$TOOL" test --explore --executions=4"#).assert_exit(1, "shows ... FAILED");
}

#[test]
fn a_shared_library_is_renewed_and_keeps_its_map() {
    let package = Scratch::new("explore-stale-library");
    let source = |word: &str| {
        let test = r#"#[test] fn has_it() {
            let mut units = std::fs::read_dir("target/debug/build/plugin").unwrap().flatten();
            let library = units.find_map(|it| std::fs::read(it.path().join("out/libplugin.so")).ok()).unwrap();
            assert!(library.windows(12).any(|bytes| bytes == b"first_answer"));
        }"#;
        format!("#[no_mangle] pub fn {word}_answer() {{}} {test}")
    };
    let manifest =
        "package = { name = 'plugin', edition = '2021' }\nlib.crate-type = ['cdylib', 'rlib']";
    package
        .write("Cargo.toml", manifest)
        .write(
            ".cargo/config.toml",
            "build.rustflags = ['-Clink-arg=-Wl,-Map=map']",
        )
        .write("src/lib.rs", source("first"))
        .write("tests/links.rs", "");
    let run = |command: &str| bash(&package, &format!("unset CARGO_TARGET_DIR; {command}"));
    run("cargo test --no-run").assert_exit(0, "");
    package.write("map", "mine");
    run(r#""$TOOL" test --explore"#).assert_exit(0, "has_it ... ok");
    assert!(package.read("map") == "mine");

    // Without the linker's files, only the library calls for the user's build.
    package.write(".cargo/config.toml", "");
    run("rm -r target; cargo test --no-run").assert_exit(0, "");
    package.write("src/lib.rs", source("other"));
    run(r#""$TOOL" test --explore"#).assert_exit(1, "has_it ... FAILED");
}

#[test]
fn neither_a_scripts_stamp_nor_the_linkers_map_is_shared_with_the_users_build() {
    let package = Scratch::new("explore-stamp");
    let script = r#"use std::fs::{read, write};
    fn main() {
        println!("cargo:rerun-if-changed=limit\ncargo:rustc-link-arg=-Wl,-Map=map");
        let (output, limit) = (std::env::var("OUT_DIR").unwrap() + "/limit", read("limit").unwrap());
        if read(&output).is_err() || read("stamp").ok().as_ref() != Some(&limit) {
            write(output, &limit).and(write("stamp", &limit)).unwrap();
        }
    }"#;
    let test =
        r#"#[test] fn low() { assert_eq!(include!(concat!(env!("OUT_DIR"), "/limit")), 1); }"#;
    package
        .package(test)
        .write("build.rs", script)
        .write("limit", "1");
    let run = |command: &str| bash(&package, &format!("unset CARGO_TARGET_DIR; {command}"));
    run("cargo test --no-run").assert_exit(0, "");
    package.write("map", "mine");
    run(r#""$TOOL" test --explore"#).assert_exit(0, "low ... ok");
    assert!(package.read("map") == "mine");
    package.write("limit", "2");
    run(r#""$TOOL" test --explore"#).assert_exit(1, "left: 2");
}

#[test]
fn a_build_that_writes_nothing_needs_no_other() {
    let top = project_with_writer("quiet", "nobody");
    top.write("user/limit", "1");
    run_in_user(&top, r#""$TOOL" test --explore --executions=4"#).assert_exit(0, "reads ... ok");
    assert!(!top.0.join("user/target/debug").exists());
}

#[test]
fn a_script_that_cannot_be_traced_has_the_result_of_the_users_build() {
    let top = project_with_writer("untraced", "nobody");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs\ncargo:rustc-cfg=scripted");
        std::fs::write("limit", "1").unwrap();
        std::fs::write(std::env::var("OUT_DIR").unwrap() + "/factor", "2").unwrap();
    }"#;
    let test = r#"#[cfg(scripted)] #[test] fn multiplies() {
        assert_eq!(include!("../limit") * include!(concat!(env!("OUT_DIR"), "/factor")), 42);
    }"#;
    top.write("user/build.rs", script)
        .write("user/src/lib.rs", test);
    run_in_user(&top, "cargo test --no-run").assert_exit(0, "");
    top.write("user/limit", "21");

    run_in_user(&top, &explore_untraced("")).assert_exit(0, "multiplies ... ok");
    assert_eq!(top.read("user/limit"), "21");
}

#[test]
fn a_step_that_cannot_be_traced_changes_no_file_unless_the_user_allows_it() {
    for writer in ["macro", "script"] {
        let top = project_with_writer(&format!("untraced-{writer}"), writer);
        run_in_user(&top, "cargo test --no-run").assert_exit(0, "");
        top.write("user/limit", "21");

        let without_landlock = explore_untraced("-e inject=landlock_create_ruleset:error=ENOSYS");
        run_in_user(&top, &without_landlock).assert_exit(101, "the kernel has no Landlock");
        run_in_user(&top, &explore_untraced("")).assert_exit(101, "so they were read-only");
        assert_eq!(top.read("user/limit"), "21", "{writer}");

        let allowed = format!("INTERLOCK_REAL_FILES=1 {without_landlock}");
        run_in_user(&top, &allowed).assert_exit(0, "reads ... ok");
    }
}

#[test]
fn no_macro_runs_in_the_server_of_sccache() {
    let top = project_with_writer("sccache", "inner-macro");
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    drop(listener);

    let script = format!(
        r#"export RUSTC_WRAPPER=sccache SCCACHE_DIR=$PWD/../cache SCCACHE_SERVER_PORT={port}
        trap 'sccache --stop-server' EXIT
        cargo test --no-run && printf 21 > limit && "$TOOL" test --explore --executions=4"#
    );
    run_in_user(&top, &script).assert_exit(1, r#"left: "21""#);
    assert_eq!(top.read("user/limit"), "21");
}

#[test]
fn a_saved_schedule_makes_no_script_due() {
    let package = Scratch::new("explore-due-script");
    let race = r#"#[test] fn race() {
        use std::sync::atomic::{AtomicU8, Ordering::SeqCst};
        let count = AtomicU8::new(0);
        let add = || count.store(count.load(SeqCst) + 1, SeqCst);
        std::thread::scope(|scope| drop([scope.spawn(add), scope.spawn(add)]));
        assert_eq!(count.load(SeqCst), 2);
    }"#;
    package
        .write(
            "build.rs",
            r#"fn main() { std::fs::write(".limit", "1").unwrap() }"#,
        )
        .package(race);
    let run = |command: &str| bash(&package, &format!("unset CARGO_TARGET_DIR; {command}"));
    run("cargo test --no-run").assert_exit(0, "");
    package.write(".limit", "21");
    run(r#""$TOOL" test --explore"#).assert_exit(1, "saved the failing schedules");
    run(r#""$TOOL" test --explore --replay race"#).assert_exit(1, "FAILED");
    assert_eq!(package.read(".limit"), "21");

    // The command has seen `cargo test` fail.
    package
        .package("#[test] fn passes() {}")
        .write("examples/broken.rs", "fn main() { 1 }");
    run(r#""$TOOL" test --explore"#).assert_exit(101, "the ordinary build has failed;");
    run(r#""$TOOL" test --explore --tests"#).assert_exit(0, "passes ... ok");
}

#[test]
fn a_runner_chooses_the_database_and_changes_no_file() {
    let package = Scratch::with_warm_target("explore-runner");
    package
        .write("log", "old")
        .write(
            "runner.sh",
            r#"unset CARGO_PKG_AUTHORS; DATABASE=test exec "$@" > log"#,
        )
        .package(
            r#"#[test] fn wipes() {
                assert_eq!(std::env::var("DATABASE").unwrap(), "test");
                assert!(std::env::var("CARGO_PKG_AUTHORS").is_err());
            }"#,
        );
    let explore = |runner: &str| {
        let setting = format!("target.'cfg(unix)'.runner = '{runner}'");
        package.write(".cargo/config.toml", &setting);
        package.run(&["test", "--explore"])
    };
    explore("sh runner.sh").assert_exit(0, "wipes ... ok");
    assert_eq!(package.read("log"), "old");
    explore("nice").assert_exit(4, "it fails without your runner");
    explore("false").assert_exit(101, "your runner `false` has not started");
}

/// Returns a package `user`, whose test reads `limit`. That file is written by a `macro`, by an `inner-macro` that a
/// dependency from git uses, by the `script` of such a dependency, or by `nobody`.
pub(crate) fn project_with_writer(name: &str, writer: &str) -> Scratch {
    let top = Scratch::new(&format!("explore-steps-{name}"));
    let limit = top.0.join("user/limit");
    let writes = format!(r#"std::fs::write({limit:?}, "1").unwrap();"#);
    let macros = format!(
        "use proc_macro::TokenStream as Code;
        #[proc_macro] pub fn export(input: Code) -> Code {{ {writes} input }}
        #[proc_macro] pub fn import(_: Code) -> Code {{ std::fs::read_to_string({limit:?}).unwrap().parse().unwrap() }}"
    );
    let if_by = |step: &str, code: &str| if step == writer { code } else { "" }.to_owned();
    let manifest = |name: &str, rest: &str| {
        format!("package = {{ name = '{name}', edition = '2021' }}\n{rest}")
    };
    let from_git = format!(
        "workspace = {{}}\ndependencies.tools.git = 'file://{}/tools'",
        top.0.display()
    );
    let test =
        r#"#[test] fn reads() { assert_eq!(std::fs::read_to_string("limit").unwrap(), "1"); }"#;

    top.write("user/Cargo.toml", manifest("user", &from_git))
        .write(
            "user/src/lib.rs",
            if_by("macro", "tools::export!();") + test,
        )
        .write(
            "tools/Cargo.toml",
            manifest("tools", "dependencies.macros.path = 'macros'"),
        )
        .write(
            "tools/src/lib.rs",
            if_by("inner-macro", "export!();") + "pub use macros::*;",
        )
        .write(
            "tools/build.rs",
            format!("fn main() {{ {} }}", if_by("script", &writes)),
        )
        .write(
            "tools/macros/Cargo.toml",
            manifest("macros", "lib.proc-macro = true"),
        )
        .write("tools/macros/src/lib.rs", macros);
    let commit = "cd tools; git init -q; git add .; git -c user.name=test -c user.email=test@localhost commit -qm tools";
    bash(&top, commit).assert_exit(0, "");
    top
}

/// Returns the command that explores under `strace` with these options. A process has only one tracer.
fn explore_untraced(options: &str) -> String {
    let strace = "strace -f --seccomp-bpf -e trace=landlock_create_ruleset -o ../calls";
    format!(r#"{strace} {options} "$TOOL" test --explore --executions=4"#)
}

/// Runs a command in the package `user`, with a target directory and a home for cargo of its own.
pub(crate) fn run_in_user(top: &Scratch, command: &str) -> Run {
    let setup = "unset CARGO_TARGET_DIR CARGO_NET_OFFLINE; export CARGO_HOME=$PWD/home; cd user";
    bash(top, &format!("{setup}; {command}"))
}

/// Explores a test that updates a snapshot, and calls `edit` with the package's root during its first execution.
fn explore_while_editing(package: &Scratch, edit: impl FnOnce(&Path) + Send + 'static) -> Run {
    let editor = TcpListener::bind("127.0.0.1:0").unwrap();
    let test = format!(
        r#"#[test] fn updates() {{
            let _ = std::net::TcpStream::connect("{}").map(std::io::read_to_string);
            std::fs::write("snapshot", "new").unwrap();
        }}"#,
        editor.local_addr().unwrap()
    );
    package.write("src/lib.rs", test).write("snapshot", "old");
    let root = package.0.clone();
    std::thread::spawn(move || {
        let _first_execution = editor.accept().unwrap();
        // Files are dated by a coarse clock.
        std::thread::sleep(std::time::Duration::from_millis(50));
        edit(&root);
    });
    bash(package, r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore"#)
}

#[test]
fn no_ordinary_build_takes_up_an_edit_that_follows_the_first_test() {
    let package = Scratch::new("explore-late-build");
    package.package("").write("api", "mine");
    let script = r#"fn main() { std::fs::write("api", "generated").unwrap() }"#;
    explore_while_editing(&package, move |root| {
        fs::write(root.join("build.rs"), script).unwrap()
    })
    .assert_exit(0, "`build.rs` has changed while this command ran");
    assert_eq!(
        [package.read("api"), package.read("snapshot")],
        ["mine", "old"]
    );
}

#[test]
fn an_older_manifest_that_is_moved_into_place_leaves_the_lock_file_alone() {
    let package = Scratch::new("explore-late-manifest");
    let manifest = package.package("").read("Cargo.toml");
    package
        .write("Cargo.toml.min", &manifest)
        .write(
            "Cargo.toml",
            manifest + "[dependencies]\npinned.path = 'pinned'",
        )
        .write(
            "pinned/Cargo.toml",
            "[package]\nname = 'pinned'\nedition = '2021'",
        )
        .write("pinned/src/lib.rs", "");
    let edit = |root: &Path| {
        fs::rename(root.join("Cargo.toml.min"), root.join("Cargo.toml")).unwrap();
    };
    explore_while_editing(&package, edit).assert_exit(0, "has changed while this command ran");
    assert!(package.read("Cargo.lock").contains("pinned"));
}

#[test]
fn the_edit_of_a_note_stops_no_build() {
    let package = Scratch::new("explore-late-note");
    package.package("").write("docs/notes.md", "");
    explore_while_editing(&package, |root| {
        fs::write(root.join("docs/notes.md"), "mine").unwrap()
    })
    // The last run follows that build, and meets the editor.
    .assert_exit(0, "server");
}

#[test]
fn a_manifest_that_is_edited_during_the_ordinary_build_leaves_the_lock_file_alone() {
    let package = Scratch::new("explore-early-manifest");
    let manifest = package.package("#[test] fn passes() {}").read("Cargo.toml");
    // The script stands for a user who saves at that moment.
    let script = r#"fn main() { let _ = std::fs::rename("Cargo.toml.min", "Cargo.toml"); }"#;
    package
        .write("build.rs", script)
        .write("Cargo.toml.min", &manifest)
        .write(
            "Cargo.toml",
            manifest + "[dependencies]\npinned.path = 'pinned'",
        )
        .write(
            "pinned/Cargo.toml",
            "[package]\nname = 'pinned'\nedition = '2021'",
        )
        .write("pinned/src/lib.rs", "");
    package
        .run(&["test", "--explore"])
        .assert_exit(0, "passes ... ok");
    assert!(package.read("Cargo.lock").contains("pinned"));
}

#[test]
fn an_edit_of_a_generated_file_beside_the_project_stops_the_build_that_would_replace_it() {
    let top = Scratch::new("explore-late-sibling");
    // The tool's build is the first to run the macro. The test's compilation then waits for the editor.
    let macros = format!(
        r#"use proc_macro::TokenStream as Code;
        #[proc_macro] pub fn export(input: Code) -> Code {{
            for file in ["{0}/api", "{0}/new"] {{
                if std::fs::read(file).unwrap_or_default() != b"generated" {{ std::fs::write(file, "generated").unwrap() }}
            }}
            input
        }}
        #[proc_macro] pub fn wait(input: Code) -> Code {{
            eprintln!("waiting");
            while std::fs::read_to_string("{0}/state").unwrap() != "saved" {{ std::thread::sleep(std::time::Duration::from_millis(20)) }}
            input
        }}"#,
        top.0.display()
    );
    let manifest = "package = { name = 'user', edition = '2021' }\nworkspace = {}\ndependencies.macros.path = 'macros'";
    top.write("api", "generated")
        .write("state", "")
        .write("user/Cargo.toml", manifest)
        .write("user/src/lib.rs", "macros::export!();")
        .write(
            "user/tests/all.rs",
            "macros::wait!(); #[test] fn passes() {}",
        )
        .write(
            "user/macros/Cargo.toml",
            "package = { name = 'macros', edition = '2021' }\nlib.proc-macro = true",
        )
        .write("user/macros/src/lib.rs", macros);
    let commands = r#""$TOOL" test --explore --test all 2> ../log &
        until grep -q waiting ../log || ! kill -0 $!; do sleep 0.1; done
        printf mine > ../api; printf saved > ../state; wait; cat ../log"#;
    run_in_user(&top, commands).assert_exit(0, "api` has changed while this command ran");
    assert_eq!(top.read("api"), "mine");
}

#[test]
fn an_update_that_was_killed_is_named_once_and_a_whole_one_never() {
    let package = Scratch::new("explore-half-update");
    package
        .package(r#"#[test] fn updates() { std::fs::write("snapshot", "new").unwrap() }"#)
        .write("snapshot", "old");
    let explore = || {
        bash(
            &package,
            r#"unset CARGO_TARGET_DIR; "$TOOL" test --explore"#,
        )
    };
    explore().assert_exit(0, "has updated `snapshot`");
    assert!(!explore().err.contains("half done"));
    package.write("target/interlock/replaced/1.unfinished", "");
    explore().assert_exit(0, "may be half done; to take it back");
    assert!(!explore().err.contains("half done"));
    assert_eq!(package.read("target/interlock/replaced/1/snapshot"), "old");
}
