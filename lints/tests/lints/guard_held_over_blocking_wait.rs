//! Tests of `guard-held-over-blocking-wait`.

fn check(text: &str) {
    let uses = "use std::sync::{Arc, Barrier, Condvar, Mutex, RwLock, mpsc}; use std::thread;";
    crate::marked::check("guard-held-over-blocking-wait", &format!("{uses}{text}"));
}

#[test]
fn a_join_needs_a_task_that_waits_for_the_lock() {
    check(
        "pub struct Pool { state: RwLock<u8>, other: Mutex<u8> }
        impl Pool {
            fn write(&self) { *self.state.write().unwrap() += 1; }
            pub fn writer(self: Arc<Self>) {
                let own = self.clone();
                let worker = thread::spawn(move || own.write());
                let _state = self.state.read().unwrap();
                worker.join().unwrap(); //~ warn the task needs it
            }
            pub fn harmless(self: Arc<Self>) {
                let own = self.clone();
                let worker = thread::spawn(move || {
                    drop(own.state.read());
                    drop(own.state.try_write());
                    drop(own.other.lock());
                });
                let _state = self.state.read().unwrap();
                worker.join().unwrap();
            }
            pub fn finished(self: Arc<Self>) {
                let own = self.clone();
                let worker = thread::spawn(move || own.write());
                let _state = self.state.read().unwrap();
                if worker.is_finished() { worker.join().unwrap(); }
            }
        }",
    );
}

#[test]
fn a_wait_in_a_callee_counts_unless_it_has_a_timeout_or_gets_the_guard() {
    check(
        "pub struct Log { rows: tokio::sync::Mutex<u8>, wake: tokio::sync::mpsc::Sender<u8> }
        impl Log {
            async fn tell(&self) { self.wake.send(1).await.ok(); }
            async fn release(&self, rows: tokio::sync::MutexGuard<'_, u8>) { drop(rows); self.tell().await; }
            pub async fn save(&self) {
                let rows = self.rows.lock().await;
                self.tell().await; //~ warn room in `wake`
                tokio::time::timeout(LIMIT, self.tell()).await.ok();
                tokio::time::timeout(LIMIT, self.wake.send(1)).await.ok();
                tokio::select! { _ = self.tell() => {}, _ = tokio::time::sleep(LIMIT) => {} }
                self.release(rows).await;
            }
        }
        pub fn start() -> Arc<Log> {
            let (wake, mut woken) = tokio::sync::mpsc::channel(1);
            let log = Arc::new(Log { rows: tokio::sync::Mutex::new(0), wake });
            let own = log.clone();
            tokio::spawn(async move { while woken.recv().await.is_some() { own.rows.lock().await; } });
            log
        }",
    );
}

#[test]
fn only_a_bounded_channel_makes_its_sender_wait() {
    let source = |channel: &str, mark: &str| {
        format!(
            "pub fn run(total: Arc<Mutex<u8>>) {{
                let (sender, receiver) = crossbeam_channel::{channel};
                let own = total.clone();
                thread::spawn(move || for item in receiver {{ *own.lock().unwrap() += item; }});
                let _total = total.lock().unwrap();
                sender.send(1).unwrap(); {mark}
            }}"
        )
    };
    check(&source("bounded(1)", "//~ warn the receiver needs it"));
    check(&source("unbounded()", ""));
}

#[test]
fn a_receive_needs_the_lock_before_every_send() {
    let source = |other: &str, mark: &str| {
        format!(
            "fn answer(reply: &mpsc::Sender<u8>) {{ reply.send(1).unwrap(); }}
            pub fn run(total: Arc<Mutex<u8>>) {{
                let (reply, replies) = mpsc::channel();
                let (own, second) = (total.clone(), reply.clone());
                let third = total.clone();
                thread::spawn(move || {{ *own.lock().unwrap() += 1; answer(&reply); }});
                thread::spawn(move || {{ {other} }});
                let _total = total.lock().unwrap();
                replies.recv().unwrap(); {mark}
            }}"
        )
    };
    check(&source("", "//~ warn a message from `replies`"));
    check(&source("second.send(2).ok(); drop(third.lock());", ""));
}

