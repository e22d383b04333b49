//! Tests of `callback-under-lock`.

use crate::marked::check;

#[test]
fn a_registered_closure_takes_the_lock() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex, RwLock};
struct Hook { run: Box<dyn Fn()> }
struct Bus { hooks: Mutex<Vec<Hook>>, n: RwLock<u32>, done: Box<dyn Fn()>, idle: Box<dyn Fn()> }
impl Bus {
    fn add(&self, run: impl Fn()) { self.hooks.lock().unwrap().push(Hook { run: Box::new(run) }); }
    fn count(&self) -> usize { self.hooks.lock().unwrap().len() }
    fn emit(&self) {
        self.hooks.lock().unwrap().iter().for_each(|hook| (hook.run)()); //~ warn registered closure
    }
    fn finish(&self) { (self.done)(); } //~ warn
    fn write(&self) { let n = self.n.write().unwrap(); self.finish(); (self.idle)(); }
    fn read(&self) { let n = self.n.read().unwrap(); (self.done)(); }
}
fn setup(bus: Arc<Bus>, other: &mut Bus) {
    let (own, weak) = (bus.clone(), Arc::downgrade(&bus));
    let hook = move || { own.count(); };
    bus.add(hook);
    other.done = Box::new(move || { weak.upgrade().unwrap().n.read(); });
    other.idle = Box::new(move || { bus.n.try_read(); });
}
",
    );
}

#[test]
fn a_listener_takes_the_lock_through_its_own_pointer() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
trait Listener { fn told(&self); }
struct Bus { listeners: Mutex<Vec<Arc<dyn Listener>>> }
impl Bus {
    fn add(&self, listener: Arc<dyn Listener>) { self.listeners.lock().unwrap().push(listener); }
    fn count(&self) -> usize { self.listeners.lock().unwrap().len() }
    fn emit(&self) {
        for listener in self.listeners.lock().unwrap().iter() { listener.told(); } //~ warn a listener
    }
}
struct Quiet;
impl Listener for Quiet { fn told(&self) {} }
struct Counter { bus: Arc<Bus> }
impl Listener for Counter { fn told(&self) { self.bus.count(); } }
",
    );
}

#[test]
fn only_an_uncalled_public_setter_counts() {
    check(
        "callback-under-lock",
        r"
use std::sync::Mutex;
type Hook = Mutex<Option<Box<dyn Fn()>>>;
pub trait Listener { fn told(&self); }
pub struct Panel { open: Mutex<Option<Box<dyn Listener>>>, private: Hook, used: Hook }
impl Panel {
    pub fn set(&self, own: Box<dyn Listener>) { *self.open.lock().unwrap() = Some(own); }
    fn set_private(&self, hook: Box<dyn Fn()>) { *self.private.lock().unwrap() = Some(hook); }
    pub fn set_used(&self, hook: Box<dyn Fn()>) { *self.used.lock().unwrap() = Some(hook); }
    pub fn init(&self) { self.set_used(Box::new(|| {})); }
    pub fn tell(&self) {
        if let Some(own) = &*self.open.lock().unwrap() { own.told(); } //~ warn this setter
        if let Some(hook) = &*self.private.lock().unwrap() { hook(); }
        if let Some(hook) = &*self.used.lock().unwrap() { hook(); }
    }
}
",
    );
}

#[test]
fn a_worker_runs_jobs_under_the_queue() {
    check(
        "callback-under-lock",
        r"
use std::sync::{mpsc::Receiver, Arc, Mutex};
type Job = Box<dyn FnOnce() + Send>;
fn receive(jobs: &Mutex<Receiver<Job>>, log: &Mutex<u32>) {
    while let Ok(job) = jobs.lock().unwrap().recv() { job(); } //~ warn one job runs
    let job = jobs.lock().unwrap().recv().unwrap();
    let log = log.lock().unwrap();
    job();
}
fn main() {
    let jobs: Arc<Mutex<Vec<Job>>> = Arc::default();
    for _ in 0..4 {
        let jobs = jobs.clone();
        std::thread::spawn(move || {
            while let Some(job) = jobs.lock().unwrap().pop() { job(); } // A limit: only channels count.
        });
    }
    while let Some(job) = jobs.lock().unwrap().pop() { job(); }
}
",
    );
}

#[test]
fn a_woken_poll_only_tries_the_lock() {
    check(
        "callback-under-lock",
        r"
use std::{sync::Mutex, task::Waker};
pub struct Shared { tried: Mutex<u32>, awaited: Mutex<u32> }
impl Shared {
    pub fn poll(&self) { self.tried.try_lock(); self.awaited.lock(); }
    pub fn peek(&self) { self.awaited.try_lock(); }
    pub fn lost(&self, waker: Waker) { let own = self.tried.lock(); waker.wake(); } //~ warn only tries
    pub fn slow(&self, waker: Waker) { let own = self.awaited.lock(); waker.wake(); }
}
",
    );
}

