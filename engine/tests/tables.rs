//! Checks the tables in `engine/tests/tables/` against the source, and checks that every cited id
//! has a row.
//!
//! Each table is tab-separated, with a header line. `INTERLOCK_BLESS=1` rewrites the generated
//! columns. `catalogue.rs` does the same for `scenarios.tsv`.
//!
//! Tests compare the tables in `engine/tests/tables/` with the source. Edit descriptions by hand,
//! and regenerate the other columns as follows. If a scenario's tests have changed, its `verdict`
//! column is refilled from a test log.
//!
//! ```text
//! cargo test -p interlock-engine --no-fail-fast >run.log 2>&1
//! INTERLOCK_BLESS=1 INTERLOCK_RUN=$PWD/run.log \
//!     cargo test -p interlock-engine --test tables --test catalogue
//! ```
#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use interlock_engine::core::assignment::{Placement, RaftGroup, plan};
use interlock_engine::core::names::{GroupName, ServerId};
use interlock_engine::mutation::Mutation;

/// The environment variable that makes the tests rewrite the tables.
const BLESS: &str = "INTERLOCK_BLESS";
/// The directory of the tables, relative to the workspace root.
const TABLES: &str = "engine/tests/tables";
/// The tables of rules that the engine's source must cite. The last column lists the citing files.
const RULES: [&str; 3] = ["orderings.tsv", "gaps.tsv", "write-errors.tsv"];
/// The files whose own tests use invented ids.
const WITH_INVENTED_IDS: &[&str] = &[
    "engine/src/mutation/catalogue.rs",
    "engine/tests/catalogue.rs",
    "engine/tests/scenarios/harness.rs",
    "engine/tests/tables.rs",
];
/// The text of a cell whose list is empty.
const NONE: &str = "-";

/// File contents, keyed by the path relative to the workspace root.
type Files = BTreeMap<String, String>;
/// The cells of one line of a table.
type Row = Vec<String>;

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .parent()
        .unwrap()
        .to_owned()
}

/// Reads all files with the given extension in `directory` and its subdirectories.
fn read_files(directory: &str, extension: &str) -> Files {
    let mut files = Files::new();
    let mut directories = vec![root().join(directory)];

    while let Some(next) = directories.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|found| found == extension) {
                let name = path.strip_prefix(root()).unwrap().to_string_lossy();
                files.insert(name.into_owned(), std::fs::read_to_string(&path).unwrap());
            }
        }
    }
    files
}

/// Reads the engine's source and tests, except the files that use invented ids.
fn code() -> Files {
    let mut files = read_files("engine/src", "rs");
    files.extend(read_files("engine/tests", "rs"));
    files.retain(|name, _| !WITH_INVENTED_IDS.contains(&name.as_str()));
    files
}

/// Reads the pages of the manual and the tables.
fn documents() -> Files {
    let mut files = read_files("engine/docs", "md");
    files.extend(read_files(TABLES, "tsv"));
    files
}

/// Returns a cell that lists the files whose text satisfies `matches`.
fn files_cell(files: &Files, matches: impl Fn(&str) -> bool) -> String {
    let names: Vec<&str> = files
        .iter()
        .filter(|(_, text)| matches(text))
        .map(|(name, _)| name.as_str())
        .collect();

    if names.is_empty() {
        NONE.to_owned()
    } else {
        names.join(", ")
    }
}

/// Splits a table into rows, without the header.
fn parse_rows(text: &str) -> Vec<Row> {
    let cells = |line: &str| line.split('\t').map(str::to_owned).collect();
    text.lines().skip(1).map(cells).collect()
}

fn read_table(table: &str) -> String {
    std::fs::read_to_string(root().join(TABLES).join(table)).unwrap()
}

