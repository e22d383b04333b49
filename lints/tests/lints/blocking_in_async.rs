//! Tests of `blocking-in-async`.

/// The declarations that all cases share.
const PRELUDE: &str = r"
use std::sync::mpsc::{Receiver, SyncSender, channel, sync_channel};
use std::sync::{Barrier, Condvar, Mutex};
use std::{thread, time::Duration};
use tokio::runtime::{Handle, Runtime};
async fn load() {}
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("blocking-in-async", &format!("{PRELUDE}{text}"));
}

#[test]
fn tokio_blocking_calls_panic_through_helpers() {
    check(
        r"
fn now() { Handle::current().block_on(load()) }
fn outer() { now() }
async fn serve() { outer() } //~ warn panics
async fn tell(tx: tokio::sync::mpsc::Sender<u8>) { tx.blocking_send(1); } //~ warn panics
async fn read(m: &tokio::sync::Mutex<u8>) { Some(1).map(|_| *m.blocking_lock()); } //~ warn panics
async fn fine(m: &tokio::sync::Mutex<u8>) { m.lock().await; }
fn plain(m: &tokio::sync::Mutex<u8>) { m.blocking_lock(); }
fn two(m: &tokio::sync::Mutex<u8>) { m.blocking_lock(); m.blocking_lock(); }
async fn once(m: &tokio::sync::Mutex<u8>) { two(m) } //~ warn
#[tokio::test]
async fn test() { Handle::current().block_on(load()) }
",
    );
}

#[test]
fn threads_for_blocking_work_may_block() {
    check(
        r"
fn now() { Handle::current().block_on(load()) }
async fn pooled() { tokio::task::spawn_blocking(|| now()).await; }
async fn in_place() { tokio::task::block_in_place(|| now()); }
async fn beside() {
    tokio::task::block_in_place(|| ());
    now(); //~ warn
}
",
    );
}

#[test]
fn a_test_for_the_runtime_guards_all_but_its_own_handle() {
    check(
        r"
fn outside(runtime: &Runtime) { if Handle::try_current().is_err() { runtime.block_on(load()) } }
fn inside() { if Handle::try_current().is_ok() { Handle::current().block_on(load()) } }
async fn first(runtime: &Runtime) { outside(runtime) }
async fn second() { inside() } //~ warn
",
    );
}

#[test]
fn other_executors_and_listeners_block_a_worker() {
    check(
        r"
async fn nested() { futures::executor::block_on(load()) } //~ warn may need
async fn fetch(url: &str) { reqwest::blocking::get(url); } //~ warn
async fn fetch_async(url: &str) { reqwest::get(url).await; }
async fn listen(socket: std::net::TcpListener) { socket.accept(); } //~ warn connects
async fn handshake(tls: std::sync::Arc<tls::Acceptor>) { tls.accept().await; }
",
    );
}

#[test]
fn sleep_warns_in_a_loop() {
    check(
        r"
fn pause(d: Duration) { thread::sleep(d) }
fn nap(d: Duration) { thread::sleep(d) }
async fn own(d: Duration) { loop { thread::sleep(d) } } //~ warn in a loop
async fn called(d: Duration) { loop { pause(d) } } //~ warn in a loop
async fn single(d: Duration) { thread::sleep(d) } //~ note
async fn far(d: Duration) { nap(d) }
async fn last(d: Duration) { loop { thread::sleep(d); std::process::exit(1); } }
fn retry(d: Duration) { for _ in 0..3 { thread::sleep(d) } }
fn connect(d: Duration) { retry(d) }
async fn distant(d: Duration) { connect(d) } //~ note
fn poll(m: &Mutex<bool>, d: Duration) { while *m.lock().unwrap() { thread::sleep(d) } }
fn settle(m: &Mutex<bool>, d: Duration) { poll(m, d) }
async fn polling(m: &Mutex<bool>, d: Duration) { settle(m, d) } //~ warn
",
    );
}

