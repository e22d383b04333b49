//! Tests of locks and closures that the language or a library runs without a visible call.
//! `tests/generated` and `tests/libraries` take their answers from runs; these pin the mechanisms.

use interlock_lints::Certainty;

use crate::objects::findings;

const SUPPORT: &str = "
use std::{cell::RefCell, fs::File, mem::ManuallyDrop, path::Path, sync::LazyLock};
use parking_lot::{Mutex, MutexGuard};
pub struct App { a: Mutex<u8>, b: Mutex<u8>, t: tokio::sync::Mutex<u8>, map: dashmap::DashMap<u8, u8>, db: redb::Database }
static M: Mutex<u8> = Mutex::new(0);
";

/// Checks that the first of the choices in `«bug|fix»` locks again, and that the second does not.
#[track_caller]
fn check(code: &str) {
    let [before, choices, after] = code.split(['«', '»']).collect::<Vec<_>>()[..] else {
        panic!("the code has one choice")
    };
    let (bug, fix) = choices.rsplit_once('|').unwrap();
    let n_found = [bug, fix].map(|choice| {
        let text =
            format!("{SUPPORT} pub async fn f(s: &App, p: &Path) {{ {before}{choice}{after} }}");
        let lints = [
            "reentrant-lock",
            "dashmap-guard-reentry",
            "dashmap-mutation-in-iteration",
        ];
        findings(&text)
            .iter()
            .filter(|found| lints.contains(&found.lint.id))
            .count()
    });
    assert_eq!(n_found, [1, 0]);
}

#[test]
fn a_false_cfg_removes_an_argument_field_or_branch() {
    check("let g = s.a.lock(); (0, #[cfg(«true|false»)] s.a.lock());");
    check("let g = s.a.lock(); Row { #[cfg(«true|false»)] a: *s.a.lock() };");
    check("let g = s.a.lock(); if cfg!(«feature = \"off\"|false») { s.a.lock(); }");
}

#[test]
fn identifiers_are_compared_in_their_normal_form() {
    check("let caf\u{e9} = s.a.lock(); drop(«cafe|cafe\u{301}»); s.a.lock();");
}

#[test]
fn an_async_closure_runs_when_its_future_is_polled() {
    check("let g = s.a.lock(); let f = (async || *s.a.lock())(); «|drop(g);» f.await;");
}

#[test]
fn a_closure_holds_the_guard_that_it_is_given() {
    check(
        "fn h(g: MutexGuard<u8>, f: impl FnOnce(MutexGuard<u8>)) { «M.lock(); f(g)|f(g)» } h(M.lock(), |g| drop(g));",
    );
    check("Some(s.a.lock()).map(|g| { let mut h = Some(g); «|h = None;» s.a.lock(); });");
}

#[test]
fn a_guard_outlasts_the_drop_of_a_manually_drop() {
    check("«drop|ManuallyDrop::into_inner»(ManuallyDrop::new(s.a.lock())); s.a.lock();");
}

#[test]
fn a_lazy_static_runs_its_initialiser() {
    check("static L: LazyLock<u8> = LazyLock::new(|| *M.lock()); «|*L;» let g = M.lock(); *L;");
    check("static L: LazyLock<u8> = LazyLock::new(|| *M.lock()); let g = M.lock(); «*L|0»;");
}

#[test]
fn a_deferred_block_runs_at_the_end_of_its_scope() {
    check("let g = s.a.lock(); defer! { «let _ = &g|drop(g)»; s.a.lock(); }");
    check("let g = s.a.lock(); scopeguard::defer! { s.a.lock(); } «|drop(g);»");
    check(
        "let g = s.a.lock(); let d = scopeguard::guard(0, |_| _ = s.a.lock()); «drop|scopeguard::ScopeGuard::into_inner»(d);",
    );
}

#[test]
fn unlocked_frees_only_its_own_guard() {
    check(
        "let a = s.a.lock(); let mut b = s.b.lock(); MutexGuard::unlocked(&mut b, || *s.«a|b».lock());",
    );
}