/// Asserts that `table` has exactly these rows. With [`BLESS`] set, writes the rows instead.
fn check_table(table: &str, rows: &[Row]) {
    let written = read_table(table);
    let header = written.lines().next().unwrap();

    let mut current = format!("{header}\n");
    for row in rows {
        assert_eq!(row.len(), header.split('\t').count(), "{table}: {row:?}");
        current += &(row.join("\t") + "\n");
    }

    if std::env::var_os(BLESS).is_some() {
        // Other tests read the table concurrently, so leave an unchanged file alone.
        if current != written {
            std::fs::write(root().join(TABLES).join(table), current).unwrap();
        }
        return;
    }

    let hint = format!(
        "{table} is stale: run `{BLESS}=1 cargo test -p interlock-engine --test tables` and \
         review the diff"
    );
    let mut lines = written.lines().zip(current.lines());
    assert_eq!(lines.find(|(old, new)| old != new), None, "{hint}");
    assert_eq!(written.lines().count(), current.lines().count(), "{hint}");
}

/// Checks a table whose last column is generated by `last_cell` from the rest of the row.
fn check_last_column(table: &str, last_cell: impl Fn(&Row) -> String) {
    let mut rows = parse_rows(&read_table(table));
    for row in &mut rows {
        *row.last_mut().unwrap() = last_cell(row);
    }
    check_table(table, &rows);
}

/// Returns `true` if `text` contains `id` as a whole word.
fn cites(text: &str, id: &str) -> bool {
    let is_part = |c: Option<char>| c.is_some_and(|c| c.is_alphanumeric() || c == '-');
    text.match_indices(id).any(|(at, _)| {
        !is_part(text[..at].chars().next_back()) && !is_part(text[at + id.len()..].chars().next())
    })
}

/// Returns `true` if `word` is an id such as `S-45b`, `O-14`, `G-2`, `M-101`, `I-S21` or `W7`.
fn is_id(word: &str) -> bool {
    let prefixes = ["I-S", "I-L", "S-", "O-", "G-", "M-", "W"];
    let Some(number) = prefixes.iter().find_map(|prefix| word.strip_prefix(prefix)) else {
        return false;
    };

    // A scenario id has at least two digits and may end in one letter.
    let digits = number.trim_end_matches(|c: char| c.is_ascii_lowercase());
    let is_scenario = word.starts_with("S-");
    let is_number =
        digits.len() > usize::from(is_scenario) && digits.chars().all(|c| c.is_ascii_digit());
    is_number && number.len() - digits.len() <= usize::from(is_scenario)
}

fn ids_in(text: &str) -> BTreeSet<&str> {
    let words = text.split(|c: char| !(c.is_alphanumeric() || c == '-'));
    words.filter(|word| is_id(word)).collect()
}

/// Returns the words of `text` that are paths relative to the workspace root.
fn paths_in(text: &str) -> Vec<&str> {
    let prefixes = ["engine/", "tests/", "sync/"];
    text.split(|c: char| c.is_whitespace() || "`,;".contains(c))
        .filter(|word| prefixes.iter().any(|prefix| word.starts_with(prefix)))
        .collect()
}

#[test]
fn each_rule_is_cited_by_the_listed_files() {
    let sources = read_files("engine/src", "rs");
    for table in RULES {
        check_last_column(table, |row| {
            let files = files_cell(&sources, |text| cites(text, &row[0]));
            assert_ne!(files, NONE, "no source file cites {}", row[0]);
            files
        });
    }
}

#[test]
fn each_invariant_lists_the_files_that_cite_it() {
    let code = code();
    check_last_column("invariants.tsv", |row| {
        files_cell(&code, |text| cites(text, &row[0]))
    });
}

#[test]
fn each_mutation_has_its_switch_in_the_listed_files() {
    let sources = read_files("engine/src", "rs");
    let row = |mutation: &Mutation| {
        let switch = format!("mutant!({mutation:?})");
        let files = files_cell(&sources, |text| text.contains(&switch));
        assert_ne!(files, NONE, "no source file has {switch}");
        vec![mutation.id().to_owned(), files]
    };

    let rows: Vec<Row> = Mutation::ALL.iter().map(row).collect();
    check_table("mutations.tsv", &rows);
}

