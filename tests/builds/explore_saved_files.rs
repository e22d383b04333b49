//! Tests that builds and runs of the tool's choosing keep the user's files, and leave their servers alone.

use super::harness::Scratch;
use super::support::recipe::bash;

const SCRIPT: &str = r#"fn main() {
    use std::fs;
    println!("cargo:rerun-if-changed=build.rs\ncargo:rerun-if-env-changed=LD_LIBRARY_PATH");
    for name in ["same", "edited", "link", "../front/api", "new", "new"] {
        fs::write(name, "generated").unwrap();
    }
    fs::rename("new", "renamed").unwrap();
    let _ = fs::remove_dir_all("removed");
    let bin = std::env::var("OUT_DIR").unwrap() + "/bin";
    let _ = fs::rename("moved", &bin).and_then(|()| fs::remove_dir_all(&bin));
}"#;

fn project(name: &str, check: &str) -> Scratch {
    let top = Scratch::new(name);
    let manifest =
        format!("target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{check}]");
    top.write("app/Cargo.toml", "package.name = 'app'\n[workspace]")
        .write("app/src/lib.rs", "#[test] fn passes() {}")
        .write("app/audit.toml", &manifest)
        .write("app/build.rs", SCRIPT)
        .write("app/same", "generated")
        .write("app/edited", "A")
        .write("app/renamed", "B")
        .write("app/removed/deep/file", "C")
        .write("app/moved/deep/file", "G")
        .write("front/api", "D")
        .write("front/linked", "E");
    top
}

#[test]
fn an_audit_keeps_the_files_that_its_ordinary_build_replaces() {
    for (name, explores) in [("explore-saved-plain", false), ("explore-saved", true)] {
        let check = format!("{{ kind = 'test', test = 'passes', explore = {explores} }}");
        let top = project(name, &check);
        bash(&top, "touch -d 2020-01-01 app/same").assert_exit(0, "");
        bash(&top, r#"cd app; ln -s ../front/linked link; "$TOOL" audit"#)
            .assert_exit(4, "front/api again; if you had edited it");

        assert_eq!(top.read("app/edited"), "generated");
        let kept = r#"find "${CARGO_TARGET_DIR:-app/target}/interlock/replaced" -type f -exec awk 1 {} + | sort | xargs echo kept:; echo end"#;
        bash(&top, kept).assert_exit(0, "kept: A B C D E G\nend");
        bash(&top, "date -r app/same +%Y").assert_exit(0, "2020");
        // The script is not due again.
        bash(&top, "cd app; echo F >edited; cargo test").assert_exit(0, "");
        assert_eq!(top.read("app/edited"), "F\n");
    }
}

#[test]
fn the_next_command_names_what_an_interrupted_build_has_replaced() {
    let top = project("explore-saved-killed", "{ kind = 'test', test = 'passes' }");
    let script = r#"fn main() {
        std::fs::write("edited", "generated").unwrap();
        while std::fs::exists("../waits").unwrap() { std::thread::sleep(std::time::Duration::from_millis(10)) }
    }"#;
    top.write("app/build.rs", script).write("waits", "");
    let killed = r#"cd app; set -m; "$TOOL" audit >/dev/null 2>&1 &
        until grep -q generated edited; do kill -0 $! || exit 9; sleep 0.1; done
        kill -KILL -- -$!; rm ../waits; "$TOOL" audit"#;
    bash(&top, killed).assert_exit(4, "edited again; if you had edited it");
}

