//! Tests of `hang`, mostly on the real dumps in `fixtures/hung/dumps`.

use std::io::Write;
use std::process::{Command, Stdio};

use serde_json::Value;

use super::harness::{Run, Scratch, root};
use super::validation::{closed, validate};

const SOURCES: [&str; 6] = ["bank", "cache", "main", "shapes", "tasks", "waits"];

/// The locks that the threads of `bank` wait for.
const BANK: [&str; 3] = [
    "2 certain Bank::journal:23",
    "3 certain Bank::accounts:31",
    "4,5 certain Bank::accounts:41",
];

/// The locks that the threads of `shapes` wait for.
const SHAPES: [&str; 7] = [
    "2 probable shapes::PAIRED:48",
    "3 certain shapes::TABLE:52",
    "4 certain shapes::PASSED:44",
    "5 certain Shared::0:10",
    "6 certain shapes::IN_MACRO:66",
    "7 certain shapes::IN_DROP:33",
    "8 certain shapes::IN_CLOSURE:74",
];

fn fixture(path: &str) -> String {
    std::fs::read_to_string(root().join("fixtures/hung").join(path)).unwrap()
}

fn dump(name: &str) -> String {
    fixture(&format!("dumps/{name}.txt"))
}

/// Returns a copy of the fixture's package.
fn package(name: &str) -> Scratch {
    let scratch = Scratch::new(&format!("hang-{name}"));
    scratch.write("Cargo.toml", fixture("manifest.toml"));
    for path in SOURCES.map(|name| format!("src/{name}.rs")) {
        scratch.write(&path, fixture(&path));
    }
    scratch
}

/// The text and the JSON of one run.
struct Explained {
    run: Run,
    json: Value,
}

impl Explained {
    fn of(scratch: &Scratch, dump: impl AsRef<[u8]>) -> Explained {
        let formats = ["--message-format=human", "--message-format=json=hang.json"];
        let arguments = [&["hang", "dump.txt"], &formats[..]].concat();
        let run = scratch.write("dump.txt", dump).run(&arguments);
        assert!(matches!(run.code, 1 | 4), "{}", run.err);
        let json = std::fs::read_to_string(scratch.0.join("hang.json")).unwrap();
        validate(closed("hang-1.json"), &json).unwrap();
        let json = serde_json::from_str(&json).unwrap();
        Explained { run, json }
    }

    fn named(name: &str) -> Explained {
        Explained::of(&package(name), dump(name))
    }

    /// Returns the ids, the confidence, the lock and the line of each wait.
    fn waits(&self) -> Vec<String> {
        let parties = self.json["parties"].as_array().unwrap().iter();
        let waits = parties.filter_map(|party| {
            let (ids, wait) = (party["ids"].as_array()?.iter(), party.get("wait")?);
            let ids: Vec<&str> = ids.filter_map(Value::as_str).collect();
            let class = wait["lock"]["class"].as_str()?;
            let class = &class[class
                .rmatch_indices("::")
                .nth(1)
                .map_or(0, |(at, _)| at + 2)..];
            let (confidence, line) = (wait["confidence"].as_str()?, &wait["lock"]["place"]["line"]);
            Some(format!("{} {confidence} {class}:{line}", ids.join(",")))
        });
        waits.collect()
    }

    fn gaps(&self) -> Vec<&str> {
        let gaps = self.json["gaps"].as_array().unwrap().iter();
        gaps.filter_map(|gap| gap["kind"].as_str()).collect()
    }

    #[track_caller]
    fn says(&self, code: i32, texts: &[&str]) -> &Explained {
        for text in texts {
            self.run.assert_exit(code, text);
        }
        self
    }
}

#[test]
fn the_manual_shows_the_explanation_of_an_inversion() {
    let hang = Explained::named("bank-debug-gdb");
    assert_eq!(hang.waits(), BANK);
    assert_eq!(hang.json["verdict"], "deadlock");
    let manual = std::fs::read_to_string(root().join("docs/guide/hung-server.md")).unwrap();
    assert!(manual.contains(&hang.run.out), "{}", hang.run.out);
}

