//! Tests that correct use of the system passes, and that deadlocks in its calls are found. The explored
//! tests are in `fixtures/system-use`.

use std::collections::BTreeSet;
use std::io::Write;
use std::net::TcpListener;
use std::path::Path;
use std::time::Duration;

use serde_json::Value;

use super::harness::{Scratch, interlock_with};
use super::lasting_file::lasting_file;

#[test]
fn only_wrong_use_of_the_system_fails() {
    let scratch = Scratch::with_warm_target("explore-system").with_fixture("system-use");
    let _ports = lasting_file(&scratch.0.join("ports"));
    let server = start_slow_server();
    let run = interlock_with(
        &scratch.0,
        &[("SLOW_SERVER", Path::new(&server))],
        &[
            "test",
            "--explore",
            "--executions=12",
            "--format=json",
            "--",
            "--skip=stuck_",
        ],
    );
    let results = Vec::from_iter(json_lines(&run.out).filter(|line| line["reason"] == "test"));
    assert_eq!(results.len(), 21, "{}{}", run.out, run.err);

    // Another program may hold the port during some executions.
    let ports = scratch.read("ports");
    assert!(
        BTreeSet::from_iter(ports.lines()).len() < ports.lines().count(),
        "{ports}"
    );

    for result in &results {
        let path = result["path"].as_str().unwrap();
        if let Some(call) = path.strip_prefix("unsupported::") {
            assert_eq!(result["unsupported_call"], call, "{result}");
        } else if path == "wrong_with_its_date" {
            check_replay_on_another_day(&scratch, result);
        } else {
            assert_eq!(result["outcome"], "ok", "{result}");
        }
        if path == "processes::a_random_port" {
            assert_ne!(result["cut_executions"], 0, "{result}");
        }
    }
    check_deadlocks(&scratch);
}

/// `test --explore` would also wait for each of these tests without the scheduler.
fn check_deadlocks(scratch: &Scratch) {
    let run = scratch.run(&[
        "model",
        "run",
        "--overlay",
        "stuck_",
        "--message-format=json",
    ]);
    let deadlocks = json_lines(&run.out).filter(|line| line["failure"]["kind"] == "deadlock");
    assert_eq!(deadlocks.count(), 5, "{}{}", run.out, run.err);
}

fn json_lines(text: &str) -> impl Iterator<Item = Value> {
    text.lines().map(|line| serde_json::from_str(line).unwrap())
}

/// Returns the address of a server that answers each connection after a pause.
fn start_slow_server() -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap().to_string();
    std::thread::spawn(move || {
        for connection in listener.incoming() {
            std::thread::sleep(Duration::from_millis(20));
            connection.unwrap().write_all(b"x").unwrap();
        }
    });
    address
}

fn check_replay_on_another_day(scratch: &Scratch, result: &Value) {
    let message = result["failure"]["message"].as_str().unwrap();
    let day = message.split([' ', ',']).nth(1).unwrap();
    let token = result["replay"].as_str().unwrap();
    let token = token.replace(&format!(".{day}:"), ".19000:");
    scratch
        .run(&["test", "--explore", "--replay", &token])
        .assert_exit(1, "day 19000, second 44405");
}
