//! Tests of `stale-map-slot`.

use crate::marked::check;

#[test]
fn an_insert_after_a_look_loses_a_task() {
    check(
        "stale-map-slot",
        r#"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Runs { live: Mutex<HashMap<u32, JoinHandle<()>>>, turn: Mutex<()>, busy: AtomicBool }
impl Runs {
    fn has(&self, id: &u32) -> bool { self.live.lock().unwrap().contains_key(id) }
    fn put(&self, id: u32, run: JoinHandle<()>) { self.live.lock().unwrap().insert(id, run); }
    fn guard(&self) -> std::sync::MutexGuard<'_, HashMap<u32, JoinHandle<()>>> { self.live.lock().unwrap() }
    pub fn helpers(&self, id: u32, run: JoinHandle<()>) {
        if self.has(&id) { return; }
        self.put(id.clone(), run); //~ warn a second call
    }
    pub fn guards(&self, id: u32, run: JoinHandle<()>) {
        let known = self.guard().contains_key(&id);
        let key = id.clone();
        if !known { let _ = self.guard().insert(key, run); } //~ warn
    }
    pub fn removed(&self, id: u32, run: JoinHandle<()>) {
        self.guard().remove(&id);
        self.put(id, run); //~ warn
    }
    pub fn either(&self, id: u32, run: JoinHandle<()>) {
        if fast() {
            self.guard().remove(&id);
            if done() { return; } else { return; }
        }
        self.put(id, run);
    }
    pub fn other_key(&self, id: u32, to: u32, run: JoinHandle<()>) {
        if !self.has(&id) { self.put(to, run); }
    }
    pub fn undecided(&self, id: u32, run: JoinHandle<()>) {
        if self.has(&id) { println!("again"); }
        self.put(id, run);
    }
    pub fn checked_again(&self, id: u32, run: JoinHandle<()>) {
        if self.has(&id) { return; }
        let mut live = self.live.lock().unwrap();
        if !live.contains_key(&id) { live.insert(id, run); }
    }
    pub fn handled(&self, id: u32, run: JoinHandle<()>) {
        if self.has(&id) { return; }
        let old = self.guard().insert(id, run);
        if let Some(old) = old { old.abort(); }
    }
    pub fn in_turn(&self, id: u32, run: JoinHandle<()>) {
        let _turn = self.turn.lock().unwrap();
        if !self.has(&id) { self.put(id, run); }
    }
    pub fn claimed(&self, id: u32, run: JoinHandle<()>) {
        if self.busy.swap(true, SeqCst) { return; }
        if !self.has(&id) { self.put(id, run); }
    }
    pub fn alone(&mut self, id: u32, run: JoinHandle<()>) {
        if !self.has(&id) { self.put(id, run); }
    }
}
"#,
    );
}

#[test]
fn a_plain_value_counts_only_with_a_spawn() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Cache { known: dashmap::DashMap<u32, u32> }
fn launch() { tokio::spawn(async {}); }
impl Cache {
    pub fn fill(&self, id: u32) {
        launch();
        if !self.known.contains_key(&id) { self.known.insert(id, 1); }
        launch();
    }
    pub fn fetch(&self, id: u32) {
        if self.known.contains_key(&id) { return; }
        self.known.insert(id, 1); //~ warn
        launch();
    }
}
",
    );
}

#[test]
fn a_sweep_removes_a_renewed_entry() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Hub { topics: dashmap::DashMap<u32, Vec<u32>>, fixed: dashmap::DashMap<u32, Vec<u32>> }
impl Hub {
    pub fn join(&self, id: u32) { self.topics.entry(id).or_default().push(1); }
    pub fn leave(&self, id: u32) {
        let unused = self.topics.get(&id).is_some_and(|all| all.is_empty());
        if unused { self.topics.remove(&id); } //~ warn renew
    }
    pub fn sweep(&self) {
        let ids: Vec<u32> = self.topics.iter().filter(|e| e.is_empty()).map(|e| *e.key()).collect();
        for id in ids { self.topics.remove(&id); } //~ warn
    }
    pub fn clear(&self) {
        let ids: Vec<u32> = self.topics.iter().map(|e| *e.key()).collect();
        for id in ids { self.topics.remove(&id); }
    }
    pub fn other_key(&self, id: u32, other: u32) {
        let unused = self.topics.get(&id).is_some_and(|all| all.is_empty());
        let any = self.topics.iter().any(|all| all.is_empty());
        if unused && any { self.topics.remove(&other); }
        self.topics.remove(&id);
    }
    pub fn never_renewed(&self, id: u32) {
        let unused = self.fixed.get(&id).is_some_and(|all| all.is_empty());
        if unused { self.fixed.remove(&id); }
    }
}
",
    );
}