#[test]
fn colours_locals_and_the_pager_of_a_terminal_change_nothing() {
    let hang = Explained::named("bank-terminal-gdb");
    assert_eq!(hang.waits(), BANK[..2]);
    assert_eq!(hang.gaps(), [""; 0]);

    let prompt = "--Type <RET> for more, q to quit, c to continue without paging--";
    let paged = dump("bank-debug-gdb").replace("at src/bank", &format!("at src/b{prompt}\nank"));
    assert_eq!(Explained::of(&package("paged"), paged).waits(), BANK);
}

#[test]
fn each_way_to_write_an_acquisition_is_traced_to_its_lock() {
    let hang = Explained::named("shapes-lines-gdb");
    assert_eq!(hang.waits(), SHAPES);
    let texts = [
        "`Shared::0` (as `node.routes.0`)",
        "uncertain: the line acquires several locks of this type\n  the lock may also be `FREE`",
    ];
    hang.says(1, &texts);
}

#[test]
fn a_reader_is_blocked_by_the_writer_that_waits_for_it() {
    let texts = [
        "deadlock: thread 1 and thread 2 wait for each other, on `Cache::entries`\n  finding: recursive-read",
        "  blocked by thread 2: readers queue behind the write at src/cache.rs:37",
        "  blocked by the guard of thread 1, held for reading since src/cache.rs:29",
    ];
    Explained::named("readers-lines-lldb").says(1, &texts);
}

#[test]
fn a_thread_is_blocked_by_its_own_guard() {
    let hang = Explained::named("sweep-debug-gdb");
    hang.says(1, &["waits for `Cache::leases`, which it holds itself"]);
    assert_eq!(hang.json["verdict"], "deadlock");
    assert_eq!(hang.gaps(), [""; 0]);
}

#[test]
fn a_lock_that_no_stack_holds_leads_to_the_await_under_its_guard() {
    let texts = [
        "`tasks::reload` holds the lock from src/tasks.rs:55 across the await at src/tasks.rs:56",
        "finding: guard-across-await",
    ];
    Explained::named("suspended-lines-gdb").says(1, &texts);
}

#[test]
fn other_waits_are_named_and_a_condition_variable_releases_its_guard() {
    let hang = Explained::named("channel-lines-gdb");
    let texts = [
        "which thread 1 holds (waiting for a channel)",
        "waiting for a condition variable, in `waits::consume` at src/waits.rs:15",
    ];
    assert!(!hang.says(1, &texts).run.out.contains("QUEUE"));
}

#[test]
fn idle_workers_explain_nothing_and_a_task_dump_does() {
    let threads = Explained::named("tasks-lines-gdb");
    threads.says(
        4,
        &["threads 2 and 3 \"tokio-rt-worker\": idle", "Handle::dump"],
    );
    assert_eq!(threads.json["suspects"].as_array().unwrap().len(), 1);

    let both = dump("tasks-lines-gdb") + &dump("tasks-debug-tokio");
    let tasks = Explained::of(&package("tasks"), both);
    let waits = ["3 certain Hub::topics:25", "4 certain Hub::sessions:31"];
    assert_eq!(tasks.waits(), waits);
    assert_eq!(tasks.json["verdict"], "deadlock");
    assert_eq!(tasks.gaps(), [""; 0]);
}

#[test]
fn inlined_tasks_are_inferred_as_uncertain() {
    let hang = Explained::named("tasks-lines-tokio");
    let waits = ["3 probable Hub::topics:25", "4 probable Hub::sessions:31"];
    assert_eq!(hang.waits(), waits);
    assert_eq!(hang.gaps(), ["inlined"]);
}

#[test]
fn the_reports_of_both_detectors_are_read() {
    let hang = Explained::named("detected-lines-parking-lot");
    let waits = ["2 certain Cache::entries:23", "3 certain Cache::hits:49"];
    assert_eq!(hang.waits(), waits);
    for name in ["deloxide-panic", "deloxide-debug"] {
        let hang = Explained::named(name);
        hang.says(1, &["thread 2 waits for lock 2", "but no source locations"]);
        assert_eq!(hang.json["detected"].as_array().unwrap().len(), 1);
    }
}

#[test]
fn names_without_lines_give_probable_locks() {
    let hang = Explained::named("bank-release-gdb");
    assert_eq!(
        hang.waits(),
        BANK.map(|own| own.replace("certain", "probable"))
    );
    hang.says(1, &["probable deadlock: ", "line-tables-only"]);
}

