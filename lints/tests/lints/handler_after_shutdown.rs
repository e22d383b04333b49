//! Tests of `handler-after-shutdown`.

/// The declarations that all cases share.
const PRELUDE: &str = r"
use std::net::Shutdown;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use tokio::{net::TcpStream, sync::mpsc, task::JoinHandle};
use tokio_util::sync::CancellationToken;
fn work() {}
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("handler-after-shutdown", &format!("{PRELUDE}{text}"));
}

#[test]
fn a_write_follows_the_shutdown_of_its_stream() {
    check(
        r"
struct Link { out: TcpStream, log: TcpStream }
impl Link {
    async fn close(&mut self) { self.out.shutdown().await; }
    async fn close_if(&mut self, now: bool) { if now { self.out.shutdown().await; } }
    async fn bye(&mut self) { self.out.write_all(&[]).await; }
    async fn renewed_bye(&mut self) { self.reconnect(); self.out.write_all(&[]).await; }
    fn reconnect(&mut self) {}
    async fn late(&mut self) { self.close().await; self.close().await; self.bye().await; } //~ warn `bye`
    async fn early(&mut self) { self.bye().await; self.close().await; }
    async fn other(&mut self) { self.close().await; self.log.write_all(&[]).await; self.out.read(&mut []).await; }
    async fn maybe(&mut self, now: bool) { if now { self.close().await; } self.bye().await; }
    async fn maybe_inside(&mut self) { self.close_if(true).await; self.bye().await; }
    async fn reopened(&mut self) { self.close().await; self.reconnect(); self.bye().await; }
    async fn reopened_inside(&mut self) { self.close().await; self.renewed_bye().await; }
    async fn replaced(&mut self, new: TcpStream) { self.close().await; self.out = new; self.bye().await; }
}
fn half(s: &mut std::net::TcpStream) { s.shutdown(Shutdown::Read); s.write_all(&[]); }
fn whole(s: &mut std::net::TcpStream) { s.shutdown(Shutdown::Both); s.write_all(&[]); } //~ warn
",
    );
}

#[test]
fn a_flag_makes_a_later_method_return() {
    check(
        r"
struct Node { closed: AtomicBool, running: bool, out: Option<u8>, token: CancellationToken }
impl Node {
    fn shutdown(&mut self) { self.closed.store(true, SeqCst); self.running = false; self.out.take(); self.token.cancel(); }
    fn resign(&self) { if self.closed.load(SeqCst) { return; } work() }
    fn save(&self) { if !self.running { return; } work() }
    fn flush(&self) { if let Some(_) = self.out.as_ref() { work() } }
    fn tell(&self) { let Some(_) = self.out else { return }; work() }
    fn ping(&self) { if self.token.is_cancelled() { return; } work() }
    fn sweep(&self) { if self.running { return; } work() }
    fn report(&self) { if self.running { work() } work() }
    fn either(&self) { if self.running { work() } else { work() } }
    fn stop_rest(&self) { if self.closed.load(SeqCst) { return; } work() }
    fn pick(&self) -> u8 { match self.out { Some(n) => n, None => 0 } }
    fn need(&self) -> Result<u8, ()> { self.out.as_ref().ok_or(()).copied() }
    fn show(&self) { match self.running { true => work(), false => work() } }
    fn g(&mut self) { self.shutdown(); self.show(); self.pick(); } //~ warn `pick`
    fn h(&mut self) { self.shutdown(); self.need(); } //~ warn
    fn a(&mut self) { self.shutdown(); self.resign(); } //~ warn
    fn b(&mut self) { self.shutdown(); self.save(); } //~ warn
    fn c(&mut self) { self.shutdown(); self.flush(); } //~ warn
    fn d(&mut self) { self.shutdown(); self.tell(); } //~ warn
    fn e(&mut self) { self.shutdown(); self.ping(); } //~ warn
    fn f(&mut self, peer: &Node) { self.shutdown(); self.sweep(); self.report(); self.either(); self.stop_rest(); peer.resign(); }
}
",
    );
}

#[test]
fn a_message_goes_to_an_aborted_task() {
    check(
        r"
enum Command { Flush, Stop }
struct Writer { tx: mpsc::Sender<Command>, task: Option<JoinHandle<()>>, other: JoinHandle<()> }
impl Writer {
    fn new() -> Writer {
        let (tx, mut rx) = mpsc::channel::<Command>(1);
        let task = Some(tokio::spawn(async move { while let Some(_) = rx.recv().await {} }));
        Writer { tx, task, other: tokio::spawn(async {}) }
    }
    async fn flush(&self) { self.tx.send(Command::Flush).await; }
    async fn late(&mut self) {
        if let Some(task) = self.task.take() { task.abort(); }
        self.tx.send(Command::Stop).await;
        self.flush().await; //~ warn
    }
    async fn unrelated(&self) { self.other.abort(); self.flush().await; }
}
async fn unknown(task: JoinHandle<()>, tx: mpsc::Sender<u8>) { task.abort(); tx.send(2).await; }
",
    );
}