#[test]
fn a_quick_task_ends_before_it_is_registered() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Runs { live: Arc<Mutex<HashMap<u32, JoinHandle<()>>>> }
impl Runs {
    pub fn late(&self) {
        let (id, live) = (fresh(), self.live.clone());
        let run = tokio::spawn(async move { live.lock().unwrap().remove(&id); });
        self.live.lock().unwrap().insert(id, run); //~ warn quick task
    }
    pub fn slow(&self) {
        let (id, live) = (fresh(), self.live.clone());
        let run = tokio::spawn(async move { while more() {} live.lock().unwrap().remove(&id); });
        self.live.lock().unwrap().insert(id, run); //~ note
    }
    pub fn locked(&self) {
        let (id, live) = (fresh(), self.live.clone());
        let mut all = self.live.lock().unwrap();
        let run = tokio::spawn(async move { live.lock().unwrap().remove(&id); });
        all.insert(id, run);
    }
    pub fn other_key(&self) {
        let (id, live) = (fresh(), self.live.clone());
        let run = tokio::spawn(async move { live.lock().unwrap().remove(&0); });
        self.live.lock().unwrap().insert(id, run);
    }
}
",
    );
}

#[test]
fn an_answer_overtakes_its_waiter() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Client { out: Sender<u32>, pending: Mutex<HashMap<u32, oneshot::Sender<u32>>> }
impl Client {
    pub fn answer(&self, id: u32) { self.pending.lock().unwrap().remove(&id); }
    pub async fn late(&self, id: u32) {
        let (tx, rx) = oneshot::channel();
        self.out.send(id).await;
        self.pending.lock().unwrap().insert(id, tx); //~ warn quick answer
    }
    pub async fn early(&self, id: u32) {
        let (tx, rx) = oneshot::channel();
        self.out.send(0).await;
        log(id);
        self.pending.lock().unwrap().insert(id, tx);
        self.out.send(id).await;
    }
}
",
    );
}

#[test]
fn a_clean_up_removes_the_successor() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Peers { all: Mutex<HashMap<u32, Sender<u32>>> }
impl Peers {
    pub async fn serve(&self, id: u32, tx: Sender<u32>) {
        self.all.lock().unwrap().insert(id, tx);
        while more().await {}
        self.all.lock().unwrap().remove(&id); //~ warn successor
    }
    pub async fn unique(&self, tx: Sender<u32>) {
        let id = fresh();
        self.all.lock().unwrap().insert(id, tx);
        while more().await {}
        self.all.lock().unwrap().remove(&id);
    }
    pub async fn short(&self, id: u32, tx: Sender<u32>) {
        while more().await {}
        self.all.lock().unwrap().insert(id, tx);
        self.all.lock().unwrap().remove(&id);
        while more().await {}
    }
    pub async fn refusing(&self, id: u32, tx: Sender<u32>) {
        { let mut all = self.all.lock().unwrap(); if all.contains_key(&id) { return; } all.insert(id, tx); }
        while more().await {}
        self.all.lock().unwrap().remove(&id);
    }
}
pub struct Runs { live: Mutex<HashMap<u32, JoinHandle<()>>> }
impl Runs {
    pub fn put(&self, id: u32, run: JoinHandle<()>) {
        if let Some(old) = self.live.lock().unwrap().insert(id, run) { old.abort(); }
    }
    pub fn cancel(&self, id: u32) { self.live.lock().unwrap().remove(&id); }
}
pub struct Ticket { runs: Arc<Runs>, peers: Arc<Peers>, id: u32 }
impl Drop for Ticket {
    fn drop(&mut self) {
        self.runs.live.lock().unwrap().remove(&self.id); //~ warn
        self.peers.all.lock().unwrap().remove(&self.id);
    }
}
",
    );
}

#[test]
fn one_loop_does_not_race_with_itself() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Runs { live: dashmap::DashMap<u32, JoinHandle<()>> }
impl Runs {
    fn once(&self, id: u32) {
        if !self.live.contains_key(&id) { self.live.insert(id, tokio::spawn(async {})); }
    }
    fn often(&self, id: u32) {
        if !self.live.contains_key(&id) { self.live.insert(id, tokio::spawn(async {})); } //~ warn
    }
    fn mapped(&self, id: u32) {
        if !self.live.contains_key(&id) { self.live.insert(id, tokio::spawn(async {})); } //~ warn
    }
    fn twice(&self, id: u32) {
        if !self.live.contains_key(&id) { self.live.insert(id, tokio::spawn(async {})); } //~ warn
    }
    pub fn start(self: Arc<Self>) {
        let own = self.clone();
        std::thread::spawn(move || loop { own.once(1); own.twice(1); });
        for _ in 0..4 {
            let own = self.clone();
            std::thread::spawn(move || loop { own.often(1); own.twice(1); });
        }
        (0..4).for_each(|_| {
            let own = self.clone();
            std::thread::spawn(move || loop { own.mapped(1); });
        });
    }
}
",
    );
}

