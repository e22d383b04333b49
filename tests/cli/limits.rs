//! Tests that inputs past a limit end with a named gap, and that the rest is still analysed.

use crate::harness::{Run, Scratch, findings};

const BUG: &str = "pub static M: std::sync::Mutex<u32> = std::sync::Mutex::new(0); \
                   pub fn bad() { let g = M.lock(); let h = M.lock(); }";

fn check(scratch: &Scratch, format: &str) -> Run {
    scratch.run(&["check", "--no-cache", "--message-format", format])
}

/// Returns the line and reason of each gap.
fn gaps(run: &Run) -> Vec<String> {
    let lines = run.out.lines();
    let gaps = lines.filter_map(|line| line.strip_prefix("  not read: src/"));
    gaps.map(str::to_owned).collect()
}

/// Returns a function for each pair that acquires the two locks in order.
fn lock_orders(n_locks: usize, pairs: impl Iterator<Item = (usize, usize)>) -> String {
    let locks = (0..n_locks).map(|at| format!("pub static M{at}: Mutex<u8> = Mutex::new(0);\n"));
    let orders = pairs.map(|(a, b)| {
        format!("pub fn f{a}_{b}() {{ let a = M{a}.lock(); let b = M{b}.lock(); }}\n")
    });
    "use std::sync::Mutex;\n".to_owned() + &locks.chain(orders).collect::<String>()
}

#[test]
fn files_that_each_name_the_next_twice_end_in_a_gap() {
    for (n_files, n_gaps) in [(8, 0), (30, 22)] {
        let scratch = Scratch::new("doubling-modules");
        let twice = |next| {
            format!("#[path = \"m{next}.rs\"] pub mod a;\n#[path = \"m{next}.rs\"] pub mod b;\n")
        };
        scratch.package(&twice(1));
        for at in 1..n_files {
            scratch.write(&format!("src/m{at}.rs"), twice(at + 1));
        }
        scratch.write(&format!("src/m{n_files}.rs"), BUG);

        let run = check(&scratch, "full");
        run.assert_exit(1, "reentrant-lock");
        let gaps = gaps(&run);
        let reason = ":2: more than 256 modules are read from one file";
        assert_eq!(gaps.len(), n_gaps);
        assert!(gaps.iter().all(|gap| gap.ends_with(reason)), "{gaps:?}");
    }
}

#[test]
fn code_past_a_nesting_limit_costs_only_its_statement() {
    let long = Some("more than 2048 operators in one expression");
    let cases = [
        (format!("let y = {}1;", "x +\n".repeat(1_100)), None),
        (format!("let y = {}1;", "x +\n".repeat(3_000)), long),
        ("if x == 1 {} else ".repeat(3_000) + "{}", long),
        (
            format!(
                "match x {{ {}0 => {{}} _ => {{}} }}",
                "'ä' | ".repeat(3_000)
            ),
            long,
        ),
        (format!("println!(\"\", {}1);", "x + ".repeat(3_000)), long),
        (
            format!("let y = {}x;", "!".repeat(300)),
            Some("more than 256 operators in a row"),
        ),
        (
            format!("{}x{};", "(".repeat(600), ")".repeat(600)),
            Some("brackets nested deeper than 512"),
        ),
    ];
    for (statement, reason) in cases {
        let scratch = Scratch::new("deep-statement");
        let text = BUG.replace("bad() {", &format!("bad(x: u32) {{\n{statement}\n"));
        scratch.package(&text);

        let run = check(&scratch, "human");
        run.assert_exit(
            1,
            &format!(
                "deny[reentrant-lock] src/lib.rs:{}:30",
                text.lines().count()
            ),
        );
        let expected = reason.map(|reason| format!("lib.rs:2: {reason}"));
        assert_eq!(gaps(&run), Vec::from_iter(expected));
    }
}

#[test]
fn a_guard_that_removed_code_may_release_causes_no_finding() {
    let scratch = Scratch::new("deep-release");
    let terms = "1 + ".repeat(1_500);
    scratch.package(&BUG.replace(
        "let h",
        &format!("let y = {terms}take(g) + {terms}1; let h"),
    ));
    check(&scratch, "human").assert_exit(0, "more than 2048 operators");
}

#[test]
fn a_very_long_line_is_clipped_in_every_format() {
    let scratch = Scratch::new("long-line");
    scratch.package(&format!("/* {} */ {BUG}", "x".repeat(66_000)));
    for format in [
        "human",
        "full",
        "short",
        "steps",
        "json",
        "rustc-json",
        "sarif",
        "github",
        "gitlab",
        "junit",
        "markdown",
    ] {
        let run = check(&scratch, format);
        run.assert_exit(1, "reentrant-lock");
        assert!(!run.out.contains("xxxx"), "{format}");
    }
    check(&scratch, "human").assert_exit(
        1,
        ": 2. locked again here: it waits for itself\n      .. lock(); }\n",
    );

    scratch.package(&format!("/* xxxx */ {BUG}"));
    check(&scratch, "human").assert_exit(1, "1 │ /* xxxx */");
}

#[test]
fn a_very_long_cycle_is_one_short_assumed_finding() {
    for (n_locks, certainty, rest) in [(33, "derived", "25 more"), (34, "assumed", "26 more")] {
        let scratch = Scratch::new("long-cycle");
        scratch.package(&lock_orders(
            n_locks,
            (0..n_locks).map(|at| (at, (at + 1) % n_locks)),
        ));

        let found = findings(&check(&scratch, "json"));
        assert_eq!(found.len(), 1);
        assert_eq!(found[0]["level"], "warn");
        assert_eq!(found[0]["certainty"], certainty);
        assert!(found[0]["message"].as_str().unwrap().contains(rest));
    }
}

#[test]
fn a_tangle_of_cycles_is_cut_off_and_hides_no_other_cycle() {
    for (n_locks, is_cut_off) in [(5, false), (70, true)] {
        let scratch = Scratch::new("many-cycles");
        let all = (0..n_locks).flat_map(|a| [1, 2].map(|step| (a, (a + step) % n_locks)));
        let apart = [(90, 91), (91, 92), (92, 90)];
        scratch.package(&lock_orders(93, all.chain(apart)));

        let run = check(&scratch, "json");
        run.assert_exit(
            1,
            "`sample::M90`, `sample::M91`, `sample::M92` are acquired",
        );
        let note = "add up to more than 2048 locks";
        assert_eq!(run.out.matches(note).count(), usize::from(is_cut_off));
        assert_eq!(
            run.out.lines().last().unwrap().contains("examined"),
            is_cut_off
        );
    }
}

#[test]
fn a_function_that_locks_many_elements_lists_some_of_the_places() {
    for (n_guards, n_listed) in [(10, 10), (150, 145)] {
        let scratch = Scratch::new("many-guards");
        let guards = "let g = all[at()].lock();\n".repeat(n_guards);
        scratch.package(&format!(
            "pub fn f(all: &Vec<std::sync::Mutex<u8>>) {{\n{guards}}}"
        ));

        let found = findings(&check(&scratch, "json"));
        assert_eq!(found.len(), 1);
        assert_eq!(found[0]["steps"].as_array().unwrap().len(), n_listed);
    }
}