#[test]
fn a_stripped_program_is_not_explained() {
    let hang = Explained::named("bank-stripped-gdb");
    hang.says(4, &["unexplained: ", "strip = false"]);
    assert_eq!(hang.gaps(), ["no-symbols"]);
}

#[test]
fn no_lock_is_certain_once_lines_have_moved() {
    let scratch = package("moved");
    for (name, file) in [("shapes-lines-gdb", "shapes"), ("bank-debug-gdb", "bank")] {
        let path = format!("src/{file}.rs");
        let source = fixture(&path);
        let shorter = source.split_once('\n').unwrap().1.to_owned();
        for moved in [shorter, format!("\n{source}"), "\n".repeat(9) + &source] {
            let hang = Explained::of(scratch.write(&path, moved), dump(name));
            assert!(hang.gaps().contains(&"other-build"), "{}", hang.run.out);
            assert!(!hang.waits().is_empty() && !hang.run.out.contains("certainly"));
        }
    }
}

#[test]
fn one_frame_that_contradicts_the_source_takes_all_certainty() {
    let scratch = package("contradiction");
    for (name, right, wrong) in [
        // An indentation, the middle of a word, a field, and another method.
        ("bank-debug-gdb", "bank.rs:23", "bank.rs:23:1"),
        ("bank-debug-gdb", "bank.rs:23", "bank.rs:23:23"),
        ("bank-debug-gdb", "bank.rs:23", "bank.rs:23:14"),
        ("bank-debug-gdb", "bank.rs:23", "bank.rs:23:29"),
        // No `await`, and an `await` of another kind of lock.
        ("tasks-debug-tokio", "tasks.rs:21:38", "tasks.rs:22:5"),
        ("tasks-debug-tokio", "tasks.rs:31:42", "tasks.rs:29:46"),
    ] {
        let hang = Explained::of(&scratch, dump(name).replace(right, wrong));
        let text = &hang.run.out;
        assert!(hang.gaps().contains(&"other-build"), "{wrong}: {text}");
        assert!(!text.contains("certainly") && !text.contains("  holds"));
    }
    let fitting = dump("bank-debug-gdb").replace("bank.rs:23", "bank.rs:23:22");
    assert_eq!(Explained::of(&scratch, fitting).waits(), BANK);
}

#[test]
fn a_renamed_function_and_another_program_are_noticed() {
    let scratch = package("renamed");
    scratch.write(
        "src/bank.rs",
        fixture("src/bank.rs").replace("audit(", "check("),
    );
    let hang = Explained::of(&scratch, dump("bank-debug-gdb"));
    hang.says(1, &["the analysed code has no `hung::bank::Bank::audit`"]);
    assert!(!hang.run.out.contains("certainly"));

    let other = Scratch::new("hang-other");
    let hang = Explained::of(other.package("pub fn audit() {}"), dump("bank-debug-gdb"));
    hang.says(4, &["no frame is in a function of this workspace"]);
}

#[test]
fn the_dress_of_a_dump_changes_nothing() {
    let scratch = package("dress");
    for name in [
        "bank-debug-gdb",
        "detected-lines-parking-lot",
        "tasks-debug-tokio",
    ] {
        let text = dump(name);
        let expected = Explained::of(&scratch, &text).run.out;
        let logged = |line| format!("Dec 26 11:52:46 node hung[7]: \x1b[2m{line}\x1b[0m\r\n");
        let remapped = text
            .replace("/build/hung/", "")
            .replace("at src/", "at C:\\ci\\src\\");
        for dressed in [
            text.lines().map(logged).collect::<String>().into_bytes(),
            format!("\u{feff}{text}")
                .encode_utf16()
                .flat_map(u16::to_le_bytes)
                .collect(),
            text.replace('\n', "  \n").into_bytes(),
            text.replace('\n', "\r\r\n").into_bytes(),
            [b"caf\xe9\n", remapped.as_bytes()].concat(),
        ] {
            assert_eq!(Explained::of(&scratch, dressed).run.out, expected, "{name}");
        }
    }
}

