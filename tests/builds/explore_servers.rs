//! Tests of explored tests and programs that use both files and a server, which the private copy does not cover.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{Read, Write};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::thread;

use super::harness::{Run, Scratch};

pub(super) const ASK: &str = r#"fn ask(address: &str) -> String {
    let mut server = std::net::TcpStream::connect(address).unwrap();
    std::io::Write::write_all(&mut server, b"?").unwrap();
    std::io::read_to_string(server).unwrap()
}"#;

/// Runs a command beside a server, which calls `serve` with the number of each client. Returns the number of clients too.
pub(super) fn beside_server(
    serve: impl Fn(usize, TcpStream) + Sync,
    command: impl FnOnce(SocketAddr) -> Run,
) -> (Run, usize) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let has_ended = AtomicBool::new(false);
    thread::scope(|scope| {
        let server = scope.spawn(|| {
            let clients = listener.incoming().take_while(|_| !has_ended.load(SeqCst));
            let asks = |client: &mut TcpStream| client.read_exact(&mut [0]).is_ok();
            let served = clients
                .flatten()
                .filter_map(|mut client| asks(&mut client).then_some(client))
                .enumerate()
                .map(|(number, client)| serve(number, client));
            served.fold(0, |n_clients, ()| n_clients + 1)
        });
        let run = command(address);
        has_ended.store(true, SeqCst);
        TcpStream::connect(address).unwrap();
        (run, server.join().unwrap())
    })
}

/// Explores a program that takes a row from a queue into a file, unless another instance runs.
fn archive(package: &Scratch) -> (Run, usize) {
    let give_row = |number, mut client: TcpStream| write!(client, "row {number}").unwrap();
    beside_server(give_row, |address| {
        let source = format!(
            r#"{ASK} fn main() {{
                let lock = std::fs::File::create("lock").unwrap();
                if lock.try_lock().is_ok() {{
                    std::fs::write("current/archive", ask("{address}")).unwrap();
                    std::fs::rename("current", "done").unwrap();
                }}
                std::thread::spawn(|| ()).join().unwrap();
            }}"#
        );
        package
            .package("")
            .write("src/main.rs", source)
            .write("current/archive", "");
        package.run(&["run", "--explore", "--executions=6"])
    })
}

/// Returns the versions of a file in the folder that a run's warning names.
fn kept(run: &Run, name: &str) -> BTreeSet<String> {
    let (_, rest) = run
        .err
        .split_once("themselves is only in ")
        .expect(&run.err);
    let executions = Path::new(rest.lines().next().unwrap()).read_dir().unwrap();
    let files = executions.map(|folder| folder.unwrap().path().join(name));
    files.flat_map(fs::read_to_string).collect()
}

#[test]
fn the_rows_that_a_program_takes_from_a_server_are_kept() {
    let package = Scratch::with_warm_target("explore-archive");
    let (run, n_rows) = archive(&package);
    run.assert_exit(0, "warning: a server keeps");
    assert_eq!(package.read("current/archive"), "");
    assert!(n_rows >= 6, "{n_rows}");
    let rows = (0..n_rows).map(|number| format!("row {number}"));
    assert_eq!(kept(&run, "done/archive"), rows.collect());
}

#[test]
fn a_server_that_answers_and_hangs_up_at_once_causes_no_deadlock() {
    let package = Scratch::with_warm_target("explore-hang-up");
    // The pauses sweep over the moment at which the execution goes idle.
    let answer = |number: usize, mut client: TcpStream| {
        (0..number % 200 * 20).for_each(|_| std::hint::spin_loop());
        client.write_all(b"!").unwrap();
    };
    let (run, _) = beside_server(answer, |address| {
        let test = format!(r#"for _ in 0..4_000 {{ assert_eq!(ask("{address}"), "!") }}"#);
        package.package(&format!("{ASK} #[test] fn asks() {{ {test} }}"));
        package.run(&["test", "--explore"])
    });
    run.assert_exit(0, "test asks ... ok");
}

#[test]
fn a_file_that_a_test_guards_from_its_server_is_not_lost() {
    let package = Scratch::with_warm_target("explore-restore");
    package.write("audit.toml", "target.path = '.'\n[[claim]]\nid = 'a'\ntitle = 'A'\ncheck = [{ kind = 'test', test = 'guards' }]");
    let run = |command: &[&str], test: &str| {
        package.write("settings", "mine");
        let reset = |_, _client| fs::write(package.0.join("settings"), "default").unwrap();
        beside_server(reset, |address| {
            package.package(&format!(
                r#"use std::fs::*;
                {ASK} fn reset() {{ ask("{address}"); }}
                #[test] fn guards() {{ {test} }}"#
            ));
            package.run(command)
        })
    };
    let explore = |test| run(&["test", "--explore"], test);

    let (moved, n_clients) =
        explore(r#"rename("settings", "old"); reset(); rename("old", "settings");"#);
    moved.assert_exit(4, "would still find in place");
    assert_eq!((n_clients, &*package.read("settings")), (0, "mine"));

    for test in [
        r#"let old = read("settings").unwrap(); reset(); write("settings", old);"#,
        r#"copy("settings", "old"); reset(); rename("old", "settings");"#,
        r#"read("settings"); write("settings", "fixture"); reset(); panic!();"#,
        r#"let old = read("settings").unwrap(); reset(); if read("settings").unwrap() != old { write("settings", old); }"#,
    ] {
        for (run, _) in [explore(test), run(&["audit"], test)] {
            assert!(kept(&run, "settings.before").contains("mine"), "{test}");
        }
    }
}

#[test]
fn a_second_instance_reaches_no_server() {
    let package = Scratch::with_warm_target("explore-instance");
    package.write("lock", "");
    let lock = File::open(package.0.join("lock")).unwrap();
    lock.lock().unwrap();
    let (run, n_rows) = archive(&package);
    run.assert_exit(4, "which another process has locked");
    assert_eq!(n_rows, 0);
}

#[test]
fn a_server_on_an_abstract_socket_counts_too() {
    let name = format!("interlock-test-{}", std::process::id());
    let address = std::os::unix::net::SocketAddr::from_abstract_name(&name).unwrap();
    let _server = UnixListener::bind_addr(&address).unwrap();
    let package = Scratch::with_warm_target("explore-abstract");
    let source = format!(
        r#"use std::os::{{linux::net::SocketAddrExt, unix::net::*}};
        fn main() {{
            UnixStream::connect_addr(&SocketAddr::from_abstract_name("{name}").unwrap()).unwrap();
            std::fs::write("archive", "row").unwrap();
        }}"#
    );
    package.package("").write("src/main.rs", source);
    let run = package.run(&["run", "--explore"]);
    assert_eq!(kept(&run, "archive"), BTreeSet::from(["row".to_owned()]));
}
