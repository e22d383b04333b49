//! Merges the results of shards (the parts of a run that was split across machines), and verifies
//! that no part is missing.

use std::collections::{BTreeMap, BTreeSet};

use crate::discover::ModelId;
use crate::protocol::bound::{Bound, BoundDone};
use crate::protocol::shard::{Shard, ShardGap};
use crate::protocol::verdict::{CutReason, Verdict};
use crate::results::model_report::{ModelCommand, ModelReport};
use crate::results::model_run::ModelRun;
use crate::results::shard_results::ShardResults;

/// The key by which runs are merged: the model, and the known bug that was switched on, if any.
type Key = (ModelId, Option<String>);

/// Merges the results of a run's shards into one report. Missing or mismatched shards are listed in
/// the report's `problems`, and the affected models count as cut off.
#[must_use]
pub fn merge(parts: &[ShardResults]) -> ModelReport {
    let mut problems = problems_of_files(parts);
    let mut runs: BTreeMap<Key, Vec<&ModelRun>> = BTreeMap::new();
    for part in parts {
        for run in &part.runs {
            runs.entry(key(run)).or_default().push(run);
        }
    }

    let scale = parts
        .first()
        .map(|part| part.scale.as_str())
        .unwrap_or_default();
    let mut joined: Vec<ModelRun> = runs.values().map(|runs| join(runs)).collect();
    for run in &mut joined {
        run.check_pinned(scale);
    }
    let missing = expected_runs(parts)
        .into_iter()
        .filter(|key| !runs.contains_key(key));
    joined.extend(missing.map(|key| missing_run(&key, parts)));
    joined.sort_by(|a, b| (&a.id, bug(a)).cmp(&(&b.id, bug(b))));

    for run in &joined {
        if let Verdict::CutOff {
            reason: CutReason::NotCovered(gap),
            ..
        } = &run.verdict
        {
            problems.push(format!("{}: {gap}", run.full_name()));
        }
    }

    let first = parts.first().cloned().unwrap_or_default();
    ModelReport {
        workspace: first.workspace,
        command: ModelCommand::Merge,
        shard: Shard::WHOLE,
        scale: first.scale,
        budget_ms: first.budget_ms,
        runs: joined,
        empty: union(parts.iter().flat_map(|part| part.empty.clone())),
        problems,
        notes: union(parts.iter().flat_map(|part| part.notes.clone())),
        ..ModelReport::default()
    }
}

fn union<T: PartialEq>(items: impl Iterator<Item = T>) -> Vec<T> {
    items.fold(Vec::new(), |mut all, item| {
        if !all.contains(&item) {
            all.push(item);
        }
        all
    })
}

fn bug(run: &ModelRun) -> Option<&str> {
    run.twin.as_ref().map(|twin| twin.bug.as_str())
}

fn key(run: &ModelRun) -> Key {
    (run.id.clone(), bug(run).map(str::to_owned))
}

/// Checks that the files are the shards of one run, each exactly once, and returns the problems
/// found.
fn problems_of_files(parts: &[ShardResults]) -> Vec<String> {
    let mut problems = Vec::new();
    let Some(first) = parts.first() else {
        return vec!["no file was named".to_owned()];
    };

    for part in parts {
        if !part.is_whole {
            problems.push(format!(
                "{} ends early: its last line is missing",
                part.file
            ));
        }
        if part.shard.count != first.shard.count {
            problems.push(format!(
                "{} is shard {}, {} is shard {}",
                first.file, first.shard, part.file, part.shard
            ));
        }
        if (&part.scale, part.budget_ms) != (&first.scale, first.budget_ms) {
            problems.push(format!(
                "{} and {} were run with different values of INTERLOCK_SCALE or --budget",
                first.file, part.file
            ));
        }
    }

    for index in 0..first.shard.count {
        let shard = Shard {
            index,
            ..first.shard
        };
        let files: Vec<&str> = parts
            .iter()
            .filter(|part| part.shard == shard)
            .map(|part| part.file.as_str())
            .collect();
        match files.as_slice() {
            [] => problems.push(format!("shard {shard} is missing")),
            [_] => {}
            [..] => problems.push(format!(
                "shard {shard} is there {} times: {}",
                files.len(),
                files.join(", ")
            )),
        }
    }
    problems
}

