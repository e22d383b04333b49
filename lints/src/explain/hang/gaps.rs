//! Lists the things that a dump lacks, each with its remedy.
//!
//! Each lack is a `note` with a remedy, and a `kind` in the JSON.
//!
//! | kind | the dump | what is still concluded |
//! | --- | --- | --- |
//! | `no-symbols` | is of a stripped program | suspects |
//! | `no-lines` | has names only | probable locks, from the functions and what they may inline |
//! | `inlined` | has a wait for a lock without a frame of the workspace | a probable lock, if one fits best |
//! | `other-build` | has lines or columns that do not fit the source | probable locks, from the names |
//! | `unknown-functions` | has functions that were not analysed | the other frames |
//! | `other-program` | has no frame of this workspace | the kinds of waits |
//! | `unknown-lock` | waits at a line whose lock the analysis does not know | the line |
//! | `cut-off`, `one-thread` | lacks frames or threads | locks, but not all holders |
//! | `no-tasks`, `no-stacks` | lacks the suspended tasks, or is deloxide's report alone | awaits under the guard; suspects |
//! | `no-cycle`, `several-dumps` | may show a long wait; is one of several | everything else |

use interlock_source::Workspace;

use super::blocking::HangState;
use super::diagnosis::{DumpGap, Hang, HangParty};
use super::dump::{Dump, DumpFormat, Stack};
use super::placing::Position;
use super::stack_groups::{Mismatches, StackGroup};

/// The most examples that a message names.
const N_EXAMPLES: usize = 3;

const KEEP_LINES: &str =
    "build with `debug = \"line-tables-only\"` and `strip = false` in `[profile.release]`";
const ALL_THREADS: &str =
    "write all stacks to a file: gdb -p PID -batch -ex 'thread apply all bt' > dump.txt";

fn gap(kind: &'static str, message: impl Into<String>, help: &'static str) -> DumpGap {
    DumpGap {
        kind,
        message: message.into(),
        help,
    }
}

/// Returns `true` if gdb's countdown of threads stops before the first.
fn lacks_threads(dump: &Dump) -> bool {
    let threads = dump
        .stacks
        .iter()
        .filter(|stack| stack.format == DumpFormat::Gdb);
    let ids: Vec<u64> = threads.filter_map(|stack| stack.id.parse().ok()).collect();
    ids.len() > 1 && ids.is_sorted_by(|a, b| a > b) && !ids.contains(&1)
}

/// Returns `true` if stacks or frames are missing.
pub(super) fn is_cut(dump: &Dump, groups: &[StackGroup<'_, '_>]) -> bool {
    let mut frames = groups.iter().flat_map(|group| &group.frames);
    lacks_threads(dump)
        || dump.stacks.iter().any(|stack| stack.is_cut)
        || frames.any(|frame| frame.own.position == Position::Cut)
}

/// Returns the gaps in the text of the dump.
pub(super) fn of_text(groups: &[StackGroup<'_, '_>], dump: &Dump, hang: &Hang) -> Vec<DumpGap> {
    let mut gaps = Vec::new();
    let cut: Vec<&Stack> = dump.stacks.iter().filter(|stack| stack.is_cut).collect();
    if is_cut(dump, groups) {
        let message = match cut.len() {
            0 if lacks_threads(dump) => "the dump is cut off: it ends before thread 1".to_owned(),
            0 => "the dump is cut off in the middle of a line number".to_owned(),
            1 => "the dump is cut off: 1 stack lacks frames".to_owned(),
            n_cut => format!("the dump is cut off: {n_cut} stacks lack frames"),
        };
        let help = match cut.iter().any(|stack| stack.is_task()) {
            true => "print the traces of all tasks, and pass the whole output",
            false => ALL_THREADS,
        };
        gaps.push(gap("cut-off", message, help));
    } else if matches!(&dump.stacks[..], [only] if !only.is_task()) && hang.cycles.is_empty() {
        let message = "the dump has only one thread; if the process has more, they are missing";
        gaps.push(gap("one-thread", message, ALL_THREADS));
    }
    if dump.n_others > 0 {
        gaps.push(gap(
            "several-dumps",
            format!("the text has {} dumps; the last whole one is explained, and a lock is only certain if its thread has not moved since the one before", dump.n_others + 1),
            "to explain another, save it in a file of its own",
        ));
    }
    if dump.stacks.is_empty() {
        gaps.push(gap(
            "no-stacks",
            "deloxide's report has numbers of threads and locks, but no source locations",
            ALL_THREADS,
        ));
    }
    gaps
}

