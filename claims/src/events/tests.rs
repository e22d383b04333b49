//! Tests the difference of two versions of a function, and the rules that keep a fix in place.

use interlock_source::{Edition, Sources, Workspace};

use super::difference::{ChangeKind, differences};
use crate::base::analysis::Analysis;
use crate::checks::check;
use crate::checks::context::CheckContext;
use crate::internal::Manifest;
use crate::{Method, Status};

const ITEMS: &str = "
use std::io::Write;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::*};
use std::sync::{Condvar, Mutex, mpsc::Sender};
use tokio::sync::Notify;
pub struct Mill {
    sacks: Mutex<Vec<u8>>, filled: Condvar, idle: Notify, gone: Notify, quit: AtomicBool,
    open: AtomicUsize, jobs: Sender<u8>, miller: Option<std::thread::JoinHandle<()>>,
    file: std::fs::File, hook: Box<dyn Fn()>, tally: std::cell::RefCell<u8>,
}
impl Mill {
    fn ring(&self) { self.filled.notify_all(); }
    fn plain(&self, _: u8) {}
";

/// Analyses `Mill::work` with this body. Text after `@` has further methods.
fn version(code: &str) -> Workspace {
    let (body, methods) = code.split_once('@').unwrap_or((code, ""));
    let text = format!(
        "{ITEMS}{methods}\npub async fn work(&mut self, n: u8) -> std::io::Result<()> {{\n{body}\nOk(()) }} }}"
    );
    let workspace = Workspace::analyse(Sources::of_text("mill", Edition::E2024, &text));
    assert_eq!(workspace.coverage().unparsed, []);
    workspace
}

fn statuses(workspace: &Workspace, methods: &[Method]) -> Vec<Status> {
    let (analysis, trail) = (Analysis::of(workspace, None), Default::default());
    methods
        .iter()
        .map(|method| check::run(&CheckContext::bare(&analysis, &trail), method).status)
        .collect()
}

/// Parses the rules of `Mill::work`. A `|` parts two checks, and `ORDER` starts one of that kind.
fn methods(checks: &str) -> Vec<Method> {
    let table = |keys: &str| {
        let (kind, keys) = keys
            .trim()
            .strip_prefix("ORDER")
            .map_or(("events", keys), |rest| ("order", rest));
        format!("{{ kind = '{kind}', within = 'work', {keys} }},")
    };
    let tables = String::from_iter(checks.split('|').map(table));
    let text =
        format!("[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\ncheck = [{tables}]");
    Manifest::parse("audit.toml", &text)
        .unwrap()
        .claims
        .remove(0)
        .methods
}

/// Checks the first change of a fix, and that `checks` tell the `harmless` versions from the `buggy`.
#[track_caller]
fn check_fix(
    [bug, fix]: [&str; 2],
    expected: &str,
    checks: &str,
    harmless: &[&str],
    buggy: &[&str],
) {
    let (before, after) = (version(bug), version(fix));
    let function = differences(&before, &after).remove(0);
    let predicate = function.changes[0].predicate.as_ref().unwrap();
    assert_eq!(predicate.replace('`', ""), expected);

    let methods = methods(checks);
    let stated = Vec::from_iter(methods.iter().map(ToString::to_string));
    assert!(
        statuses(&before, &methods)
            .iter()
            .all(|status| *status == Status::Fail),
        "{stated:?}"
    );
    for body in harmless.iter().chain([&fix]) {
        assert!(
            statuses(&version(body), &methods)
                .iter()
                .all(|status| *status == Status::Pass),
            "{body}: {stated:?}"
        );
    }
    for body in buggy {
        assert!(
            statuses(&version(body), &methods).contains(&Status::Fail),
            "{body}: {stated:?}"
        );
    }
}

#[test]
fn a_signal_follows_every_change_of_the_state() {
    let push = "self.sacks.lock().unwrap().push(n);";
    check_fix(
        [push, &format!("{push} self.filled.notify_all();")],
        "now calls notify_all on filled",
        "ORDER after = 'update on Mill::sacks', require = ['notify_all on Mill::filled']",
        &[
            &format!("if n == 0 {{ return Ok(()); }} {push} self.ring();"),
            "let mut all = self.sacks.lock().unwrap(); all.insert(0, n); if n > 1 { self.ring() } else { self.ring() }",
            &format!(
                "{push} Self::wake(&self.filled); @ fn wake(bell: &Condvar) {{ bell.notify_all() }}"
            ),
        ],
        &[
            &format!("{push} if n > 1 {{ self.ring(); }}"),
            &format!("{push} self.file.flush()?; self.ring();"),
            &format!("{push} for _ in 0..n {{ self.ring(); }}"),
            &format!("self.ring(); {push}"),
            &format!("{push} self.filled.notify_one();"),
        ],
    );
}

#[test]
fn a_join_is_excused_only_without_a_handle() {
    let stop = "self.quit.store(true, SeqCst);";
    check_fix(
        [
            stop,
            &format!(
                "{stop} if let Some(miller) = self.miller.take() {{ miller.join().unwrap(); }}"
            ),
        ],
        "now joins miller",
        "ORDER after = 'update on Mill::quit', require = ['join on Mill::miller']",
        &[&format!(
            "{stop} let Some(it) = self.miller.take() else {{ return Ok(()) }}; let _ = it.join();"
        )],
        &[
            &format!("{stop} drop(self.miller.take());"),
            &format!(
                "{stop} if let Some(it) = self.miller.take() {{ if it.is_finished() {{ it.join(); }} }}"
            ),
            &format!(
                "{stop} if let Some(it) = self.miller.take() {{ std::thread::spawn(move || it.join()); }}"
            ),
        ],
    );
}

#[test]
fn a_stop_signal_stays_before_the_join() {
    let (stop, join) = (
        "self.quit.store(true, Release);",
        "if let Some(it) = self.miller.take() { it.join(); }",
    );
    check_fix(
        [join, &format!("{stop}{join}")],
        "now calls store on quit",
        "require = [{ event = 'store on Mill::quit', with = 'true' }], forbid = [{ event = 'store on Mill::quit', with = 'Relaxed' }] \
         | ORDER require = ['store on Mill::quit'], before = 'join on Mill::miller'",
        &["self.quit.swap(true, SeqCst); self.miller.take().map(|it| it.join());"],
        &[
            &format!("{join}{stop}"),
            &format!("if n > 0 {{ {stop} }} {join}"),
            &format!("self.quit.store(true, Relaxed); {join}"),
            &format!("self.quit.store(false, Release); {join}"),
        ],
    );
}

#[test]
fn a_join_without_a_signal_is_on_every_path() {
    let join = "if let Some(it) = self.miller.take() { it.join(); }";
    check_fix(
        ["", join],
        "now joins miller",
        "require = [{ event = 'join on Mill::miller' }], forbid = [{ event = 'join on Mill::miller', after = 'drop on Mill::miller' }] \
         | ORDER require = ['join on Mill::miller']",
        &["if self.miller.is_none() { return Ok(()); } self.miller.take().unwrap().join();"],
        &[
            &format!("if n > 0 {{ return Ok(()); }} {join}"),
            &format!("self.miller = None; {join}"),
            "if let Some(it) = self.miller.take().filter(|it| it.is_finished()) { it.join(); }",
        ],
    );
}

#[test]
fn two_sections_become_one() {
    let lock = "let mut all = self.sacks.lock().unwrap();";
    check_fix(
        [
            "if self.sacks.lock().unwrap().is_empty() { self.sacks.lock().unwrap().push(n); }",
            &format!("{lock} if all.is_empty() {{ all.push(n); }}"),
        ],
        "no longer reads and writes sacks under two separate locks",
        "forbid = [{ event = 'lock on Mill::sacks', more_than = 1 }]",
        &[&format!("{lock} if all.len() == 0 {{ all.push(n); }}")],
        &[&format!(
            "let has_room = self.sacks.lock().unwrap().is_empty(); {lock} if has_room {{ all.push(n); }}"
        )],
    );
}

#[test]
fn a_flush_stays_after_its_write() {
    let (write, flush) = ("self.file.write_all(&[n])?;", "self.file.flush()?;");
    check_fix(
        [write, &format!("{write}{flush}")],
        "now calls flush on file",
        "require = [{ event = 'flush on Mill::file', result = 'passed on' }] \
         | ORDER after = 'write_all on Mill::file', require = ['flush on Mill::file']",
        &[],
        &[
            &format!("{flush}{write}"),
            &format!("{write} let _ = self.file.flush();"),
        ],
    );
}

#[test]
fn code_that_does_not_run_has_no_event() {
    check_fix(
        ["", "self.idle.notified().await;"],
        "now calls notified on idle",
        "require = [{ event = 'notified on Mill::idle' }]",
        &["let woken = self.idle.notified(); woken.await;"],
        &[
            "self.gone.notified().await;",
            "self.idle.notified();",
            "if false { self.idle.notified().await; }",
            "return Ok(()); self.idle.notified().await;",
            "let _later = async { self.idle.notified().await };",
            "self.rest(); @ async fn rest(&self) { self.idle.notified().await }",
        ],
    );
}

#[test]
fn two_events_change_order() {
    let (count, send) = (
        "self.open.fetch_add(1, SeqCst);",
        "self.jobs.send(n).unwrap();",
    );
    check_fix(
        [&format!("{send}{count}"), &format!("{count}{send}")],
        "now calls fetch_add on open before it sends on jobs",
        "ORDER require = ['fetch_add on Mill::open'], before = 'send on Mill::jobs'",
        &[&format!("{count} self.plain(n); {send}")],
        &[send, &format!("if n > 0 {{ {count} }} {send}")],
    );
}

#[test]
fn a_guard_covers_more_or_less() {
    let (lock, stop) = (
        "let all = self.sacks.lock().unwrap();",
        "self.quit.store(true, SeqCst);",
    );
    check_fix(
        [
            &format!("{lock} drop(all); {stop} self.plain(n);"),
            &format!("{lock} {stop} self.plain(n);"),
        ],
        "now calls store on quit while it holds sacks",
        "keep = [{ event = 'store on Mill::quit', under = 'Mill::sacks' }, { event = 'Mill::plain', under = 'Mill::sacks' }]",
        &[],
        &[
            &format!("{{ {lock} {stop} }} self.plain(n);"),
            &format!("{lock} if n > 0 {{ std::mem::drop(all); }} {stop} self.plain(n);"),
        ],
    );
    check_fix(
        [
            &format!("{lock} (self.hook)();"),
            &format!("{lock} drop(all); (self.hook)();"),
        ],
        "no longer calls hook while it holds sacks",
        "forbid = [{ event = 'call on Mill::hook', under = 'Mill::sacks' }]",
        &[&format!("{{ {lock} }} (self.hook)();")],
        &[&format!("{lock} if n > 0 {{ drop(all); }} (self.hook)();")],
    );
}

#[test]
fn a_spawned_future_runs_without_the_spawners_guard() {
    let (lock, rest) = (
        "let all = self.sacks.lock().unwrap();",
        "@ async fn rest(&self) { self.idle.notified().await }",
    );
    check_fix(
        [
            &format!("{lock} self.rest().await; {rest}"),
            &format!("{{ {lock} }} self.rest().await; {rest}"),
        ],
        "no longer calls Mill::rest while it holds sacks",
        "forbid = [{ event = 'Mill::rest', under = 'Mill::sacks' }]",
        &[&format!("{lock} tokio::spawn(self.rest()); {rest}")],
        &[],
    );
}

#[test]
fn a_condition_is_the_same_in_any_form() {
    let wait = "self.idle.notified().await;";
    check_fix(
        [
            wait,
            &format!("if self.quit.load(SeqCst) {{ return Ok(()); }} {wait}"),
        ],
        "now calls notified on idle depending on self.quit.load(SeqCst)",
        "keep = [{ event = 'notified on Mill::idle', only_when = '!Mill::quit.load()' }]",
        &[
            &format!("let goes_on = !self.quit.load(Acquire); if goes_on {{ {wait} }}"),
            &format!("match self.quit.load(SeqCst) {{ true => {{}} false => {{ {wait} }} }}"),
        ],
        &[
            &format!("if self.quit.load(SeqCst) {{ {wait} }}"),
            &format!("if self.quit.load(SeqCst) {{ }} {wait}"),
            &format!("if self.quit.load(SeqCst) && n > 0 {{ return Ok(()); }} {wait}"),
        ],
    );
}

#[test]
fn an_error_is_passed_on() {
    check_fix(
        ["let _ = self.file.flush();", "self.file.flush()?;"],
        "now calls flush on file and passes the error on",
        "require = [{ event = 'flush on Mill::file', result = 'passed on' }]",
        &[
            "return self.file.flush();",
            "self.file.flush().map_err(std::io::Error::other)?;",
            "if let Err(error) = self.file.flush() { return Err(error); }",
            "let done = self.file.flush(); done?;",
        ],
        &[
            "self.file.flush().ok();",
            "",
            "if let Err(error) = self.file.flush() { println!(\"{error}\"); }",
        ],
    );
}

#[test]
fn a_memory_ordering_gets_stronger() {
    check_fix(
        [
            "self.quit.store(true, Relaxed);",
            "self.quit.store(true, Release);",
        ],
        "now calls store on quit with Release",
        "keep = [{ event = 'store on Mill::quit', with = 'Release' }]",
        &["self.quit.store(true, SeqCst);"],
        &[],
    );
}

#[test]
fn a_refactoring_changes_no_synchronisation() {
    let before = version(
        "let mut all = self.sacks.lock().unwrap(); if n > 0 { all.push(n); self.filled.notify_all(); }",
    );
    for body in [
        "let mut sacks = self.sacks.lock().unwrap(); if n <= 0 { return Ok(()); } sacks.push(n); self.ring();",
        "self.put(n); @ fn put(&self, sack: u8) { let mut all = self.sacks.lock().unwrap(); if 0 < sack { all.push(sack); self.filled.notify_all(); } }",
        "let mut all = self.sacks.lock().unwrap(); if n > 0 { all.push(n); self.plain(n); self.filled.notify_all(); } *self.tally.borrow_mut() += 1; println!(\"{}\", self.open.load(Relaxed));",
    ] {
        let after = version(body);
        let changes = differences(&before, &after)
            .into_iter()
            .flat_map(|function| function.changes);
        assert_eq!(
            Vec::from_iter(changes.map(|change| change.kind)),
            [],
            "{body}"
        );
    }
}

#[test]
fn another_spelling_changes_no_synchronisation() {
    let poll = |code: &str| {
        format!("@ fn poll(&mut self, cx: &mut Context, io: Io) -> Poll<()> {{ {code} }}")
    };
    for [old, new] in [
        ["if n > 0 { self.ring() }", "if n != 0 { self.ring() }"],
        [
            "for _ in 0..n { self.ring() }",
            "(0..n).for_each(|_| self.ring());",
        ],
        [
            "if n > 1 { if n < 9 { return Ok(()); } } self.ring();",
            "if n > 1 && n < 9 { return Ok(()); } self.ring();",
        ],
        ["drop(self.miller.take());", "self.miller = None;"],
        ["", "std::io::stdout().flush()?;"],
        [
            &poll("ready!(io.poll_read(cx)); Poll::Ready(())"),
            &poll(
                "match io.poll_read(cx) { Poll::Pending => Poll::Pending, _ => Poll::Ready(()) }",
            ),
        ],
    ] {
        let (before, after) = (version(old), version(new));
        let changes = differences(&before, &after).remove(0).changes;
        assert!(changes.is_empty(), "{new}: {:?}", changes[0].predicate);
    }
}

/// Returns the sentences about a change of `Mill::work`, which must have changed its events.
#[track_caller]
fn sentences(old: &str, new: &str) -> String {
    let (before, after) = (version(old), version(new));
    let functions = differences(&before, &after).into_iter();
    let mut changes = functions.filter(|it| it.function().path.ends_with("work"));
    let changes = changes.next().unwrap().changes;
    assert!(!changes.is_empty(), "{new}");
    let mut told = Vec::from_iter(changes.into_iter().filter_map(|change| change.predicate));
    told.dedup();
    told.join("; ").replace('`', "")
}

#[test]
fn a_form_that_is_not_followed_is_not_called_a_loss_or_a_gain() {
    let (ring, is_set) = ("self.ring()", "self.quit.load(SeqCst)");
    let maybe_locked = "@ fn all(&self) -> Option<Unknown> { wrap!(self.sacks.lock().unwrap()); Some(wrap(self.sacks.lock().unwrap())) }";
    for [one, other] in [
        [
            format!("if {is_set} {{ {ring} }}").as_str(),
            &format!("{is_set}.then(|| {ring});"),
        ],
        [
            "for _ in self.source { self.ring() }",
            "while let Some(_) = self.source.next() { self.ring() }",
        ],
        [
            &format!("if {is_set} {{ {ring} }}"),
            &format!("if self.is_set() {{ {ring} }} @ fn is_set(&self) -> bool {{ {is_set} }}"),
        ],
        [
            "self.file.flush()?;",
            "match self.file.flush() { Ok(()) => {} Err(_) if n > 0 => {} Err(_) => return other() }",
        ],
        [
            "std::thread::spawn(|| self.ring());",
            "pool::run(|| self.ring());",
        ],
        [
            &format!("{{ let all = self.sacks.lock().unwrap(); {ring}; }} {maybe_locked}"),
            &format!("self.all().map(|_all| {ring}); {maybe_locked}"),
        ],
    ] {
        for told in [sentences(one, other), sentences(other, one)] {
            let is_about_closure = told.contains("calls spawn") && !told.contains("ring");
            assert!(told.is_empty() || is_about_closure, "{other}: {told}");
        }
    }
}

#[test]
fn an_inverted_or_removed_test_is_quoted() {
    let when = |test: &str| format!("if {test} {{ self.filled.notify_all() }}");
    let old = when("self.quit.load(SeqCst)");
    for (new, expected) in [
        (
            when("!self.quit.load(SeqCst)"),
            "now calls notify_all on filled for another result of self.quit.load(SeqCst)",
        ),
        (
            "self.filled.notify_all();".to_owned(),
            "no longer tests self.quit.load(SeqCst) before it calls notify_all on filled",
        ),
    ] {
        let told = sentences(&old, &new);
        assert!(told.contains(expected), "{told}");
    }
}

#[test]
fn a_sentence_does_not_depend_on_which_namesakes_are_paired() {
    let under = |code: &str| format!("{{ let all = self.sacks.lock().unwrap(); {code} }}");
    let stop = "self.quit.store(true, SeqCst);";
    assert_eq!(
        sentences(&(under(stop) + stop), &under(&stop.repeat(2))),
        ""
    );
    let when = |test: &str| format!("if {test} {{ return Ok(()); }} self.ring();");
    let told = sentences(
        &when("self.quit.load(SeqCst) && n > 0"),
        &when("self.quit.load(SeqCst)"),
    );
    assert!(!told.contains("quit"), "{told}");
}

#[test]
fn another_way_to_send_is_no_new_send() {
    let sending = |call: &str| {
        format!("let (tx, _rx) = tokio::sync::mpsc::channel(1); let _ = tx.{call}.await;")
    };
    let told = sentences(&sending("send_timeout(n, LIMIT)"), &sending("send(n)"));
    assert!(!told.contains("now sends"), "{told}");
}

#[test]
fn a_step_that_moves_to_another_function_is_not_called_lost() {
    let (wake, other) = ("self.filled.notify_all();", "@ fn start(&self)");
    assert_eq!(
        sentences(
            &format!("{wake} {other} {{}}"),
            &format!("{other} {{ {wake} }}")
        ),
        ""
    );
}

#[test]
fn a_step_of_a_task_or_a_helper_is_not_given_to_the_function() {
    let task = |code: &str| format!("std::thread::spawn(|| {{ {code} }});");
    assert_eq!(
        sentences(&task(""), &task("self.filled.notify_all();")),
        "now calls notify_all on filled in a task or thread that it starts"
    );
    let helper =
        "self.look(); @ fn look(&self) { if self.quit.load(SeqCst) { return; } self.plain(0); }";
    let told = sentences("", helper);
    assert!(
        told.contains("Mill::look") && !told.contains("returns"),
        "{told}"
    );
}

#[test]
fn a_section_is_split_only_if_a_value_is_carried_between_its_parts() {
    let getter = "@ fn top(&self) -> u8 { self.sacks.lock().unwrap()[0] }";
    let lock = "let mut all = self.sacks.lock().unwrap();";
    let before = version(&format!("{lock} all[0] += n; {getter}"));
    for (is_split, body) in [
        (
            true,
            format!("let next = self.top() + n; {lock} all[0] = next;"),
        ),
        (true, format!("if self.top() < 9 {{ {lock} all[0] += n; }}")),
        (
            false,
            format!("if self.top() < 9 {{ {lock} if all[0] < 9 {{ all[0] += n; }} }}"),
        ),
        (
            false,
            format!("self.plain(self.top()); {lock} all[0] += n;"),
        ),
        (
            false,
            format!("{lock} let next = all[0] + n; all[0] = next;"),
        ),
    ] {
        let after = version(&format!("{body} {getter}"));
        let changes = differences(&before, &after).remove(0).changes;
        assert_eq!(
            changes.iter().any(|it| it.kind == ChangeKind::Split),
            is_split,
            "{body}"
        );
    }
}

#[test]
fn a_trace_that_is_cut_is_a_doubt() {
    let text = "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n[[claim.check]]\nkind = 'events'\nwithin = 'work'\nforbid = [{ event = 'notify_all on Mill::filled' }]";
    let manifest = Manifest::parse("audit.toml", text).unwrap();
    for (n_calls, expected) in [(1, "fail"), (400, "unresolved")] {
        let workspace = version(&("self.plain(n);".repeat(n_calls) + "self.ring();"));
        assert_eq!(
            statuses(&workspace, &manifest.claims[0].methods)[0].word(),
            expected
        );
    }
}

#[test]
fn a_manifest_names_events() {
    let workspace = version("let all = self.sacks.lock().unwrap(); self.ring(); self.ring();");
    for (expected, rule) in [
        (
            "pass",
            "require = [{ event = 'notify_all on Mill::filled', via = 'Mill::ring', places = 2 }]",
        ),
        (
            "fail",
            "require = [{ event = 'notify_all on Mill::filled', by = 'Mill::work' }]",
        ),
        (
            "fail",
            "forbid = [{ event = 'Mill::ring', under = 'Mill::sacks', more_than = 1 }]",
        ),
        (
            "pass",
            "keep = [{ event = 'Mill::ring', after = 'lock on Mill::sacks', places = 3 }]",
        ),
        (
            "unresolved",
            "keep = [{ event = 'Mill::plain', under = 'Mill::sacks' }]",
        ),
        (
            "vacuous",
            "require = [{ event = 'notify_all on Mill::full' }]",
        ),
        (
            "unresolved",
            "forbid = [{ event = 'notify_all on Mill::full' }]",
        ),
    ] {
        let text = format!(
            "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n[[claim.check]]\nkind = 'events'\nwithin = 'work'\n{rule}"
        );
        let manifest = Manifest::parse("audit.toml", &text).unwrap();
        assert_eq!(
            statuses(&workspace, &manifest.claims[0].methods)[0].word(),
            expected,
            "{rule}"
        );
    }
}

#[test]
fn a_namesake_or_a_successor_does_not_stand_for_the_event() {
    check_fix(
        ["", "self.ring();"],
        "now calls Mill::ring, which calls notify_all on filled",
        "require = [{ event = 'notify_all on Mill::filled' }]",
        &[],
        &[
            "unknown!().ring();",
            "let fresh = Condvar::new(); fresh.notify_all(); self.filled = fresh;",
        ],
    );
}

#[test]
fn an_effect_that_both_versions_have_is_not_told_as_the_change() {
    let helpers = "@ fn finish(&self) { self.filled.notify_all(); self.quit.store(true, SeqCst); }
        fn wake(&self) { self.filled.notify_all(); }";
    let wake = "self.idle.notify_one();";
    for (before, after, expected) in [
        (
            "self.filled.notify_all();",
            "self.finish();",
            "now calls Mill::finish, which calls store on quit",
        ),
        (
            wake,
            &format!("if n > 0 {{ self.open.store(0, SeqCst); }} else {{ {wake} }}"),
            "now calls store on open",
        ),
    ] {
        let [before, after] = [before, after].map(|body| version(&format!("{body}{helpers}")));
        let function = differences(&before, &after).remove(0);
        let mut told = function
            .changes
            .iter()
            .filter_map(|it| it.predicate.as_ref());
        assert_eq!(told.next().unwrap().replace('`', ""), expected);
    }
}