#[test]
fn a_spawn_in_another_branch_loses_nothing() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub fn cached(known: &dashmap::DashMap<u32, u32>, id: u32) {
    if known.contains_key(&id) { tokio::spawn(async {}); } else { known.insert(id, 1); }
}
pub fn started(known: &dashmap::DashMap<u32, u32>, id: u32) {
    if !known.contains_key(&id) { tokio::spawn(async {}); known.insert(id, 1); } //~ warn
}
",
    );
}

#[test]
fn a_task_cleans_up_after_its_successor_started() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

use tokio_util::sync::CancellationToken;
pub struct Runs { live: Arc<Mutex<HashMap<u32, CancellationToken>>> }
fn forget(live: &Mutex<HashMap<u32, CancellationToken>>, id: u32) { live.lock().unwrap().remove(&id); }
impl Runs {
    pub fn start(&self, id: u32) {
        let token = CancellationToken::new();
        if let Some(old) = self.live.lock().unwrap().insert(id, token.clone()) { old.cancel(); }
        let live = Arc::clone(&self.live);
        tokio::spawn(async move {
            token.cancelled().await;
            forget(&live, id); //~ warn successor
        });
    }
    pub fn careful(&self, id: u32, token: CancellationToken) {
        self.live.lock().unwrap().insert(id, token.clone());
        let live = Arc::clone(&self.live);
        tokio::spawn(async move {
            let mut live = live.lock().unwrap();
            if live.get(&id).is_some_and(is_own) { live.remove(&id); }
        });
    }
}
",
    );
}

#[test]
fn a_look_under_its_own_guard_counts() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex, atomic::AtomicBool}};
use tokio::{sync::{mpsc::Sender, oneshot}, task::JoinHandle};

pub struct Hub { topics: Mutex<HashMap<u32, Vec<Sender<u32>>>> }
impl Hub {
    pub fn join(&self, id: u32, tx: Sender<u32>) { self.topics.lock().unwrap().entry(id).or_default().push(tx); }
    pub fn leave(&self, id: u32) {
        let unused = {
            let mut topics = self.topics.lock().unwrap();
            let Some(all) = topics.get_mut(&id) else { return };
            all.pop();
            all.is_empty()
        };
        if unused { self.topics.lock().unwrap().remove(&id); } //~ warn
    }
}
",
    );
}

#[test]
fn a_value_with_state_is_created_twice() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
#[derive(Default)]
pub struct Room { guests: Mutex<Vec<u32>> }
impl Room { pub fn enter(&self) { self.guests.lock().unwrap().push(1); } }
pub struct Maps {
    rooms: HashMap<u32, Arc<Room>>,
    plans: HashMap<u32, Arc<String>>,
    queues: HashMap<u32, Vec<u32>>,
    lists: HashMap<u32, Vec<u32>>,
}
pub struct Hotel { maps: Mutex<Maps> }
impl Hotel {
    async fn find(&self, id: u32) -> Option<Arc<Room>> { self.maps.lock().unwrap().rooms.get(&id).cloned() }
    pub async fn open(&self, id: u32) {
        if let Some(_) = self.find(id).await { return; }
        self.maps.lock().unwrap().rooms.insert(id, Arc::new(Room::default())); //~ warn its state
    }
    pub fn load(&self, id: u32) -> Option<Arc<Room>> {
        if self.maps.lock().unwrap().rooms.contains_key(&id) { return None; }
        let room = other::load();
        self.maps.lock().unwrap().rooms.insert(id, room.clone()); //~ warn
        Some(room)
    }
    pub fn plan(&self, id: u32) -> Option<Arc<String>> {
        if self.maps.lock().unwrap().plans.contains_key(&id) { return None; }
        let plan = Arc::new(String::new());
        self.maps.lock().unwrap().plans.insert(id, plan.clone());
        Some(plan)
    }
    pub fn wait(&self, id: u32) { self.maps.lock().unwrap().queues.get_mut(&id).unwrap().push(1); }
    pub fn queue(&self, id: u32) {
        if self.maps.lock().unwrap().queues.contains_key(&id) { return; }
        self.maps.lock().unwrap().queues.insert(id, Vec::new()); //~ warn
    }
    pub fn list(&self, id: u32) {
        if self.maps.lock().unwrap().lists.contains_key(&id) { return; }
        self.maps.lock().unwrap().lists.insert(id, Vec::new());
    }
}
",
    );
}

