//! Tests of `swallowed-io-error`.

/// The declarations that all cases share.
const PRELUDE: &str = r"
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::Path;
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("swallowed-io-error", &format!("{PRELUDE}{text}"));
}

#[test]
fn a_dropped_error_is_followed_by_success() {
    check(
        r#"
fn a(f: &mut File) -> io::Result<()> { let _ = f.flush(); Ok(()) } //~ warn success
fn b(f: &mut File) -> io::Result<()> { f.sync_all().ok(); Ok(()) } //~ warn
fn c(f: &mut File) -> io::Result<()> { let _unused = f.write_all(&[]); Ok(()) } //~ warn
fn d(f: &File, p: &Path) { let _ = f.sync_all(); fs::remove_file(p); } //~ warn
fn e(f: &File, job: Job) { let _ = f.sync_all(); job.ack(); } //~ warn
fn f(f: &File, job: Job) { let _ = f.sync_all(); job.reply.send(Ok(())); } //~ warn
fn g(f: &File) { let _ = f.sync_all(); let kept = Ok(()); drop(kept); }
fn h(f: &File) -> io::Result<()> { let done = f.sync_all(); done?; Ok(()) }
fn j(f: &File, r: io::Result<()>) -> io::Result<()> { if r.is_err() { let _ = f.sync_all(); } Ok(()) }
fn k(f: &File) -> io::Result<()> { let _ = f.sync_all().map_err(|e| eprintln!("{e}")); Ok(()) }
fn m(w: &mut impl Write, v: &mut Vec<u8>) -> io::Result<()> {
    let _ = w.flush(); //~ warn
    let _ = v.write_all(&[]);
    let _ = io::stdout().flush();
    fs::OpenOptions::new().write(true);
    Ok(())
}
fn n(w: &mut BufWriter<Sink>) -> io::Result<()> { let _ = w.flush(); Ok(()) } //~ warn
fn o(p: &Path) { let _ = fs::rename(p, p); }
fn l(store: Store) -> io::Result<()> { let _ = store.write(1); Ok(()) }
"#,
    );
}

#[test]
fn errors_of_sockets_are_silent() {
    check(
        r"
fn a(s: &mut std::net::TcpStream) -> io::Result<()> { let _ = s.flush(); Ok(()) }
fn b(s: &mut impl Write) -> io::Result<()> { let _ = s.flush(); Ok(()) }
",
    );
}

#[test]
fn only_helpers_that_store_are_reported() {
    check(
        r"
fn write_record(f: &mut File) -> io::Result<()> { f.write_all(&[]) }
fn write_header(w: &mut impl Write) -> io::Result<()> { w.write_all(&[]) }
fn write_hint(p: &Path) -> io::Result<()> { fs::write(p, []) }
fn trace(f: &mut File) -> io::Result<()> { f.write_all(&[]) }
fn all(f: &mut File, p: &Path) -> io::Result<()> {
    let _ = write_record(f); //~ warn
    let _ = write_header(f);
    let _ = write_hint(p);
    let _ = trace(f);
    Ok(())
}
",
    );
}

#[test]
fn an_error_is_followed_out_of_helpers() {
    check(
        r#"
fn save(p: &Path) -> io::Result<()> { fs::write(p, [])?; fs::rename(p, p) }
fn outer(p: &Path) -> io::Result<()> { save(p) }
fn close(p: &Path) -> io::Result<()> { let _ = outer(p); Ok(()) }
fn stop(p: &Path) -> io::Result<()> { let _ = save(p); Ok(()) } //~ warn `save`
#[test]
fn test() -> io::Result<()> { let _ = save(Path::new("")); Ok(()) }
"#,
    );
}

