//! Tests of the reader of dumps, and of the symbols and columns in them.

use interlock_lints::Dump;
use interlock_lints::internal::{Symbol, has_macro, may_call_at, named_frames};
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;
use rand::{Rng, SeedableRng};

/// The functions of generated stacks, each with the name that it must be read as.
const SYMBOLS: [(&str, &str); 5] = [
    ("app::Bank<fn() -> u8>::audit", "audit"),
    (
        "<app::Bank as core::ops::Drop>::drop::h33c4ca58346cc935",
        "drop",
    ),
    ("app::{impl#3}::run::{closure#0}<(u8, u8)>", "run"),
    ("lock<alloc::vec::Vec<u8>>", "lock"),
    ("_ZN3app4Bank6record17h33c4ca58346cc935E", "record"),
];

const PREFIXES: [&str; 5] = [
    "",
    "Dec 26 11:52:46 node app[4711]: ",
    "2026-12-26T11:52:46.208117866Z ",
    "node-1  | ",
    "> ",
];

/// The names and lines of the frames of each thread.
type Threads = Vec<Vec<(String, u32)>>;

fn n_rounds() -> u64 {
    match std::env::var("INTERLOCK_SCALE").as_deref() {
        Ok("full") => 20_000,
        _ => 300,
    }
}

/// Returns a dump in a random format and dress, and the frames that it has.
fn generated(random: &mut SmallRng) -> (String, Threads) {
    let (format, mut lines, mut threads) = (random.gen_range(0..4), Vec::new(), Threads::new());
    for id in (1..=random.gen_range(1..4)).rev() {
        lines.push(match format {
            0 | 1 => format!("Thread {id} (Thread 0x7f (LWP 9) \"worker\"):"),
            2 => format!("  thread #{id}, name = 'worker'"),
            _ => format!("Thread Id {id}"),
        });
        let mut frames = Vec::new();
        for n in 0..random.gen_range(2..14) {
            let (symbol, name) = SYMBOLS[random.gen_range(0..SYMBOLS.len())];
            let line = random.gen_range(1..2_000);
            let at = format!("at /my dir/src/a.rs:{line}");
            lines.push(match format {
                0 => format!("#{n:<2} 0x55 in {symbol} (s=\"x at b.rs:1\") {at}\n        n = 3"),
                1 => format!("#{n:<2} {symbol} (\n    a=1,\n    b=...)\n    {at}"),
                2 => format!("    frame #{n}: 0x55 app`outer [inlined] {symbol}(a=1) {at}:7 [opt]"),
                _ if n % 3 == 2 => format!("          {symbol}\n              {at}:7"),
                _ => format!("{:4}:  0x55 - {symbol}\n              {at}:7", n - n / 3),
            });
            frames.push((name.to_owned(), line));
        }
        threads.push(frames);
    }

    let prefix = PREFIXES.choose(random).unwrap();
    let colour = ["", "\x1b[1;32m"].choose(random).unwrap();
    let end = ["\n", "\r\n", "\r"].choose(random).unwrap();
    let lines = lines.iter().flat_map(|text| text.lines());
    let text = lines.map(|line| format!("{colour}{prefix}{line}{colour}{end}"));
    (text.collect(), threads)
}

fn read(text: &str) -> Threads {
    named_frames(&Dump::parse(text).unwrap())
}

#[test]
fn every_frame_is_read_in_every_format_and_dress() {
    for seed in 0..n_rounds() {
        let (text, threads) = generated(&mut SmallRng::seed_from_u64(seed));
        assert_eq!(read(&text), threads, "seed {seed}:\n{text}");
    }
}

