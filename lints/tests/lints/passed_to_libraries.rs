//! Tests of futures and closures passed to a library: where they run, and under which guards.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

fn levels(lint: &str, text: &str) -> Vec<Level> {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    let found = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    )
    .findings;
    found
        .into_iter()
        .filter(|finding| finding.lint.id == lint)
        .map(|finding| finding.level)
        .collect()
}

/// Returns the `reentrant-lock` levels when one method holds `m` while it runs `code` and another
/// method locks `m`.
fn under_guard(code: &str) -> Vec<Level> {
    let text = format!(
        "use tokio::sync::Mutex;
        use futures::{{future, stream, StreamExt, TryFutureExt}};
        use futures::stream::FuturesUnordered;
        pub struct S {{ m: Mutex<u8>, jobs: outside::Sender }}
        impl S {{
            async fn one(&self, _n: u8) {{ *self.m.lock().await += 1; }}
            pub async fn all(&self) {{ let g = self.m.lock().await; {code} }}
        }}
        async fn retry<F: Fn() -> Fut, Fut: Future<Output = ()>>(f: F) {{ f().await }}"
    );
    levels("reentrant-lock", &text)
}

#[test]
fn what_a_combinator_is_given_runs_where_its_future_is_awaited() {
    let made = [
        "future::join_all((0..3).map(|n| self.one(n)))",
        "future::join_all((0..3).map(|n| async move { self.one(n).await }))",
        "future::join_all(vec![self.one(1)])",
        "future::join(self.one(1), self.one(2))",
        "stream::iter(0..3).for_each(|n| self.one(n))",
        "stream::iter(0..3).map(|n| self.one(n)).buffer_unordered(4).collect::<Vec<_>>()",
        "self.one(1).instrument(span())",
        "self.one(1).map_err(|e| e.to_string())",
        "Box::pin(self.one(1))",
        "retry(|| self.one(1))",
    ];

    for made in made {
        assert_eq!(
            under_guard(&format!("{made}.await;")),
            [Level::Deny],
            "{made}"
        );
        assert_eq!(
            under_guard(&format!("drop(g); {made}.await;")),
            [],
            "{made}"
        );
        assert_eq!(
            under_guard(&format!("let later = {made}; drop(g); later.await;")),
            [],
            "{made}"
        );
    }
}

#[test]
fn a_collection_of_futures_runs_them_where_it_is_polled() {
    let filled = "let mut all = FuturesUnordered::new(); for n in 0..3 { all.push(self.one(n)); }";
    assert_eq!(
        under_guard(&format!("{filled} while all.next().await.is_some() {{}}")),
        [Level::Deny]
    );
    assert_eq!(
        under_guard(&format!(
            "{filled} drop(g); while all.next().await.is_some() {{}}"
        )),
        []
    );
}

#[test]
fn a_future_that_is_sent_runs_elsewhere() {
    assert_eq!(under_guard("self.jobs.send(self.one(1)).await;"), []);
}

#[test]
fn the_closures_of_a_collected_chain_run_once() {
    let text = "use std::sync::Mutex;
        pub struct S { m: Mutex<u8>, t: tokio::sync::Mutex<u8> }
        async fn one(_n: u8) {}
        impl S { pub async fn all(&self) {
            let all: Vec<_> = (0..3).map(|n| { let n = n + *self.m.lock().unwrap(); one(n) }).collect();
            let g = self.m.lock().unwrap();
            futures::future::join_all(all).await;
        } }";
    assert_eq!(levels("reentrant-lock", text), []);
}

/// Returns the `lock-order-inversion` levels for a program whose `main` runs `code` and whose two
/// methods lock in opposite orders.
fn in_main(code: &str) -> Vec<Level> {
    let text = format!(
        "use std::sync::{{Arc, Mutex}};
        use rayon::prelude::*;
        struct S {{ a: Mutex<u8>, b: Mutex<u8> }}
        impl S {{
            fn ab(&self) {{ let a = self.a.lock().unwrap(); *self.b.lock().unwrap() += *a; }}
            fn ba(&self) {{ let b = self.b.lock().unwrap(); *self.a.lock().unwrap() += *b; }}
        }}
        fn turn(s: &S) {{ s.ba(); }}
        fn main() {{ let s = Arc::new(S {{ a: Mutex::new(0), b: Mutex::new(0) }}); {code} }}"
    );
    levels("lock-order-inversion", &text)
}

#[test]
fn threads_of_a_pool_run_beside_each_other() {
    assert_eq!(in_main("rayon::join(|| s.ab(), || s.ba());"), [Level::Deny]);
    assert_eq!(in_main("rayon::join(|| { s.ab(); s.ba(); }, || {});"), []);
    assert_eq!(
        in_main("let t = s.clone(); rayon::spawn(move || t.ba()); s.ab();"),
        [Level::Deny]
    );
    let both = "for_each(|n| if n == 1 { s.ab() } else { s.ba() });";
    assert_eq!(
        in_main(&format!("(0..9).into_par_iter().{both}")),
        [Level::Deny]
    );
    assert_eq!(in_main(&format!("(0..9).into_iter().{both}")), []);
}

#[test]
fn what_borrows_nothing_may_be_kept_and_run_by_another_thread() {
    let t = "let t = s.clone();";
    assert_eq!(
        in_main(&format!("{t} outside::on_signal(move || t.ba()); s.ab();")),
        [Level::Warn]
    );
    assert_eq!(
        in_main("outside::register(s.clone(), turn); s.ab();"),
        [Level::Warn]
    );
    assert_eq!(in_main("outside::register(turn); s.ab();"), []);
    // A closure that borrows from `main` finishes before `main` continues.
    assert_eq!(in_main("outside::visit(|| s.ba()); s.ab();"), []);
    assert_eq!(
        in_main(&format!(
            "{t} outside::list().map(move |_| t.ba()); s.ab();"
        )),
        []
    );
}

#[test]
fn a_guard_that_the_callee_drops_is_not_held_twice() {
    let found = |dropped: &str, handed_on: &str| {
        let text = format!(
            "use std::sync::{{Condvar, Mutex, MutexGuard}};
            pub struct Pump {{ state: Mutex<u32>, idle: Condvar, next: Mutex<u8> }}
            impl Pump {{
                fn tell<'a>(&'a self, mut state: MutexGuard<'a, u32>) -> MutexGuard<'a, u32> {{
                    state = self.idle.wait_while(state, |state| *state > 1).unwrap();
                    {dropped}
                    *self.next.lock().unwrap() += 1;
                    self.state.lock().unwrap()
                }}
                fn hand_on<'a>(&'a self, state: MutexGuard<'a, u32>) -> MutexGuard<'a, u32> {{ {handed_on} }}
                pub fn start(&self) {{ let state = self.state.lock().unwrap(); let state = self.hand_on(state); drop(state); }}
                pub fn stop(&self) {{ let next = self.next.lock().unwrap(); *self.state.lock().unwrap() = 0; drop(next); }}
            }}"
        );
        let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, &text));
        let findings = run(
            &workspace,
            &LockGraph::build(&workspace),
            &Config::default(),
        )
        .findings;
        findings
            .iter()
            .map(|finding| finding.lint.id)
            .collect::<Vec<_>>()
    };

    assert_eq!(found("drop(state);", "self.tell(state)"), [""; 0]);
    assert_eq!(
        found(
            "drop(state);",
            "let other = self.tell(self.state.lock().unwrap()); drop(state); other"
        ),
        ["reentrant-lock"]
    );
    assert_eq!(
        found("*state += 1;", "self.tell(state)"),
        ["reentrant-lock"]
    );
}
