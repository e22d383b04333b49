//! Tests that a method is known by what it resolves to, and not by its name.

use crate::marked::check;
use crate::spelling::changes_of_method_names;

/// Checks the marks, and that no other name of a method changes a finding.
#[track_caller]
fn check_any_name(lint: &str, text: &str) {
    check(lint, text);
    assert_eq!(changes_of_method_names(text), [""; 0]);
}

/// Returns a detached task that works at intervals on `out`, until `step` fails.
fn upkeep(items: &str, out: &str, step: &str, mark: &str) -> String {
    format!(
        "use std::io::{{self, Write}};
{items}
async fn keep(mut out: {out}, mut timer: tokio::time::Interval) -> io::Result<()> {{
    loop {{ timer.tick().await; {step}?; }}
}}
pub fn start(out: {out}, timer: tokio::time::Interval) {{ tokio::spawn(keep(out, timer)); }} {mark}"
    )
}

#[test]
fn only_a_librarys_write_fails_with_its_peer() {
    let check = |items, out, mark| {
        let text = upkeep(items, out, "out.write_all(&[])", mark);
        check_any_name("dropped-task-handle", &text);
    };
    let method = "fn write_all(&mut self, rows: &[u8]) -> io::Result<()>";
    let body = "{ std::fs::write(\"log\", rows) }";
    let inherent = format!("pub struct Log; impl Log {{ {method} {body} }}");
    let declared = format!("pub trait Log: Send {{ {method}; }}");
    let implemented = format!("pub struct Pipe; impl Write for Pipe {{ {method} {body} }}");

    check(&*inherent, "Log", "//~ warn");
    check(&declared, "Box<dyn Log>", "//~ warn");
    check("", "std::fs::File", "//~ warn");
    check("", "std::net::TcpStream", "//~ note");
    check(&implemented, "Pipe", "//~ note");
}

#[test]
fn a_name_decides_on_a_receiver_of_unknown_type() {
    for (step, mark) in [
        ("out.get().recv()", "//~ note"),
        ("out.get().load()", "//~ warn"),
    ] {
        check(
            "dropped-task-handle",
            &upkeep("", "other::Link", step, mark),
        );
    }
}

#[test]
fn a_wrapper_of_a_channel_is_known_by_its_code() {
    for (code, mark) in [
        ("self.0.send(1).map_err(io::Error::other)", "//~ note"),
        (
            "self.0.send(1).map_err(io::Error::other)?; Ok(())",
            "//~ note",
        ),
        (
            "self.0.send(1).map_err(io::Error::other)?; std::fs::remove_file(\"a\")",
            "//~ warn",
        ),
    ] {
        let items = format!(
            "pub struct Feed(std::sync::mpsc::Sender<u8>);
            impl Feed {{ fn offer(&self) -> io::Result<()> {{ {code} }} }}"
        );
        check_any_name(
            "dropped-task-handle",
            &upkeep(&items, "Feed", "out.offer()", mark),
        );
    }
}

#[test]
fn a_value_is_saved_by_a_method_that_stores_it() {
    for (code, mark) in [
        ("self.0.push(job)", ""),
        ("println!(\"{job}\")", "//~ warn"),
    ] {
        let text = format!(
            "use tokio::sync::mpsc::Receiver;
pub struct Jobs(Vec<u8>);
impl Jobs {{ fn note(&mut self, job: u8) {{ {code} }} }}
async fn step(rx: &mut Receiver<u8>, jobs: &mut Jobs) {{
    let job = rx.recv().await.unwrap(); {mark}
    jobs.note(job);
    other::work(job).await;
}}
pub async fn run(mut rx: Receiver<u8>, mut jobs: Jobs, mut timer: tokio::time::Interval) {{
    loop {{ tokio::select! {{ _ = step(&mut rx, &mut jobs) => {{}} _ = timer.tick() => {{}} }} }}
}}"
        );
        check_any_name("cancel-unsafe-in-select", &text);
    }
}

#[test]
fn a_method_of_an_own_trait_may_flush() {
    check_any_name(
        "unflushed-writer",
        "use std::{fs::File, io::{BufWriter, Result, Write}};
pub trait Report { fn write_to(&self, out: &mut BufWriter<File>) -> Result<()>; }
pub fn a(f: File, r: &dyn Report) -> Result<()> { let mut w = BufWriter::new(f); r.write_to(&mut w)?; Ok(()) }
pub fn b(f: File, r: &other::Report) -> Result<()> { let mut w = BufWriter::new(f); r.write_to(&mut w)?; Ok(()) } //~ warn",
    );
}

#[test]
fn a_method_that_returns_a_part_is_not_its_receiver() {
    let text = |pipe: &str, mark: &str| {
        format!(
            "pub struct Pipes {{ inner: other::Pipe }}
impl Pipes {{ fn context(&self) -> other::Pipe {{ other::connect() }} }}
pub fn run(pipe: other::Pipe, pipes: Pipes) {{
    {pipe}.close();
    {pipe}.send(2); {mark}
}}"
        )
    };
    check_any_name("handler-after-shutdown", &text("pipes.context()", ""));
    check_any_name("handler-after-shutdown", &text("pipe.as_ref()", "//~ warn"));
}
