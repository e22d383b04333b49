//! Tests of locks that reach their users through other owners, threads, messages and closures.

use crate::marked::check_with_twin;

#[track_caller]
fn check(lint: &str, text: &str, twin: (&str, &str)) {
    let prelude = "use std::{sync::Arc, thread::spawn}; use parking_lot::{Mutex, RwLock}; type Lock = Arc<Mutex<u8>>;";
    check_with_twin(lint, &format!("{prelude}\n{text}"), twin);
}

#[test]
fn one_declaration_is_one_lock_unless_the_owners_are_related() {
    let text = "pub struct Guest { lobby: Arc<Lobby> }
pub struct Lobby { n: Mutex<u8>, guests: Vec<Guest>, parent: Arc<Lobby>, rooms: Vec<Lobby> }
impl Lobby {
    fn count(&self) { self.n.lock(); } //~ warn
    pub fn close(&self, other: &Lobby) { let n = self.n.lock(); self.guests[0].lobby.count(); }
}";
    check(
        "reentrant-lock",
        text,
        ("lobby: Arc<Lobby>", "lobby: Box<Lobby>"),
    );
    for related in ["self.parent", "self.rooms[0]", "other"] {
        check("reentrant-lock", text, ("self.guests[0].lobby", related));
    }
}

#[test]
fn a_lock_from_another_crate_is_followed_through_a_constructor() {
    check("reentrant-lock", "struct Till { cash: Lock }
pub struct Shop { ledger: Lock, till: Till }
impl Shop {
    pub fn open(ledger: Lock, other: Lock) -> Shop { let till = Till { cash: ledger.clone() }; Shop { ledger, till } }
    pub fn close(&self) { let all = self.ledger.lock(); self.till.cash.lock(); } //~ warn
}", ("ledger.clone()", "other"));
}

#[test]
fn locks_are_followed_into_a_function_that_spawns() {
    check(
        "lock-order-inversion",
        "fn watch(x: Lock, y: Lock) { spawn(move || { let x = x.lock(); y.lock(); }); }
fn main() {
    let a = Arc::new(Mutex::new(0));
    let b = Arc::new(Mutex::new(0));
    watch(b.clone(), a.clone());
    let first = a.lock(); b.lock(); //~ warn
}",
        ("b.clone(), a.clone()", "a.clone(), b.clone()"),
    );
}

#[test]
fn a_lock_is_followed_through_a_message() {
    check("lock-order-inversion", "use std::sync::mpsc::{Receiver, Sender};
enum Job { Copy { from: Lock, to: Lock } }
pub struct Store { a: Lock, b: Lock, jobs: Sender<Job> }
pub fn ask(s: &Store) { s.jobs.send(Job::Copy { from: s.b.clone(), to: s.a.clone() }); }
pub fn both(s: &Store) { let a = s.a.lock(); s.b.lock(); } //~ warn
fn work(jobs: Receiver<Job>) { spawn(move || for Job::Copy { from, to } in jobs { let from = from.lock(); to.lock(); }); }",
    ("s.b.clone(), to: s.a", "s.a.clone(), to: s.b"));
}

#[test]
fn a_closure_is_followed_through_the_field_that_is_called() {
    check("reentrant-lock", "struct Request { done: Box<dyn Fn()>, failed: Box<dyn Fn()> }
fn finish(request: &Request) { (request.done)() }
fn submit(request: Request) { finish(&request) }
pub fn load(pages: Lock) {
    let own = pages.clone();
    let request = Request { done: Box::new(move || drop(own.lock())), failed: Box::new(|| ()) }; //~ warn
    let held = pages.lock();
    submit(request);
}", ("request.done", "request.failed"));
}

#[test]
fn two_readers_deadlock_behind_two_writers() {
    check(
        "lock-order-inversion",
        "pub struct Atlas { a: RwLock<u8>, b: Vec<RwLock<u8>> }
impl Atlas {
    pub fn size(&self) { let a = self.a.read(); self.b[0].read(); } //~ warn
    pub fn span(&self) { let b = self.b[0].read(); self.a.read(); }
    pub fn add(&self) { self.a.write(); self.b[0].write(); }
}",
        ("self.a.write();", ""),
    );
}

#[test]
fn a_lock_is_called_by_the_field_that_the_code_uses() {
    let text = "use std::sync::{Arc, Mutex};
pub struct Till { cash: Arc<Mutex<u8>> }
pub struct Shop { ledger: Arc<Mutex<u8>> }
pub fn till(shop: &Shop) -> Till { Till { cash: shop.ledger.clone() } }
pub fn ring(till: &Till) { let cash = till.cash.lock(); till.cash.lock(); }";
    let found = crate::objects::findings(text).remove(0);
    assert_eq!(
        found.message,
        "`example::Till::cash` is locked while it is already held"
    );
    assert_eq!(found.locks, ["example::Shop::ledger"]);
}

#[test]
fn a_closure_is_followed_through_its_wrapper() {
    let text = "struct Job(Box<dyn Fn()>);
impl Job { fn new(work: Box<dyn Fn()>) -> Job { Job(work) } fn run(&self) { (self.0)() } }
pub fn load(pages: Lock) {
    let own = pages.clone();
    let job = MAKE(Box::new(move || drop(own.lock()))); //~ warn
    let held = pages.lock();
    job.run();
}";
    for make in ["Job", "Job::new"] {
        check(
            "reentrant-lock",
            &text.replace("MAKE", make),
            ("(self.0)()", ""),
        );
    }
}
