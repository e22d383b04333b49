//! Runs the programs of `orders_of_events.txt`: all spellings of a rule agree, and none is wrong.

use interlock_claims::{ControlMode, Manifest, run_builds};
use interlock_source::{Edition, Sources, Workspace};

const ITEMS: &str = "
use std::{future::Future, pin::Pin, time::Duration};
use std::sync::{atomic::{AtomicBool, Ordering::SeqCst}, mpsc::Sender};
use std::{io::Write, sync::Mutex, thread::{JoinHandle, spawn}};
use tokio::time::{sleep, timeout};
const LIMIT: Duration = Duration::from_millis(1);
pub struct W {
    flag: AtomicBool, tx: Sender<u8>, spare: Sender<u8>, outlet: Option<Sender<u8>>, count: u8,
    worker: Option<JoinHandle<()>>, pool: Vec<JoinHandle<()>>, jobs: Mutex<Vec<u8>>,
    task: Option<tokio::task::JoinHandle<()>>, tasks: Vec<tokio::task::JoinHandle<()>>,
    inbox: tokio::sync::mpsc::Receiver<u8>, idle: tokio::sync::Notify, file: std::fs::File,
    hook: Box<dyn Fn()>,
}
pub type Out<'a> = Vec<Pin<Box<dyn Future<Output = ()> + 'a>>>;
struct Teller<'a>(&'a W);
impl Drop for Teller<'_> { fn drop(&mut self) { self.0.tell(); } }
struct Marker<'a>(&'a W);
impl Drop for Marker<'_> { fn drop(&mut self) { self.0.mark(); } }
pub trait Hook { fn run(&self, w: &W); fn again(&self, w: &W); fn both(&self, w: &W); }
pub struct Loud; pub struct Quiet;
impl Hook for Loud { fn run(&self, w: &W) { w.tell(); } fn again(&self, w: &W) { w.mark(); } fn both(&self, w: &W) { w.t1(); } }
impl Hook for Quiet { fn run(&self, _: &W) {} fn again(&self, _: &W) {} fn both(&self, w: &W) { w.t2(); } }
impl W {
    fn mark(&self) { self.flag.store(true, SeqCst); }
    fn tell(&self) { self.tx.send(1).unwrap(); }
    async fn tell_later(&self) { tokio::time::sleep(LIMIT).await; self.tell(); }
    fn tell_if(&self, on: bool) { if on { self.tell(); } }
    fn t1(&self) { self.tell(); }
    fn m1(&self) { self.mark(); }
    fn t2(&self) { self.t1(); }
    fn m2(&self) { self.m1(); }
    fn t3(&self) { self.t2(); }
    fn m3(&self) { self.m2(); }
    fn t4(&self) { self.t3(); }
    fn m4(&self) { self.m3(); }
    fn t5(&self) { self.t4(); }
    fn m5(&self) { self.m4(); }
    fn countdown(&self, n: u8) { if n == 0 { self.tell() } else { self.countdown(n - 1) } }
    fn keep(&mut self, act: impl Fn()) { self.hook = Box::new(act); }
    fn install(&mut self, other: &'static W) { self.hook = Box::new(|| other.mark()); }
    fn queue(&self, out: &mut Out) { out.push(Box::pin(async { self.tell() })); }
}
fn save() -> std::io::Result<()> { std::fs::write(PATH, []) }
fn with(act: impl FnOnce()) { act() }
fn shielded(act: impl FnOnce()) { other::run(act); }
async fn drive(work: impl Future) { work.await; }
async fn retry<F: Future>(make: impl Fn() -> F) { make().await; }
fn ring(bell: &Sender<u8>) { bell.send(1).unwrap(); }
fn relay(bell: &Sender<u8>) { ring(bell) }
fn ring_later(bell: &Sender<u8>) -> impl Future<Output = ()> { async move { ring(bell) } }
fn finish(thread: JoinHandle<()>) { thread.join().unwrap(); }
";

const SIGNATURE: &str = "pub async fn run(&mut self, quick: bool, out: &mut Out, hook: &dyn Hook, reply: Sender<u8>) -> std::io::Result<()>";

/// Describes each rule for which the audit's answer is not the one that a line of the table gives.
fn wrong_answers(rules: &[&str], line: &str) -> Vec<String> {
    let (expected, body) = match line.split_once(' ').unwrap() {
        ("holds", body) => ("pass", body),
        ("broken", body) => ("fail", body),
        ("holds?" | "broken?", body) => ("unresolved", body),
        _ => panic!("no truth in `{line}`"),
    };
    let text = format!("{ITEMS}impl W {{ {SIGNATURE} {{\n{body}\n; Ok(()) }} }}");
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2024, &text));
    assert_eq!(workspace.coverage().unparsed, []);

    let mut wrong = Vec::new();
    for rule in rules {
        let manifest = format!(
            "[target]\npath = '.'\n[[claim]]\nid = 'c'\ntitle = 't'\n\
             [[claim.check]]\nwithin = 'W::run'\n{}",
            rule.replace("; ", "\n")
        );
        let manifest = Manifest::parse("audit.toml", &manifest).unwrap();
        let audit = run_builds(&manifest, &[&workspace], ControlMode::Run, &mut |_| ());
        let status = &audit.claims[0].checks[0].outcome.status;
        if status.word() != expected {
            wrong.push(format!("{line}\n    {rule}: {status:?}"));
        }
    }
    wrong
}

#[test]
fn all_spellings_agree_and_none_is_wrong() {
    let mut wrong = Vec::new();
    for section in include_str!("orders_of_events.txt").split("\n\n") {
        let mut rules = Vec::new();
        for line in section.lines().filter(|line| !line.starts_with('#')) {
            match line.strip_prefix("rule ") {
                Some(rule) => rules.push(rule),
                None if rules.is_empty() => panic!("no rule for `{line}`"),
                None => wrong.extend(wrong_answers(&rules, line)),
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
