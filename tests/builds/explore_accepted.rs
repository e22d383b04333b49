//! Tests of the executions that an accepted failure gets. A server counts them, and can answer each in another way.

use std::io::Write;
use std::net::TcpStream;

use super::explore_servers::{ASK, beside_server};
use super::harness::{Run, Scratch};

/// Explores a package whose tests find the server's address in a file. Returns the number of executions too.
fn explore(
    package: &Scratch,
    answer: impl Fn(usize) -> &'static str + Sync,
    more: &[&str],
) -> (Run, usize) {
    let serve = |number, mut client: TcpStream| drop(write!(client, "{}", answer(number)));
    beside_server(serve, |address| {
        package.write("address", address.to_string());
        package.run(&[&["test", "--explore"], more].concat())
    })
}

#[test]
fn an_accepted_failure_stays_accepted_if_its_repetition_passes() {
    let package = Scratch::with_warm_target("explore-accepted-repetition");
    package.package(&format!(
        r#"{ASK} #[test] fn asks() {{
            assert_eq!(ask(&std::fs::read_to_string("address").unwrap()), "yes");
        }}"#
    ));
    let (run, _) = explore(&package, |_| "no", &["--accept"]);
    run.assert_exit(0, "1 accepted");
    std::fs::remove_file(package.0.join("interlock-regressions.toml")).unwrap();

    let [n_unshown, n_executions] = [&[][..], &["--verbose"]].map(|more| {
        let (run, n_executions) = explore(&package, |_| "no", more);
        run.assert_exit(0, "1 accepted");
        n_executions
    });
    assert!(n_executions > 4, "the failure is examined");
    assert!(n_unshown < n_executions, "but only if it is shown");
    for passing in 1..n_executions.min(12) {
        let (run, _) = explore(
            &package,
            |number| if number == passing { "yes" } else { "no" },
            &["--verbose"],
        );
        run.assert_exit(0, "1 accepted");
    }
}

#[test]
fn an_accepted_race_of_tasks_is_examined_once_however_often_it_shows() {
    let package = Scratch::lasting("explore-accepted-cost").with_fixture("search");
    let manifest = (package.read("Cargo.toml")).replace("\"search\"", "\"cost\"");
    let source = format!(
        r#"{ASK}
        use std::sync::{{Arc, atomic::{{AtomicU32, Ordering::SeqCst}}}};
        #[tokio::test] async fn adds() {{
            ask(&std::fs::read_to_string("address").unwrap());
            let count = Arc::new(AtomicU32::new(0));
            let add = |count: Arc<AtomicU32>| async move {{ count.store(count.load(SeqCst) + 1, SeqCst) }};
            for task in [(); 4].map(|()| tokio::spawn(add(count.clone()))) {{ task.await.unwrap() }}
            assert_eq!(count.load(SeqCst), 4);
        }}"#
    );
    let accepted = "version = 1\n[tests]\n\"cost/lib::adds\" = [\"fails\", \"races\"]\n";
    package
        .write("Cargo.toml", manifest)
        .write("src/lib.rs", source)
        .write("interlock-accepted.toml", accepted);

    let [n_for_few, n_for_many] = ["--executions=100", "--executions=300"].map(|limit| {
        let (run, n_executions) = explore(&package, |_| "", &["--lib", limit]);
        run.assert_exit(0, "1 accepted");
        n_executions
    });
    let n_more = n_for_many.saturating_sub(n_for_few);
    assert!((150..250).contains(&n_more), "{n_for_few}, {n_for_many}");
}