#[test]
fn a_branch_drops_the_error() {
    check(
        r#"
fn a(p: &Path) -> io::Result<()> {
    if let Err(e) = fs::rename(p, p) { //~ warn
        if e.kind() == ErrorKind::StorageFull { fs::remove_file(p)?; }
        return Ok(());
    }
    Ok(())
}
fn b(f: &File) -> io::Result<()> { match f.sync_all() { Ok(()) => {} Err(_) => {} } Ok(()) } //~ warn
fn c(f: &File) -> io::Result<()> { if let Ok(()) = f.sync_all() {} Ok(()) } //~ warn
fn j(f: &File) -> io::Result<()> { match f.sync_all() { Ok(()) => Ok(()), Err(_) => Ok(()) } } //~ warn
fn k(f: &File, e: io::Error) -> io::Result<()> { if let Ok(()) = f.sync_all() { return Ok(()); } Err(e) }
fn l(p: &Path) -> io::Result<()> { if let Ok(size) = fs::copy(p, p) { drop(size) } Ok(()) }
fn d(f: &File) -> io::Result<()> { if let Err(e) = f.sync_all() { return Err(e); } Ok(()) }
fn e(f: &File) -> io::Result<()> { if let Err(e) = f.sync_all() { eprintln!("{e}"); } Ok(()) }
fn f(p: &Path) -> io::Result<()> { if let Err(_) = fs::rename(p, p) { fs::copy(p, p)?; } Ok(()) }
fn g(f: &File) -> io::Result<bool> { if let Err(_) = f.sync_all() { return Ok(false); } Ok(true) }
fn h(f: &File) -> io::Result<usize> {
    let mut errors = Vec::new();
    if let Err(e) = f.sync_all() { errors.push(e); } //~ warn
    Ok(errors.len())
}
fn i(f: &File) -> io::Result<Vec<io::Error>> {
    let mut errors = Vec::new();
    if let Err(e) = f.sync_all() { errors.push(e); }
    Ok(errors)
}
"#,
    );
}

#[test]
fn an_error_becomes_a_timeout() {
    check(
        r"
enum Error { Timeout, Io, SlowTimeout(io::Error) }
fn a(f: &File) -> Result<(), Error> { f.sync_all().map_err(|_| Error::Timeout) } //~ warn `Timeout`
fn b(f: &File) -> Result<(), Error> { f.sync_all().map_err(|_| Error::Io) }
fn c(f: &File) -> Result<(), Error> { f.sync_all().map_err(|e| Error::SlowTimeout(e)) }
fn d(f: &File) -> Result<(), Error> {
    match f.sync_all() { Ok(()) => Ok(()), Err(_) => Err(Error::Timeout) } //~ warn `Timeout`
}
fn e(f: &File, rx: std::sync::mpsc::Receiver<()>, d: std::time::Duration) -> bool {
    if rx.recv_timeout(d).is_err() { return false; }
    f.sync_all().is_ok() //~ warn timeout
}
fn f(f: &File, timeout: u8) -> bool { drop(timeout); f.sync_all().is_ok() }
",
    );
}

#[test]
fn the_last_or_a_background_write_fails_without_a_trace() {
    check(
        r"
struct Table { file: File }
impl Table {
    fn save(&mut self) -> io::Result<()> { self.file.write_all(&[]) }
    fn close(&self) { self.file.sync_all().ok(); } //~ warn last chance
    fn stop(&mut self) { let _ = self.file.flush(); }
    fn touch(&mut self) { while busy() { let _ = self.save(); } }
}
impl Drop for Table {
    fn drop(&mut self) { let _ = self.save(); } //~ warn last chance
}
fn finish(out: &mut impl Write) -> io::Result<()> { out.flush() }
fn shutdown(out: &mut impl Write) { let _ = finish(out); }
fn keep(file: File) {
    std::thread::spawn(move || {
        let _ = file.sync_data();
        loop { let _ = file.sync_data(); } //~ warn every round
    });
}
",
    );
}

