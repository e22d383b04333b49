//! Explains the dump of a hung process.
//!
//! `dump` reads the stacks. `placing` finds the workspace's function for each frame, and `blocking`
//! the wait in the library frames below them. `candidates` lists the acquisitions that fit both,
//! and the guards of each frame. `blockers` pairs the waits with the guards.

mod blockers;
mod blocking;
mod call_trees;
mod candidates;
pub(crate) mod columns;
mod deloxide;
mod diagnosis;
mod dump;
mod gaps;
mod lines;
mod naming;
mod placing;
mod stack_groups;
pub(crate) mod symbol;

use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::LockGraph;
use interlock_source::{LineCol, LockFamily, Span, TextRange, Workspace};

use self::blockers::{Chosen, described, names};
pub use self::blocking::HangState;
use self::candidates::{Candidate, Evidence};
pub use self::deloxide::DetectedCycle;
pub use self::diagnosis::{
    BlockerKind, DumpGap, Hang, HangBlocker, HangConfidence, HangCycle, HangEdge, HangFrame,
    HangGuard, HangLock, HangParty, HangSuspension, HangVerdict, HangWait,
};
use self::dump::Stack;
pub use self::dump::{Dump, DumpError, DumpFormat};
use self::placing::Code;
use self::stack_groups::{Called, StackGroup};
use crate::findings::finding::Finding;
use crate::{Config, Level};

/// Explains a dump of a program that was built from `workspace`.
///
/// # Errors
/// Fails if the dump has too many different stacks.
pub fn explain_hang(workspace: &Workspace, dump: &Dump) -> Result<Hang, DumpError> {
    let code = Code::of(workspace);
    let (groups, mismatches) = stack_groups::group_stacks(&code, &dump.stacks)?;
    let graph = LockGraph::build(workspace);
    let findings = all_findings(workspace, &graph);

    let mut evidence: Vec<Evidence<'_>> = groups
        .iter()
        .map(|group| Evidence::of(&code, group))
        .collect();
    let earlier: BTreeMap<_, _> = dump
        .earlier
        .iter()
        .map(|stack| (identity(stack), stack))
        .collect();
    for (group, evidence) in groups.iter().zip(&mut evidence) {
        let has_moved = |stack: &&Stack| {
            let before = earlier.get(&identity(stack));
            before.is_some_and(|before| !before.is_cut && before.frames != stack.frames)
        };
        for candidate in &mut evidence.candidates {
            if !mismatches.moved.is_empty() && candidate.doubts.is_empty() {
                candidate
                    .doubts
                    .push("other frames of the dump do not fit the source");
            }
            if group.stacks.iter().all(has_moved) {
                candidate
                    .doubts
                    .push("its stack differs in the previous dump, so it spins or is not stuck");
            }
        }
    }
    let n_stacks: Vec<usize> = groups.iter().map(|group| group.stacks.len()).collect();
    let mut chosen = blockers::choose(workspace, &evidence, &n_stacks, &findings);
    let is_cut = gaps::is_cut(dump, &groups);
    if !is_cut && dump.stacks.len() > 1 {
        blockers::doubt_free_locks(workspace, dump, &mut chosen);
    }
    if !mismatches.moved.is_empty() {
        let guards = chosen.iter_mut().flat_map(|party| &mut party.guards);
        guards.for_each(|guard| guard.is_sure = false);
    }

    let mut parties: Vec<HangParty> = (0..groups.len())
        .map(|party_idx| party(workspace, &groups[party_idx], &chosen, party_idx))
        .collect();
    if is_cut || !mismatches.moved.is_empty() {
        let waits = parties.iter_mut().filter_map(|party| party.wait.as_mut());
        for blocker in waits.flat_map(|wait| &mut wait.blockers) {
            blocker.is_certain &=
                blocker.kind == BlockerKind::Itself && mismatches.moved.is_empty();
        }
    }
    let cycles = blockers::cycles(&parties, &chosen);

    let shown = |finding: &&Finding| is_shown(finding, &parties, &chosen, &evidence);
    let formats = dump.stacks.iter().map(|stack| stack.format);
    let formats = formats.chain(dump.detected.first().map(|_| DumpFormat::Deloxide));
    let mut hang = Hang {
        verdict: HangVerdict::Unexplained,
        formats: formats.collect::<BTreeSet<_>>().into_iter().collect(),
        findings: findings.iter().filter(shown).cloned().collect(),
        suspects: Vec::new(),
        edges: edges(&graph, &parties),
        parties,
        cycles,
        detected: dump.detected.clone(),
        gaps: Vec::new(),
    };
    hang.verdict = verdict(&hang);
    if hang.findings.is_empty() && hang.parties.iter().all(|party| party.wait.is_none()) {
        hang.suspects = suspects(findings, &graph, &groups);
    } else if hang.findings.is_empty() && hang.cycles.is_empty() {
        let waits = hang.parties.iter().filter_map(|party| party.wait.as_ref());
        hang.suspects = about(
            findings,
            &waits.map(|wait| wait.lock.class.to_string()).collect(),
        );
    }
    hang.gaps = [
        gaps::of_build(&groups, dump),
        gaps::of_source(workspace, &mismatches),
        gaps::of_text(&groups, dump, &hang),
        gaps::of_waits(&hang, dump),
    ]
    .concat();
    sort_parties(&mut hang);
    Ok(hang)
}

