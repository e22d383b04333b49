//! Tests of `check-then-act`.

use crate::marked::check;

#[test]
fn an_unwrap_relies_on_the_check() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct State { jobs: Vec<u32>, log: Vec<u32>, names: HashMap<u32, u32> }
pub struct Queue { state: Mutex<State>, turn: Mutex<()> }
impl Queue {
    fn is_idle(&self) -> bool { self.state.lock().unwrap().jobs.is_empty() }
    pub fn next(&self) -> u32 {
        if self.is_idle() { return 0; }
        self.state.lock().unwrap().jobs.pop().unwrap() //~ warn panics
    }
    pub fn first(&self) -> u32 {
        if self.is_idle() { 0 } else { self.state.lock().unwrap().jobs[0] } //~ warn
    }
    pub fn name(&self, id: u32, other: u32) {
        let Some(_) = self.state.lock().unwrap().names.get(&id).copied() else { return };
        self.state.lock().unwrap().names.remove(&other).unwrap();
        self.state.lock().unwrap().names.get(&id).cloned().unwrap(); //~ warn
    }
    pub fn careful(&self) -> u32 {
        if self.is_idle() { return 0; }
        self.state.lock().unwrap().log.pop().unwrap();
        self.state.lock().unwrap().jobs.pop().unwrap_or(0)
    }
    pub fn undecided(&self) -> u32 {
        self.is_idle();
        self.state.lock().unwrap().jobs.pop().unwrap()
    }
    pub fn in_turn(&self) -> u32 {
        let _turn = self.turn.lock().unwrap();
        if self.is_idle() { return 0; }
        self.state.lock().unwrap().jobs.pop().unwrap()
    }
}
pub fn only_grows(all: &Mutex<Vec<u32>>) -> u32 {
    if all.lock().unwrap().is_empty() { return 0; }
    all.lock().unwrap()[0]
}
",
    );
}

#[test]
fn a_task_is_started_twice() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct State { running: bool, n_starts: u32 }
pub struct Service { state: Mutex<State>, busy: AtomicBool }
impl Service {
    pub fn start(&self) {
        if self.state.lock().unwrap().running { return; }
        tokio::spawn(async {});
        self.state.lock().unwrap().n_starts = 1;
        self.state.lock().unwrap().running = true; //~ warn second call
    }
    pub fn stop(&self) {
        if !self.state.lock().unwrap().running { return; }
        tokio::spawn(async {});
        self.state.lock().unwrap().running = false;
    }
    pub fn mark(&self) {
        tokio::spawn(async {});
        if !self.state.lock().unwrap().running { self.state.lock().unwrap().running = true; }
    }
    pub fn claimed(&self) {
        if self.busy.swap(true, SeqCst) || self.state.lock().unwrap().running { return; }
        tokio::spawn(async {});
        self.state.lock().unwrap().running = true;
    }
}
",
    );
}

#[test]
fn a_waiter_is_queued_too_late() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct State { done: bool, quiet: bool, waiters: Vec<oneshot::Sender<()>>, log: Vec<u32> }
pub struct Latch { state: Mutex<State> }
impl Latch {
    pub fn open(&self) {
        let mut state = self.state.lock().unwrap();
        state.done = true;
        state.log.clear();
        for waiter in state.waiters.drain(..) { waiter.send(()); }
    }
    pub fn hush(&self) { self.state.lock().unwrap().quiet = true; }
    pub fn wait(&self, tx: oneshot::Sender<()>) {
        if self.state.lock().unwrap().done { return; }
        self.state.lock().unwrap().log.push(1);
        self.state.lock().unwrap().waiters.push(tx); //~ warn never woken
    }
    pub fn unrelated(&self, tx: oneshot::Sender<()>) {
        if self.state.lock().unwrap().quiet { return; }
        self.state.lock().unwrap().waiters.push(tx);
    }
    pub fn checked_again(&self, tx: oneshot::Sender<()>) {
        if self.state.lock().unwrap().done { return; }
        let mut state = self.state.lock().unwrap();
        if !state.done { state.waiters.push(tx); }
    }
}
",
    );
}

