//! Tests of fixes that remove one of several routes from a call to a lock.

use super::audit_subject::one_command;
use super::audit_verdicts::history;

#[test]
fn a_fix_of_a_route_that_no_finding_shows_is_incomplete() {
    for (held, other) in [
        ("log", ""),
        (
            "file",
            "pub fn flush(&self) { let _log = self.log.lock(); drop(self.file.lock()); }",
        ),
    ] {
        let source = |second: &str| {
            format!(
                "pub struct Book {{ log: std::sync::Mutex<u32>, file: std::sync::Mutex<u32> }}
                impl Book {{
                    pub fn record(&self) {{ let _held = self.{held}.lock().unwrap(); self.trace(); }}
                    fn trace(&self) {{ self.first(); {second} }}
                    fn detail(&self) {{ self.last(); }}
                    pub fn first(&self) -> u32 {{ *self.log.lock().unwrap() }}
                    pub fn last(&self) -> u32 {{ *self.log.lock().unwrap() }}
                    {other}
                }}"
            )
        };
        let audit = |name: &str, after: &str| {
            let scratch = history(
                &format!("{name}-{held}"),
                &source("self.detail();"),
                &source(after),
            );
            one_command(&scratch, "HEAD", &["--format=markdown"])
        };
        audit("route", "").assert_exit(3, "calls `detail`, which locks `log`");
        audit("inlined", "self.last();").assert_exit(4, "were there before, and remain");
    }
}

#[test]
fn a_raised_warning_counts_as_denied() {
    let source = |second: &str| {
        format!(
            "pub struct Book {{ log: std::sync::RwLock<u32> }}
            impl Book {{
                pub fn add(&self) {{ *self.log.write().unwrap() += 1; }}
                pub fn show(&self) {{ let _held = self.log.read().unwrap(); self.trace(); }}
                fn trace(&self) {{ self.first(); {second} }}
                pub fn first(&self) -> u32 {{ *self.log.read().unwrap() }}
                pub fn last(&self) -> u32 {{ *self.log.read().unwrap() }}
            }}
            pub fn serve(book: &'static Book) {{ std::thread::spawn(|| book.add()); book.show(); }}"
        )
    };
    for (name, after) in [("raised", ""), ("tried", "drop(self.log.try_read());")] {
        let scratch = history(name, &source("self.last();"), &source(after));
        one_command(&scratch, "HEAD", &["--format=markdown"])
            .assert_exit(3, "the fix is incomplete");
    }
}

#[test]
fn another_fix_inside_the_edge_of_a_cycle_is_not_aimed_at_that() {
    let source = |body: &str| {
        format!(
            "pub struct Pool {{ jobs: std::sync::Mutex<u32>, stats: std::sync::Mutex<u32> }}
            impl Pool {{
                pub fn push(&self) {{ let _jobs = self.jobs.lock(); self.record(); }}
                pub fn dump(&self) {{ let _stats = self.stats.lock(); drop(self.jobs.lock()); }}
                fn record(&self) {{ {body} }}
                pub fn total(&self) -> u32 {{ *self.stats.lock().unwrap() }}
            }}"
        )
    };
    let locked = "let mut stats = self.stats.lock().unwrap();";
    for (name, before, after) in [
        (
            "reentry",
            format!("{locked} *stats = self.total() + 1;"),
            format!("{locked} *stats += 1;"),
        ),
        (
            "merged",
            "if std::env::args().len() > 1 { self.total(); } else { self.total(); }".to_owned(),
            "self.total();".to_owned(),
        ),
    ] {
        let after = source(&after);
        let scratch = history(&format!("edge-{name}"), &source(&before), &after);
        let report = one_command(&scratch, "HEAD", &["--format=markdown"]).out;
        assert!(report.contains("which closes a cycle"), "{report}");
        assert!(!report.contains("incomplete"), "{report}");
    }
}