#[test]
fn an_upgraded_value_is_dropped_under_the_lock() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex, Weak};
static ALL: Mutex<Vec<Weak<Entry>>> = Mutex::new(Vec::new());
pub struct Entry { key: u32 }
impl Drop for Entry { fn drop(&mut self) { ALL.lock().unwrap().pop(); } }
pub fn find(key: u32) -> Option<Arc<Entry>> {
    let all = ALL.lock().unwrap();
    if let Some(entry) = all.first().and_then(Weak::upgrade) { //~ warn last reference
        if entry.key == key { return Some(entry); }
    }
    None
}
pub fn first() -> Option<Arc<Entry>> {
    let all = ALL.lock().unwrap();
    if let Some(entry) = all.first().and_then(Weak::upgrade) { return Some(entry); }
    None
}
pub fn count() -> usize {
    ALL.lock().unwrap().iter().filter_map(Weak::upgrade).count() //~ warn
}
pub fn list() -> Vec<Arc<Entry>> {
    ALL.lock().unwrap().iter().filter_map(Weak::upgrade).collect()
}
pub fn later() {
    let entry = ALL.lock().unwrap().first().and_then(Weak::upgrade);
    let all = ALL.lock().unwrap();
    let other = all.first().and_then(Weak::upgrade);
    drop(all);
    other::show(&other);
}
",
    );
}

#[test]
fn fields_of_one_name_under_two_locks_differ() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
struct Inner { hook: Mutex<Option<Box<dyn Fn()>>> }
struct Outer { hook: Mutex<Option<Box<dyn Fn()>>> }
impl Outer {
    fn fire(&self) { if let Some(hook) = &*self.hook.lock().unwrap() { hook(); } }
}
fn link(inner: &Inner, outer: Arc<Outer>) {
    *inner.hook.lock().unwrap() = Some(Box::new(move || outer.fire()));
}
",
    );
}

#[test]
fn a_file_reports_one_public_setter() {
    check(
        "callback-under-lock",
        r"
use std::sync::Mutex;
pub struct Bell { hook: Mutex<Option<Box<dyn Fn()>>> }
impl Bell {
    pub fn set(&self, hook: Box<dyn Fn()>) { self.hook.lock().unwrap().replace(hook); }
    pub fn ring(&self) { if let Some(hook) = &*self.hook.lock().unwrap() { hook(); } } //~ warn
    pub fn toll(&self) { if let Some(hook) = &*self.hook.lock().unwrap() { hook(); } }
}
",
    );
}

#[test]
fn tasks_run_under_the_lock_of_their_waker() {
    check(
        "callback-under-lock",
        r"
use std::{sync::{Arc, Mutex}, task::{Context, Wake, Waker}};
pub struct Lists { ready: Vec<Arc<Task>>, log: Vec<u32> }
pub struct Pool { lists: Mutex<Lists>, ids: Mutex<Vec<u32>>, other: Mutex<u32> }
pub struct Task { pool: Arc<Pool> }
impl Wake for Task {
    fn wake(self: Arc<Self>) { self.pool.lists.lock().unwrap().ready.push(self.clone()); }
}
pub struct Ticket { pool: Arc<Pool>, id: u32 }
impl Wake for Ticket {
    fn wake(self: Arc<Self>) { self.pool.ids.lock().unwrap().push(self.id); }
}
impl Pool {
    pub fn wake(&self) { self.other.lock().unwrap(); }
    pub fn close(&self) {
        self.ids.lock().unwrap().clear();
        let mut lists = self.lists.lock().unwrap();
        lists.log.clear();
        for task in lists.ready.drain(..) { drop(task); } //~ warn tasks are dropped
        lists.ready.pop(); //~ warn
        lists.ready.clear(); //~ warn
    }
    pub fn next(&self) -> Option<Arc<Task>> {
        let first = self.lists.lock().unwrap().ready.pop();
        drop(first);
        if let Some(task) = self.lists.lock().unwrap().ready.pop() { return Some(task); }
        None
    }
    pub fn ring(&self, waker: Waker) { let own = self.ids.lock(); waker.wake(); } //~ warn the waker
    pub fn apart(&self, waker: Waker) { let own = self.other.lock(); waker.wake(); }
    pub fn run(&self, job: other::Job, cx: &mut Context<'_>) {
        let own = self.ids.lock();
        job.poll(cx); // A limit: the future may wake its task.
    }
}
",
    );
}

