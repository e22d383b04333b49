//! Tests that a guard across an await is an error if it can hang its holder, and a lower level if
//! it only delays others or is rarely parked.

use interlock_lints::{Config, Level, run};
use interlock_lockgraph::LockGraph;
use interlock_source::{Edition, Sources, Workspace};

/// Returns the finding levels when `start` runs a method that awaits `awaited` while holding a
/// reference into a map.
fn levels(start: &str, awaited: &str) -> Vec<Level> {
    let text = format!(
        "use std::sync::Arc;
        use tokio::sync::mpsc::Sender;
        struct Peer {{ queue: Sender<u8> }}
        impl Peer {{
            async fn tell(&self) {{ self.queue.send(1).await.ok(); }}
            async fn ask(&self) {{ self.queue.send(1).await.ok(); net::answer().await; }}
        }}
        pub struct Peers {{ all: dashmap::DashMap<u8, Peer> }}
        impl Peers {{
            async fn work(&self) {{ let peer = self.all.get(&1).unwrap(); {awaited}.await; }}
            pub async fn forget(&self) {{ self.all.remove(&1); }}
            pub fn start(self: Arc<Self>) {{ {start}; }}
        }}"
    );
    levels_of(&text)
}

fn levels_of(text: &str) -> Vec<Level> {
    let workspace = Workspace::analyse(Sources::of_text("example", Edition::E2021, text));
    assert_eq!(workspace.coverage().unparsed, []);
    let report = run(
        &workspace,
        &LockGraph::build(&workspace),
        &Config::default(),
    );
    let found = report
        .findings
        .iter()
        .filter(|finding| finding.lint.id == "guard-across-await");
    found.map(|finding| finding.level).collect()
}

const TASK: &str = "tokio::spawn(async move { self.work().await })";
const THREAD: &str = "std::thread::spawn(move || futures::executor::block_on(self.work()))";

#[test]
fn a_task_that_waits_for_the_network_is_an_error() {
    assert_eq!(levels(TASK, "net::answer()"), [Level::Deny]);
    assert_eq!(levels(TASK, "peer.ask()"), [Level::Deny]);
    assert_eq!(
        levels(TASK, "net::after(peer.queue.send(1))"),
        [Level::Deny]
    );
}

#[test]
fn a_send_on_a_channel_is_a_warning() {
    assert_eq!(levels(TASK, "peer.queue.send(1)"), [Level::Warn]);
    assert_eq!(levels(TASK, "peer.tell()"), [Level::Warn]);
}

#[test]
fn a_holder_with_a_thread_of_its_own_is_a_warning() {
    assert_eq!(levels(THREAD, "peer.ask()"), [Level::Warn]);
}

#[test]
fn both_together_are_a_note() {
    assert_eq!(levels(THREAD, "peer.tell()"), [Level::Note]);
}

#[test]
fn a_block_on_in_one_of_several_implementations_is_a_warning() {
    let levels = |second: &str| {
        let blocks = "futures::executor::block_on(async { net::answer().await })";
        levels_of(&format!(
            "pub trait Source {{ fn get(&self); }}
            struct Far; impl Source for Far {{ fn get(&self) {{ {blocks}; }} }}
            struct Near; impl Source for Near {{ fn get(&self) {{ {}; }} }}
            pub struct Cache {{ all: dashmap::DashMap<u8, u8>, source: Box<dyn Source> }}
            impl Cache {{
                pub async fn fill(&self) {{ let entry = self.all.get_mut(&1).unwrap(); self.source.get(); }}
                pub async fn forget(&self) {{ self.all.remove(&1); }}
            }}",
            second.replace("BLOCKS", blocks)
        ))
    };
    assert_eq!(levels("BLOCKS"), [Level::Deny]);
    assert_eq!(levels("()"), [Level::Warn]);
}

#[test]
fn a_send_to_a_receiver_that_needs_the_lock_is_an_error() {
    let receiver = "let other = self.clone(); let (_, mut queue) = tokio::sync::mpsc::channel::<u8>(1);
        tokio::spawn(async move { while let Some(id) = queue.recv().await { other.all.remove(&id); } })";
    assert_eq!(
        levels(&format!("{receiver}; {TASK}"), "peer.tell()"),
        [Level::Deny]
    );
}

#[test]
fn a_task_that_the_holders_thread_starts_can_block_it() {
    let start = "std::thread::spawn(move || {
        let other = self.clone();
        tokio::spawn(async move { other.all.remove(&1); });
        futures::executor::block_on(self.work())
    })";
    assert_eq!(levels(start, "peer.ask()"), [Level::Deny]);
}