#[test]
fn a_library_trait_may_acquire() {
    check(
        "impl From<&App> for Vec<u8> { fn from(s: &App) -> Self { vec![*s.a.lock()] } } let g = s.«a|b».lock(); Vec::from(s);",
    );
    check("let g = s.map.«get_mut|get»(&1); format!(\"{:?}\", s.map);");
}

#[test]
fn local_keys_lead_to_their_cells() {
    check(
        "thread_local! { static K: RefCell<u8> = RefCell::new(0); } K.«with_borrow_mut|with_borrow»(|_| K.with_borrow(|_| 0));",
    );
    check(
        "tokio::task_local! { static K: Mutex<u8>; } K.with(|k| { let «g|_» = k.lock(); k.lock(); });",
    );
}

#[test]
fn an_item_keeps_the_guard_of_its_iterator() {
    check("let h = std::io::stdin().lock(); «|for _ in h.lines() {}» std::io::stdin().lock();");
    check("let found = s.map.iter().«find|any»(|_| true); s.map.remove(&1);");
}

#[test]
fn an_unknown_collection_has_an_iterator() {
    check("let g = M.lock(); let all = other::list().iter().map(|_| *M.lock())«.count()|»;");
}

#[test]
fn an_undeclared_method_may_keep_a_guard() {
    check("let g = Some(s.a.lock()).«newly_added|is_some»(); s.a.lock();");
}

#[test]
fn a_timer_bounds_only_an_async_lock() {
    check(
        "let g = s.t.lock().await; tokio::select! { _ = s.t.lock() => {} _ = «other::event|tokio::time::sleep»(D) => {} }",
    );
    check(
        "let g = (s.t.lock().await, s.a.lock()); tokio::time::timeout(D, async { «s.a.lock()|s.t.lock().await»; }).await;",
    );
}

#[test]
fn a_file_lock_belongs_to_the_path() {
    check("let (x, y) = (File::open(p)?, File::open(p)?); x.lock(); «y|x».lock();");
    check("let x = File::open(p)?; x.lock(); «|x.unlock();» let y = File::open(p)?; y.lock();");
}

#[test]
fn a_write_transaction_is_a_guard() {
    check("let txn = s.db.begin_write()?; «|txn.commit()?;» s.db.begin_write();");
}

#[test]
fn a_signature_leads_to_managed_state() {
    check(
        "let app: tauri::AppHandle = h(); let s = app.state::<App>(); let g = s.a.lock(); s.«a|b».lock();",
    );
}

#[test]
fn code_that_a_cfg_rules_out_keeps_its_suppressions_and_its_futures() {
    let text = "async fn work() {} pub async fn f(m: &std::sync::Mutex<u8>) { let x = work();
        if cfg!(false) { x.await; let g = m.lock();
            m.lock(); // interlock: allow(reentrant-lock): it is meant
        } }";
    assert_eq!(findings(text), []);
}