#[test]
fn a_cut_dump_says_so_and_no_holder_is_certain() {
    let (scratch, text) = (package("cut"), dump("bank-debug-gdb"));
    // The cut leaves `src/bank.rs:1` of `src/bank.rs:18`.
    for end in [
        text.find("\nThread 1 ").unwrap(),
        text.find("bank.rs:18").unwrap() + 9,
    ] {
        let hang = Explained::of(&scratch, &text[..end]);
        assert!(hang.gaps().contains(&"cut-off") && !hang.gaps().contains(&"other-build"));
        assert_eq!(hang.json["verdict"], "probable-deadlock");
    }
    let one = &text[text.find("Thread 3 ").unwrap()..text.find("Thread 2 ").unwrap()];
    Explained::of(&scratch, one).says(1, &["in the dump is known to hold", "only one thread"]);
}

#[test]
fn a_cut_within_a_frame_is_blamed_on_nothing_else() {
    let scratch = package("cut-frame");
    for (name, frame) in [
        ("shapes-lines-gdb", " at src/shapes.rs:"),
        ("detected-lines-parking-lot", "/src/cache.rs:"),
        ("tasks-debug-tokio", "/src/tasks.rs:42"),
    ] {
        let text = dump(name);
        let start = text.find(frame).unwrap();
        for end in [0, 4, frame.len(), frame.len() + 1].map(|n_bytes| start + n_bytes) {
            let hang = Explained::of(&scratch, &text[..end]);
            let mut gaps = hang.gaps();
            gaps.retain(|gap| *gap != "no-cycle");
            assert_eq!(gaps, ["cut-off"], "{name} at {end}");
            assert!(!hang.run.out.contains("inside"), "{}", hang.run.out);
        }
    }
}

#[test]
fn a_log_line_or_a_name_is_no_task() {
    let text = dump("bank-debug-gdb").replace("\"hung\"", "\"a╼b\"");
    let hang = Explained::of(&package("no-task"), format!("starting task 7:\n{text}"));
    assert_eq!(hang.waits(), BANK);
    assert_eq!(hang.json["formats"], serde_json::json!(["gdb"]));
}

#[test]
fn the_last_of_several_dumps_is_explained() {
    let (scratch, text) = (package("several"), dump("bank-debug-gdb"));
    let hang = Explained::of(&scratch, text.repeat(2));
    assert_eq!(
        (hang.waits(), hang.gaps()),
        (BANK.map(String::from).into(), vec!["several-dumps"])
    );
    let hang = Explained::of(&scratch, text.replace("bank.rs:31", "bank.rs:27") + &text);
    assert_eq!(hang.waits()[1], "3 probable Bank::accounts:31");
}

#[test]
fn two_hundred_equal_stacks_are_one_entry() {
    let text = dump("bank-debug-gdb");
    let stack = &text[text.find("Thread 5 ").unwrap()..text.find("Thread 4 ").unwrap()];
    let more = (6..204)
        .rev()
        .map(|id| stack.replace("Thread 5 ", &format!("Thread {id} ")));
    let hang = Explained::of(&package("many"), more.collect::<String>() + &text);
    hang.says(1, &["200 threads (4, 5, 6, ..) \"hung\" certainly wait"]);
    assert!(hang.run.out.lines().count() < 30);
}