#[test]
fn a_returned_value_that_is_not_stored_loses_no_state() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
pub struct Room { guests: Mutex<Vec<u32>> }
impl Room { pub fn enter(&self) { self.guests.lock().unwrap().push(1); } }
pub struct Hotel { names: Mutex<HashMap<u32, String>> }
impl Hotel {
    pub fn load(&self, id: u32) -> Option<Arc<Room>> {
        if self.names.lock().unwrap().contains_key(&id) { return None; }
        self.names.lock().unwrap().insert(id, other::name(id));
        other::room(id)
    }
}
",
    );
}

#[test]
fn a_struct_literal_with_a_lock_is_new_state() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
pub struct Room { guests: Mutex<Vec<u32>> }
impl Room { pub fn enter(&self) { self.guests.lock().unwrap().push(1); } }
pub struct Hotel { rooms: Mutex<HashMap<u32, Arc<Room>>> }
impl Hotel {
    pub fn open(&self, id: u32) {
        if self.rooms.lock().unwrap().contains_key(&id) { return; }
        self.rooms.lock().unwrap().insert(id, Arc::new(Room { guests: other::guests() })); //~ warn its state
    }
}
",
    );
}

#[test]
fn a_list_from_a_macro_is_new_state() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
pub struct Desk { queues: Mutex<HashMap<u32, Vec<u32>>> }
impl Desk {
    pub fn wait(&self, id: u32) { self.queues.lock().unwrap().get_mut(&id).unwrap().push(1); }
    pub fn open(&self, id: u32) {
        if self.queues.lock().unwrap().contains_key(&id) { return; }
        self.queues.lock().unwrap().insert(id, vec![]); //~ warn its state
    }
}
",
    );
}

#[test]
fn only_a_removal_misses_a_late_waiter() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
use tokio::sync::oneshot;
pub struct Client { waiters: Mutex<HashMap<u32, oneshot::Sender<u32>>> }
impl Client {
    pub fn ask(&self, id: u32, link: other::Link) {
        let (tx, rx) = oneshot::channel();
        link.send(id);
        self.waiters.lock().unwrap().insert(id, tx); //~ warn after its request
    }
    pub fn answer(&self, id: u32) { self.waiters.lock().unwrap().remove(&id); }
}
",
    );
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
use tokio::sync::oneshot;
pub struct Client { waiters: Mutex<HashMap<u32, oneshot::Sender<u32>>> }
impl Client {
    pub fn ask(&self, id: u32, link: other::Link) {
        let (tx, rx) = oneshot::channel();
        link.send(id);
        self.waiters.lock().unwrap().insert(id, tx);
    }
    pub fn count(&self) -> usize { self.waiters.lock().unwrap().len() }
}
",
    );
}

#[test]
fn a_clean_up_must_ask_whose_entry_it_is() {
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
use tokio::task::JoinHandle;
pub struct Runs { live: Mutex<HashMap<u32, JoinHandle<()>>> }
impl Runs {
    pub fn put(&self, id: u32, run: JoinHandle<()>) {
        if let Some(old) = self.live.lock().unwrap().insert(id, run) { old.abort(); }
    }
}
pub struct Ticket { runs: Arc<Runs>, id: u32 }
impl Drop for Ticket {
    fn drop(&mut self) {
        if !self.runs.live.lock().unwrap().contains_key(&self.id) { return; }
        self.runs.live.lock().unwrap().remove(&self.id); //~ warn successor
    }
}
",
    );
    check(
        "stale-map-slot",
        r"
use std::{collections::HashMap, sync::{Arc, Mutex}};
use tokio::task::JoinHandle;
pub struct Runs { live: Mutex<HashMap<u32, JoinHandle<()>>> }
impl Runs {
    pub fn put(&self, id: u32, run: JoinHandle<()>) {
        if let Some(old) = self.live.lock().unwrap().insert(id, run) { old.abort(); }
    }
}
pub struct Ticket { runs: Arc<Runs>, id: u32 }
impl Drop for Ticket {
    fn drop(&mut self) {
        other::log(self.runs.live.lock().unwrap().get(&self.id));
        self.runs.live.lock().unwrap().remove(&self.id); //~ warn successor
    }
}
",
    );
}