/// Returns the gaps that come from the settings of the build.
pub(super) fn of_build(groups: &[StackGroup<'_, '_>], dump: &Dump) -> Vec<DumpGap> {
    let mut gaps = Vec::new();
    let own = || groups.iter().flat_map(|group| &group.frames);
    let frames = || dump.stacks.iter().flat_map(|stack| &stack.frames);
    let is_rust = frames().any(|frame| frame.krate().is_some() || frame.symbol.is_closure);
    let is_nameless = frames().any(|frame| frame.symbol.is_missing()) || frames().next().is_none();
    let has_lines = frames().any(|frame| {
        let location = frame.location.as_ref();
        location.is_some_and(|location| location.file.ends_with(".rs"))
    });

    // The frames that a cut has left say nothing about those that it has taken.
    let is_cut = is_cut(dump, groups);
    if dump.stacks.is_empty() || (is_cut && frames().next().is_none()) {
        return gaps;
    }
    if own().next().is_none() && !is_rust && is_nameless {
        let message = "the dump has no symbols: the program is stripped, or the debugger did not find its file";
        return vec![gap("no-symbols", message, KEEP_LINES)];
    }
    if own().any(|frame| frame.own.position == Position::Missing)
        || (!has_lines && (is_rust || !is_cut))
    {
        let message = "the frames have no lines, and inlined functions have no frames: locks are inferred from the names of functions";
        gaps.push(gap("no-lines", message, KEEP_LINES));
    }
    let is_rootless = |group: &&StackGroup<'_, '_>| {
        group.blocking.state == HangState::Lock
            && group.blocking.inside.is_none()
            && group.frames.is_empty()
            && !group.stacks[0].is_cut
    };
    let rootless = groups.iter().find(is_rootless);
    if rootless.is_some_and(StackGroup::is_task) {
        gaps.push(gap(
            "inlined",
            "a task's trace has no frame of the workspace: tokio omits the functions that are inlined into a task's root",
            "build the workspace's crates with `opt-level = 0`",
        ));
    } else if own().next().is_none() && !is_cut && (has_lines || rootless.is_none()) {
        gaps.push(gap(
            "other-program",
            "no frame is in a function of this workspace",
            "name the program's workspace with `--manifest-path`; for a test or an example, add `--all-targets`",
        ));
    } else if rootless.is_some() {
        gaps.push(gap(
            "inlined",
            "a thread waits for a lock, but the function that asks for it was inlined into a \
             library's function and has no frame",
            KEEP_LINES,
        ));
    }
    gaps
}

/// Returns the gaps that come from differences between the program and the source.
pub(super) fn of_source(workspace: &Workspace, mismatches: &Mismatches) -> Vec<DumpGap> {
    let mut gaps = Vec::new();
    if !mismatches.moved.is_empty() {
        let moved = mismatches.moved.iter().map(|(file, line, function)| {
            format!("`{function}` at {}:{line}", workspace.file(*file).path)
        });
        gaps.push(gap(
            "other-build",
            format!(
                "the dump comes from another build: the source does not match {}",
                examples(moved)
            ),
            "check out the revision that the program was built from",
        ));
    }
    if !mismatches.unknown.is_empty() {
        let unknown = mismatches.unknown.iter().map(|name| format!("`{name}`"));
        gaps.push(gap(
            "unknown-functions",
            format!("the analysed code has no {}", examples(unknown)),
            "check out the revision that the program was built from, and pass its `--features` and `--cfg`",
        ));
    }
    gaps
}

/// Returns the gaps that leave a wait unexplained.
pub(super) fn of_waits(hang: &Hang, dump: &Dump) -> Vec<DumpGap> {
    let mut gaps = Vec::new();
    let any = |is_wanted: &dyn Fn(&HangParty) -> bool| hang.parties.iter().any(is_wanted);
    if any(&|party| {
        let has_line = party.frames.first().is_some_and(|frame| frame.has_line);
        party.state == HangState::Lock && party.wait.is_none() && party.inside.is_none() && has_line
    }) {
        gaps.push(gap(
            "unknown-lock",
            "a line waits for a lock that the analysis does not know",
            "`check --stats` says why a type is unknown; you can describe a library's locks in \
             a `[[model]]` of interlock.toml",
        ));
    }

    let waits = || hang.parties.iter().filter_map(|party| party.wait.as_ref());
    let has_runtime = any(&|party| matches!(party.state, HangState::Idle | HangState::Future));
    let is_unexplained = waits().next().is_none() && has_runtime;
    if !any(&|party| party.is_task)
        && (is_unexplained || waits().any(|wait| !wait.suspended.is_empty()))
    {
        gaps.push(gap(
            "no-tasks",
            "a suspended task is on no thread's stack, so the dump does not show it",
            "take tokio's task dump (`Handle::dump`), which needs a worker that is not blocked",
        ));
    }
    if hang.cycles.is_empty() && waits().next().is_some() && dump.earlier.is_empty() {
        gaps.push(gap(
            "no-cycle",
            "the waits for locks form no cycle, and one dump cannot tell a long wait from an endless one",
            "take another dump some seconds later, and pass both in one file",
        ));
    }
    gaps
}

fn examples(all: impl ExactSizeIterator<Item = String>) -> String {
    let n_more = all.len().saturating_sub(N_EXAMPLES);
    let shown = all.take(N_EXAMPLES).collect::<Vec<_>>().join(", ");
    match n_more {
        0 => shown,
        _ => format!("{shown} and {n_more} more"),
    }
}