#[test]
fn state_is_written_after_a_join() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct State { running: bool, task: Option<JoinHandle<()>> }
pub struct Service { state: Mutex<State> }
impl Service {
    pub fn start(&self) {
        let mut state = self.state.lock().unwrap();
        state.task = Some(tokio::spawn(async {}));
    }
    pub fn forget(&self) { self.state.lock().unwrap().task = None; }
    pub async fn stop(&self) {
        let task = self.state.lock().unwrap().task.take();
        if let Some(task) = task { let _ = task.await; }
        self.state.lock().unwrap().running = false; //~ warn successor
    }
    pub async fn stop_first(&self, other: JoinHandle<()>) {
        let task = self.state.lock().unwrap().task.take();
        other.await;
        self.state.lock().unwrap().running = false;
        if let Some(task) = task { let _ = task.await; }
    }
}
",
    );
}

#[test]
fn a_start_that_waits_for_the_flag_does_not_race() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct State { running: bool, task: Option<JoinHandle<()>> }
pub struct Service { state: Mutex<State> }
impl Service {
    pub fn start(&self) {
        let mut state = self.state.lock().unwrap();
        if state.running { return; }
        state.task = Some(tokio::spawn(async {}));
    }
    pub fn forget(&self) { self.state.lock().unwrap().task = None; }
    pub async fn stop(&self) {
        let task = self.state.lock().unwrap().task.take();
        if let Some(task) = task { let _ = task.await; }
        self.state.lock().unwrap().running = false;
    }
    pub async fn stop_first(&self, other: JoinHandle<()>) {
        let task = self.state.lock().unwrap().task.take();
        other.await;
        self.state.lock().unwrap().running = false;
        if let Some(task) = task { let _ = task.await; }
    }
}
",
    );
}

#[test]
fn a_handle_is_stored_after_the_check() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Service { task: Mutex<Option<JoinHandle<()>>> }
impl Service {
    pub fn start(&self) {
        if self.task.lock().unwrap().is_some() { return; }
        let task = tokio::spawn(async {});
        *self.task.lock().unwrap() = Some(task); //~ warn
    }
}
",
    );
}

#[test]
fn an_index_or_option_is_used_after_the_look() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct Ring { hosts: Vec<u32>, spare: Vec<u32>, link: Option<String>, name: Option<String> }
impl Ring {
    fn size(&self) -> usize { self.hosts.len() }
    fn leave(&mut self) { self.hosts.pop(); }
    fn head(&self) -> u32 { if self.hosts.is_empty() { 0 } else { self.hosts[0] } }
}
pub struct Balancer { ring: Mutex<Ring> }
impl Balancer {
    pub fn leave(&self) { self.ring.lock().unwrap().leave(); }
    pub fn close(&self) { self.ring.lock().unwrap().link = None; }
    pub fn rename(&self) { self.ring.lock().unwrap().name = Some(other::name()); }
    pub fn pick(&self, turn: usize) -> u32 {
        let size = self.ring.lock().unwrap().size();
        self.ring.lock().unwrap().hosts[turn];
        self.ring.lock().unwrap().hosts.get(turn % size);
        self.ring.lock().unwrap().spare[turn % size];
        self.ring.lock().unwrap().hosts[turn % size] //~ warn panics
    }
    pub fn head(&self) -> u32 {
        if self.ring.lock().unwrap().size() == 0 { return 0; }
        self.ring.lock().unwrap().head()
    }
    pub fn evict(&self) {
        let at = self.ring.lock().unwrap().hosts.iter().position(other::is_dead).unwrap();
        self.ring.lock().unwrap().hosts.get(at);
        self.ring.lock().unwrap().hosts.remove(at); //~ warn
    }
    pub fn send(&self) {
        if self.ring.lock().unwrap().link.is_none() { return; }
        self.ring.lock().unwrap().link.clone();
        self.ring.lock().unwrap().link.as_ref().unwrap().len(); //~ warn
    }
    pub fn greet(&self) {
        if self.ring.lock().unwrap().name.is_none() { return; }
        self.ring.lock().unwrap().name.as_ref().unwrap().len();
    }
}
",
    );
}

#[test]
fn two_read_guards_are_two_sections() {
    check(
        "check-then-act",
        r"
pub struct Hosts { all: parking_lot::RwLock<Vec<u32>> }
impl Hosts {
    pub fn forget(&self) { self.all.write().clear(); }
    pub fn first(&self) -> u32 {
        if self.all.read().is_empty() { return 0; }
        self.all.read()[0] //~ warn panics
    }
}
",
    );
}