#[test]
fn a_file_that_is_too_large_to_save_is_read_only() {
    let top = project("explore-saved-large", "{ kind = 'test', test = 'passes' }");
    bash(&top, r#"cd app; truncate -s 300M edited; "$TOOL" audit"#)
        .assert_exit(4, "your files were read-only, because it would change");
    bash(&top, "head -c 1 app/edited; stat -c %s app/edited").assert_exit(0, "A314572800");
}

#[test]
fn a_script_that_only_an_audit_runs_reaches_no_server() {
    let top = project("explore-saved-server", "{ kind = 'test', test = 'passes' }");
    let tcp = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let unix = std::os::unix::net::UnixListener::bind(top.0.join("socket")).unwrap();
    for call in [
        format!(
            "std::net::TcpStream::connect(\"{}\")",
            tcp.local_addr().unwrap()
        ),
        "std::os::unix::net::UnixStream::connect(\"../socket\")".to_owned(),
    ] {
        top.write("app/build.rs", format!("fn main() {{ {call}.unwrap(); }}"));
        bash(&top, r#"cd app; env -u CI "$TOOL" audit"#)
            .assert_exit(4, "build its package with cargo first");
    }
    tcp.set_nonblocking(true)
        .and(unix.set_nonblocking(true))
        .unwrap();
    assert!(tcp.accept().is_err() && unix.accept().is_err());
}

#[test]
fn a_drafts_test_reaches_no_socket_outside_the_project() {
    let top = Scratch::new("explore-outer-socket");
    let server = std::os::unix::net::UnixListener::bind(top.0.join("socket")).unwrap();
    let package = Scratch::new("explore-outer-socket-app");
    let test = format!(
        "#[test] fn connects() {{ std::os::unix::net::UnixStream::connect({:?}).unwrap(); one(); }}",
        top.0.join("socket")
    );
    package.package("fn one() -> u8 { 0 }").commit();
    package
        .package(&format!("fn one() -> u8 {{ 1 }}\n{test}"))
        .commit();
    bash(
        &package,
        r#"env -u CI "$TOOL" audit --from-fix HEAD --test connects"#,
    )
    .assert_exit(4, "connects to the server at");
    server.set_nonblocking(true).unwrap();
    assert!(server.accept().is_err());
}

#[test]
#[cfg(target_arch = "x86_64")]
fn a_raw_call_on_a_thread_of_the_c_library_stays_private() {
    let package = Scratch::with_warm_target("explore-foreign-thread");
    package.write("data", "mine").package(
        r#"unsafe extern "C" {
            fn thrd_create(thread: *mut usize, function: extern "C" fn(usize) -> i32, argument: usize) -> i32;
            fn thrd_join(thread: usize, result: usize) -> i32;
        }
        extern "C" fn unlink(_: usize) -> i32 {
            unsafe { std::arch::asm!("syscall", inout("rax") 87 => _, in("rdi") c"data".as_ptr(), out("rcx") _, out("r11") _) };
            0
        }
        #[test] fn removes() {
            let mut thread = 0;
            unsafe { thrd_create(&mut thread, unlink, 0); thrd_join(thread, 0) };
            assert!(std::fs::read("data").is_err());
            std::fs::write("data", "mine").unwrap();
        }"#,
    );
    package
        .run(&["test", "--explore"])
        .assert_exit(0, "1 passed");
    assert_eq!(package.read("data"), "mine");
}

#[test]
fn a_server_gets_only_the_real_date_and_nothing_without_a_run() {
    let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    server.set_nonblocking(true).unwrap();
    let source = format!(
        r#"#[cfg_attr(feature = "test", test)] fn main() {{
            let now = || std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
            let early = std::env::var("EARLY").is_ok().then(now);
            std::fs::metadata("Cargo.toml").unwrap();
            let mut server = std::net::TcpStream::connect("{}").unwrap();
            std::io::Write::write_all(&mut server, early.unwrap_or_else(now).to_string().as_bytes()).unwrap();
        }}"#,
        server.local_addr().unwrap()
    );
    let manifest = "package = { name = 'app', edition = '2021' }\nfeatures.test = []\n[workspace]\n[[test]]\nname = 'e2e'\n";
    let package = Scratch::with_warm_target("explore-server-date");
    package
        .write("Cargo.toml", format!("{manifest}harness = false"))
        .write("tests/e2e.rs", source);
    package
        .run(&["test", "--explore", "--no-run"])
        .assert_exit(0, "");
    assert!(server.accept().is_err());

    package.write("Cargo.toml", manifest);
    for variable in ["EARLY", "LATE"] {
        let line = format!(r#"{variable}=1 "$TOOL" test --explore --features=test --executions=2"#);
        bash(&package, &line).assert_exit(0, "1 passed");
    }
    let sent = server
        .incoming()
        .map_while(Result::ok)
        .map(std::io::read_to_string);
    let dates = Vec::from_iter(sent.filter_map(|text| text.ok()?.parse::<u64>().ok()));
    let now = std::time::UNIX_EPOCH.elapsed().unwrap().as_secs();
    assert!(
        !dates.is_empty() && dates.iter().all(|date| *date <= now),
        "{dates:?}"
    );
}
