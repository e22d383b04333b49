//! Tests of `endless-join`.

fn check(text: &str) {
    crate::marked::check(
        "endless-join",
        &format!("use std::thread; use std::sync::mpsc;{text}"),
    );
}

#[test]
fn an_endless_task_is_joined_after_a_stop_signal() {
    check(
        "async fn serve() { loop { tokio::task::yield_now().await; } }
        pub async fn signalled(stop: tokio::sync::oneshot::Receiver<()>) {
            let task = tokio::spawn(serve());
            stop.await.ok();
            task.await.ok(); //~ warn never ends
        }
        pub async fn interrupted() {
            let task = tokio::spawn(serve());
            tokio::signal::ctrl_c().await.ok();
            task.await.ok(); //~ warn never ends
        }
        pub async fn stop_all() {
            tokio::spawn(serve()).await.ok(); //~ warn never ends
            tokio::spawn(async {}).await.ok();
            let aborted = tokio::spawn(serve());
            aborted.abort();
            aborted.await.ok();
        }
        pub async fn daemon(stop: bool, setup: mpsc::Receiver<u8>) {
            setup.recv().ok();
            drop(stop);
            tokio::spawn(async { tokio::signal::ctrl_c().await });
            tokio::spawn(serve()).await.ok();
            tokio::signal::ctrl_c().await.ok();
        }",
    );
}

#[test]
fn a_loop_over_a_channel_keeps_its_own_sender() {
    let source = |before: &str, body: &str, after: &str, mark: &str| {
        format!(
            "pub fn sum(items: Vec<u8>) {{
                let (sender, receiver) = mpsc::channel();
                let mut total = 0;
                {before}
                while let Ok(item) = receiver.recv() {{ {body} }} {mark}
                {after}
            }}"
        )
    };
    let spawns = "items.iter().for_each(|item| { let own = mpsc::Sender::clone(&sender); thread::spawn(move || own.send(1)); });";
    let (mark, after) = ("//~ warn `sender` is still alive", "println!(\"{total}\");");
    check(&source(spawns, "for _ in 0..2 { break; }", after, mark));
    check(&source(spawns, "", "", ""));
    check(&source(spawns, "", "Ok(())", ""));
    check(&source(spawns, "if item == 0 { break; }", after, ""));
    check(&source(spawns, "if item == 0 { return; }", after, ""));
    check(&source("drop(sender);", "", after, ""));
    check(&source(
        "thread::spawn(move || sender.send(1));",
        "",
        after,
        "",
    ));

    let forever = "let own = sender.clone(); thread::spawn(move || loop { own.send(1).ok(); });";
    check(&source(forever, "", after, ""));
}

#[test]
fn a_sender_out_of_scope_or_a_closed_channel_ends_the_loop() {
    check(
        "pub fn scoped() {
            let worker = {
                let (sender, receiver) = mpsc::channel();
                sender.send(1).ok();
                thread::spawn(move || for _ in receiver {})
            };
            worker.join().ok();
        }
        pub async fn closed() {
            let (sender, receiver) = async_channel::unbounded();
            let worker = tokio::spawn(async move { while let Ok(_) = receiver.recv().await {} });
            sender.close();
            worker.await.ok();
        }",
    );
}

#[test]
fn an_owner_joins_its_worker_and_keeps_the_sender() {
    let source = |ty: &str, method: &str, mark: &str| {
        let made = if ty.starts_with("Option") {
            "Some(jobs)"
        } else {
            "jobs"
        };
        format!(
            "pub struct Pool {{ other: mpsc::Sender<u8>, jobs: {ty}, thread: Option<thread::JoinHandle<()>> }}
            fn work(queue: mpsc::Receiver<u8>) {{ for _job in queue {{}} }}
            pub fn start(other: mpsc::Sender<u8>) -> Pool {{
                let (jobs, queue) = mpsc::channel();
                Pool {{ other, jobs: {made}, thread: Some(thread::spawn(move || work(queue))) }}
            }}
            {method} self.thread.take().unwrap().join().ok(); }} }} {mark}"
        )
    };
    let (plain, optional) = ("mpsc::Sender<u8>", "Option<mpsc::Sender<u8>>");
    let (on_drop, on_wait) = (
        "impl Drop for Pool { fn drop(&mut self) {",
        "impl Pool { pub fn wait(&mut self) {",
    );
    let mark = "//~ warn `jobs` is still alive";
    check(&source(plain, on_wait, mark));
    check(&source(optional, on_drop, mark));
    check(&source(optional, on_wait, ""));
    check(&source(
        optional,
        &format!("{on_drop} self.jobs.take();"),
        "",
    ));
}

#[test]
fn every_form_of_draining_waits_for_the_channel_to_close() {
    let source = |drain: &str, mark: &str| {
        format!(
            "pub fn run(go: bool) {{
                let (sender, receiver) = mpsc::channel::<u8>();
                let spare = sender.clone();
                drop(sender);
                {drain} {mark}
                drop(spare);
            }}"
        )
    };
    for drain in [
        "loop { match receiver.recv() { Ok(_) => {} Err(_) => break } }",
        "loop { let Ok(_) = receiver.recv() else { return }; }",
        "while let Ok((_, _)) = receiver.recv() {}",
        "receiver.iter().map(|item| item + 1).count();",
    ] {
        check(&source(drain, "//~ warn `spare` is still alive"));
    }
    for drain in [
        "loop { match receiver.recv() { Ok(_) => break, Err(_) => break } }",
        "while go { let Ok(_) = receiver.recv() else { return }; }",
        "receiver.iter().take(2).count();",
        "while let Ok(Job::Run(_)) = receiver.recv() {}",
        "while let Ok(1) = receiver.recv() {}",
        "while let Ok(item) = receiver.recv() { check(item)?; }",
    ] {
        check(&source(drain, ""));
    }
}

#[test]
fn a_caller_of_the_join_keeps_the_sender_in_an_object() {
    let source = |steps: &str| {
        format!(
            "struct Log {{ lines: mpsc::Sender<u8> }}
            impl Log {{ fn end(self) {{}} }}
            fn finish(worker: thread::JoinHandle<()>) {{ worker.join().ok(); }}
            pub fn run() {{
                let (lines, queue) = mpsc::channel();
                let log = Log {{ lines }};
                let worker = thread::spawn(move || for _ in queue {{}});
                {steps}
            }}"
        )
    };
    check(&source(
        "finish(worker); log.end(); //~ warn `log` is still alive",
    ));
    check(&source("log.end(); finish(worker);"));
}

#[test]
fn a_spawner_does_not_wait_for_the_loop_that_it_spawns() {
    check(
        "async fn serve(mut inbox: tokio::sync::mpsc::Receiver<u8>, log: String) {
            while let Some(_) = inbox.recv().await {}
            log.len();
        }
        pub fn start(log: String) -> tokio::sync::mpsc::Sender<u8> {
            let (sender, inbox) = tokio::sync::mpsc::channel(1);
            tokio::spawn(serve(inbox, log));
            sender
        }",
    );
}