#[test]
fn a_local_lock_stands_for_the_field_of_its_name() {
    check(
        "check-then-act",
        r"
use {parking_lot::RwLock, std::sync::Arc};
struct View { hosts: Arc<RwLock<Vec<u32>>>, ports: Arc<RwLock<Vec<u32>>> }
impl View {
    fn show(&self) {
        if !self.hosts.read().is_empty() { self.hosts.read()[0]; } //~ warn panics
        if !self.ports.read().is_empty() { self.ports.read()[0]; }
    }
}
fn main() {
    let hosts = Arc::new(RwLock::new(Vec::new()));
    let view = View { hosts: hosts.clone(), ports: Arc::default() };
    std::thread::spawn(move || hosts.write().clear());
    view.show();
}
",
    );
}

#[test]
fn an_update_is_written_back() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::Mutex};
pub struct Book { total: u32, last: u32, rows: Vec<u32>, by_id: HashMap<u32, u32> }
pub struct Till { book: Mutex<Book> }
impl Till {
    pub fn add(&self) {
        let total = self.book.lock().unwrap().total;
        self.book.lock().unwrap().last = total + 1;
        self.book.lock().unwrap().total = total;
        self.book.lock().unwrap().total = total + 1; //~ warn other call's update
    }
    pub fn bump(&self) {
        let mut total = self.book.lock().unwrap().total;
        total += 1;
        self.book.lock().unwrap().total = total; // A limit: the copy is changed in place.
    }
    pub fn append(&self) {
        let mut rows = self.book.lock().unwrap().rows.clone();
        rows.push(1);
        self.book.lock().unwrap().rows = rows; // A limit: the copy is changed in place.
    }
    pub fn count(&self, id: u32, other: u32) {
        let n = self.book.lock().unwrap().by_id.get(&id).copied().unwrap_or(0);
        self.book.lock().unwrap().by_id.insert(other, n + 1);
        self.book.lock().unwrap().by_id.insert(id, n + 1); //~ warn
    }
    pub fn alone(&mut self) {
        let total = self.book.lock().unwrap().total;
        self.book.lock().unwrap().total = total + 1;
    }
}
",
    );
}

#[test]
fn removing_a_stale_key_does_not_panic() {
    check(
        "check-then-act",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
pub struct Cache { rows: Mutex<HashMap<u32, u32>> }
impl Cache {
    pub fn clear(&self) { self.rows.lock().unwrap().clear(); }
    pub fn evict(&self) {
        let key = self.rows.lock().unwrap().keys().copied().min().unwrap_or(0);
        self.rows.lock().unwrap().remove(&key);
    }
}
",
    );
}

#[test]
fn a_value_that_ignores_the_read_is_no_update() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct Till { total: Mutex<u32> }
impl Till {
    pub fn set(&self, price: u32) {
        let old = *self.total.lock().unwrap();
        other::log(old);
        *self.total.lock().unwrap() = price + 1;
    }
}
",
    );
}

#[test]
fn an_added_element_settles_the_waiters() {
    check(
        "check-then-act",
        r"
use std::{collections::HashSet, sync::Mutex};
use tokio::sync::oneshot::Sender;
pub struct State { done: HashSet<u32>, waiters: Vec<Sender<()>> }
pub struct Jobs { state: Mutex<State> }
impl Jobs {
    pub fn finish(&self, id: u32) {
        let mut state = self.state.lock().unwrap();
        state.done.insert(id);
        for waiter in state.waiters.drain(..) { waiter.send(()); }
    }
    pub fn wait(&self, id: u32, tx: Sender<()>) {
        if self.state.lock().unwrap().done.contains(&id) { return; }
        self.state.lock().unwrap().waiters.push(tx); //~ warn never woken
    }
}
",
    );
}