#[test]
fn a_root_future_blocks_no_task() {
    check(
        r"
#[tokio::main]
async fn main() {
    alone().await;
    tokio::spawn(spawned());
    tokio::spawn(async { loop { thread::sleep(Duration::MAX) } }); //~ warn
    tokio::join!(joined(), load());
    loop { thread::sleep(Duration::MAX) }
}
async fn alone() { while busy() { thread::sleep(Duration::MAX) } }
async fn spawned() { while busy() { thread::sleep(Duration::MAX) } } //~ warn
async fn joined() { while busy() { thread::sleep(Duration::MAX) } } //~ warn
fn run(rt: Runtime, rx: Receiver<u8>) { rt.block_on(async { loop { rx.recv(); } }) }
async fn work(d: Duration) { loop { thread::sleep(d) } }
fn start(rt: Runtime, d: Duration) { thread::spawn(move || rt.block_on(work(d))); }
",
    );
}

#[test]
fn a_root_future_shares_the_only_thread() {
    check(
        r#"
#[tokio::main(flavor = "current_thread")]
async fn main() { loop { thread::sleep(Duration::MAX) } } //~ warn
"#,
    );
}

#[test]
fn a_receive_warns_if_a_task_sends_or_it_loops() {
    check(
        r"
async fn from_task() {
    let (tx, rx) = channel::<u8>();
    tokio::spawn(async move { tx.send(1) });
    rx.recv(); //~ warn may be queued
}
async fn from_thread() {
    loop {
        let (tx, rx) = channel::<u8>();
        thread::spawn(move || tx.send(1));
        rx.recv();
    }
}
async fn from_itself() {
    let (tx, rx) = channel::<u8>();
    tx.send(1);
    rx.recv();
}
async fn drain(rx: Receiver<u8>) { while let Ok(_) = rx.recv() {} } //~ warn in a loop
async fn iterate(rx: crossbeam_channel::Receiver<u8>) { for _ in rx {} } //~ warn in a loop
async fn awaited(mut rx: tokio::sync::mpsc::Receiver<u8>) { loop { rx.recv().await; } }
",
    );
}

#[test]
fn a_send_warns_if_it_can_fill_a_channel_that_a_task_reads() {
    check(
        r"
async fn bounded() {
    let (tx, rx) = sync_channel::<u8>(1);
    tokio::spawn(async move { rx.try_recv() });
    tx.send(0);
    loop { tx.send(1); } //~ warn another task
}
async fn unbounded() {
    let (tx, rx) = flume::unbounded::<u8>();
    tokio::spawn(async move { rx.recv_async().await });
    loop { tx.send(1); }
}
async fn to_thread() {
    let (tx, rx) = sync_channel::<u8>(1);
    thread::spawn(move || rx.recv());
    loop { tx.send(1); }
}
struct Queue { tx: SyncSender<u8> }
impl Queue {
    fn put(&self) { self.tx.send(1); }
    fn put_once(&self) { self.tx.send(1); }
}
fn reply(tx: &SyncSender<u8>) { tx.send(1); }
async fn stored() {
    let (tx, rx) = sync_channel::<u8>(1);
    tokio::spawn(async move { rx.try_recv() });
    for _ in 0..2 { reply(&tx) }
    let queue = Queue { tx };
    queue.put_once();
    loop { queue.put() } //~ warn another task
}
",
    );
}

#[test]
fn condvars_barriers_and_joins_wait_for_tasks() {
    check(
        r"
struct Gate { open: Mutex<bool>, changed: Condvar, all: Barrier }
impl Gate {
    async fn pass(&self) { self.changed.wait(self.open.lock().unwrap()); } //~ warn another task
    async fn open(&self) { self.changed.notify_all(); }
    async fn meet(&self) { self.all.wait(); } //~ warn another task
}
fn work(rx: Receiver<u8>) { rx.recv(); }
async fn reader() {
    let (tx, rx) = channel::<u8>();
    tokio::spawn(async move { tx.send(1) });
    thread::spawn(move || work(rx)).join(); //~ warn another task
}
async fn writer() {
    let (tx, mut rx) = tokio::sync::mpsc::channel::<u8>(1);
    tokio::spawn(async move { rx.recv().await });
    thread::spawn(move || tx.blocking_send(1)).join(); //~ warn another task
}
async fn told() {
    let (tx, rx) = channel::<u8>();
    tx.send(1);
    thread::spawn(move || rx.recv()).join();
}
async fn independent() { thread::spawn(|| ()).join(); }
",
    );
}