#[test]
fn code_that_fills_a_static_may_have_run_already() {
    let certainty = |fill: &str| {
        findings(&format!("{SUPPORT} static mut ID: Option<u8> = None;
        fn id() {{ unsafe {{ if ID.is_none() {{ {fill} Some(*M.lock()); }} }} }} pub fn f() {{ let g = M.lock(); id(); }}")).remove(0).certainty
    };
    assert_eq!(certainty(""), Certainty::Derived);
    assert_eq!(
        certainty("ID ="),
        Certainty::Assumed("`ID` has no value yet".to_owned())
    );
}

#[test]
fn a_statement_that_names_a_guard_drops_it() {
    check("let g = M.lock(); «&g|g»; M.lock();");
    check(
        "fn len(s: &App) -> Option<u8> { let g = s.map.get(&1); «g.as_ref()|g»?.count_ones(); s.map.insert(1, 1) }",
    );
}

#[test]
fn calling_a_returned_closure_consumes_it_if_it_is_fn_once() {
    check(
        "fn prepare() -> Box<dyn «FnMut|FnOnce»()> { let mut g = M.lock(); Box::new(move || *g = 1) }
         let mut commit = prepare(); commit(); M.lock();",
    );
}

#[test]
fn the_question_mark_converts_its_error_under_the_guard() {
    check(
        "struct Loud; struct Quiet; struct Error;
         impl From<Quiet> for Error { fn from(_: Quiet) -> Error { Error } }
         impl From<Loud> for Error { fn from(_: Loud) -> Error { *M.lock() += 1; Error } }
         fn store(read: Result<u8, «Loud|Quiet»>) -> Result<(), Error> {
             let mut g = M.lock(); *g = read?; Ok(())
         }
         store(todo!());",
    );
}

#[test]
fn a_callee_releases_a_guard_through_a_reference() {
    for release in [
        "self.guard = None",
        "self.guard.take()",
        "std::mem::take(&mut self.guard)",
        "clear(&mut self.guard)",
    ] {
        check(&format!(
            "struct Edit<'a> {{ guard: Option<MutexGuard<'a, u8>>, n: Option<u8> }}
             fn clear(guard: &mut Option<MutexGuard<u8>>) {{ *guard = None }}
             impl Edit<'_> {{ fn close(&mut self) {{ «self.n.take()|{release}»; }} }}
             let mut edit = Edit {{ guard: Some(M.lock()), n: None }}; edit.close(); M.lock();"
        ));
    }
    check(
        "fn clear(all: &mut Vec<MutexGuard<u8>>) { «if all.len() > 1 { all.clear() }|all.clear()» }
         let mut all = vec![M.lock()]; clear(&mut all); M.lock();",
    );
}

#[test]
fn the_braces_of_cfg_select_are_no_block() {
    check("let g = M.lock(); drop(&(«cfg_select! { _ => { g } }|{ g }»)); M.lock();");
    check(
        "cfg_select! { _ => { «cfg_select! { _ => { let g = M.lock(); } }|{ let g = M.lock(); }» } } M.lock();",
    );
}

#[test]
fn a_closure_drops_or_forgets_what_it_takes() {
    check("Some(M.lock()).map(|g| { std::mem::«forget|drop»(g); }); M.lock();");
    check(
        "struct Entry; impl Drop for Entry { fn drop(&mut self) { M.lock(); } }
         let entry = Entry; (|| { let g = M.lock(); «|drop(g);» drop(entry); })();",
    );
}

#[test]
fn an_assignment_drops_the_old_field() {
    check(
        "struct Entry; impl Drop for Entry { fn drop(&mut self) { M.lock(); } }
         struct Client { entry: Entry }
         fn renew(c: &mut Client) { let g = M.lock(); «|drop(g);» c.entry = Entry; }",
    );
}

#[test]
fn a_guard_goes_where_its_owner_sends_it() {
    check("Some(vec![M.lock()]).map(|mut all| { all.«len|clear»(); M.lock(); });");
    check(
        "struct Sum(u8); let g = M.lock(); let to: «Option<MutexGuard<u8>>|Sum» = g.into(); M.lock();",
    );
    check(
        "struct Pair<'a> { g: MutexGuard<'a, u8>, n: u8 }
         let base = std::convert::identity(Pair { g: M.lock(), n: 0 });
         let Pair { «g|n», .. } = Pair { n: 1, ..std::convert::identity(base) }; M.lock();",
    );
}

#[test]
fn a_clone_of_what_a_pointer_refers_to_is_another_cell() {
    check(
        "fn copy(saved: std::rc::Rc<RefCell<u8>>) {
             let draft = saved«|.as_ref()».clone(); let g = saved.borrow(); draft.borrow_mut();
         }",
    );
}

#[test]
fn a_finished_loop_has_taken_every_element() {
    check(
        "for g in vec![ManuallyDrop::new(M.lock())] { «drop|ManuallyDrop::into_inner»(g); } M.lock();",
    );
}

#[test]
fn a_cfg_chooses_among_the_definitions_of_a_macro() {
    check(
        "#[cfg(true)] macro_rules! note { ($value:expr) => { «drop($value)|» } }
         #[cfg(not(true))] macro_rules! note { ($value:expr) => { $value } }
         let g = M.lock(); note!(*M.lock());",
    );
}

#[test]
fn a_callee_stores_a_guard_through_a_reference() {
    check(
        "fn add(all: &mut Vec<MutexGuard<'static, u8>>) { all.push(M.lock()); }
         let mut all = Vec::new(); add(&mut all); «|all.clear();» M.lock();",
    );
    check(
        "struct Batch { g: Option<MutexGuard<'static, u8>> }
         impl Batch { fn begin(&mut self) { self.g = Some(M.lock()); } }
         let mut batch = Batch { g: None }; batch.begin(); «|drop(batch);» M.lock();",
    );
    check(
        "let mut g = None; for _ in 0..2 { g.get_or_insert_with(|| M.lock()); } «|g.take();» M.lock();",
    );
}

#[test]
fn a_callee_holds_the_owner_of_a_guard_until_it_releases_it() {
    check(
        "struct Batch<'a> { g: MutexGuard<'a, u8> }
         impl Batch<'_> { fn commit(self) { «|drop(self.g);» M.lock(); } }
         Batch { g: M.lock() }.commit();",
    );
    check("fn end(all: Vec<MutexGuard<u8>>) { «|drop(all);» M.lock(); } end(vec![M.lock()]);");
    check("async fn end(g: tokio::sync::MutexGuard<'_, u8>, s: &App) { «|drop(g);» s.t.lock().await; }
         end(s.t.lock().await, s).await;");
    check(
        "struct Batch<'a> { g: Option<MutexGuard<'a, u8>> }
         impl Drop for Batch<'_> { fn drop(&mut self) { «|self.g.take();» M.lock(); } }
         let batch = Batch { g: Some(M.lock()) };",
    );
}

#[test]
fn a_box_gives_up_its_guard() {
    check(
        "let g = M.lock(); let end: Box<dyn FnOnce()> = Box::new(move || drop(g)); «|end();» M.lock();",
    );
    check(
        "struct Batch<'a>(MutexGuard<'a, u8>); impl Batch<'_> { fn end(self: Box<Self>) {} }
         let batch = Box::new(Batch(M.lock())); «|batch.end();» M.lock();",
    );
    check(
        "fn read(g: MutexGuard<u8>) -> Result<u8, Box<dyn std::error::Error>> { Ok(*g) }
         let g = M.lock(); «|let result = read(g);» M.lock();",
    );
}

#[test]
fn an_exhausted_owner_has_no_guard() {
    check(
        "let mut all = vec![M.lock(), s.b.lock()]; «if|while» let Some(g) = all.pop() {} M.lock();",
    );
    check("let mut all = vec![M.lock(), s.b.lock()]; all.drain(«1|»..); M.lock();");
    check(
        "let mut g = p.exists().then(|| M.lock()); match g.as_deref_mut() { «Some(_)|None» => { M.lock(); } _ => {} }",
    );
}

#[test]
fn derives_and_containers_call_the_methods_of_their_parts() {
    check(
        "#[derive(Clone)] struct Draft { text: RefCell<u8> }
         fn copy(draft: &Draft) { let g = draft.text.«borrow_mut|borrow»(); draft.clone(); }",
    );
    check("struct Id; impl std::fmt::Debug for Id { fn fmt(&self, _: &mut F) -> R { M.lock(); Ok(()) } }
         #[derive(Debug)] struct Row { «|#[debug(skip)]» ids: Vec<Id> }
         fn show(row: Option<Row>) { let g = M.lock(); println!(\"{row:?}\"); }");
    check(
        "struct Id; impl Clone for Id { fn clone(&self) -> Id { M.lock(); Id } }
         fn copy(ids: Vec<«Box|std::rc::Rc»<Id>>) { let g = M.lock(); ids.clone(); }",
    );
    check("struct Ids; impl Iterator for Ids { type Item = u8; fn next(&mut self) -> Option<u8> { M.lock(); None } }
         let g = M.lock(); Ids.take(2)«.count()|»;");
    check("struct Log; impl std::fmt::Write for Log { fn write_str(&mut self, _: &str) -> R { M.lock(); Ok(()) } }
         let g = «M|s.a».lock(); write!(Log, \"text\");");
}

#[test]
fn a_callee_may_test_for_one_object_in_two_arguments() {
    check("fn both(a: &App, b: &App) { if «!|»std::ptr::eq(a, b) { return; } let g = a.a.lock(); b.a.lock(); }
         both(s, s);");
}

#[test]
fn a_task_that_is_joined_under_a_guard_runs_under_it() {
    check(
        "let g = M.lock(); let task = std::thread::spawn(|| { M.lock(); }); «|drop(g);» task.join();",
    );
    check(
        "let mut g = M.lock(); let task = std::thread::spawn(|| { M.lock(); });
         «|parking_lot::Condvar::new().wait(&mut g);» task.join();",
    );
    check("«let g = M.lock();|» std::thread::scope(|scope| { scope.spawn(|| { M.lock(); }); });");
    check("std::thread::scope(|scope| {
         let g = M.lock(); (0..2).for_each(|_| { scope.spawn(|| { M.lock(); }); }); «M.lock();|» });");
}

#[test]
fn a_raw_lock_is_held_until_it_is_unlocked() {
    check(
        "fn twice(raw: &parking_lot::RawMutex) { raw.lock(); «|unsafe { raw.unlock() };» raw.lock(); }",
    );
}

#[test]
fn a_send_may_drop_its_value() {
    check("struct Loan; impl Drop for Loan { fn drop(&mut self) { M.lock(); } }
         fn lend(to: «futures::channel::oneshot|std::sync::mpsc»::Sender<Loan>) -> impl Sized { let g = M.lock(); to.send(Loan) }");
}

#[test]
fn a_release_that_is_not_followed_leaves_a_doubt() {
    for code in [
        "let mut all = vec![Some(M.lock())]; all[0] = None; M.lock();",
        "let mut all = vec![Some(M.lock())]; for g in &mut all { *g = None; } M.lock();",
        "let mut all = vec![Some(M.lock())]; all.last_mut().unwrap().take(); M.lock();",
        "let cell = RefCell::new(Some(M.lock())); cell.borrow_mut().take(); M.lock();",
        "fn keep(g: MutexGuard<u8>) -> Option<MutexGuard<u8>> { None } let g = keep(M.lock()); M.lock();",
        "let g = M.lock(); let mut undo = scopeguard::guard(true, |on| if on { M.lock(); }); *undo = false;",
        "let g = s.t.lock().await; tokio::select! { _ = stop() => {} _ = s.t.lock() => {} }",
    ] {
        let found = findings(&format!("{SUPPORT} pub async fn f(s: &App) {{ {code} }}"));
        let again = found.iter().find(|found| found.lint.id == "reentrant-lock");
        assert!(
            matches!(again.unwrap().certainty, Certainty::Assumed(_)),
            "{code}"
        );
    }
}

#[test]
fn a_cell_in_a_variable_is_needed_by_its_initialiser() {
    let n_found = ["one", "other"].map(|inner| {
        let text = format!("use std::sync::OnceLock;
            pub fn f() {{ let (one, other) = (OnceLock::new(), OnceLock::new()); one.get_or_init(|| *{inner}.get_or_init(|| 1)); }}");
        findings(&text).iter().filter(|found| found.lint.id == "reentrant-init").count()
    });
    assert_eq!(n_found, [1, 0]);
}

#[test]
fn a_lent_guard_is_held_up_to_its_release() {
    check(
        "fn end(g: &mut Option<MutexGuard<u8>>) { «M.lock();|» *g = None; }
         let mut g = Some(M.lock()); end(&mut g); M.lock();",
    );
    check(
        "fn ensure(g: &mut Option<MutexGuard<'static, u8>>) { g.get_or_insert_with(|| M.lock()); }
         let mut g = None; ensure(&mut g); «let held = M.lock();|» ensure(&mut g);",
    );
}

#[test]
fn an_old_and_a_new_value_are_not_one_object() {
    check(
        "fn notify(old: u8, new: u8) { if old != new { M.lock(); } }
         let mut g = «M|s.a».lock(); let old = *g; *g += 1; notify(old, *g);",
    );
}

#[test]
fn a_clone_of_a_reference_copies_nothing() {
    check(
        "#[derive(Clone)] struct Draft { text: RefCell<u8> }
         fn copy(draft: «&|&&»Draft) { let g = draft.text.borrow_mut(); draft.clone(); }",
    );
}