const TWO: &str = "use std::sync::Mutex;
pub struct Two { a: Mutex<u8>, b: Mutex<u8> }
pub fn plain(two: &Two) { let lock = &two.a; drop(lock.lock()); }
pub fn branch(two: &Two, c: bool) { let lock = if c { &two.a } else { &two.b }; drop(lock.lock()); }
pub fn assign(two: &Two, c: bool) { let mut lock = &two.a; if c { lock = &two.b; } drop(lock.lock()); }
pub fn untyped(two: &Two) { drop((two.a.lock(), other::make().lock())); }
fn take(lock: &Mutex<u8>) { drop(lock.lock()); }
pub fn pass(two: &Two, c: bool) { take(if c { &two.a } else { &two.b }); }
pub fn first(two: &Two) { take(&two.a); }
pub fn print(two: &Two) { println!(\"{:?}\", two.a.lock()); }
pub fn merged(two: &Two) { plain_b(two); }
fn plain_b(two: &Two) { drop(two.b.lock()); }
pub fn wide(two: &Two) { /* äöü */ drop(two.b.lock()); }
";

/// Explains one thread of [`TWO`] with the given frames, innermost first.
fn in_two(scratch: &Scratch, frames: &[&str]) -> Explained {
    let frames = frames.iter().chain(&["main"]).enumerate();
    let lines = frames.map(|(number, frame)| match frame.split_once('@') {
        Some((name, line)) => format!("#{number}  sample::{name} () at src/lib.rs:{line}\n"),
        None => format!("#{number}  0x10 in {frame} ()\n"),
    });
    Explained::of(
        scratch,
        format!("Thread 1 (LWP 1):\n{}", lines.collect::<String>()),
    )
}

#[test]
fn a_lock_is_certain_only_if_nothing_else_fits() {
    const SLOW: &str = "std::sys::sync::mutex::futex::Mutex::lock_contended";
    let scratch = Scratch::new("hang-certain");
    scratch.package(TWO);
    let cases: [(&[&str], &str); 12] = [
        (
            &[SLOW, "std::sync::mutex::Mutex::lock", "wide@13:50"],
            "1 certain Two::b:13",
        ),
        (&[SLOW, "plain@3"], "1 certain Two::a:3"),
        (&[SLOW, "take@7", "first@9"], "1 certain Two::a:7"),
        (
            &["std::sync::mutex::Mutex::lock", "plain@3"],
            "1 probable Two::a:3",
        ),
        (&[SLOW, "branch@4"], "1 probable Two::a:4"),
        (&[SLOW, "assign@5"], "1 probable Two::b:5"),
        (
            &[SLOW, "std::sync::mutex::Mutex::lock", "untyped@6"],
            "1 probable Two::a:6",
        ),
        (&[SLOW, "take@7", "pass@8"], "1 probable Two::a:7"),
        (&[SLOW, "take@7"], "1 probable Two::a:7"),
        (&[SLOW, "plain@3", "merged@11"], "1 probable Two::a:3"),
        (&[SLOW, "std::io::stdio::_print", "print@10"], ""),
        (
            &["parking_lot::raw_mutex::RawMutex::lock_slow", "plain@3"],
            "",
        ),
    ];
    for (frames, expected) in cases {
        assert_eq!(
            in_two(&scratch, frames).waits().concat(),
            expected,
            "{frames:?}"
        );
    }
}

const STEPS: &str = "use std::sync::Mutex;
pub struct Two { a: Mutex<u8>, b: Mutex<u8>, slots: tokio::sync::Semaphore }
pub fn both(two: &Two) {
    drop(two.a.lock());
    // Only one lock is held at a time.
    if !done() { drop(two.b.lock()); }
    if !done() { done(); }
}
pub fn keep(two: &Two) {
    let _slot = two.slots.try_acquire().unwrap();
    let _b = two.b.lock();
    std::thread::park();
}
pub fn start(two: &Two) { both(two); }
fn done() -> bool { std::hint::black_box(false) }
";

/// Explains a thread of [`STEPS`] that waits in `both`, and one that holds `b`.
fn in_steps(scratch: &Scratch, function: &str, line: u32) -> Explained {
    let text = format!(
        "Thread 2 (LWP 2):
#0  std::sys::sync::mutex::futex::Mutex::lock_contended ()
#1  {function} () at src/lib.rs:{line}
#2  sample::start () at src/lib.rs:14
#3  start_thread ()

Thread 1 (LWP 1):
#0  std::thread::park ()
#1  sample::keep () at src/lib.rs:12
#2  start_thread ()
"
    );
    Explained::of(scratch.package(STEPS), text)
}

#[test]
fn a_lock_that_nothing_holds_in_a_whole_dump_is_not_certain() {
    let scratch = Scratch::new("hang-free");
    let held = in_steps(&scratch, "sample::both", 6);
    assert_eq!(held.waits(), ["2 certain Two::b:6"]);
    held.says(1, &["holds a permit of `Two::slots` since"]);
    let free = in_steps(&scratch, "sample::both", 4);
    assert_eq!(free.waits(), ["2 probable Two::a:4"]);
}

#[test]
fn a_comment_a_negation_and_a_bare_name_do_not_hide_another_build() {
    let scratch = Scratch::new("hang-hidden");
    for (function, line) in [("sample::both", 5), ("sample::both", 7), ("both", 15)] {
        let hang = in_steps(&scratch, function, line);
        assert!(hang.gaps().contains(&"other-build"), "{}", hang.run.out);
    }
}

#[test]
fn a_name_from_the_dump_cannot_control_the_terminal() {
    let text = dump("sweep-debug-gdb").replace("\"hung\"", "\"a\x07\u{202e}\"");
    let hang = Explained::of(&package("visible"), text);
    hang.says(1, &["thread 1 \"a\u{2407}\u{fffd}\""]);
}

#[test]
fn other_input_is_refused_with_the_remedy() {
    let scratch = package("refused");
    let refused = |bytes: &[u8], text| {
        scratch
            .write("dump.txt", bytes)
            .run(&["hang", "dump.txt"])
            .assert_exit(2, text);
    };
    refused(b"", "thread apply all bt");
    refused(
        b"12:00 request #3 failed\nworker 0: started\n",
        "it has no backtrace",
    );
    refused(b"\x7fELF\x02\x01", "core file");
    refused(b"\x1f\x8b\x08", "compressed");
    refused(
        "TASK 1:\n".repeat(50_001).as_bytes(),
        "more than 50000 stacks",
    );

    let huge = std::fs::File::create(scratch.0.join("huge.txt")).unwrap();
    huge.set_len((64 << 20) + 1).unwrap();
    scratch
        .run(&["hang", "huge.txt"])
        .assert_exit(2, "larger than 64 MiB");
    scratch
        .run(&["hang", "absent.txt"])
        .assert_exit(101, "failed to read absent.txt");
}

#[test]
fn a_dash_reads_stdin() {
    let scratch = package("stdin");
    let mut child = Command::new(env!("CARGO_BIN_EXE_cargo-interlock"))
        .args(["hang", "-", "--quiet"])
        .current_dir(&scratch.0)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let text = dump("sweep-debug-gdb");
    child
        .stdin
        .take()
        .unwrap()
        .write_all(text.as_bytes())
        .unwrap();
    let output = child.wait_with_output().unwrap();
    assert!(output.stdout.starts_with(b"deadlock: thread 1"));
}

#[test]
fn call_trees_of_macos_are_stacks_and_a_lone_waiter_has_suspects() {
    let sample = "Call graph:
    50 Thread_41: teller
    + 50 thread_start  (in libsystem_pthread.dylib) + 8  [0x18]
    +   50 hung::bank::Bank::count::h0123456789abcdef  (in hung) + 52  [0x10]  bank.rs:41
    +     49 std::sys::sync::mutex::pthread::Mutex::lock::h0123456789abcdef  (in hung) + 4  [0x11]
    +     ! 49 __psynch_mutexwait  (in libsystem_kernel.dylib) + 8  [0x19]
    +     1 write  (in libsystem_kernel.dylib) + 8  [0x20]

Total number in stack:
        50 hung::bank::Bank::audit::h0123456789abcdef  (in hung) + 0  [0x12]  bank.rs:31
";
    let spindump = r#"  Thread 0x29    Thread name "teller"    50 samples (1-50)    priority 31
  50  thread_start + 8 (libsystem_pthread.dylib + 80) [0x18] 1-50
    50  hung::bank::Bank::count::h0123456789abcdef + 52 (bank.rs:41,23 in hung + 9) [0x10] 1-50
      50  std::sys::sync::mutex::pthread::Mutex::lock::h0123456789abcdef + 4 (hung + 7) [0x11] 1-50
        50  __psynch_mutexwait + 8 (libsystem_kernel.dylib + 17) [0x19] 1-50
         *50  ??? (kernel + 70) [0xff] 1-50
"#;
    let scratch = package("call-trees");
    for text in [sample, spindump] {
        let run = Explained::of(&scratch, text).run;
        run.assert_exit(1, "thread 41 \"teller\"")
            .assert_exit(1, "waits for `Bank::accounts`")
            .assert_exit(1, "suspect: lock-order-inversion");
    }
}

#[test]
fn a_recursive_read_waits_for_its_own_write_guard() {
    let scratch = package("own-write-guard");
    let source = "static TABLE: parking_lot::RwLock<u8> = parking_lot::RwLock::new(0);
fn main() {
    let _write = TABLE.write();
    let _read = TABLE.read_recursive();
}";
    let stack = "#0  syscall ()
#1  0x0000000000000001 in parking_lot::raw_rwlock::RawRwLock::lock_shared_slow ()
#2  0x0000000000000002 in hung::main () at src/main.rs:4
";
    scratch.write("src/main.rs", source);
    assert_eq!(Explained::of(&scratch, stack).json["verdict"], "deadlock");
}
