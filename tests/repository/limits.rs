//! Checks that the values in `docs/limits.md` are those of the constants in the code.

use std::path::Path;

/// The file and constant of each row, in the order of the table. `-` marks a computed constant.
const CONSTANTS: &str = "\
source-model/src/lower/nesting.rs MAX_RUN
source-model/src/lower/nesting.rs MAX_PREFIXES
source-model/src/lower/nesting.rs MAX_DEPTH
source-model/src/lower/nesting.rs MAX_ELEMENTS
source-model/src/lower/recovery.rs MAX_REMOVALS
source-model/src/sources/repeats.rs MAX_REPEATS
source-model/src/lower/expand/mod.rs MAX_DEPTH
source-model/src/lower/expand/mod.rs MAX_TOKENS
source-model/src/span.rs MAX_ORIGIN
-
source-model/src/infer.rs MAX_DEPTH
source-model/src/flow/targets.rs MAX_TARGETS
source-model/src/flow/owned.rs MAX_OWNED
source-model/src/summaries.rs MAX_EFFECTS
source-model/src/summaries.rs MAX_ROUNDS
source-model/src/substitution.rs MAX_PROJECTIONS
source-model/src/flow/callbacks.rs MAX_CHAIN
lockgraph/src/build.rs MAX_CALLS
source-model/src/flow/orders.rs MAX_CHAIN
lints/src/holders.rs MAX_LEVELS
lints/src/holders.rs MAX_CALL_PATHS
lockgraph/src/witnesses.rs MAX_WITNESSES
lints/src/deadlock_cycles.rs MAX_TRIES
lints/src/deadlock_cycles.rs MAX_NEIGHBOURS
lints/src/deadlock_cycles.rs MAX_LINKS
lints/src/context.rs MAX_ELEMENT_PAIRS
lints/src/routes.rs MAX_CALLS
lints/src/routes.rs MAX_EVENTS
lints/src/wait_graph.rs MAX_WAITS
lints/src/wait_graph.rs MAX_LENGTH
lints/src/rules/reentrant_init.rs MAX_BODIES
source-model/src/typed/origins.rs MAX_SLOTS
lints/src/witness.rs MAX_STATES
lints/src/witness.rs MAX_TASKS
lints/src/limits.rs MAX_FUNCTIONS
reports/src/explanation.rs N_STEPS_MAX
reports/src/place.rs N_COLUMNS_MAX
reports/src/sarif.rs N_RESULTS_MAX
";

fn read(path: &str) -> String {
    std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join(path)).unwrap()
}

/// Returns the value of a constant that is written as a number or as `1 << n`.
fn value(path: &str, name: &str) -> u64 {
    let text = read(path);
    let (_, rest) = text.split_once(&format!("const {name}:")).unwrap();
    let written = rest
        .split(['=', ';'])
        .nth(1)
        .unwrap()
        .replace(['_', ' '], "");
    match written.strip_prefix("1<<") {
        Some(bits) => 1 << bits.parse::<u32>().unwrap(),
        None => written.parse().unwrap(),
    }
}

#[test]
fn the_table_of_limits_matches_the_code() {
    let page = read("docs/limits.md");
    let rows: Vec<&str> = page
        .lines()
        .filter(|line| line.starts_with('|'))
        .skip(2)
        .collect();
    assert_eq!(rows.len(), CONSTANTS.lines().count());

    for (row, constant) in rows.iter().zip(CONSTANTS.lines()) {
        if let Some((path, name)) = constant.split_once(' ') {
            let stated = row.split('|').nth(2).unwrap().replace([',', ' '], "");
            assert_eq!(stated, value(path, name).to_string(), "{row}");
        }
    }
}
