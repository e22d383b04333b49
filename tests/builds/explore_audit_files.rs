//! Tests that the builds and trials of audits and proofs leave the user's files alone.

use super::harness::Scratch;
use super::support::recipe::bash;

#[test]
fn the_script_of_a_proof_or_an_audit_changes_only_its_copy() {
    let package = Scratch::new("explore-script-in-copy");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        let out_dir = std::path::PathBuf::from(std::env::var("OUT_DIR").unwrap());
        let root = out_dir.ancestors().find(|folder| folder.join("Cargo.lock").exists());
        std::fs::write(root.unwrap().join("api"), "generated").unwrap();
        std::fs::write("ignored", "1").unwrap();
        let generated = std::env::var("CARGO_TARGET_DIR").unwrap() + "/generated";
        std::fs::write(&generated, "2").unwrap();
        println!("cargo:rustc-env=GENERATED={generated}");
    }"#;
    let source = |second_order: &str| {
        format!(
            r#"use std::sync::Mutex;
            static A: Mutex<u8> = Mutex::new(include!("../ignored"));
            static B: Mutex<u8> = Mutex::new(include!(env!("GENERATED")));
            pub fn first() {{ let _a = A.lock().unwrap(); let _b = B.lock().unwrap(); }}
            pub fn second() {{ {second_order} }}"#
        )
    };
    let run = |command: &str| {
        bash(
            &package,
            &format!("export CARGO_TARGET_DIR=$PWD/target; {command}"),
        )
    };
    package
        .package(&source(
            "let _b = B.lock().unwrap(); let _a = A.lock().unwrap();",
        ))
        .write("build.rs", script)
        .write(".gitignore", "api\nignored\ntarget\n");
    run("cargo test --no-run").assert_exit(0, "");
    package.write("api", "mine").commit();
    run(r#""$TOOL" prove "$("$TOOL" prove 2>&1 | grep -oEm1 '[0-9a-f]{12}')""#)
        .assert_exit(1, "proven: ");
    assert_eq!(package.read("api"), "mine");

    let test = "\n#[test] fn both() { let other = std::thread::spawn(first); second(); other.join().unwrap() }";
    let fixed = source("let _a = A.lock().unwrap(); let _b = B.lock().unwrap();");
    package.package(&(fixed + test)).commit();
    run(r#""$TOOL" audit --from-fix HEAD --out out"#).assert_exit(0, "VERIFIED");
    assert!(package.read("out/audit.toml").contains("test = \"both\""));
    assert_eq!(package.read("api"), "mine");
}

#[test]
fn an_audit_of_one_member_keeps_the_files_of_the_whole_workspace() {
    let members = Scratch::new("explore-audited-member");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("has-extra", cfg!(feature = "extra").to_string()).unwrap();
    }"#;
    let source = |increment: &str| {
        format!(
            "use std::sync::atomic::{{AtomicU8, Ordering::SeqCst}};\npub fn add(n: &AtomicU8) {{ {increment}; }}\n"
        )
    };
    let test = "#[test] fn both() {
        let n = AtomicU8::new(0);
        std::thread::scope(|scope| { scope.spawn(|| add(&n)); add(&n) });
        assert_eq!(n.into_inner(), 2);
        assert_eq!(include!(\"../has-extra\"), cfg!(feature = \"extra\"));
    }";
    members
        .write(
            "Cargo.toml",
            "workspace = { members = ['a', 'b'], default-members = ['b'] }",
        )
        .write(
            "a/Cargo.toml",
            "package = { name = 'a', edition = '2021' }\nfeatures.extra = []",
        )
        .write("a/build.rs", script)
        .write(
            "a/src/lib.rs",
            source("n.store(n.load(SeqCst) + 1, SeqCst)"),
        )
        .write(
            "b/Cargo.toml",
            "package.name = 'b'\ndependencies.a = { path = '../a', features = ['extra'] }",
        )
        .write("b/src/lib.rs", "")
        .commit();
    members
        .write("a/src/lib.rs", source("n.fetch_add(1, SeqCst)") + test)
        .commit();

    let script =
        r#"unset CARGO_TARGET_DIR; "$TOOL" audit --from-fix HEAD --out out && "$TOOL" audit out"#;
    bash(&members, script).assert_exit(0, "VERIFIED");
    assert_eq!(members.read("a/has-extra"), "true");

    let audit_anew = |command: &str| {
        bash(
            &members,
            &format!("unset CARGO_TARGET_DIR; touch a/build.rs; {command}"),
        )
        .assert_exit(0, "VERIFIED");
        members.read("a/has-extra")
    };
    members
        .write(
            "b/Cargo.toml",
            members.read("b/Cargo.toml") + "\nfeatures.extra = []",
        )
        .write("b/build.rs", members.read("a/build.rs"));
    for options in ["--all-features", "-F b/extra"] {
        audit_anew(&format!(r#""$TOOL" audit out --workspace {options}"#));
        assert_eq!(members.read("b/has-extra"), "true");
    }

    members.write("b/src/lib.rs", "const UNFINISHED: u8 = ();");
    bash(&members, r#"unset CARGO_TARGET_DIR; "$TOOL" audit out"#).assert_exit(4, "as with `-p a`");
    assert_eq!(members.read("a/has-extra"), "true");

    // Both the directory and the manifest may select the member alone.
    assert_eq!(audit_anew(r#"cd a; "$TOOL" audit ../out"#), "false");
    members.write(
        "out/audit.toml",
        members
            .read("out/audit.toml")
            .replace("[target]", "[target]\npackages = ['a']"),
    );
    assert_eq!(audit_anew(r#""$TOOL" audit out"#), "false");
}

#[test]
fn the_plain_and_recorded_trials_of_a_draft_change_no_file() {
    let package = Scratch::new("explore-draft-trials");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("api", "generated").unwrap();
    }"#;
    let source = |[outer, inner]: [&str; 2]| {
        format!(
            "use std::sync::Mutex;
            static A: Mutex<u8> = Mutex::new(1);
            static B: Mutex<u8> = Mutex::new(2);
            pub fn first() {{ let _a = A.lock().unwrap(); let _b = B.lock().unwrap(); }}
            pub fn second() {{ let _a = {outer}.lock().unwrap(); let _b = {inner}.lock().unwrap(); }}\n"
        )
    };
    let report = package.0.join("report");
    let test = format!(
        r#"#[test] fn both() {{ first(); second() }}
        #[cfg(test)] #[used] #[unsafe(link_section = ".init_array")]
        static SET_UP: extern "C" fn() = {{ extern "C" fn set_up() {{ std::fs::write({report:?}, "").unwrap() }} set_up }};"#
    );
    package
        .package(&source(["B", "A"]))
        .write("build.rs", script)
        .commit();
    package.package(&(source(["A", "B"]) + &test)).commit();

    let script = r#"unset CARGO_TARGET_DIR; cargo test && printf mine | tee api report &&
        "$TOOL" audit --from-fix HEAD --out out"#;
    bash(&package, script).assert_exit(0, "VERIFIED");
    assert!(package.read("out/audit.toml").contains("recorded = true"));
    assert_eq!([package.read("api"), package.read("report")], ["mine"; 2]);
}

#[test]
fn a_named_test_changes_no_file_with_its_bug_switched_on_or_when_it_is_killed() {
    let package = Scratch::new("explore-named-tests");
    package.package(
        r#"#[test] fn opens() {
            let has_bug = std::env::var_os("BUG").is_some();
            std::fs::File::options().write(true).truncate(has_bug).open("store").unwrap();
            if has_bug { std::process::abort() }
        }
        #[test] fn idles() {
            std::fs::write("store", "borrowed").unwrap();
            std::thread::sleep(std::time::Duration::from_secs(600));
            std::fs::write("store", "mine").unwrap();
        }"#,
    );
    for (test, options, code, text) in [
        ("opens", "", 0, "VERIFIED"),
        ("idles", "--hang-after 1s", 4, "hung"),
    ] {
        let manifest = format!(
            "target = {{ path = '.', bug_variable = 'BUG' }}\n[[claim]]\nid = 'a'\ntitle = 'A'\n\
             check = [{{ kind = 'test', test = '{test}' }}]\ncontrol = [{{ bug = 'truncate' }}]"
        );
        package
            .write("store", "mine")
            .write("core", "mine")
            .write("audit.toml", manifest);
        bash(
            &package,
            &format!(r#"ulimit -c "$(ulimit -Hc)"; "$TOOL" audit {options}"#),
        )
        .assert_exit(code, text);
        assert_eq!([package.read("store"), package.read("core")], ["mine"; 2]);
    }
}

#[test]
fn a_named_test_that_can_have_no_copy_gets_the_real_files_only_on_request() {
    let package = Scratch::new("explore-named-without-copy");
    let test = r#"#[test] fn appends() {
        use std::io::Write;
        std::fs::File::options().append(true).open("large").unwrap().write_all(b"x").unwrap();
        assert!(std::env::var_os("BUG").is_none());
    }"#;
    let manifest = "target = { path = '.', bug_variable = 'BUG' }\n[[claim]]\nid = 'a'\ntitle = 'A'\n\
                    check = [{ kind = 'test', test = 'appends' }]\ncontrol = [{ bug = 'any' }]";
    let n_bytes = 257 << 20;
    package
        .package(test)
        .write("audit.toml", manifest)
        .write("large", vec![1; n_bytes]);
    let length = || package.0.join("large").metadata().unwrap().len() as usize;

    bash(&package, r#""$TOOL" audit"#).assert_exit(4, "set INTERLOCK_REAL_FILES=1");
    assert_eq!(length(), n_bytes);
    bash(&package, r#"INTERLOCK_REAL_FILES=1 "$TOOL" audit"#).assert_exit(0, "VERIFIED");
    assert_eq!(length(), n_bytes + 2);
}

#[test]
fn the_builds_and_listings_of_models_change_no_file() {
    let package = Scratch::new("explore-model-files");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("database", "generated").unwrap();
    }"#;
    let source = r#"#[test] fn model() {}
        #[cfg(test)] #[used] #[unsafe(link_section = ".init_array")]
        static SET_UP: extern "C" fn() = { extern "C" fn set_up() { std::fs::write("report", "").unwrap() } set_up };"#;
    let manifest = "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{ kind = 'model', model = 'model' }]";
    package
        .package(source)
        .write("build.rs", script)
        .write("audit.toml", manifest)
        .write(
            "interlock.toml",
            "model-suite = [{ package = 'sample', own-tests = true }]",
        );
    let run = |command: &str| bash(&package, &format!("unset CARGO_TARGET_DIR; {command}"));

    run(r#"cargo test && printf mine | tee database report && "$TOOL" audit"#)
        .assert_exit(4, "1 run");
    assert_eq!(
        [package.read("database"), package.read("report")],
        ["mine"; 2]
    );
    run(r#"rm -r target/interlock; "$TOOL" model run"#).assert_exit(0, "");
    assert_eq!(package.read("database"), "mine");
}

#[test]
fn the_tests_of_an_audit_get_the_variables_that_no_commit_has() {
    let package = Scratch::new("explore-audit-variables");
    let source = |answer: u8| {
        format!(
            r#"pub fn answer() -> u8 {{ {answer} }}
            #[test] fn answers() {{
                let has_file = std::path::Path::new("config/local.toml").exists();
                assert!(has_file && ["OF_RUNNER", "OF_TABLE", "CARGO_PKG_VERSION_MAJOR"].iter().all(|name| std::env::var_os(name).is_some()));
                assert!(answer() == 1, "wrong answer");
            }}"#
        )
    };
    let manifest = "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{ kind = 'test', test = 'answers' }]\n\
                    control = [{ commit = 'HEAD~1', symptom = 'wrong answer' }]";
    package.package(&source(0)).commit();
    package
        .package(&source(1))
        .write("audit.toml", manifest)
        .commit();
    package.write("config/local.toml", "").write(
        ".cargo/config.toml",
        "env.OF_TABLE = '1'\ntarget.'cfg(unix)'.runner = 'env OF_RUNNER=1'",
    );
    package.write(".git/info/exclude", ".cargo\nconfig\n");
    bash(&package, r#""$TOOL" audit"#).assert_exit(0, "VERIFIED");
    // The old commit lacks cargo's configuration also once that is tracked.
    let script = r#"git add -f .cargo && git -c user.name=t -c user.email=t@localhost commit -q --amend -m fix && "$TOOL" audit"#;
    bash(&package, script).assert_exit(0, "VERIFIED");
}

#[test]
fn old_code_finds_the_files_that_git_does_not_list_and_changes_none() {
    let package = Scratch::new("explore-audit-mirror");
    let source = |answer: u8| {
        format!(
            r#"pub fn answer() -> u8 {{ {answer} }}
            #[test] fn answers() {{
                use std::fs;
                assert_eq!([env!("ABOVE"), &fs::read_to_string("../above").unwrap()], ["test"; 2]);
                let listed = fs::read_dir("config").unwrap().flatten().map(|file| fs::read(file.path()).unwrap().len());
                assert_eq!(listed.max(), Some(1 << 20));
                assert_eq!(fs::read_dir("data").unwrap().count(), 40);
                assert_eq!(fs::read_to_string("edited").unwrap(), "test");
                assert_eq!(["later", "deleted"].map(|name| fs::exists(name).unwrap()), [{answer} == 1, false]);
                assert_eq!(fs::read_dir("linked").unwrap().count(), 1 + {answer});
                fs::remove_dir("empty").unwrap();
                for name in ["data/1", "config/large", "../above"] {{
                    fs::write(name, "the test's").unwrap();
                }}
                fs::remove_file("data/2").unwrap();
                assert!(answer() == 1, "wrong answer");
            }}"#
        )
    };
    let script = r#"fn main() {
        assert!(std::fs::read_dir("data").unwrap().count() > 0);
        std::fs::write("data/0", "generated").unwrap();
        println!("cargo:rustc-env=ABOVE={}", std::fs::read_to_string("../above").unwrap());
    }"#;
    let claim = |id: &str, more: &str| {
        format!(
            "[[claim]]\nid = '{id}'\ntitle = 'A'\ncheck = [{{ kind = 'test', test = 'answers'{more} }}]\n\
             control = [{{ commit = 'HEAD~1', symptom = 'wrong answer' }}]\n"
        )
    };
    let manifest = claim("plain", "") + &claim("explored", ", explore = true");
    package.write("config/default", "development");
    package.write("build.rs", script);
    std::os::unix::fs::symlink("migrations", package.0.join("linked")).unwrap();
    package
        .write("deleted", "")
        .write("edited", "development")
        .write("migrations/up", "");
    package.package(&source(0)).commit();
    package.write("later", "test").write("migrations/down", "");
    package.package(&source(1)).commit();
    package
        .write("edited", "test")
        .write("audit.toml", format!("target.path = '.'\n{manifest}"))
        .write(".git/info/exclude", "data\nlarge\n")
        .write("config/large", vec![0; 1 << 20]);
    for number in 0..40 {
        package.write(&format!("data/{number}"), "mine");
    }

    let script = r#"mkdir .inner && mv * .git* .inner && mv .inner inner && printf test > above && cd inner && mkdir empty && rm deleted && "$TOOL" audit"#;
    bash(&package, script).assert_exit(0, "audit result: ok");
    let texts = ["inner/data/1", "inner/data/2", "above"].map(|name| package.read(name));
    assert_eq!(texts, ["mine", "mine", "test"]);
    assert_eq!(package.read("inner/config/large").len(), 1 << 20);
}

#[test]
fn old_code_reaches_its_own_servers_and_no_others_unasked() {
    let package = Scratch::new("explore-audit-servers");
    let tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let source = |answer: u8| {
        format!(
            r#"#[test] fn answers() {{
                use std::net::{{TcpListener, TcpStream, UdpSocket}};
                let own = TcpListener::bind("127.0.0.1:0").unwrap();
                let address = own.local_addr().unwrap();
                TcpStream::connect(address).unwrap();
                let child = format!("exec 3<>/dev/tcp/127.0.0.1/{{}}", address.port());
                assert!(std::process::Command::new("bash").args(["-c", &child]).status().unwrap().success());
                UdpSocket::bind("127.0.0.1:0").unwrap().connect("{0}").unwrap();
                assert!(std::os::unix::net::UnixStream::connect("stale").is_err());
                match std::env::var("WAY").unwrap().as_str() {{
                    "always" => drop(TcpStream::connect("{0}")),
                    _ if {answer} == 1 => {{}}
                    "tcp" => drop(TcpStream::connect("{0}")),
                    "unix" => drop(std::os::unix::net::UnixStream::connect("socket")),
                    _ => {{}}
                }}
                assert!({answer} == 1, "wrong answer");
            }}"#,
            tcp.local_addr().unwrap()
        )
    };
    package.package(&source(0)).commit();
    package.package(&source(1)).commit();
    let unix = std::os::unix::net::UnixListener::bind(package.0.join("socket")).unwrap();
    drop(std::os::unix::net::UnixListener::bind(package.0.join("stale")).unwrap());
    tcp.set_nonblocking(true)
        .and(unix.set_nonblocking(true))
        .unwrap();

    for explores in [false, true] {
        let manifest = format!(
            "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\n\
             check = [{{ kind = 'test', test = 'answers', explore = {explores} }}]\n\
             control = [{{ commit = 'HEAD~1', symptom = 'wrong answer' }}]"
        );
        package.write("audit.toml", manifest);
        let audit =
            |variables: &str| bash(&package, &format!(r#"env -u CI {variables} "$TOOL" audit"#));
        audit("WAY=own").assert_exit(0, "VERIFIED");
        for way in ["WAY=tcp", "WAY=unix"] {
            audit(way)
                .assert_exit(4, "connects to the server at")
                .assert_exit(4, "INTERLOCK_REAL_FILES=1");
        }
        assert!(tcp.accept().is_err() && unix.accept().is_err());
        for permission in ["INTERLOCK_REAL_FILES=1", "CI=true"] {
            audit(&format!("WAY=tcp {permission}")).assert_exit(0, "VERIFIED");
            assert!(tcp.incoming().map_while(Result::ok).count() > 0);
        }
    }

    let draft = r#"env -u CI WAY=always "$TOOL" audit --from-fix HEAD --test answers"#;
    bash(&package, draft).assert_exit(4, "connects to the server at");
    assert!(tcp.accept().is_err());
}

#[test]
fn a_script_reaches_a_server_only_in_the_users_build() {
    let package = Scratch::new("explore-script-server");
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let address = server.local_addr().unwrap();
    let n_connections = || server.incoming().map_while(Result::ok).count();
    let script = format!(
        r#"fn main() {{
            if std::env::args().len() > 1 {{ return drop(std::net::TcpStream::connect("{}").unwrap()); }}
            let own = std::env::current_exe().unwrap();
            assert!(std::process::Command::new(own).arg("migrate").env_clear().status().unwrap().success());
            println!("cargo:rerun-if-changed=build.rs\ncargo:rustc-env=ANSWER=1");
        }}"#,
        server.local_addr().unwrap()
    );
    let source = |answer: u8| {
        format!(r#"#[test] fn answers() {{ assert_eq!(env!("ANSWER"), "{answer}") }}"#)
    };
    package.write("build.rs", script);
    package.package(&source(0)).commit();
    package.package(&source(1)).commit();
    let run = |command: &str| {
        bash(
            &package,
            &format!("unset CARGO_TARGET_DIR CI; export NO_PROXY={address}; {command}"),
        )
    };

    run(r#"cargo test && "$TOOL" test --explore"#).assert_exit(0, "1 passed");
    assert_eq!(n_connections(), 1);
    let linked = "--manifest-path=$PWD/target/link/Cargo.toml";
    run(&format!(
        r#"ln -s "$PWD" target/link && cargo test {linked}"#
    ))
    .assert_exit(0, "1 passed");
    n_connections();
    run(&format!(
        r#"rm -r target/interlock && "$TOOL" test --explore {linked} && cargo test"#
    ))
    .assert_exit(0, "1 passed");
    assert_eq!(n_connections(), 0);
    for explores in [false, true] {
        let manifest = format!(
            "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\n\
             check = [{{ kind = 'test', test = 'answers', explore = {explores} }}]\ncontrol = [{{ commit = 'HEAD~1' }}]"
        );
        package.write("audit.toml", manifest);
        run(r#""$TOOL" audit"#).assert_exit(4, "a build script was stopped");
        assert_eq!(n_connections(), 0);
    }

    // A step that the copy stops would be repeated without one.
    let unprivate = package.read("build.rs").replace(
        "let own =",
        r#"std::os::unix::fs::chroot("missing").ok(); let own ="#,
    );
    package
        .write("build.rs", unprivate)
        .package(&source(0))
        .commit();
    package.package(&source(1)).commit();
    run("cargo test").assert_exit(0, "1 passed");
    n_connections();
    let draft = r#""$TOOL" audit --from-fix HEAD --test answers"#;
    run(draft).assert_exit(4, "your build scripts were not run");
    assert_eq!(n_connections(), 0);
}

#[test]
fn a_feature_that_a_draft_turns_on_makes_no_script_due_in_the_users_build() {
    let package = Scratch::new("explore-draft-feature");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=build.rs");
        std::fs::write("notes", "seed").unwrap();
    }"#;
    let write = |answer: u8, test: &str| {
        let source =
            format!("#[cfg(feature = \"extra\")]\npub fn answer() -> u8 {{\n{answer}\n}}\n{test}");
        let manifest = package.package(&source).read("Cargo.toml");
        package
            .write("Cargo.toml", manifest + "\n[features]\nextra = []")
            .commit();
    };
    package.write("build.rs", script);
    write(0, "");
    write(
        1,
        "#[cfg(feature = \"extra\")]\n#[test]\nfn answers() { assert_eq!(answer(), 1) }",
    );

    let draft = r#"unset CARGO_TARGET_DIR; cargo test && printf mine > notes && "$TOOL" audit --from-fix HEAD --test answers"#;
    bash(&package, draft).assert_exit(0, "VERIFIED");
    assert_eq!(package.read("notes"), "mine");
}

#[test]
fn an_audit_runs_a_script_that_is_always_due_once_on_the_real_files() {
    let package = Scratch::new("explore-audit-due");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=absent");
        std::fs::write("runs", std::fs::read_to_string("runs").unwrap() + "x").unwrap();
    }"#;
    let manifest = "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{ kind = 'test', test = 'answers' }]";
    package
        .package("#[test] fn answers() {}")
        .write("build.rs", script)
        .write("runs", "")
        .write("audit.toml", manifest);
    let run = bash(&package, r#""$TOOL" audit"#);
    assert_eq!(package.read("runs"), "x", "{}{}", run.out, run.err);
}

#[test]
fn a_file_that_is_saved_during_one_build_and_replaced_by_the_next_is_kept() {
    let package = Scratch::new("explore-regenerated");
    // In its first run, the script stands for a user who saves at that moment.
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=absent");
        let is_first = !std::path::Path::new("api").exists();
        std::fs::write("api", if is_first { "mine" } else { "generated" }).unwrap();
    }"#;
    let manifest = "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [\
                    { kind = 'test', test = 'inner', target = 'lib' }, { kind = 'test', test = 'outer', target = 'outer' }]";
    package
        .package("#[test] fn inner() {}")
        .write("tests/outer.rs", "#[test] fn outer() {}")
        .write("build.rs", script)
        .write("audit.toml", manifest);
    let commands = r#"unset CARGO_TARGET_DIR; "$TOOL" audit || true
        echo "kept: $(cat target/interlock/replaced/build-*/*-api)""#;
    bash(&package, commands)
        .assert_exit(0, "api again; if you had edited it")
        .assert_exit(0, "kept: mine");
}

#[test]
fn a_draft_makes_the_same_ordinary_build_only_once() {
    let package = Scratch::new("explore-draft-due");
    let script = r#"fn main() {
        println!("cargo:rerun-if-changed=absent");
        std::fs::write("runs", std::fs::read_to_string("runs").unwrap_or_default() + "x").unwrap();
    }"#;
    let source = |end: &str| {
        format!(
            "pub fn pay(coins: &std::sync::Mutex<u8>) -> u8 {{ let held = coins.lock().unwrap(); {end} }}
            pub fn count(coins: &std::sync::Mutex<u8>) -> u8 {{ *coins.try_lock().unwrap() }}"
        )
    };
    package
        .package(&source("count(coins)"))
        .write("build.rs", script)
        .write(".gitignore", "runs\ntarget\nCargo.lock")
        .commit();
    package
        .package(&source("*held"))
        .write(
            "tests/pay.rs",
            "#[test] fn pays() { sample::pay(&Default::default()); }",
        )
        .commit();
    bash(&package, r#""$TOOL" audit --from-fix HEAD"#).assert_exit(0, "VERIFIED");
    assert_eq!(package.read("runs"), "x");
}

#[test]
fn an_audit_builds_only_its_target_on_the_real_files_and_as_configured_here() {
    let top = Scratch::new("explore-audit-target");
    let script = r#"fn main() {
        println!("cargo:rerun-if-env-changed=NO_NOTES");
        if std::env::var("NO_NOTES").is_err() { std::fs::write("notes", "generated").unwrap() }
    }"#;
    let macros = r#"#[proc_macro] pub fn export(input: proc_macro::TokenStream) -> proc_macro::TokenStream {
        std::fs::write(std::env::var("CARGO_MANIFEST_DIR").unwrap() + "/api", "generated").unwrap();
        input
    }"#;
    let package = |name: &str, rest: &str| {
        format!("package = {{ name = '{name}', edition = '2021' }}\n{rest}")
    };
    top.write("Cargo.toml", "workspace.members = ['app']")
        .write(
            "macros/Cargo.toml",
            package("macros", "lib.proc-macro = true"),
        )
        .write("macros/src/lib.rs", macros)
        .write(
            "app/Cargo.toml",
            package("app", "dependencies.macros.path = '../macros'"),
        )
        .write("app/.cargo/config.toml", "env.NO_NOTES = '1'")
        .write("app/build.rs", script)
        .write("app/src/lib.rs", "")
        .write("app/tests/export.rs", "macros::export!();")
        .write("app/tests/own.rs", "#[test] fn passes() {}")
        .write("app/api", "mine")
        .write("app/notes", "mine");
    for explore in [true, false] {
        let check = format!("kind = 'test', test = 'passes', target = 'own', explore = {explore}");
        let manifest =
            format!("target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{{ {check} }}]");
        top.write("app/audit.toml", manifest);
        bash(&top, r#"cd app; "$TOOL" audit"#).assert_exit(4, "check 1 was never seen to fail");
        assert_eq!([top.read("app/api"), top.read("app/notes")], ["mine"; 2]);
    }
}