#[test]
fn a_condition_variable_releases_only_its_own_guard() {
    check(
        "pub struct Gate { open: Mutex<bool>, bell: Condvar, other: Mutex<u8> }
        impl Gate {
            fn pause<'a>(&self, open: &mut parking_lot::MutexGuard<'a, bool>) { self.bell.wait(open); }
            fn until_open(&self) {
                let open = self.open.lock().unwrap();
                drop(self.bell.wait(open));
            }
            pub fn plain(&self) { let mut open = self.open.lock().unwrap(); self.pause(&mut open); }
            pub fn nested(&self) {
                let _other = self.other.lock().unwrap();
                self.until_open(); //~ warn a notification of `bell`
                let open = self.open.lock().unwrap();
                drop(self.bell.wait(open)); //~ warn `example::Gate::other` is held
            }
            pub fn release(&self) {
                let _other = self.other.lock().unwrap();
                *self.open.lock().unwrap() = true;
                self.bell.notify_all();
            }
        }",
    );
}

#[test]
fn a_barrier_needs_its_other_parties() {
    check(
        "pub struct Race { start: Barrier, total: Mutex<u8> }
        impl Race {
            pub fn lead(&self) {
                let _total = self.total.lock().unwrap();
                self.start.wait(); //~ warn the other parties
            }
            pub fn follow(&self) { *self.total.lock().unwrap() += 1; self.start.wait(); }
        }",
    );
}

#[test]
fn rayon_runs_other_jobs_while_it_waits() {
    check(
        "pub struct Cache { table: Mutex<u8>, other: Mutex<u8>, own: Mutex<u8> }
        fn sum(items: &[u8]) -> u8 { items.par_iter().map(|item| item + 1).sum() }
        impl Cache {
            fn fill(&self, items: &[u8]) {
                let _table = self.table.lock().unwrap();
                sum(items); //~ warn rayon's thread pool
            }
            pub fn all(&self, lists: &[Vec<u8>]) { lists.par_iter().for_each(|list| self.fill(list)); }
            pub fn later(&self, lists: &[u8]) {
                let all: Vec<u8> = lists.par_iter().collect::<Vec<_>>().iter().map(|_| *self.other.lock().unwrap()).collect();
            }
            pub fn alone(&self, items: &[u8]) { let _other = self.other.lock().unwrap(); sum(items); }
            pub fn again(&self) {
                let _own = self.own.lock().unwrap();
                rayon::join(|| drop(self.own.lock()), || {});
            }
        }",
    );
}

#[test]
fn a_subscriber_needs_the_lock_to_leave() {
    check(
        "pub struct Feed { all: Arc<RwLock<Vec<mpsc::SyncSender<u8>>>> }
        pub struct Reader { events: mpsc::Receiver<u8>, feed: Arc<Feed> }
        impl Reader { pub fn next(&self) { self.events.recv().ok(); } }
        impl Drop for Reader { fn drop(&mut self) { self.feed.all.write().unwrap().pop(); } }
        impl Feed {
            pub fn open(self: Arc<Self>) -> Reader {
                let (sender, events) = mpsc::sync_channel(4);
                self.all.write().unwrap().push(sender);
                Reader { events, feed: self }
            }
            pub fn tell(&self) {
                for sender in self.all.read().unwrap().iter() { sender.send(1).ok(); } //~ warn the receiver needs
            }
        }",
    );
}

#[test]
fn a_scope_and_block_on_wait_too() {
    check(
        "pub fn scoped(total: &Mutex<u8>) {
            let _total = total.lock().unwrap();
            thread::scope(|scope| { scope.spawn(|| drop(total.lock())); }); //~ warn the threads of a scope
        }
        pub fn bridged(total: Arc<Mutex<u8>>) {
            let own = total.clone();
            let task = tokio::spawn(async move { drop(own.lock()) });
            let _total = total.lock().unwrap();
            futures::executor::block_on(task).ok(); //~ warn the end of a task
        }",
    );
}