/// Returns the runs that the merged results must contain: each run that one shard left to another,
/// and one run for each known bug that a model declares.
fn expected_runs(parts: &[ShardResults]) -> BTreeSet<Key> {
    let mut expected_runs = BTreeSet::new();
    for part in parts {
        expected_runs.extend(part.elsewhere.iter().cloned());
        for run in &part.runs {
            // The twins of an ignored model are not run either.
            if run.twin.is_none() && run.set_aside().is_none() {
                for twin in run.declared_twins() {
                    expected_runs.insert((run.id.clone(), Some(twin.bug.clone())));
                }
            }
        }
    }
    expected_runs
}

/// Builds a placeholder for an expected run that none of the shards contains.
fn missing_run((id, bug): &Key, parts: &[ShardResults]) -> ModelRun {
    let model = parts
        .iter()
        .flat_map(|part| &part.runs)
        .find(|run| run.id == *id && run.twin.is_none());
    let name = match model {
        Some(model) => &model.name,
        None => id.path.rsplit("::").next().unwrap_or(&id.path),
    };
    let mut run = ModelRun {
        id: id.clone(),
        name: name.to_owned(),
        description: model.and_then(|model| model.description.clone()),
        ..ModelRun::default()
    };
    run.twin = bug.as_deref().map(|bug| run.twin_for(bug));
    run.cut_off(CutReason::NotCovered(ShardGap::Absent))
}

/// Merges the shards of one model. `runs` must not be empty.
fn join(runs: &[&ModelRun]) -> ModelRun {
    let mut joined = ModelRun {
        shard: Shard::WHOLE,
        ..runs[0].clone()
    };
    joined.prefixes = runs.iter().map(|run| run.prefixes).sum();
    joined.checked = runs.iter().map(|run| run.checked).sum();
    joined.elapsed_ms = runs.iter().map(|run| run.elapsed_ms).sum();
    joined.bounds = joined_bounds(runs);
    joined.executions = match runs {
        // A shard cannot know that a lower bound already covered every schedule in all shards, so
        // each continued to its highest bound. Count only the executions of the bounds that were
        // needed.
        [_, _, ..] if reaches_all(&joined.bounds) => {
            joined.bounds.iter().map(|bound| bound.executions).sum()
        }
        _ => runs.iter().map(|run| run.executions).sum(),
    };
    joined.notes = union(
        non_empty_shards(runs)
            .iter()
            .flat_map(|run| run.notes.clone()),
    );

    let failures = runs.iter().filter_map(|run| run.failure.as_ref());
    joined.failure = failures
        .min_by_key(|failure| (failure.delays, failure.preemptions, failure.execution))
        .cloned();

    if let Some(hung) = runs.iter().find(|run| !run.diagnosis.is_empty()) {
        joined.diagnosis = hung.diagnosis.clone();
    }

    joined.verdict = joined_verdict(runs);
    if joined.executions == 0 && joined.verdict.claims_completion() {
        joined.verdict = Verdict::NothingExplored("none of its shards had an execution".to_owned());
    }
    // A failure stands even if other shards are missing.
    if let Some(gap) = gap(runs).filter(|_| !joined.verdict.is_failure()) {
        return joined.cut_off(CutReason::NotCovered(gap));
    }
    joined
}

/// Merges the shards' results for each bound (limit on preemptions or delays). A bound is kept only
/// if every shard completed it. The list ends at the first bound that excluded no schedule in any
/// shard, because higher bounds explore nothing new.
fn joined_bounds(runs: &[&ModelRun]) -> Vec<BoundDone> {
    let mut bounds: Vec<BoundDone> = runs[0]
        .bounds
        .iter()
        .filter_map(|done| joined_bound(runs, done.bound))
        .collect();
    if let Some(last) = bounds.iter().position(|done| !done.is_bounded) {
        bounds.truncate(last + 1);
    }
    bounds
}

/// Sums the shards' results for one bound, unless one of them did not complete it.
fn joined_bound(runs: &[&ModelRun], bound: Bound) -> Option<BoundDone> {
    let mut joined = BoundDone {
        bound,
        executions: 0,
        is_bounded: false,
    };
    for run in runs {
        let done = run.bounds.iter().find(|done| done.bound == bound)?;
        joined.executions += done.executions;
        joined.is_bounded |= done.is_bounded;
    }
    Some(joined)
}

