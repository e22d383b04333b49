//! Tests the `order` check with paths that keep an order, break it, or cannot be followed.

use interlock_claims::{ControlMode, Manifest, Outcome, run_builds};
use interlock_source::{Edition, LoadOptions, Sources, Workspace};

const ITEMS: &str = "
use std::time::Duration;
pub struct Slot { hook: Box<dyn Fn()> }
impl Slot {
    fn remove(&self) {}
    async fn stop(&self) {}
    fn start(&self) {}
    fn check(&self) -> Result<(), ()> { std::env::var(\"A\").map(|_| ()).map_err(|_| ()) }
    async fn halt(&self) -> Result<(), ()> { self.check()?; self.stop().await; Ok(()) }
    async fn halt_if(&self, wanted: bool) { if wanted { self.stop().await } }
    fn with(&self, act: impl FnOnce()) { act() }
    fn later(&self) -> impl Future<Output = ()> { async move { self.stop().await } }
}
macro_rules! off { () => {{ let active = false; active }}; }
const QUICK: bool = false;
";

const STOP_BETWEEN: &str =
    "after = 'Slot::remove'\nrequire = ['Slot::stop']\nbefore = 'Slot::start'";

fn decide_in(workspace: &Workspace, order: &str, within: &str, more: &str) -> Outcome {
    let manifest = format!(
        "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n\
         [[claim.check]]\nkind = 'order'\n{order}\nwithin = '{within}'\n{more}"
    );
    let manifest =
        Manifest::parse("audit.toml", &manifest).unwrap_or_else(|error| panic!("{error}"));
    let mut audit = run_builds(&manifest, &[workspace], ControlMode::Run, &mut |_| ());
    audit.claims.remove(0).checks.remove(0).outcome
}

fn decide(order: &str, items: &str, body: &str, more: &str) -> Outcome {
    let text = format!(
        "{ITEMS}{items}\npub async fn f(s: &Slot, a: bool, n: u8, d: Duration) -> Result<(), ()> {{\n{body}\n; Ok(()) }}"
    );
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2024, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    decide_in(&workspace, order, "f", more)
}

/// Checks the status of each body, and lists all that differ.
#[track_caller]
fn check(order: &str, items: &str, cases: &[(&str, &str)]) {
    let wrong = cases.iter().filter_map(|(expected, body)| {
        let status = decide(order, items, body, "").status;
        (status.word() != *expected).then(|| format!("{body}: {status:?}, not {expected}"))
    });
    let wrong: Vec<String> = wrong.collect();
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn every_path_counts() {
    check(
        STOP_BETWEEN,
        "",
        &[
            ("pass", "s.remove(); s.stop().await; s.start()"),
            ("fail", "s.remove(); s.start()"),
            ("fail", "s.stop().await; s.remove(); s.start()"),
            ("fail", "s.remove(); if a { s.stop().await } s.start()"),
            ("fail", "s.remove(); s.stop().await; s.remove(); s.start()"),
            (
                "pass",
                "s.remove(); if a { s.stop().await } else { panic!() } s.start()",
            ),
            (
                "fail",
                "s.remove(); match n { 0 => s.stop().await, _ => {} } s.start()",
            ),
            (
                "fail",
                "s.remove(); for _ in 0..n { s.stop().await } s.start()",
            ),
            (
                "fail",
                "loop { s.start(); s.remove(); if n > 1 { continue } s.stop().await }",
            ),
            (
                "pass",
                "loop { s.start(); s.remove(); if n > 1 { break } s.stop().await }",
            ),
            (
                "fail",
                "s.remove(); 'b: { if a { break 'b } s.stop().await } s.start()",
            ),
            ("vacuous", "s.stop().await; s.start()"),
            ("vacuous", "s.remove(); if false { s.start() }"),
        ],
    );
}

#[test]
fn constants_and_flags_decide_branches() {
    check(
        STOP_BETWEEN,
        "",
        &[
            (
                "pass",
                "s.remove(); if !off!() { s.stop().await } s.start()",
            ),
            (
                "fail",
                "s.remove(); if off!() && a { s.stop().await } s.start()",
            ),
            (
                "pass",
                "s.remove(); if !QUICK || a { s.stop().await } s.start()",
            ),
            (
                "pass",
                "s.remove(); if !cfg!(test) { s.stop().await } s.start()",
            ),
            (
                "unresolved",
                "s.remove(); if !cfg!(quick) { s.stop().await } s.start()",
            ),
            (
                "fail",
                "s.remove(); if cfg!(quick) { s.stop().await } s.start()",
            ),
            (
                "pass",
                "if a { s.remove() } if a { s.stop().await } s.start()",
            ),
            (
                "fail",
                "let mut b = a; if b { s.remove() } b = n > 1; if b { s.stop().await } s.start()",
            ),
            (
                "fail",
                "let mut b = true; s.remove(); s.with(|| b = false); if b { s.stop().await } s.start()",
            ),
            (
                "fail",
                "let mut b = Some(1); s.remove(); b.take(); if b.is_some() { s.stop().await } s.start()",
            ),
        ],
    );
}

#[test]
fn a_future_counts_where_it_is_polled_to_its_end() {
    check(
        STOP_BETWEEN,
        "",
        &[
            ("fail", "s.remove(); let _ = s.stop(); s.start()"),
            ("fail", "s.remove(); let f = s.stop(); s.start(); f.await"),
            (
                "pass",
                "let f = Box::pin(s.stop()); s.remove(); f.await; s.start()",
            ),
            ("pass", "s.remove(); s.later().await; s.start()"),
            ("fail", "s.remove(); s.later(); s.start()"),
            (
                "fail",
                "s.remove(); let _ = tokio::time::timeout(d, s.stop()).await; s.start()",
            ),
            (
                "fail",
                "s.remove(); tokio::select! { _ = s.stop() => {}, _ = tokio::time::sleep(d) => {} } s.start()",
            ),
            ("fail", "s.remove(); tokio::spawn(s.stop()); s.start()"),
            (
                "fail",
                "s.remove(); tokio::spawn(async { s.start() }); s.stop().await",
            ),
            ("fail", "std::thread::spawn(|| s.remove()); s.start()"),
            (
                "fail",
                "s.remove(); tokio::join!(s.stop(), async { s.start() })",
            ),
            (
                "pass",
                "s.remove(); tokio::join!(s.stop(), tokio::time::sleep(d)); s.start()",
            ),
        ],
    );
}

#[test]
fn callees_and_closures_are_followed() {
    check(
        STOP_BETWEEN,
        "const NEXT: fn(&Slot) = |s| s.start();",
        &[
            ("pass", "s.remove(); s.halt().await?; s.start()"),
            ("fail", "s.remove(); let _ = s.halt().await; s.start()"),
            (
                "pass",
                "s.remove(); if s.halt().await.is_ok() { s.start() }",
            ),
            ("pass", "s.remove(); s.halt_if(true).await; s.start()"),
            ("fail", "s.remove(); s.halt_if(a).await; s.start()"),
            ("fail", "s.remove(); s.with(|| s.start())"),
            ("fail", "let go = || s.start(); s.remove(); go()"),
            (
                "pass",
                "s.remove(); let go = || s.start(); s.stop().await; go()",
            ),
            ("fail", "s.remove(); Some(s).map(Slot::start)"),
            (
                "fail",
                "let all = [1].iter().map(|_| s.start()); s.remove(); all.count()",
            ),
            (
                "unresolved",
                "s.remove(); NEXT(s); s.stop().await; s.start()",
            ),
        ],
    );
}

#[test]
fn only_code_that_can_reach_an_event_is_a_doubt() {
    let items = "
        trait Part { fn act(&self, s: &Slot); fn both(&self, s: &Slot); }
        impl Part for u8 { fn act(&self, s: &Slot) { s.start() } fn both(&self, s: &Slot) { s.start() } }
        impl Part for u16 { fn act(&self, _: &Slot) {} fn both(&self, s: &Slot) { s.start() } }
        fn part() -> Box<dyn Part> { Box::new(1u8) }
        fn install(s: &mut Slot, t: &'static Slot) { s.hook = Box::new(|| t.start()); }
        struct Restart<'a>(&'a Slot);
        impl Drop for Restart<'_> { fn drop(&mut self) { self.0.start() } }
        type Job = std::pin::Pin<Box<dyn Future<Output = ()>>>;
        fn queue(jobs: &mut Vec<Job>, t: &'static Slot) { jobs.push(Box::pin(async { t.start() })) }
        fn next() -> Option<Job> { None }
        fn deep(s: &Slot, n: u8) { if n > 0 { deep(s, n - 1); s.remove() } }";
    check(
        STOP_BETWEEN,
        items,
        &[
            (
                "pass",
                "s.remove(); other::get().work(); s.stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); other::get().start(); s.stop().await; s.start()",
            ),
            (
                "pass",
                "s.remove(); s.stop().await; other::get().start(); s.start()",
            ),
            (
                "unresolved",
                "s.remove(); other::get().stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); part().act(s); s.stop().await; s.start()",
            ),
            ("fail", "s.remove(); part().both(s); s.stop().await"),
            (
                "unresolved",
                "s.remove(); (s.hook)(); s.stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); { let _r = Restart(s); } s.stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); other::run(|| s.start()); s.stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); #[cfg(quick)] s.start(); s.stop().await; s.start()",
            ),
            (
                "unresolved",
                "s.remove(); next().unwrap().await; s.stop().await; s.start()",
            ),
            ("fail", "deep(s, n); s.start()"),
        ],
    );

    let body = "s.remove(); (s.hook)(); s.stop().await; s.start()";
    let assumed = "[[claim.assume]]\ncall = 'hook'\nreason = 'it is empty here'";
    assert_eq!(
        decide(STOP_BETWEEN, items, body, assumed).status.word(),
        "pass"
    );
}

#[test]
fn an_assumption_neither_supplies_nor_denies_a_required_event() {
    let body = "s.remove(); other::get().stop().await; s.start()";
    let assumed = "[[claim.assume]]\ncall = 'stop'\nreason = 'it is harmless'";
    assert_eq!(
        decide(STOP_BETWEEN, "", body, assumed).status.word(),
        "unresolved"
    );
}

/// Checks that code between `remove` and `stop` is a doubt if and only if its items call `start`.
#[track_caller]
fn check_hidden(items: &str, code: &str) {
    let body = format!("s.remove(); {code}; s.stop().await; s.start()");
    for (expected, action) in [("unresolved", "slot().start()"), ("pass", "slot()")] {
        let items = format!(
            "fn slot() -> &'static Slot {{ loop {{}} }} fn act() {{ {action}; }} struct G; {items}"
        );
        check(STOP_BETWEEN, &items, &[(expected, &body)]);
    }
}

#[test]
fn a_trait_method_of_a_library_type_is_a_doubt() {
    for (ty, value) in [("u8", "n"), ("str", "\"a\""), ("(u8, u8)", "(n, n)")] {
        let items =
            format!("trait T {{ fn go(&self); }} impl T for {ty} {{ fn go(&self) {{ act() }} }}");
        check_hidden(&items, &format!("{value}.go()"));
    }
    check_hidden(
        "trait T { fn go(&self) { act() } } impl<Z> T for Z {}",
        "n.go()",
    );
}

#[test]
fn a_function_in_a_static_is_a_doubt() {
    check_hidden("static T: fn() = act;", "T()");
    check_hidden("static T: [fn(); 1] = [|| act()];", "T[0]()");
    check_hidden(
        "struct S { g: fn() } static T: S = S { g: act };",
        "(T.g)()",
    );
    check_hidden(
        "use std::sync::LazyLock; static T: LazyLock<()> = LazyLock::new(|| act());",
        "*T",
    );
}

#[test]
fn a_hand_written_future_is_a_doubt() {
    let future = "impl Future for G { fn poll(self: Pin<&mut Self>) { act() } }
        fn make() -> impl Future<Output = ()> { G }";
    check_hidden(future, "G.await");
    check_hidden(future, "let f = make(); f.await");
    check_hidden(future, "tokio::time::timeout(d, G).await");
    check_hidden(
        "impl IntoFuture for G { fn into_future(self) { act() } }",
        "G.await",
    );
}

#[test]
fn an_implementation_that_runs_unnamed_is_a_doubt() {
    let cases = [
        (
            "Default for G { fn default() -> G",
            "let _: G = Default::default()",
        ),
        (
            "From<u8> for G { fn from(n: u8) -> G",
            "let _: G = n.into()",
        ),
        (
            "From<G> for () { fn from(g: G)",
            "let r: Result<(), G> = other::get(); r?",
        ),
        (
            "std::str::FromStr for G { fn from_str(s: &str)",
            "\"a\".parse::<G>()",
        ),
        (
            "FromIterator<u8> for G { fn from_iter<I>(i: I) -> G",
            "let _: G = (0..n).collect()",
        ),
        ("std::fmt::Display for G { fn fmt(&self)", "G.to_string()"),
        (
            "std::fmt::Debug for G { fn fmt(&self)",
            "format!(\"{:?}\", vec![G])",
        ),
        (
            "std::ops::Deref for G { type Target = str; fn deref(&self) -> &str",
            "G.len()",
        ),
        ("Ord for G { fn cmp(&self, other: &G)", "vec![G, G].sort()"),
    ];
    for (header, code) in cases {
        check_hidden(&format!("impl {header} {{ act(); loop {{}} }} }}"), code);
    }
}

#[test]
fn a_task_may_run_until_it_is_joined() {
    let items = "use std::thread::{scope, spawn};
        fn launch(s: &'static Slot) { spawn(|| s.start()); }
        async fn cycle(s: &Slot) { s.remove(); s.stop().await }";
    let cases = [
        (
            "unresolved",
            "let h = spawn(|| s.start()); cycle(s).await; h.join()",
        ),
        (
            "pass",
            "let h = spawn(|| s.start()); h.join(); cycle(s).await",
        ),
        (
            "pass",
            "tokio::spawn(async { s.start() }).await; cycle(s).await",
        ),
        (
            "pass",
            "scope(|t| { t.spawn(|| s.start()); }); cycle(s).await",
        ),
        ("unresolved", "launch(s); s.remove(); s.stop().await"),
        ("pass", "cycle(s).await; launch(s)"),
        ("unresolved", "loop { cycle(s).await; launch(s) }"),
        (
            "unresolved",
            "spawn(|| s.remove()); s.stop().await; s.start()",
        ),
        (
            "pass",
            "spawn(|| s.remove()).join(); s.stop().await; s.start()",
        ),
        (
            "unresolved",
            "s.remove(); tokio::spawn(s.stop()).await.unwrap(); s.start()",
        ),
    ];
    check(STOP_BETWEEN, items, &cases);
    check(
        "after = 'remove'\nrequire = ['stop']",
        items,
        &[
            ("unresolved", "spawn(|| s.remove()); s.stop().await"),
            ("pass", "tokio::spawn(cycle(s)); cycle(s).await"),
        ],
    );
}

#[test]
fn variants_and_repeated_conditions_leave_no_impossible_path() {
    let items = "#[derive(PartialEq)] enum M { Full, Lazy } fn mode() -> M { other::get() }
        async fn end(s: &Slot, m: M) { match m { M::Full => s.stop().await, M::Lazy => {} } }
        async fn end_if(s: &Slot, m: M) { if m != M::Lazy { s.stop().await } }";
    let cases = [
        ("pass", "s.remove(); end(s, M::Full).await; s.start()"),
        ("fail", "s.remove(); end(s, M::Lazy).await; s.start()"),
        ("pass", "s.remove(); end_if(s, M::Full).await; s.start()"),
        ("fail", "s.remove(); end_if(s, mode()).await; s.start()"),
        (
            "fail",
            "let mut m = M::Full; other::set(&mut m); s.remove(); end(s, m).await; s.start()",
        ),
        (
            "pass",
            "s.remove(); if s.halt().await.is_ok() == true { s.start() }",
        ),
        (
            "fail",
            "s.remove(); if s.halt().await.is_ok() == false { s.start() }",
        ),
        (
            "unresolved",
            "if n > 0 { s.remove() } if n > 0 { s.stop().await } s.start()",
        ),
        (
            "fail",
            "if n > 0 { s.remove() } if n > 1 { s.stop().await } s.start()",
        ),
        (
            "fail",
            "let mut k = n; if k > 0 { s.remove() } k -= 1; if k > 0 { s.stop().await } s.start()",
        ),
        (
            "unresolved",
            "s.remove(); match n { 0 => s.stop().await, _ => {} } match n { 0 => s.start(), _ => {} }",
        ),
    ];
    check(STOP_BETWEEN, items, &cases);
}

#[test]
fn an_assumption_is_advised_only_where_it_helps() {
    let advises = |body: &str| {
        let outcome = decide(STOP_BETWEEN, "", body, "");
        outcome.evidence[0].message.contains("assume `")
    };
    assert!(advises("s.remove(); other::get().start()"));
    assert!(!advises(
        "s.remove(); tokio::spawn(s.stop()).await; s.start()"
    ));
}

#[test]
fn the_entry_and_the_return_are_the_default_ends() {
    check(
        "after = 'remove'\nrequire = ['stop', 'start']",
        "",
        &[
            ("pass", "s.check()?; s.remove(); s.stop().await; s.start()"),
            ("fail", "s.remove(); s.check()?; s.stop().await; s.start()"),
            ("fail", "s.remove(); s.start(); s.stop().await"),
            (
                "fail",
                "s.remove(); if a { anyhow::bail!(\"no\") } s.stop().await; s.start()",
            ),
        ],
    );
    check(
        "require = ['Mutex::lock']\nbefore = 'start'",
        "static M: std::sync::Mutex<u8> = std::sync::Mutex::new(0);",
        &[
            ("pass", "let _g = M.lock().unwrap(); s.start()"),
            ("fail", "s.start(); let _g = M.lock().unwrap()"),
        ],
    );
}

#[test]
fn a_constructor_is_an_event_and_a_pattern_is_not() {
    let order = "after = 'Step::A'\nrequire = ['Step::B']\nbefore = 'Step::C'";
    check(
        order,
        "enum Step { A, B(u8), C { n: u8 } } use Step::B as Second;",
        &[
            (
                "pass",
                "let mut v = vec![Step::A]; v.extend([Second(1), Step::C { n }])",
            ),
            (
                "fail",
                "let v = Step::A; if let Step::B(_) = v {} Step::C { n }",
            ),
        ],
    );
}

#[test]
fn the_evidence_shows_the_path() {
    let outcome = decide(
        STOP_BETWEEN,
        "",
        "s.remove();\nif a { s.stop().await }\ns.start()",
        "",
    );
    let [found] = &outcome.evidence[..] else {
        panic!("{outcome:?}")
    };
    let steps: Vec<&str> = found
        .steps
        .iter()
        .map(|step| step.message.as_str())
        .collect();
    assert_eq!(
        steps,
        ["`Slot::remove` happens here", "the path skips this branch"]
    );
    assert_eq!(found.primary.line_text, "s.start()");
    assert_eq!(outcome.sites.len(), 3);
}

#[test]
fn the_orders_of_the_engine_are_proved() {
    let options = LoadOptions {
        manifest_path: Some(concat!(env!("CARGO_MANIFEST_DIR"), "/../Cargo.toml").into()),
        use_cache: false,
        ..LoadOptions::default()
    };
    let workspace = Workspace::load(&options).unwrap();
    let assumed = "[[claim.assume]]\ncfg = 'feature = \"mutation\"'\nreason = 'only for tests'";
    let cases = [
        (
            "pass",
            "assignment::remap",
            "after = 'Step::RetireNode'\nrequire = ['Step::StopSlot']\nbefore = 'Step::SpawnMonitor'",
        ),
        (
            "pass",
            "assignment::plan",
            "after = 'Step::RetireNode'\nrequire = ['Step::StopSlot']\nbefore = 'Step::SpawnMonitor'",
        ),
        (
            "pass",
            "assignment::scale_down",
            "after = 'Step::RetireNode'\nrequire = ['Step::StopSlot']\nbefore = 'Step::StopCatchup'",
        ),
        (
            "fail",
            "assignment::remap",
            "after = 'Step::RetireNode'\nrequire = ['Step::CreateGroup']\nbefore = 'Step::LinkAssignment'",
        ),
        (
            "pass",
            "Slot::stop",
            "after = 'CancellationToken::cancel'\nrequire = ['Slot::wait_until_empty']",
        ),
        // The flush awaits a boxed future that the file system returns.
        (
            "unresolved",
            "Stream::take_snapshot",
            "require = ['Stream::flush']\nbefore = 'Schedule::install'",
        ),
        (
            "pass",
            "Shared::fail",
            "require = ['latch', 'abort']\nbefore = 'on_write_error'",
        ),
        (
            "pass",
            "Member::fail",
            "require = ['step_down']\nbefore = 'set_observer'",
        ),
        (
            "pass",
            "Store::remove",
            "require = ['RwLock::write', 'ensure_mutable']\nbefore = 'Store::log'",
        ),
    ];
    for (expected, within, order) in cases {
        let outcome = decide_in(&workspace, order, within, assumed);
        assert_eq!(
            outcome.status.word(),
            expected,
            "{within}: {:?} {:#?}",
            outcome.status,
            outcome.evidence
        );
    }
}

#[test]
fn comments_and_layout_do_not_decide() {
    let tested_twice = |first: &str, second: &str| {
        let body =
            format!("s.remove(); if {first} {{ s.stop().await }} if {second} {{ s.start() }}");
        decide(STOP_BETWEEN, "", &body, "").status.word()
    };
    let repeated = tested_twice("n > 2", "n > 2");
    assert_ne!(repeated, "fail");
    assert_eq!(tested_twice("n > 2", "n /* again */ > 0x2"), repeated);
    assert_eq!(tested_twice("n > 2", "n < 2"), "fail");
    assert_eq!(tested_twice("n == b'a'", "n == b'b'"), "fail");
    assert_eq!(
        tested_twice("cfg ! (all())", "true"),
        tested_twice("cfg!(all())", "true")
    );
}

#[test]
fn names_and_jumps_are_resolved_as_the_compiler_does() {
    check(
        STOP_BETWEEN,
        "fn is<T>(n: u8) -> bool { n > 0 }",
        &[
            (
                "fail",
                "'l: while { if a { s.remove(); break 'l } n > 0 } {} s.start()",
            ),
            (
                "fail",
                "s.remove(); if is::<u8>(n) { s.stop().await } if is::<i8>(n) { s.start() }",
            ),
            (
                "fail",
                "let mut z = true; s.remove();
                tokio::select! { z = async {}, if std::mem::take(&mut z) => {} }
                if z { s.stop().await } s.start()",
            ),
            (
                "pass",
                "s.remove(); (async |z: bool| if z { s.stop().await })(true).await; s.start()",
            ),
        ],
    );
    let external = STOP_BETWEEN.replace("Slot::stop", "other::stop");
    check(
        &external,
        "",
        &[(
            "fail",
            "s.remove(); let f = &mut other::stop(); s.start(); f.await",
        )],
    );
}