#[test]
fn no_damage_makes_the_reader_panic() {
    let pieces = [
        "<",
        ">",
        "(",
        "::",
        "#0  ",
        "\n",
        "╼",
        "└╼ ",
        "\x1b[",
        "é",
        "$LT$",
        "0: ",
        " at ",
        "TASK 1:\n",
        "99999999999999999999",
        "thread_waiting_for_locks",
        "--More--",
        "`",
        "{",
        "Thread Id ",
    ];
    for seed in 0..n_rounds() {
        let random = &mut SmallRng::seed_from_u64(seed);
        let mut text = generated(random).0;
        for _ in 0..random.gen_range(1..40) {
            let start = text.floor_char_boundary(random.gen_range(0..=text.len()));
            let end = text.floor_char_boundary(start + random.gen_range(0..9));
            text.replace_range(start..end, pieces.choose(random).unwrap());
        }
        assert_eq!(Dump::parse(&text), Dump::parse(&text), "seed {seed}");
    }
}

#[test]
fn each_branch_of_a_task_is_a_stack() {
    let tree = "TASK 7:\n╼ a::root at a.rs:1:1\n  ├╼ a::left at a.rs:2:1\n  │  └╼ a::leaf at a.rs:3:1\n  \
                └╼ a::right at a.rs:4:1\n";
    let lines = |frames: Vec<(String, u32)>| frames.into_iter().map(|(_, line)| line).collect();
    let branches: Vec<Vec<u32>> = read(tree).into_iter().map(lines).collect();
    assert_eq!(branches, [vec![3, 2, 1], vec![4, 1]]);

    let roots = read("TASK 7:\n╼ a::one at a.rs:1:1╼ a::two at a.rs:2:1\n");
    assert_eq!(
        roots.into_iter().map(lines).collect::<Vec<Vec<u32>>>(),
        [[1], [2]]
    );
}

#[track_caller]
fn check(text: &str, expected: &str) {
    let symbol = Symbol::parse(text);
    let closure = if symbol.is_closure { " closure" } else { "" };
    assert_eq!(symbol.segments.join(" ") + closure, expected);
}

#[test]
fn every_spelling_gives_the_same_segments() {
    for text in [
        "app::Bank::audit (self=0x10) at src/bank.rs:3",
        "app::Bank<fn() -> u8>::audit<(u8, u8)> ()",
        "app::Bank$LT$T$GT$::audit::h33c4ca58346cc935(self=0x10) + 12",
        "<app[e28293b1aa0f68bd]::Bank>::audit::<u8>",
        "<&mut app::Bank<T> as other::Audit<u8>>::audit",
        "_$LT$app..Bank$u20$as$u20$other..Audit$GT$::audit::h33c4ca58346cc935",
        "_ZN3app4Bank5audit17h33c4ca58346cc935E.llvm.123",
        "_RNvMCs1234_3appNtB2_4Bank5audit",
    ] {
        check(text, "app Bank audit");
    }
}

#[test]
fn a_closure_is_named_after_its_function() {
    check(
        "app::run::{{closure}}::h96476d94563905b1",
        "app run closure",
    );
    check("app::run::_$u7b$$u7b$closure$u7d$$u7d$", "app run closure");
    check("app::{impl#3}::run::{async_fn#0}<u8> ()", "app run closure");
    check("app::run::{closure#0}::nested ()", "app run nested");
    check("{closure#0}<app::run::{closure_env#0}> ()", " closure");
}

#[test]
fn a_stripped_function_has_no_name() {
    for text in ["?? ()", "<unknown>", "___lldb_unnamed_symbol86 + 33", ""] {
        assert!(Symbol::parse(text).is_missing(), "{text}");
    }
}

#[test]
fn a_call_is_at_a_method_an_expression_or_the_end_of_a_scope() {
    let columns = |text: &str, callee| -> Vec<u32> {
        (1..20)
            .filter(|at| may_call_at(text, *at, callee))
            .collect()
    };
    assert_eq!(columns(" ab.cd.ef()", "ef"), [2, 4, 7, 8, 10, 11]);
    assert_eq!(columns("|| abc", "drop_in_place"), [1, 2, 4, 6]);
    assert!(may_call_at("a.r#try()", 3, "try"));
}

#[test]
fn a_negation_is_no_macro() {
    assert!(has_macro("select! {") && has_macro("#[instrument]"));
    assert!(!has_macro("if !(a!= b) {"));
}