#[test]
fn only_a_common_outer_lock_keeps_a_writer_out() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct Queue { jobs: Mutex<Vec<u32>>, turn: Mutex<()>, other: Mutex<()> }
impl Queue {
    pub fn clear(&self) { let _held = self.turn.lock().unwrap(); self.jobs.lock().unwrap().clear(); }
    pub fn first(&self) -> u32 {
        let _turn = self.turn.lock().unwrap();
        self.head()
    }
    fn head(&self) -> u32 {
        if self.jobs.lock().unwrap().is_empty() { return 0; }
        self.jobs.lock().unwrap()[0]
    }
}
",
    );
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct Queue { jobs: Mutex<Vec<u32>>, turn: Mutex<()>, other: Mutex<()> }
impl Queue {
    pub fn clear(&self) { let _held = self.other.lock().unwrap(); self.jobs.lock().unwrap().clear(); }
    pub fn first(&self) -> u32 {
        let _turn = self.turn.lock().unwrap();
        self.head()
    }
    fn head(&self) -> u32 {
        if self.jobs.lock().unwrap().is_empty() { return 0; }
        self.jobs.lock().unwrap()[0] //~ warn panics
    }
}
",
    );
}

#[test]
fn a_lock_taken_after_the_check_does_not_protect_it() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct Queue { jobs: Mutex<Vec<u32>>, log: Mutex<()> }
impl Queue {
    pub fn clear(&self) { self.jobs.lock().unwrap().clear(); }
    pub fn first(&self) -> u32 {
        if self.jobs.lock().unwrap().is_empty() { return 0; }
        let _log = self.log.lock().unwrap();
        self.jobs.lock().unwrap()[0] //~ warn panics
    }
}
",
    );
}

#[test]
fn a_method_of_the_guarded_value_may_check_again() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct State { jobs: Vec<u32> }
impl State {
    fn head(&self) -> u32 { self.jobs[0] }
    fn head_or_zero(&self) -> u32 { if self.jobs.is_empty() { 0 } else { self.jobs[0] } }
}
pub struct Queue { state: Mutex<State> }
impl Queue {
    pub fn clear(&self) { self.state.lock().unwrap().jobs.clear(); }
    pub fn first(&self) -> u32 {
        if self.state.lock().unwrap().jobs.is_empty() { return 0; }
        self.state.lock().unwrap().head() //~ warn panics
    }
    pub fn careful(&self) -> u32 {
        if self.state.lock().unwrap().jobs.is_empty() { return 0; }
        self.state.lock().unwrap().head_or_zero()
    }
}
",
    );
}

#[test]
fn mem_take_empties_the_collection() {
    check(
        "check-then-act",
        r"
use std::sync::Mutex;
pub struct State { jobs: Vec<u32> }
pub struct Queue { state: Mutex<State> }
impl Queue {
    pub fn all(&self) -> Vec<u32> { std::mem::take(&mut self.state.lock().unwrap().jobs) }
    pub fn first(&self) -> u32 {
        if self.state.lock().unwrap().jobs.is_empty() { return 0; }
        self.state.lock().unwrap().jobs[0] //~ warn panics
    }
}
",
    );
}

#[test]
fn a_tested_value_is_stored_after_an_await() {
    check(
        "check-then-act",
        r"
pub struct State { now: String, earlier: Option<String> }
pub struct Index { state: parking_lot::Mutex<State> }
impl Index {
    pub fn forget(&self) { self.state.lock().earlier = None; }
    pub async fn undo(&self) {
        let Some(earlier) = self.state.lock().earlier.clone() else { return };
        other::save(&earlier).await;
        self.state.lock().now = earlier; //~ warn overwrites
    }
}
",
    );
}

#[test]
fn only_the_written_field_holds_a_successor_back() {
    let text = r"
use std::sync::Mutex;
use std::thread::JoinHandle;
pub struct State { task: Option<JoinHandle<()>>, running: bool, disabled: bool }
pub struct Service { state: Mutex<State> }
impl Service {
    pub fn start(&self) {
        let mut state = self.state.lock().unwrap();
        if state.disabled { return; }
        state.task = Some(std::thread::spawn(|| {}));
        state.running = true;
    }
    pub fn stop(&self) {
        let task = self.state.lock().unwrap().task.take();
        if let Some(task) = task { task.join(); }
        self.state.lock().unwrap().running = false; //~ warn successor
    }
}
";
    crate::marked::check_with_twin("check-then-act", text, ("state.disabled", "state.running"));
}