#[test]
fn a_message_follows_the_last_one() {
    check(
        r"
enum Command { Flush, Stop, CancelJob, Pause }
struct Actor { tx: mpsc::Sender<Command>, task: JoinHandle<()> }
impl Actor {
    fn new() -> Actor {
        let (tx, mut rx) = mpsc::channel::<Command>(1);
        let task = tokio::spawn(async move {
            while let Some(command) = rx.recv().await {
                match command { Command::Stop | Command::Pause => break, Command::CancelJob => work(), _ => {} }
            }
        });
        Actor { tx, task }
    }
    async fn stop(&self) { self.tx.send(Command::Stop).await; }
    async fn stop_joined(&mut self) { (&mut self.task).await; }
    async fn cancel_job(&self) { self.tx.send(Command::CancelJob).await; }
    async fn flush(&self) { self.tx.send(Command::Flush).await; }
    async fn told(&self) { self.stop().await; self.flush().await; } //~ warn
    async fn joined(&mut self) { self.stop_joined().await; self.flush().await; } //~ warn
    async fn alive(&self) { self.cancel_job().await; self.flush().await; }
}
",
    );
}

#[test]
fn a_message_goes_to_a_cancelled_task_or_closed_receiver() {
    check(
        r"
async fn cancelled(drains: bool) {
    let (tx, mut rx) = mpsc::channel::<u8>(1);
    let token = CancellationToken::new();
    let own = token.clone();
    tokio::spawn(async move { loop { tokio::select! { _ = own.cancelled() => break, _ = rx.recv() => {} } } });
    token.cancel();
    tx.send(2).await; //~ warn
}
async fn closed(other: mpsc::Sender<u8>) {
    let (tx, mut rx) = mpsc::channel::<u8>(1);
    rx.close();
    other.send(2).await;
    rx.recv().await;
    tx.send(2).await; //~ warn
}
",
    );
}

#[test]
fn two_results_of_a_function_are_two_objects() {
    check(
        "struct Pool;
impl Pool { fn acquire(&self) -> TcpStream { connect() } }
async fn swap(pool: &Pool) {
    let mut old = pool.acquire();
    let mut new = pool.acquire();
    old.shutdown().await;
    new.write_all(&[]).await;
    old.write_all(&[]).await; //~ warn
}",
    );
}

#[test]
fn a_refusal_is_found_in_callees_and_getters() {
    check(
        r"
#[derive(Clone, Copy, PartialEq)] enum Phase { Up, Paused, Down }
struct Node { phase: std::sync::Mutex<Phase>, closed: AtomicBool, watched: tokio::sync::watch::Sender<Phase> }
impl Node {
    fn set(&self, phase: Phase) { *self.phase.lock().unwrap() = phase; }
    fn stop(&self) { self.set(Phase::Down); }
    fn mark_closed(&self) { self.closed.store(true, SeqCst); }
    fn halt(&self) { self.watched.send_replace(Phase::Down); }
    fn stop_briefly(&self) { self.set(Phase::Down); self.set(Phase::Up); }
    fn is_closed(&self) -> bool { self.closed.load(SeqCst) }
    fn alarm(&self, is_muted: bool) { if is_muted || self.is_closed() { return; } work() }
    fn on_full(&self) { self.alarm(false); self.alarm(true); }
    fn flush(&self) { work(); self.alarm(false); }
    fn state(&self) -> u8 { if self.is_closed() { 0 } else { 1 } }
    fn log(&self) { dbg!(self.state()); }
    fn count(&self) { if self.is_closed() { self.set(Phase::Paused); return; } work() }
    fn check(&self) -> Result<(), ()> { if self.is_closed() { return Err(()); } Ok(()) }
    fn put(&self) -> Result<(), ()> { self.check()?; work(); Ok(()) }
    fn i(&self) { self.mark_closed(); self.put(); } //~ warn `put`
    fn g(&self) { self.mark_closed(); self.flush(); self.log(); }
    fn h(&self) { self.mark_closed(); self.count(); } //~ warn `count`
    fn resign(&self) { if *self.phase.lock().unwrap() != Phase::Up { return; } work() }
    fn wake(&self) { if matches!(*self.phase.lock().unwrap(), Phase::Paused) { return; } work() }
    fn page(&self) { if let Phase::Up = *self.watched.borrow() { work() } }
    fn a(&self) { self.mark_closed(); self.on_full(); } //~ warn `on_full`
    fn b(&self) { self.on_full(); self.mark_closed(); }
    fn c(&self) { self.stop(); self.resign(); } //~ warn `resign`
    fn d(&self) { self.stop(); self.wake(); }
    fn e(&self) { self.stop_briefly(); self.resign(); }
    fn f(&self) { self.halt(); self.page(); } //~ warn `page`
}
",
    );
}
