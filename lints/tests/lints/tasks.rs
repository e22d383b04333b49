//! Tests of dropped task handles: harmful cases are `warn` and the rest are `note`.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

const SUPPORT: &str = "
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot, watch};
struct Store;
impl Store { async fn flush(&self) {} fn write(&self) -> std::io::Result<()> { Ok(()) } }
";

/// Returns the level and message suffix of each dropped-handle finding, with the lint set to
/// `warn`.
fn dropped(text: &str) -> Vec<(Level, String)> {
    let workspace = Workspace::analyse(Sources::of_text(
        "example",
        Edition::E2021,
        &format!("{SUPPORT}{text}"),
    ));
    let mut config = Config::default();
    config
        .levels
        .insert("dropped-task-handle".to_owned(), Level::Warn);
    let report = run(&workspace, &LockGraph::build(&workspace), &config);

    let handles = report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == "dropped-task-handle");
    let end = |message: &str| {
        message
            .split_once("detached")
            .map(|(_, end)| end.to_owned())
            .unwrap_or_default()
    };
    handles
        .map(|finding| (finding.level, end(&finding.message)))
        .collect()
}

#[track_caller]
fn assert_warns(text: &str, why: &str) {
    assert_eq!(dropped(text), [(Level::Warn, why.to_owned())], "{text}");
}

#[track_caller]
fn assert_note(text: &str) {
    assert_eq!(dropped(text), [(Level::Note, String::new())], "{text}");
}

const ENDLESS: &str = ", and it never ends";
const PANIC: &str = ", and nobody hears of it when it panics";
const ERROR: &str = ", and its error is lost";

#[test]
fn nobody_hears_of_the_panic_of_an_endless_task() {
    let of_caller = |end| {
        format!(
            "fn start(store: Arc<Store>) {{ tokio::spawn(async move {{ loop {{ store.flush().await{end}; }} }}); }}"
        )
    };
    let of_self = |end| {
        format!(
            "impl Store {{ fn start(self: Arc<Self>) {{ tokio::spawn(async move {{ loop {{ self.flush().await{end}; }} }}); }} }}"
        )
    };
    assert_warns(&of_caller(".unwrap()"), PANIC);
    assert_warns(&of_self(".unwrap()"), PANIC);
    assert_warns(
        &format!(
            "{} fn main() {{ Arc::new(Store).start(); }}",
            of_self(".unwrap()")
        ),
        PANIC,
    );
    assert_note(&of_caller(""));
    assert_note(&of_self(""));
}

#[test]
fn a_daemon_of_the_process_has_no_owner() {
    assert_note("fn watch() { std::thread::spawn(|| loop { std::thread::park(); }); }");
    assert_note(
        "static ALL: Store = Store; impl Store { fn all() { std::thread::spawn(|| loop { ALL.write(); }); } }",
    );
    assert_note(
        "fn main() { let store = Store; std::thread::spawn(move || loop { store.write(); }); }",
    );
}

#[test]
fn a_loop_with_an_exit_ends() {
    for exit in [
        "for n in 0..9 { store.flush().await; }",
        "while let Some(n) = inbox.recv().await { store.flush().await; }",
        "loop { store.flush().await; if inbox.recv().await.is_none() { break; } }",
        "loop { match inbox.recv().await { Some(n) => store.flush().await, None => return } }",
        "loop { inbox.recv().await.unwrap(); store.flush().await; }",
        "loop { tokio::select! { _ = stop.changed() => break, _ = store.flush() => {} } }",
        "'all: loop { loop { store.flush().await; break 'all; } }",
        "loop { store.flush().await; std::process::exit(1); }",
    ] {
        let given =
            "store: Arc<Store>, mut inbox: mpsc::Receiver<u32>, mut stop: watch::Receiver<bool>";
        assert_note(&format!(
            "fn start({given}) {{ tokio::spawn(async move {{ {exit} }}); }}"
        ));
    }
}

#[test]
fn an_error_that_nobody_hears_of_is_lost() {
    let start = |code: &str| {
        format!(
            "fn start(store: Arc<Store>, tx: std::sync::mpsc::Sender<u32>) {{ std::thread::spawn(move || {code}); }}"
        )
    };

    for lost in [
        "store.write()",
        "{ eprintln!(\"started\"); store.write() }",
        "{ store.write()?; Ok(()) }",
        "-> Result<()> { let n = read(&store)?; Ok(()) }",
    ] {
        assert_warns(&start(lost), ERROR);
    }

    for reported in [
        "tx.send(1)",
        "{ let sent = tx.send(1); sent }",
        "-> Result<()> { match store.write() { Ok(()) => Ok(()), Err(e) => { eprintln!(\"{e}\"); Err(e) } } }",
        "-> Result<()> { tx.send(1)?; Ok(()) }",
        "-> Result<()> { store.write().inspect_err(|e| eprintln!(\"{e}\"))?; Ok(()) }",
        "-> Result<()> { if let Err(e) = store.write() { eprintln!(\"{e}\"); return Err(e); } Ok(()) }",
        "{ store.write(); Ok::<(), ()>(()) }",
    ] {
        assert_note(&start(reported));
    }
}