/// Returns the findings that may be hangs. A suppression or a level does not keep a bug from
/// happening, so neither counts.
fn all_findings(workspace: &Workspace, graph: &LockGraph) -> Vec<Finding> {
    let report = crate::driver::run::run(workspace, graph, &Config::default());
    let suppressed = report.suppressed.into_iter().map(|(finding, _)| finding);
    let all = report.findings.into_iter().chain(suppressed);
    all.filter(|finding| finding.lint.level >= Level::Warn)
        .collect()
}

fn identity(stack: &Stack) -> (DumpFormat, &str) {
    (stack.format, &stack.id)
}

fn party(
    workspace: &Workspace,
    group: &StackGroup<'_, '_>,
    all: &[Chosen],
    party_idx: usize,
) -> HangParty {
    let chosen = &all[party_idx];

    let mut ids: Vec<String> = group.stacks.iter().map(|stack| stack.id.clone()).collect();
    ids.sort_by(|a, b| (a.len(), a).cmp(&(b.len(), b)));
    ids.dedup();
    let name = &group.stacks[0].name;
    let is_common = group.stacks.iter().all(|stack| stack.name == *name);

    let lock = |candidate: &Candidate| {
        described(
            workspace,
            &candidate.acquisition,
            &candidate.named,
            &candidate.place,
        )
    };
    let wait = chosen.best.first().map(|best| {
        let blockers = blockers::blockers(workspace, all, party_idx);
        let mut seen = BTreeSet::from([&best.named.lock().class]);
        let others = chosen.best.iter().chain(&chosen.others);
        let others = others.filter(|other| seen.insert(&other.named.lock().class));
        let doubts: BTreeSet<&str> = chosen
            .best
            .iter()
            .flat_map(|candidate| &candidate.doubts)
            .copied()
            .collect();
        let is_held = blockers
            .iter()
            .any(|blocker| blocker.kind != BlockerKind::QueuedWriter);
        HangWait {
            lock: lock(best),
            confidence: chosen.confidence,
            doubts: doubts.into_iter().map(str::to_owned).collect(),
            can_end: group.blocking.is_timed || best.acquisition.family == LockFamily::Semaphore,
            alternatives: others.map(lock).collect(),
            suspended: match is_held {
                true => Vec::new(),
                false => blockers::suspensions(workspace, best),
            },
            blockers,
        }
    });
    let guards = chosen.guards.iter().map(|guard| HangGuard {
        lock: described(workspace, &guard.acquisition, &guard.named, &guard.since),
        is_certain: guard.is_sure,
    });
    let mut frames: Vec<HangFrame> = group.frames.iter().map(frame).collect();
    // A macro such as `join!` adds closures that the user did not write.
    frames.dedup_by(|outer, inner| {
        let is_same_line = outer.span.range.start.line == inner.span.range.start.line;
        let is_same = outer.item == inner.item && (is_same_line || !inner.has_line);
        if is_same && !inner.has_line {
            *inner = outer.clone();
        }
        is_same
    });
    HangParty {
        is_task: group.is_task(),
        ids,
        name: name.clone().filter(|_| is_common),
        state: wait
            .as_ref()
            .map_or(group.blocking.state, |_| HangState::Lock),
        inside: group.blocking.inside.clone().filter(|_| wait.is_none()),
        frames,
        wait,
        holds: guards.collect(),
    }
}