#[test]
fn each_failpoint_is_listed_with_its_tests() {
    let mut sources = read_files("engine/src", "rs");
    let tests = read_files("engine/tests", "rs");
    // The failpoint in this file is only an example in a comment.
    sources.remove("engine/src/failpoint.rs");

    let mut names = BTreeSet::new();
    for text in sources.values() {
        for call in ["failpoint!(\"", "reach!(self, \""] {
            let arguments = text.split(call).skip(1);
            names.extend(arguments.filter_map(|rest| rest.split('"').next()));
        }
    }

    let row = |name: &str| {
        let quoted = format!("\"{name}\"");
        let cell = |files| files_cell(files, |text| text.contains(&quoted));
        vec![name.to_owned(), cell(&sources), cell(&tests)]
    };
    let rows: Vec<Row> = names.into_iter().map(row).collect();
    check_table("failpoints.tsv", &rows);
}

#[test]
fn each_assignment_change_has_the_listed_plan() {
    let group = |name: &str, peers: &[u64]| {
        let peers = peers.iter().copied().map(ServerId).collect();
        RaftGroup::fresh(GroupName::new(name), peers)
    };
    let (one, three) = (group("a", &[1]), group("a", &[1, 2, 3]));
    let (next_one, next_three) = (group("b", &[1]), group("b", &[1, 2, 3]));
    let elsewhere = group("a", &[2, 3, 4]);
    let founded = RaftGroup {
        founders: vec![ServerId(1)],
        ..three.clone()
    };

    // Each change has the old and the new placement, and is planned for server 1.
    let at = |group, created_ns| Some(Placement { group, created_ns });
    let changes = [
        ("created with one replica", None, at(&one, 1)),
        ("created with three replicas", None, at(&three, 1)),
        ("created with this server as founder", None, at(&founded, 1)),
        ("created on other servers", None, at(&elsewhere, 1)),
        ("configuration changed", at(&three, 1), at(&three, 1)),
        ("remapped", at(&three, 1), at(&next_three, 1)),
        ("one replica to three", at(&one, 1), at(&next_three, 1)),
        ("three replicas to one", at(&three, 1), at(&next_one, 1)),
        ("this server removed", at(&three, 1), at(&elsewhere, 1)),
        ("deleted", at(&three, 1), None),
        ("deleted and recreated", at(&three, 1), at(&next_one, 2)),
    ];

    let rows = changes.map(|(change, old, new)| {
        let exists = old.is_some();
        let steps = plan(ServerId(1), old, new, exists);
        vec![change.to_owned(), format!("{steps:?}")]
    });
    check_table("plans.tsv", &rows);
}

#[test]
fn each_cited_id_has_a_row() {
    let tables = read_files(TABLES, "tsv");
    let rows = tables.values().flat_map(|text| parse_rows(text));
    let mut defined: BTreeSet<String> = rows.map(|row| row[0].clone()).collect();
    // `S-00` marks the scenarios that have no id.
    defined.insert("S-00".to_owned());

    let mut dangling = Vec::new();
    for (name, text) in code().iter().chain(&documents()) {
        let undefined = ids_in(text).into_iter().filter(|id| !defined.contains(*id));
        dangling.extend(undefined.map(|id| format!("{name}: {id}")));
    }
    assert_eq!(dangling, Vec::<String>::new());
}

#[test]
fn each_path_in_a_page_or_table_exists() {
    for (name, text) in documents() {
        let mut missing = paths_in(&text);
        missing.retain(|path| !root().join(path).exists());
        assert_eq!(missing, Vec::<&str>::new(), "{name}");
    }
}

#[test]
fn only_whole_ids_are_recognised() {
    let text = "S-45b and O-14, not O-1; (I-S21) `M-101` W2 S- 7 GS-1 S-12abc W12b M61 Worker S-1";
    let expected = ["I-S21", "M-101", "O-1", "O-14", "S-45b", "W2"];
    assert_eq!(ids_in(text), expected.into());

    assert!(cites("kept (O-1)", "O-1"));
    assert!(!cites("kept (O-14)", "O-1"));
    assert!(!cites("I-S1", "S1"));
}

#[test]
fn paths_are_recognised_in_pages_and_tables() {
    let text = "See `engine/a.rs`, not [b](../engine/b.md).\nW1\tS-01; tests/c.rs, sync/d.rs\n";
    assert_eq!(paths_in(text), ["engine/a.rs", "tests/c.rs", "sync/d.rs"]);
}