fn reaches_all(bounds: &[BoundDone]) -> bool {
    bounds.last().is_some_and(|done| !done.is_bounded)
}

/// Returns the most severe verdict among the shards. Sample counts are summed, and the bound is the
/// highest that all shards completed.
fn joined_verdict(runs: &[&ModelRun]) -> Verdict {
    let runs = non_empty_shards(runs);
    let runs = runs.as_slice();
    let verdicts = runs.iter().map(|run| &run.verdict);
    let gravest = verdicts.clone().max_by_key(|verdict| verdict.severity());

    match gravest.cloned().unwrap_or_default() {
        // A note may mean that a shard omitted executions regardless of its bound.
        Verdict::CompleteUpTo { .. }
            if reaches_all(&joined_bounds(runs))
                && fairness_limit(runs).is_none()
                && runs.iter().all(|run| run.notes.is_empty()) =>
        {
            Verdict::Complete
        }
        Verdict::CompleteUpTo { .. } => {
            let done = verdicts.filter_map(|verdict| match verdict {
                Verdict::CompleteUpTo { bound, .. } => Some(*bound),
                _ => None,
            });
            let bound = done.min().unwrap_or(Bound::Preemptions(0));
            Verdict::CompleteUpTo {
                bound,
                passed_over: fairness_limit(runs),
            }
        }
        Verdict::Sampled(_) => {
            let done = verdicts.filter_map(|verdict| match verdict {
                Verdict::Sampled(done) => Some(*done),
                _ => None,
            });
            Verdict::Sampled(done.sum())
        }
        Verdict::CutOff { reason, .. } => {
            let done = joined_bounds(runs).last().map(|done| done.bound);
            Verdict::CutOff { reason, done }
        }
        verdict => verdict,
    }
}

/// Returns the shards that explored something, or all shards if none did.
fn non_empty_shards<'a>(runs: &[&'a ModelRun]) -> Vec<&'a ModelRun> {
    let got = runs
        .iter()
        .copied()
        .filter(|run| !matches!(run.verdict, Verdict::NothingExplored(_)));
    let got: Vec<&ModelRun> = got.collect();
    if got.is_empty() { runs.to_vec() } else { got }
}

/// Returns the limit on how often yielding tasks may skip another task, if any shard reached that
/// limit.
fn fairness_limit(runs: &[&ModelRun]) -> Option<u32> {
    runs.iter()
        .filter_map(|run| match run.verdict {
            Verdict::CompleteUpTo { passed_over, .. } => passed_over,
            _ => None,
        })
        .min()
}

/// Checks that `runs` contains each shard of one model's search exactly once, with the same source
/// and settings. Returns the mismatch, if any.
fn gap(runs: &[&ModelRun]) -> Option<ShardGap> {
    let first = runs[0];
    if runs.iter().any(|run| source(run) != source(first)) {
        return Some(ShardGap::DifferentSources);
    }
    if runs.iter().any(|run| run.description != first.description) {
        return Some(ShardGap::DifferentBounds);
    }
    let count = first.shard.count;
    if runs.iter().any(|run| run.shard.count != count) {
        return Some(ShardGap::DifferentCounts);
    }

    let mut missing = Vec::from_iter((0..count).map(|index| Shard { index, count }));
    missing.retain(|shard| runs.iter().all(|run| run.shard != *shard));
    if !missing.is_empty() {
        return Some(ShardGap::Missing(missing));
    }
    (runs.len() != count as usize).then_some(ShardGap::Duplicate)
}