#[test]
fn a_wait_is_followed_through_several_calls() {
    check(
        "pub struct Log { rows: Mutex<u8>, wake: tokio::sync::mpsc::Sender<u8>, other: tokio::sync::mpsc::Sender<u8> }
        impl Log {
            fn tell(&self) { self.wake.blocking_send(1).ok(); }
            fn aside(&self) { self.other.blocking_send(1).ok(); }
            fn both(&self) { self.aside(); self.tell(); }
            fn outer(&self) { self.both(); }
            pub fn save(&self) {
                let _rows = self.rows.lock().unwrap();
                self.outer(); //~ warn calls `example::Log::tell`
            }
            fn poll(&self, mut woken: tokio::sync::mpsc::Receiver<u8>) {
                loop { woken.try_recv().ok(); drop(self.rows.lock()); }
            }
        }
        pub fn start(other: tokio::sync::mpsc::Sender<u8>) {
            let (wake, woken) = tokio::sync::mpsc::channel(1);
            Log { rows: Mutex::new(0), wake, other }.poll(woken);
        }",
    );
}

#[test]
fn joined_handles_may_come_from_several_spawns() {
    check(
        "pub async fn run(total: Arc<tokio::sync::Mutex<u8>>) {
            let own = total.clone();
            let mut all = vec![tokio::spawn(async {})];
            all.push(tokio::spawn(async move { drop(own.lock().await) }));
            let _total = total.lock().await;
            for task in all { task.await.ok(); } //~ warn the task needs it
        }
        pub async fn pair(total: Arc<tokio::sync::Mutex<u8>>) {
            let own = total.clone();
            let task = tokio::spawn(async move { drop(own.lock().await) });
            let _total = total.lock().await;
            tokio::join!(task, async {}); //~ warn the task needs it
        }",
    );
}

#[test]
fn a_call_of_a_rayon_pool_waits_for_its_threads() {
    check(
        "pub struct Plans { all: Mutex<u8>, pool: rayon::ThreadPool }
        impl Plans {
            pub fn plan(&self) {
                let _all = self.all.lock().unwrap();
                self.pool.install(|| 1); //~ warn rayon's thread pool
                [1].join(\"\");
            }
            pub fn ahead(self: Arc<Self>) { rayon::spawn(move || self.plan()); }
        }",
    );
}

#[test]
fn a_pool_inside_a_mutex_is_not_that_mutex() {
    check(
        "pub struct Db { pool: tokio::sync::Mutex<sqlx::SqlitePool> }
        impl Db {
            pub async fn write(&self) {
                let pool = self.pool.lock().await;
                let _first = pool.begin().await;
                let _second = pool.begin().await;
            }
        }",
    );
}

#[test]
fn an_earlier_phase_is_done_with_a_local_lock() {
    check(
        "pub fn ready(total: Arc<Mutex<u8>>) {
            let (done, results) = mpsc::channel();
            let own = total.clone();
            thread::spawn(move || { drop(own.lock()); done.send(1).ok(); }).join().ok();
            let _total = total.lock().unwrap();
            results.recv().ok();
        }
        pub fn phases(items: Vec<u8>) {
            let found = Mutex::new(Vec::new());
            items.par_iter().for_each(|item| found.lock().unwrap().push(item));
            let all = found.lock().unwrap();
            all.par_iter().count();
        }",
    );
}

#[test]
fn the_sender_may_itself_wait_for_the_party_that_needs_the_lock() {
    let program = |lock: &str, mark: &str| {
        format!(
            "static HELD: Mutex<u8> = Mutex::new(0); static FREE: Mutex<u8> = Mutex::new(0);
            pub fn run() {{
                let (sum_tx, sum_rx) = mpsc::channel::<u8>();
                let (done_tx, done_rx) = mpsc::channel::<u8>();
                thread::spawn(move || {{ drop({lock}.lock()); sum_tx.send(1); }});
                thread::spawn(move || {{ sum_rx.recv(); done_tx.send(1); }});
                let _held = HELD.lock();
                done_rx.recv(); {mark}
            }}"
        )
    };
    check(&program("HELD", "//~ warn a message from `done_rx`"));
    check(&program("FREE", ""));
}