fn frame(called: &Called<'_, '_>) -> HangFrame {
    let body = called.own.bodies[0];
    let line = called.own.line().map(|line| {
        let start = LineCol {
            line: line.number,
            column: line.column.unwrap_or(1),
        };
        Span {
            file: line.file,
            range: TextRange { start, end: start },
        }
    });
    HangFrame {
        item: body.item.to_string(),
        kind: body.kind,
        span: line.unwrap_or(body.span),
        has_line: line.is_some(),
    }
}

/// Returns `true` if the finding names a wait of the dump, and the guard that causes it.
fn is_shown(
    finding: &Finding,
    parties: &[HangParty],
    chosen: &[Chosen],
    evidence: &[Evidence<'_>],
) -> bool {
    let is_at = |span: Span| {
        let steps = finding.steps.iter().map(|step| step.place.span);
        let mut spans = steps.chain([finding.primary.span]);
        spans
            .any(|shown| shown.file == span.file && shown.range.start.line == span.range.start.line)
    };
    parties
        .iter()
        .zip(chosen)
        .zip(evidence)
        .any(|((party, chosen), evidence)| {
            let Some(wait) = &party.wait else {
                let is_endless = matches!(
                    party.state,
                    HangState::Channel
                        | HangState::Join
                        | HangState::Signal
                        | HangState::Barrier
                        | HangState::Once
                );
                let level = evidence
                    .levels
                    .first()
                    .filter(|level| level.is_exact || level.points.len() == 1);
                let mut points = level.iter().flat_map(|level| &level.points);
                return is_endless && points.any(|(_, point)| is_at(point.span));
            };
            if chosen.is_guess {
                return false;
            }
            let outer = evidence
                .levels
                .iter()
                .skip(1)
                .flat_map(|level| &level.points);
            let is_waited = chosen.best.iter().any(|best| names(finding, &best.place))
                || outer.clone().any(|(_, point)| is_at(point.span));
            let own = party.holds.iter().map(|guard| &guard.lock);
            let mut guards = own.chain(wait.blockers.iter().map(|blocker| &blocker.lock));
            (is_waited && guards.any(|guard| names(finding, &guard.place)))
                || wait
                    .suspended
                    .iter()
                    .any(|suspension| names(finding, &suspension.since) && is_at(suspension.awaits))
        })
}

/// Returns the findings about locks that a dump without a named lock does not rule out.
fn suspects(
    findings: Vec<Finding>,
    graph: &LockGraph,
    groups: &[StackGroup<'_, '_>],
) -> Vec<Finding> {
    let may_wait_for = |group: &StackGroup<'_, '_>, krate: &str| match group.blocking.state {
        HangState::Unknown | HangState::Parked => true,
        HangState::Lock => group.blocking.library == Some(krate),
        HangState::Idle | HangState::Future => ["tokio", "async_lock", "futures"].contains(&krate),
        _ => false,
    };
    let nodes = graph.nodes.iter().filter(|node| {
        let krate = node.lock_type.split("::").next().unwrap_or_default();
        groups.is_empty() || groups.iter().any(|group| may_wait_for(group, krate))
    });
    about(
        findings,
        &nodes.map(|node| node.class.to_string()).collect(),
    )
}

/// Returns the findings about these locks, without notes, highest level first.
fn about(mut findings: Vec<Finding>, locks: &BTreeSet<String>) -> Vec<Finding> {
    findings.retain(|finding| {
        finding.level >= Level::Warn && finding.locks.iter().any(|lock| locks.contains(lock))
    });
    findings.sort_by_key(|finding| std::cmp::Reverse(finding.level));
    findings
}

fn edges(graph: &LockGraph, parties: &[HangParty]) -> Vec<HangEdge> {
    let class = |node_idx: usize| &graph.nodes[node_idx].class;
    let known: BTreeSet<_> = graph
        .edges
        .iter()
        .map(|edge| (class(edge.from), class(edge.to)))
        .collect();
    let mut edges = BTreeSet::new();
    for party in parties {
        let wait = party
            .wait
            .iter()
            .filter(|wait| wait.confidence != HangConfidence::Possible);
        for to in wait.map(|wait| &wait.lock.class) {
            let held = party.holds.iter().map(|guard| &guard.lock.class);
            edges.extend(held.filter(|from| *from != to).map(|from| HangEdge {
                from: from.clone(),
                to: to.clone(),
                is_in_graph: known.contains(&(from, to)),
            }));
        }
    }
    edges.into_iter().collect()
}

fn verdict(hang: &Hang) -> HangVerdict {
    let is_detected = hang.detected.iter().any(|cycle| cycle.is_blocked);
    if is_detected || hang.cycles.iter().any(|cycle| cycle.is_certain) {
        HangVerdict::Deadlock
    } else if !hang.cycles.is_empty() {
        HangVerdict::ProbableDeadlock
    } else if !hang.findings.is_empty() || hang.parties.iter().any(|party| party.wait.is_some()) {
        HangVerdict::Blocked
    } else {
        HangVerdict::Unexplained
    }
}

/// Puts the parties in the order of their importance.
fn sort_parties(hang: &mut Hang) {
    for cycle in &mut hang.cycles {
        let first_id = |at: &usize| {
            let id = &hang.parties[cycle.parties[*at]].ids[0];
            (id.len(), id)
        };
        let first = (0..cycle.parties.len()).min_by_key(first_id);
        cycle.parties.rotate_left(first.unwrap_or_default());
    }
    let in_cycles: Vec<usize> = hang
        .cycles
        .iter()
        .flat_map(|cycle| &cycle.parties)
        .copied()
        .collect();
    let waits = hang.parties.iter().filter_map(|party| party.wait.as_ref());
    let blocking: BTreeSet<usize> = waits
        .flat_map(|wait| &wait.blockers)
        .map(|blocker| blocker.party)
        .collect();

    let mut sorted: Vec<(usize, HangParty)> = hang.parties.drain(..).enumerate().collect();
    sorted.sort_by_cached_key(|(party_idx, party)| {
        let in_cycle = in_cycles.iter().position(|member| member == party_idx);
        let is_involved = party.state == HangState::Lock || blocking.contains(party_idx);
        let id = party.ids[0].clone();
        let rank = (!is_involved, party.frames.is_empty(), party.state);
        (in_cycle.unwrap_or(usize::MAX), rank, id.len(), id)
    });
    let mut positions = vec![0; sorted.len()];
    for (position, (party_idx, _)) in sorted.iter().enumerate() {
        positions[*party_idx] = position;
    }
    hang.parties = sorted.into_iter().map(|(_, party)| party).collect();
    let waits = hang
        .parties
        .iter_mut()
        .filter_map(|party| party.wait.as_mut());
    let blockers = waits
        .flat_map(|wait| &mut wait.blockers)
        .map(|blocker| &mut blocker.party);
    for party_idx in blockers.chain(hang.cycles.iter_mut().flat_map(|cycle| &mut cycle.parties)) {
        *party_idx = positions[*party_idx];
    }
}

/// Returns the function and the line of each frame of each stack. An unknown line is 0.
#[must_use]
pub fn named_frames(dump: &Dump) -> Vec<Vec<(String, u32)>> {
    let stacks = dump.stacks.iter().map(|stack| {
        stack.frames.iter().map(|frame| {
            let line = frame.location.as_ref().map_or(0, |at| at.line);
            (frame.symbol.name().to_owned(), line)
        })
    });
    stacks.map(Iterator::collect).collect()
}
