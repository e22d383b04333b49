//! Tests of `guard-held-over-io`.

/// The declarations that all cases share.
const PRELUDE: &str = r"
use std::collections::HashMap;
use std::io::{Read, Write};
use std::net::{Shutdown, TcpStream};
use std::sync::{Mutex, RwLock};
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("guard-held-over-io", &format!("{PRELUDE}{text}"));
}

#[test]
fn one_peer_stops_the_users_of_a_collection() {
    check(
        r"
pub struct Hub { peers: Mutex<Vec<TcpStream>>, named: Mutex<HashMap<u8, TcpStream>> }
fn put(peer: &mut TcpStream) { peer.write_all(&[]); peer.write_all(&[]); }
impl Hub {
    pub fn len(&self) -> usize { let n = self.peers.lock().unwrap().len(); n + self.named.lock().unwrap().len() }
    pub fn all(&self) {
        let mut peers = self.peers.lock().unwrap();
        for peer in &mut *peers { put(peer) } //~ warn until the peer acts
    }
    pub fn one(&self) { self.named.lock().unwrap().get_mut(&1).unwrap().write_all(&[]); } //~ warn
    pub fn after(&self) { let mut peer = self.peers.lock().unwrap().pop().unwrap(); put(&mut peer) }
    pub fn close(&self) { self.peers.lock().unwrap()[0].shutdown(Shutdown::Both); }
}
",
    );
}

#[test]
fn a_listener_keeps_out_the_writer_of_its_socket() {
    check(
        r"
pub struct Link { both: Mutex<TcpStream>, asked: Mutex<TcpStream>, heard: Mutex<TcpStream> }
impl Link {
    pub fn listen(&self) { self.both.lock().unwrap().read(&mut []); } //~ warn
    pub fn tell(&self) { self.both.lock().unwrap().write_all(&[]); }
    pub fn ask(&self) { let mut s = self.asked.lock().unwrap(); s.write_all(&[]); s.read(&mut []); }
    pub fn hint(&self) { self.asked.lock().unwrap().write_u8(1); }
    pub fn hear(&self) { self.heard.lock().unwrap().read_u8(); } //~ warn
    pub fn state(&self) { self.asked.lock().unwrap().peer_addr(); }
    pub fn name(&self) { self.heard.lock().unwrap().peer_addr(); }
}
",
    );
}

#[test]
fn connecting_is_normal_only_under_the_lock_of_its_slot() {
    check(
        r"
pub struct Pool { all: Mutex<Vec<TcpStream>>, slot: Mutex<Option<TcpStream>> }
impl Pool {
    pub fn len(&self) -> usize { self.all.lock().unwrap().len() }
    pub fn clear(&self) { self.slot.lock().unwrap().take(); }
    pub fn add(&self, to: &str) { let mut all = self.all.lock().unwrap(); all.push(TcpStream::connect(to).unwrap()); } //~ warn
    pub fn set(&self, to: &str) { let mut slot = self.slot.lock().unwrap(); *slot = TcpStream::connect(to).ok(); Vec::new().push(1); }
}
",
    );
}

#[test]
fn limited_waits_and_files_are_silent() {
    check(
        r"
use tokio::time::timeout;
pub struct Node { n: tokio::sync::Mutex<u8>, permits: tokio::sync::Semaphore }
async fn hear(s: &mut tokio::net::TcpStream) { s.read_u8().await; }
async fn hear_briefly(s: &mut tokio::net::TcpStream, d: std::time::Duration) { timeout(d, hear(s)).await; }
impl Node {
    pub async fn get(&self) -> u8 { drop(self.permits.acquire().await); *self.n.lock().await }
    pub async fn endless(&self, s: &mut tokio::net::TcpStream) { let _n = self.n.lock().await; hear(s).await } //~ warn
    pub async fn limited(&self, s: &mut tokio::net::TcpStream, d: std::time::Duration) {
        let _n = self.n.lock().await;
        timeout(d, hear(s)).await;
        timeout(d, s.read_u8()).await;
        hear_briefly(s, d).await;
        tokio::select! { _ = s.read_u8() => {} _ = tokio::time::sleep(d) => {} }
    }
    pub async fn file(&self, f: &mut std::fs::File) { let _n = self.n.lock().await; f.write_all(&[]); }
    pub async fn permit(&self, s: &mut tokio::net::TcpStream) { let _p = self.permits.acquire().await; hear(s).await }
    pub async fn http(&self, c: &reqwest::Client, to: &str) { let _n = self.n.lock().await; c.get(to).send().await; } //~ warn
    pub async fn event(&self, e: &bus::Event) { let _n = self.n.lock().await; e.wait().await; }
    pub async fn other(&self, c: &bus::Client, to: &str) { let _n = self.n.lock().await; c.get(to).send().await; }
}
",
    );
}