fn source(run: &ModelRun) -> Option<&str> {
    run.description.as_ref()?.source.as_deref()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocol::failure::Failure;
    use crate::protocol::note::Note;
    use crate::protocol::{Description, SearchPlan, Twin};

    fn up_to(preemptions: u32) -> Verdict {
        Verdict::CompleteUpTo {
            bound: Bound::Preemptions(preemptions),
            passed_over: None,
        }
    }

    fn description() -> Description {
        let twins = vec![Twin {
            bug: "M-02".to_owned(),
            symptom: "stuck".to_owned(),
            found_within: Some(1),
        }];
        let search = SearchPlan::Bounded { preemptions: 1 };
        let source = Some("abc".to_owned());
        Description {
            protocol: 1,
            name: "slot".to_owned(),
            search,
            twins,
            source,
            ..Description::default()
        }
    }

    fn run(index: u32, verdict: Verdict, executions: u64) -> ModelRun {
        let id = ModelId {
            path: "slot".to_owned(),
            ..ModelId::default()
        };
        ModelRun {
            id,
            name: "slot".to_owned(),
            description: Some(description()),
            shard: Shard { index, count: 2 },
            verdict,
            executions,
            bounds: vec![done(0, 1, true), done(1, executions - 1, true)],
            ..ModelRun::default()
        }
    }

    fn done(preemptions: u32, executions: u64, is_bounded: bool) -> BoundDone {
        BoundDone {
            bound: Bound::Preemptions(preemptions),
            executions,
            is_bounded,
        }
    }

    fn twin_run() -> ModelRun {
        let twin = description().twins.pop();
        let failure = Some(Failure {
            message: "stuck".to_owned(),
            ..Failure::default()
        });
        ModelRun {
            twin,
            failure,
            shard: Shard::WHOLE,
            ..run(0, Verdict::Failed, 3)
        }
    }

    /// Returns the results of two shards of one model. The second also has the run with the known
    /// bug switched on.
    fn parts() -> Vec<ShardResults> {
        let part = |index: u32, runs| ShardResults {
            file: format!("{index}.jsonl"),
            shard: Shard { index, count: 2 },
            runs,
            is_whole: true,
            ..ShardResults::default()
        };
        let twin = (run(0, Verdict::NotRun, 1).id, Some("M-02".to_owned()));
        let mut first = part(0, vec![run(0, up_to(1), 20)]);
        first.elsewhere.push(twin);
        vec![first, part(1, vec![run(1, up_to(1), 30), twin_run()])]
    }

    #[test]
    fn shards_that_cover_are_the_whole() {
        let report = merge(&parts());
        assert_eq!(report.problems, Vec::<String>::new());
        assert_eq!(report.exit_code(), 0);
        let run = &report.runs[0];
        assert_eq!((run.executions, run.verdict.clone()), (50, up_to(1)));
        let bounds = [done(0, 2, true), done(1, 48, true)];
        assert_eq!(run.bounds, bounds);
    }

    #[track_caller]
    fn check_problem(parts: &[ShardResults], expected: &str) {
        let report = merge(parts);
        assert!(
            report.problems.iter().any(|problem| problem == expected),
            "{:?}",
            report.problems
        );
        assert_ne!(report.exit_code(), 0);
    }

    #[test]
    fn shards_of_a_search_by_delays_join_by_their_delays() {
        let mut parts = parts();
        for part in &mut parts {
            let run = &mut part.runs[0];
            run.verdict = Verdict::CompleteUpTo {
                bound: Bound::Delays(1),
                passed_over: None,
            };
            run.description = Some(Description {
                search: SearchPlan::Delays { delays: 1 },
                ..description()
            });
            for bound in &mut run.bounds {
                bound.bound = Bound::Delays(bound.bound.number());
            }
        }

        let report = merge(&parts);
        let run = &report.runs[0];
        assert_eq!(
            (run.verdict.to_string().as_str(), run.executions),
            ("complete up to 1 delay", 50)
        );
        assert_eq!(
            run.bounds
                .iter()
                .map(|done| (done.bound, done.executions))
                .collect::<Vec<_>>(),
            [(Bound::Delays(0), 2), (Bound::Delays(1), 48)]
        );
        assert_eq!(report.exit_code(), 0);
    }

    #[test]
    fn shards_with_different_budgets_are_named() {
        let mut parts = parts();
        parts[1].budget_ms += 1;
        check_problem(
            &parts,
            "0.jsonl and 1.jsonl were run with different values of INTERLOCK_SCALE or --budget",
        );
    }

    #[test]
    fn a_shard_that_is_missing_is_named() {
        check_problem(&parts()[..1], "shard 1/2 is missing");
        check_problem(&parts()[..1], "slot: shard 1/2 is missing");
        check_problem(
            &parts()[..1],
            "slot+M-02: none of the shards has a result for it",
        );
        check_problem(&parts()[1..], "shard 0/2 is missing");
        let mut parts = parts();
        parts[1].runs.remove(0);
        check_problem(&parts, "slot: shard 1/2 is missing");
    }

    #[test]
    fn a_twin_in_no_shard_is_named() {
        let mut parts = parts();
        parts[1].runs.pop();
        check_problem(&parts, "slot+M-02: none of the shards has a result for it");
        parts[0].elsewhere.clear();
        check_problem(&parts, "slot+M-02: none of the shards has a result for it");
    }

    #[test]
    fn a_shard_that_is_there_twice_is_named() {
        let mut parts = parts();
        parts.push(parts[0].clone());
        check_problem(&parts, "shard 0/2 is there 2 times: 0.jsonl, 0.jsonl");
        check_problem(
            &parts,
            "slot: the results of one of its shards were given twice",
        );
    }

    #[test]
    fn shards_of_different_things_do_not_join() {
        let mut others = parts();
        others[1].runs[0].description = Some(Description {
            source: Some("def".to_owned()),
            ..description()
        });
        check_problem(
            &others,
            "slot: its shards were built from different sources",
        );

        let mut others = parts();
        let search = SearchPlan::Bounded { preemptions: 2 };
        others[1].runs[0].description = Some(Description {
            search,
            ..description()
        });
        check_problem(&others, "slot: its shards had different bounds");

        let mut others = parts();
        others[1].shard.count = 3;
        check_problem(&others, "0.jsonl is shard 0/2, 1.jsonl is shard 1/3");

        let mut others = parts();
        others[1].is_whole = false;
        check_problem(&others, "1.jsonl ends early: its last line is missing");

        let mut others = parts();
        others[1].scale = "full".to_owned();
        check_problem(
            &others,
            "0.jsonl and 1.jsonl were run with different values of INTERLOCK_SCALE or --budget",
        );
    }

    #[test]
    fn where_no_shard_kept_anything_out_the_whole_is_complete() {
        let mut parts = parts();
        for part in &mut parts {
            let bounds = &mut part.runs[0].bounds;
            bounds[1].is_bounded = false;
            // Each shard continued to the next bound, because it could not know that the other
            // shard had also covered every schedule.
            bounds.push(done(2, 5, false));
        }
        let run = &merge(&parts).runs[0];
        assert_eq!(
            (&run.verdict, run.executions, run.bounds.len()),
            (&Verdict::Complete, 50, 2)
        );
        // A note may indicate executions that were omitted for a reason other than the bound.
        parts[1].runs[0].notes = vec![Note::about("time", "timers were held back")];
        assert_eq!(merge(&parts).runs[0].verdict, up_to(1));
        parts[1].runs[0].notes.clear();
        parts[1].runs[0].bounds[1].is_bounded = true;
        parts[1].runs[0].bounds[2].is_bounded = true;
        assert_eq!(merge(&parts).runs[0].verdict, up_to(1));
    }

    #[test]
    fn empty_shards_are_not_a_whole() {
        let mut parts = parts();
        parts[0].runs[0].verdict = Verdict::NothingExplored("no choice".to_owned());
        parts[0].runs[0].notes = vec![Note::about("empty", "no choice")];
        let report = merge(&parts);
        assert_eq!(
            (
                report.exit_code(),
                &report.runs[0].verdict,
                report.runs[0].notes.len()
            ),
            (0, &up_to(1), 0)
        );
        parts[1].runs[0].verdict = Verdict::NothingExplored(String::new());
        assert_eq!(merge(&parts).exit_code(), 4);
        parts = self::parts();
        parts[0].runs[0].executions = 0;
        assert_eq!(merge(&parts).exit_code(), 0);
        parts[1].runs[0].executions = 0;
        assert_eq!(merge(&parts).runs[0].verdict.kind(), "nothing-explored");
    }

    #[test]
    fn the_gravest_verdict_counts_and_a_failure_needs_no_other_shard() {
        let mut parts = parts();
        parts[1].runs[0].verdict = Verdict::CutOff {
            reason: CutReason::Budget,
            done: Some(Bound::Preemptions(0)),
        };
        parts[1].runs[0].bounds.pop();
        let report = merge(&parts);
        let expected = Verdict::CutOff {
            reason: CutReason::Budget,
            done: Some(Bound::Preemptions(0)),
        };
        assert_eq!(
            (report.runs[0].verdict.clone(), report.exit_code()),
            (expected, 4)
        );
        parts[0].runs[0].verdict = Verdict::Failed;
        assert_eq!(merge(&parts[..1]).runs[0].verdict, Verdict::Failed);
    }
}