#[test]
fn data_is_forgotten_after_a_failed_write() {
    check(
        r"
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
struct Page { file: File, bytes: Vec<u8>, seen: Vec<u8>, dirty: bool, busy: bool, is_dirty: AtomicBool }
impl Page {
    fn a(&mut self) { let _ = self.file.write_all(&self.bytes); self.dirty = false; } //~ warn as stored
    fn b(&mut self) { let _ = self.file.write_all(&self.bytes); self.is_dirty.store(false, SeqCst); } //~ warn
    fn c(&mut self) { let _ = self.file.write_all(&self.bytes); self.bytes.clear(); } //~ warn
    fn d(&mut self) { let _ = self.file.write_all(&self.bytes); self.seen.clear(); self.busy = false; self.dirty = true; }
    fn e(&mut self) { self.dirty = false; let _ = self.file.write_all(&self.bytes); }
}
",
    );
}

#[test]
fn markers_buffers_and_synced_files_lose_nothing() {
    crate::marked::check(
        "swallowed-io-error",
        "use std::{fs::{self, File}, io::{self, Write}};
        pub fn save(mut file: File, mut other: File, rows: &str) -> io::Result<()> {
            let _ = fs::write(\"done\", \"\");
            let _ = fs::write(\"rows\", rows); //~ warn
            file.flush().ok();
            file.sync_all()?;
            other.flush().ok(); //~ warn
            other.set_len(0).ok(); //~ warn
            let mut chunk = file.buffer();
            chunk.set_len(0);
            Ok(())
        }",
    );
}

#[test]
fn an_error_becomes_a_flag_and_then_another_error() {
    check(
        r#"
enum Error { Timeout, Disk }
struct Log;
impl Log { fn flush(&self) -> io::Result<()> { Err(ErrorKind::Other.into()) } }
fn ready(f: &File, is_early: bool) -> bool { is_early && f.sync_all().is_ok() } //~ warn `Timeout`
fn a(f: &File) -> Result<(), Error> { if !ready(f, true) { return Err(Error::Timeout); } Ok(()) }
fn b(log: &Log) -> Result<(), Error> { if log.flush().is_err() { return Err(Error::Timeout); } Ok(()) } //~ warn
fn c(log: &Log) -> Result<(), Error> { if log.flush().is_err() { return Err(Error::Disk); } Ok(()) }
fn d(log: &Log) -> Result<(), Error> { if log.flush().is_ok() { return Err(Error::Timeout); } Ok(()) }
fn e(log: &Log) -> Result<(), Error> { let done = log.flush().is_ok(); if done { return Ok(()); } Err(Error::Timeout) } //~ warn
fn f(log: &Log) -> Result<(), Error> { log.flush().ok().ok_or(Error::Timeout) } //~ warn
fn i(log: &Log) -> Result<(), Error> { for _ in 0..3 { if log.flush().is_ok() { return Ok(()); } } Err(Error::Timeout) } //~ warn
fn j(logs: &[Log]) -> Result<(), Error> { if !logs.iter().all(|it| it.flush().is_ok()) { return Err(Error::Timeout); } Ok(()) } //~ warn
fn k(log: &Log) -> Result<(), Error> { let mut ok = true; if log.flush().is_err() { ok = false; } if ok { Ok(()) } else { Err(Error::Timeout) } } //~ warn
fn logged(log: &Log) -> bool { if let Err(e) = log.flush() { eprintln!("{e}"); return false; } true } //~ warn
fn g(log: &Log) -> Result<(), Error> { match logged(log) { true => Ok(()), false => Err(Error::Timeout) } }
"#,
    );
}

#[test]
fn an_error_shares_the_arm_of_a_timeout() {
    check(
        r"
use tokio::{fs::File as Async, time::timeout};
enum Error { Timeout, Disk }
async fn a(f: &Async) -> Result<(), Error> { match timeout(limit(), f.sync_all()).await { Ok(Ok(())) => Ok(()), _ => Err(Error::Timeout) } } //~ warn
async fn b(f: &Async) -> Result<(), Error> { match timeout(limit(), f.sync_all()).await { Ok(Ok(())) => Ok(()), Ok(_) => Err(Error::Disk), _ => Err(Error::Timeout) } }
async fn c(f: &Async) -> Result<(), Error> { timeout(limit(), f.sync_all()).await.map_err(|_| Error::Timeout)?.map_err(|_| Error::Disk) }
",
    );
}
