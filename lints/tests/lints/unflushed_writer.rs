//! Tests of `unflushed-writer`.

/// The declarations that all cases share.
const PRELUDE: &str = r"
use std::fs::{self, File};
use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::Path;
";

#[track_caller]
fn check(text: &str) {
    crate::marked::check("unflushed-writer", &format!("{PRELUDE}{text}"));
}

#[test]
fn a_writer_is_dropped_without_a_flush() {
    check(
        r"
fn put(w: &mut impl Write) -> io::Result<()> { w.write_all(&[]) }
fn finish(w: &mut impl Write) -> io::Result<()> { w.flush() }
fn a(f: File) -> io::Result<()> { let mut w = BufWriter::new(f); put(&mut w)?; Ok(()) } //~ warn last write
fn b(f: File) -> io::Result<()> { let mut w = BufWriter::new(f); put(&mut w)?; finish(&mut w)?; Ok(()) }
fn c(f: File) -> io::Result<impl Write> { let mut w = BufWriter::new(f); put(&mut w)?; Ok(w) }
fn m() -> io::Result<()> { let mut all = Vec::new(); put(&mut BufWriter::new(&mut all))?; Ok(()) }
fn d(f: File) { let mut w = BufWriter::new(f); put(&mut w).unwrap(); }
fn e() -> io::Result<()> { let mut w = BufWriter::with_capacity(1, io::stdout()); put(&mut w)?; Ok(()) }
fn f(f: File) -> io::Result<()> { serde_json::to_writer(BufWriter::with_capacity(1, f), &1)?; Ok(()) } //~ warn
async fn g(f: tokio::fs::File) { tokio::io::BufWriter::new(f).write_all(&[]).await; } //~ warn data is lost
async fn h(p: &Path) -> io::Result<()> {
    let mut file = tokio::fs::File::create(p).await?; //~ warn unfinished
    file.write_all(&[]).await?;
    let mut file = tokio::fs::OpenOptions::new().create(true).write(true).open(p).await.unwrap(); //~ warn
    file.write_all(&[]).await?;
    let mut file = fs::OpenOptions::new().append(true).open(p)?;
    file.write_all(&[])?;
    Ok(())
}
",
    );
}

#[test]
fn a_spawned_function_may_flush() {
    crate::marked::check_with_twin(
        "unflushed-writer",
        "use tokio::io::{AsyncWriteExt, BufWriter, Stdout};
async fn write_all(mut out: BufWriter<Stdout>) { out.write_all(&[]).await; other::done().await; }
pub fn open(out: Stdout) { let out = BufWriter::new(out); tokio::spawn(write_all(out)); } //~ warn",
        ("other::done()", "out.flush()"),
    );
}

#[test]
fn a_sync_is_no_flush() {
    for call in ["sync_all()", "sync_data()", "set_len(1)"] {
        let text = format!(
            "async fn save(path: &str) -> std::io::Result<()> {{
    let mut file = tokio::fs::File::create(path).await?; //~ warn fail unnoticed
    file.write_all(&[]).await?;
    file.{call}.await?;
    Ok(())
}}"
        );
        let flushed = format!("file.flush().await?; file.{call}");
        crate::marked::check_with_twin(
            "unflushed-writer",
            &text,
            (&format!("file.{call}"), &flushed),
        );
    }
    check(
        r"
fn a(f: File) -> io::Result<()> { let mut w = BufWriter::new(f); w.write_all(&[])?; w.get_ref().sync_all()?; Ok(()) } //~ warn
fn b(f: File) -> io::Result<()> { let mut w = BufWriter::new(f); w.write_all(&[])?; w.flush()?; w.get_ref().sync_all()?; Ok(()) }
",
    );
}