#[test]
fn a_timeout_on_the_socket_limits_the_wait() {
    check(
        r"
pub struct Node { n: Mutex<u8> }
impl Node {
    pub fn get(&self) -> u8 { *self.n.lock().unwrap() }
    pub fn hear(&self, s: &mut TcpStream, d: std::time::Duration) {
        s.set_read_timeout(Some(d));
        let _n = self.n.lock().unwrap();
        s.read(&mut []);
    }
}
",
    );
}

#[test]
fn a_listener_shares_a_lock_that_it_is_given() {
    check(
        r"
pub fn hear(link: &Mutex<TcpStream>) { link.lock().unwrap().read(&mut []); } //~ warn
pub fn tell(link: &Mutex<TcpStream>) { link.lock().unwrap().write_all(&[]); }
",
    );
}

#[test]
fn a_wait_for_a_child_keeps_out_its_killer() {
    check(
        r"
use std::process::Child;
pub struct Job { child: Mutex<Child>, all: std::sync::Barrier }
impl Job {
    pub fn finish(&self) { self.child.lock().unwrap().wait(); } //~ warn
    pub fn end(&self) { self.child.lock().unwrap().kill(); }
    pub fn reap(&self) { let mut child = self.child.lock().unwrap(); child.kill(); child.wait(); }
    pub fn meet(&self) { let _child = self.child.lock().unwrap(); self.all.wait(); }
}
",
    );
}

#[test]
fn readers_do_not_keep_out_readers() {
    check(
        r"
pub struct Node { fixed: RwLock<u8>, changed: RwLock<u8> }
impl Node {
    pub fn get(&self) -> u8 { *self.fixed.read().unwrap() }
    pub fn set(&self) { *self.changed.write().unwrap() = 1; }
    pub fn first(&self, s: &mut TcpStream) { let _n = self.fixed.read().unwrap(); s.read(&mut []); }
    pub fn second(&self, s: &mut TcpStream) { let _n = self.changed.read().unwrap(); s.read(&mut []); } //~ warn
}
",
    );
}

#[test]
fn guarded_data_is_not_a_guarded_socket() {
    check(
        r"
pub struct Wire(TcpStream);
impl Wire {
    fn put(&mut self, page: &[u8]) { emit(page, &mut self.0) }
}
fn emit(page: &[u8], out: &mut TcpStream) { page.len(); out.write_all(page); }
pub struct Site { page: Mutex<Vec<u8>>, wire: Mutex<Wire> }
impl Site {
    pub fn wipe(&self) { self.page.lock().unwrap().clear(); }
    pub fn name(&self) { self.wire.lock().unwrap().0.peer_addr(); }
    pub fn direct(&self, out: &mut TcpStream) { let page = self.page.lock().unwrap(); out.write_all(&page); } //~ warn
    pub fn helped(&self, wire: &mut Wire) { let page = self.page.lock().unwrap(); wire.put(&page); } //~ warn
    pub fn own(&self, page: &[u8]) { self.wire.lock().unwrap().put(page); }
    pub fn fetch(&self, url: &str) { let _page = self.page.lock().unwrap(); reqwest::blocking::get(url); } //~ warn
    pub fn look(&self, all: &HashMap<u8, u8>) { let _page = self.page.lock().unwrap(); all.get(&1); }
}
",
    );
}

#[test]
fn a_framed_stream_waits_for_its_peer() {
    check(
        r"
use tokio_util::codec::{Framed, LinesCodec};
pub struct Room { topic: tokio::sync::Mutex<String> }
impl Room {
    pub async fn wipe(&self) { self.topic.lock().await.clear(); }
    pub async fn greet(&self, lines: &mut Framed<tokio::net::TcpStream, LinesCodec>) {
        let topic = self.topic.lock().await;
        lines.send(topic.clone()).await; //~ warn
    }
}
",
    );
}

#[test]
fn a_holder_of_its_socket_limits_only_some_waits() {
    check(
        r"
pub struct Link { peer: tokio::sync::Mutex<tokio::net::TcpStream> }
impl Link {
    pub async fn name(&self) { self.peer.lock().await.peer_addr(); }
    pub async fn ask(&self) {
        let mut peer = self.peer.lock().await;
        peer.write_all(&[]).await; //~ warn
        tokio::time::timeout(LIMIT, peer.read_u8()).await;
    }
}
",
    );
}

#[test]
fn a_formatter_is_no_socket() {
    check(
        r#"
pub struct Port;
impl std::fmt::Display for Port {
    fn fmt(&self, f: &mut std::fmt::Formatter) -> std::fmt::Result { f.write_str("1") }
}
pub fn probe() -> bool { TcpStream::connect("").is_ok() }
pub struct Hub { n: Mutex<u8> }
impl Hub {
    pub fn show(&self, port: &Port) { let n = self.n.lock().unwrap(); println!("{}", port); }
    pub fn set(&self) { *self.n.lock().unwrap() = 1; }
}
"#,
    );
}