#[test]
fn what_is_queued_for_a_file_is_lost_at_the_end_of_the_process() {
    let saves = "fn start(inbox: std::sync::mpsc::Receiver<String>) {
        std::thread::spawn(move || { while let Ok(text) = inbox.recv() { save(&text); } }); }
        fn save(text: &str) { let _ = std::fs::write(\"state\", text); }";
    assert_warns(
        saves,
        ", and what it has not yet written is lost when the process ends",
    );
    assert_note(&saves.replace("std::fs::write(\"state\", text)", "std::fs::read(text)"));
}

#[test]
fn a_type_that_keeps_the_handle_of_an_endless_task_ends_it() {
    let feeds = |more: &str| {
        format!(
            "struct Feeds {{ tasks: Vec<tokio::task::JoinHandle<()>> }}
            impl Feeds {{
                fn follow(&mut self, store: Arc<Store>) {{
                    self.tasks.push(tokio::spawn(async move {{ loop {{ store.flush().await; }} }}));
                }}
            }}
            {more}"
        )
    };

    assert_eq!(dropped(&feeds("")), [(Level::Warn, String::new())]);

    let aborts = "for task in &self.tasks { task.abort(); }";
    assert_eq!(
        dropped(&feeds(&format!(
            "impl Feeds {{ fn reset(&mut self) {{ {aborts} }} }}"
        )))
        .len(),
        1
    );
    assert_eq!(
        dropped(&feeds(&format!(
            "impl Drop for Feeds {{ fn drop(&mut self) {{ {aborts} }} }}"
        ))),
        []
    );

    let waits = "for task in self.tasks { task.await.unwrap(); }";
    assert_eq!(
        dropped(&feeds(&format!(
            "impl Feeds {{ async fn stop(self) {{ {waits} }} }}"
        ))),
        []
    );
}

#[test]
fn a_channel_that_its_reader_keeps_open_never_ends_it() {
    let line = |ends: &str, each: &str| {
        format!(
            "struct Line {{ tx: mpsc::Sender<u32>, rx: mpsc::Receiver<u32> }}
            impl Line {{
                fn open(peer: mpsc::Sender<u32>) -> Line {{ let (tx, rx) = mpsc::channel(4); Line {{ {ends} }} }}
                async fn run(mut self) {{ while let Some(n) = self.rx.recv().await {{ {each} }} }}
            }}
            fn start(line: Line) {{ tokio::spawn(line.run()); }}"
        )
    };
    assert_warns(
        &line("tx, rx", "drop(n);"),
        ", and it waits for a channel to close while it holds a sender of that channel",
    );
    assert_note(&line("tx: peer, rx", "drop(n);"));
    // The owner sends a message that stops the task.
    assert_note(&line("tx, rx", "if n == 0 { return; }"));
    assert_note(&line("tx, rx", "match n { 0 => break, _ => {} }"));
}

#[test]
fn an_endless_task_whose_owner_keeps_other_handles_is_forgotten() {
    let probes = |fields: &str| {
        let task = "tokio::spawn(async { loop { tick().await } });";
        format!(
            "struct D {{ {fields} }} impl D {{ fn start(&mut self) {{ {task} }} }} async fn tick() {{}}"
        )
    };
    assert_warns(&probes("tasks: Vec<tokio::task::JoinHandle<()>>"), ENDLESS);
    assert_note(&probes("tasks: Vec<u8>"));
}

#[test]
fn a_command_ends_with_its_terminal() {
    let plays = |more: &str| {
        let reads =
            "loop { if input.read(&mut buffer)? == 0 { break; } tx.send(buffer[0])?; } Ok(())";
        format!(
            "struct Play;
            impl Play {{
                fn run(&self, mut input: std::fs::File, tx: std::sync::mpsc::Sender<u8>) {{
                    std::thread::spawn(move || -> Result<()> {{ let mut buffer = [0; 9]; {reads} }});
                }}
            }}
            {more}"
        )
    };
    let command = plays("fn command() { Play.run(open(), tx()); } fn main() { command(); }");
    assert_note(&command);
    assert_warns(
        &command.replace("input.read(&mut buffer)?", "parse(&input)?"),
        ERROR,
    );
    assert_warns(
        &plays("pub fn command() { Play.run(open(), tx()); }"),
        ERROR,
    );
    assert_warns(
        &plays("fn main() { loop { Play.run(open(), tx()); } }"),
        ERROR,
    );
}
