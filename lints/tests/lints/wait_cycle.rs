//! Tests of `wait-cycle`.

fn check(text: &str) {
    let uses = "use std::thread; use std::sync::mpsc::{self, sync_channel}; use tokio::sync::{mpsc::{Receiver, Sender, channel}, oneshot};";
    crate::marked::check("wait-cycle", &format!("{uses}{text}"));
}

#[test]
fn a_loop_waits_for_its_own_channel_only_in_a_handler() {
    check(
        "pub struct Session { inbox: Receiver<u8>, own: Sender<u8> }
        pub fn open() -> Session { let (own, inbox) = channel(4); Session { inbox, own } }
        impl Session {
            async fn next(&mut self) -> Option<u8> { self.inbox.recv().await }
            async fn echo(&self) {
                self.own.send(1).await.ok(); //~ warn only its own thread or task
            }
            pub async fn run(&mut self) {
                self.own.send(0).await.ok();
                loop {
                    tokio::select! {
                        _ = self.next() => self.echo().await,
                        _ = async { self.own.send(2).await } => {}
                    }
                }
            }
        }",
    );
}

#[test]
fn a_second_reader_makes_room() {
    check(
        "pub fn run() {
            let (sender, receiver) = flume::bounded(1);
            let other = receiver.clone();
            thread::spawn(move || while other.recv().is_ok() {});
            while receiver.recv().is_ok() { sender.send(1).ok(); }
        }",
    );
}

#[test]
fn two_actors_make_one_finding() {
    check(
        "pub fn run() {
            let (to_a, a) = sync_channel(1);
            let (to_b, b) = sync_channel(1);
            thread::spawn(move || for item in a {
                to_b.send(item).ok(); //~ warn a cycle of 2 waits
                to_b.send(item).ok();
            });
            thread::spawn(move || for item in b { to_a.send(item).ok(); });
        }",
    );
}

#[test]
fn an_actor_asks_itself() {
    check(
        "pub enum Ask { Count(oneshot::Sender<u8>), Log(u8), Sum }
        pub struct Client { asks: tokio::sync::mpsc::UnboundedSender<Ask> }
        impl Client {
            fn post(&self, ask: Ask) { self.asks.send(ask).ok(); }
            async fn count(&self) -> u8 {
                let (reply, answer) = oneshot::channel();
                let ask = Ask::Count(reply);
                self.post(ask);
                answer.await.unwrap() //~ warn a message from `answer`
            }
            async fn unrelated(&self) {
                let (reply, answer) = oneshot::channel();
                self.post(Ask::Log(1));
                reply.send(1).ok();
                answer.await.ok();
            }
        }
        pub async fn serve() {
            let (asks, mut inbox) = tokio::sync::mpsc::unbounded_channel();
            let client = Client { asks };
            while let Some(ask) = inbox.recv().await {
                if let Ask::Sum = ask { client.count().await; client.unrelated().await; }
            }
        }",
    );
}

#[test]
fn a_channel_fills_before_it_is_drained() {
    let source = |size: &str, sends: &str, mark: &str| {
        format!(
            "pub fn run(items: Vec<u8>) {{
                let (sender, receiver) = sync_channel({size});
                let worker = thread::spawn(move || {{ {sends} }}); {mark}
                worker.join().unwrap();
                for item in receiver {{ println!(\"{{item}}\"); }}
            }}"
        )
    };
    let many = "for item in items { sender.send(item).ok(); }";
    check(&source("4", many, "//~ warn the end of a task"));
    check(&source("items.len()", many, ""));
    check(&source("4", "sender.send(1).ok();", ""));
}

#[test]
fn a_helper_that_is_called_in_a_loop_fills_the_channel() {
    check(
        "fn put(sender: &mpsc::SyncSender<u8>) {
            sender.send(1).ok(); //~ warn room in `sender`
        }
        pub fn run() {
            let (sender, receiver) = sync_channel(4);
            for _ in 0..9 { put(&sender); }
            receiver.recv().ok();
        }",
    );
}

#[test]
fn an_owner_joins_its_producer_and_keeps_the_receiver() {
    let source = |first: &str, mark: &str| {
        format!(
            "pub struct Reader {{ blocks: mpsc::Receiver<u8>, thread: Option<thread::JoinHandle<()>> }}
            pub fn open() -> Reader {{
                let (sender, blocks) = sync_channel(2);
                let thread = thread::spawn(move || while sender.send(1).is_ok() {{}}); {mark}
                Reader {{ blocks, thread: Some(thread) }}
            }}
            impl Reader {{
                pub fn read(&self) -> u8 {{ self.blocks.recv().unwrap() }}
                fn detach(&mut self) {{ self.blocks = closed(); }}
            }}
            impl Drop for Reader {{
                fn drop(&mut self) {{ {first} self.thread.take().unwrap().join().ok(); }}
            }}"
        )
    };
    check(&source("", "//~ warn the end of a task"));
    check(&source("self.detach();", ""));
    check(&source("self.blocks = closed();", ""));
}

#[test]
fn a_thread_joins_itself_but_may_join_its_children() {
    check(
        "pub struct Service { thread: std::sync::Mutex<Option<thread::JoinHandle<()>>> }
        impl Service {
            pub fn start(self: std::sync::Arc<Self>) {
                let own = self.clone();
                *self.thread.lock().unwrap() = Some(thread::spawn(move || own.stop()));
            }
            pub fn stop(&self) {
                let thread = self.thread.lock().unwrap().take();
                thread.unwrap().join().ok(); //~ warn only its own thread or task
            }
        }
        pub fn split(n: u8) { if n > 0 { thread::spawn(move || half(n - 1)).join().ok(); } }
        fn half(n: u8) { thread::spawn(move || split(n)).join().ok(); }",
    );
}

#[test]
fn a_helper_joins_another_task_in_each_call() {
    check(
        "fn watch(task: thread::JoinHandle<()>) { task.join().ok(); }
        fn inner() { watch(thread::spawn(|| {})); }
        fn middle() { thread::spawn(inner).join().ok(); }
        pub fn outer() { watch(thread::spawn(middle)); }",
    );
}

#[test]
fn messages_in_step_do_not_fill_a_channel() {
    let source = |turn: &str, mark: &str| {
        format!(
            "pub fn run() {{
                let (ask, asks) = sync_channel(1);
                let (reply, replies) = sync_channel(1);
                thread::spawn(move || for item in asks {{ reply.send(item).ok(); }}); {mark}
                for item in 0..9 {{ {turn} replies.recv().ok(); }}
            }}"
        )
    };
    check(&source("ask.send(item).ok();", ""));
    check(&source(
        "ask.send(item).ok(); ask.send(item).ok();",
        "//~ warn",
    ));
    check(&source(
        "for _ in 0..9 { ask.send(item).ok(); }",
        "//~ warn",
    ));
    check(
        "pub fn recycle() {
            let (back, free) = sync_channel(4);
            for buffer in 0..4 { back.send(buffer).ok(); }
            while let Ok(buffer) = free.recv() { back.send(buffer).ok(); }
        }",
    );
}

#[test]
fn a_short_range_fits_into_its_channel() {
    for (end, mark) in [(3, ""), (4, ""), (5, "//~ warn")] {
        check(&format!(
            "pub fn run() {{
                let (sender, receiver) = sync_channel(4);
                for item in 0..{end} {{ sender.send(item).ok(); }} {mark}
                receiver.recv().ok();
            }}"
        ));
    }
}