#[test]
fn a_closure_takes_the_lock_through_several_calls() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
struct Bus { hooks: Mutex<Vec<Box<dyn Fn()>>> }
impl Bus {
    fn add(&self, hook: Box<dyn Fn()>) { self.hooks.lock().unwrap().push(hook); }
    fn count(&self) -> usize { self.hooks.lock().unwrap().len() }
    fn describe(&self) { other::log(self.count()); }
    fn report(&self) { self.describe(); }
    fn audit(&self) { self.report(); }
    fn emit(&self) { for hook in self.hooks.lock().unwrap().iter() { hook(); } } //~ warn registered closure
}
fn setup(bus: Arc<Bus>) {
    let own = bus.clone();
    bus.add(Box::new(move || own.audit()));
}
",
    );
}

#[test]
fn a_callback_is_a_part_of_a_closure_parameter() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
struct Bus { hooks: Mutex<Vec<(u32, Box<dyn Fn()>)>> }
impl Bus {
    fn add(&self, hook: Box<dyn Fn()>) { self.hooks.lock().unwrap().push((0, hook)); }
    fn count(&self) -> usize { self.hooks.lock().unwrap().len() }
    fn emit(&self) {
        self.hooks.lock().unwrap().iter().for_each(|(_, hook)| hook()); //~ warn registered closure
    }
}
fn setup(bus: Arc<Bus>) {
    let own = bus.clone();
    bus.add(Box::new(move || { own.count(); }));
}
",
    );
}

#[test]
fn callbacks_in_two_fields_of_self_differ() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
struct Bus { n: Mutex<u32>, done: Box<dyn Fn()>, idle: Box<dyn Fn()> }
impl Bus {
    fn on_idle(&mut self, hook: Box<dyn Fn()>) { self.idle = hook; }
    fn finish(&self) { let n = self.n.lock().unwrap(); (self.done)(); }
    fn rest(&self) { let n = self.n.lock().unwrap(); (self.idle)(); } //~ warn registered closure
}
fn setup(bus: &mut Bus, own: Arc<Bus>) { bus.on_idle(Box::new(move || { own.n.lock(); })); }
",
    );
}

#[test]
fn callbacks_are_kept_in_a_variable() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex};
fn main() {
    let hooks: Arc<Mutex<Vec<Box<dyn Fn()>>>> = Arc::new(Mutex::new(Vec::new()));
    let own = hooks.clone();
    hooks.lock().unwrap().push(Box::new(move || { own.lock().unwrap().len(); }));
    for hook in hooks.lock().unwrap().iter() { hook(); } //~ warn registered closure
}
",
    );
}

#[test]
fn a_public_function_that_stores_nothing_is_no_setter() {
    check(
        "callback-under-lock",
        r"
use std::sync::Mutex;
pub struct Bell { hook: Mutex<Option<Box<dyn Fn()>>> }
impl Bell {
    fn set(&self, hook: Box<dyn Fn()>) { self.hook.lock().unwrap().replace(hook); }
    pub fn init(&self) { self.set(Box::new(|| {})); }
    pub fn ring(&self) { if let Some(hook) = &*self.hook.lock().unwrap() { hook(); } }
}
",
    );
}

#[test]
fn upgrade_is_called_as_a_method() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex, Weak};
static ALL: Mutex<Vec<Weak<Entry>>> = Mutex::new(Vec::new());
pub struct Entry { key: u32 }
impl Drop for Entry { fn drop(&mut self) { ALL.lock().unwrap().pop(); } }
pub fn count() -> usize {
    ALL.lock().unwrap().iter().filter_map(|own| own.upgrade()).count() //~ warn last reference
}
pub fn list() -> Vec<Arc<Entry>> {
    ALL.lock().unwrap().iter().filter_map(|own| own.upgrade()).collect()
}
",
    );
}

#[test]
fn other_acquisitions_do_not_hide_an_upgrade() {
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex, Weak};
static ALL: Mutex<Vec<Weak<Entry>>> = Mutex::new(Vec::new());
pub struct Entry { key: u32 }
impl Drop for Entry { fn drop(&mut self) { ALL.lock().unwrap().pop(); } }
pub fn replace(old: Entry) -> usize {
    drop(old);
    let all = ALL.lock().unwrap();
    all.iter().filter_map(Weak::upgrade).count() //~ warn last reference
}
",
    );
    check(
        "callback-under-lock",
        r"
use std::sync::{Arc, Mutex, Weak};
static ALL: Mutex<Vec<Weak<Entry>>> = Mutex::new(Vec::new());
pub struct Entry { key: u32 }
impl Drop for Entry { fn drop(&mut self) { ALL.lock().unwrap().pop(); } }
static LOG: Mutex<Vec<u32>> = Mutex::new(Vec::new());
fn log() { LOG.lock().unwrap().push(1); }
pub fn count() -> usize {
    let all = ALL.lock().unwrap();
    log();
    all.iter().filter_map(Weak::upgrade).count() //~ warn last reference
}
",
    );
}
