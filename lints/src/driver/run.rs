//! Runs all lints, then applies levels, suppressions and fingerprints and sorts the findings.

use std::collections::BTreeMap;

use interlock_lockgraph::{LockGraph, Witness};
use interlock_source::internal::{cuts_note, node_at, written_class};
use interlock_source::{Node, Trees, Workspace};
use rayon::prelude::*;
use sha2::{Digest, Sha256};

use crate::driver::long_paths::cap_if_long;
use crate::driver::{causes, limits, suppressions};
use crate::findings::finding::Finding;
use crate::findings::help::{Help, HelpKind};
use crate::findings::identity::identity_with;
use crate::findings::levels::set_level;
use crate::findings::report::Report;
use crate::findings::step::Step;
use crate::queries::deadlock_cycles::{DeadlockCycle, Excluded, cycles};
use crate::recorded::Joined;
use crate::rules::{RULES, lock_order_inversion};
use crate::{Certainty, Config, Level, LintContext};

/// Runs all enabled lints and returns their findings, merged by cause.
#[must_use]
pub fn run(workspace: &Workspace, graph: &LockGraph, config: &Config) -> Report {
    // A suppression covers one location, so it is applied before findings are merged by cause.
    join_places(workspace, run_by_place(workspace, graph, config))
}

/// Turns a report from [`run_by_place`] into the merged form that [`run`] returns. The caller may
/// have removed findings in between.
#[must_use]
pub fn join_places(workspace: &Workspace, mut report: Report) -> Report {
    let (reported, notes) = limits::cut(report.findings);
    report.findings = reported;
    let all = report
        .findings
        .iter_mut()
        .chain(report.suppressed.iter_mut().map(|(finding, _)| finding));
    // Many findings share a location, and finding its text takes a pass over the file.
    let mut texts = BTreeMap::new();
    for finding in all {
        let span = finding.primary.span;
        let tokens = texts
            .entry(span)
            .or_insert_with(|| workspace.digest_text(span));
        finding.fingerprint = identity_with(finding, tokens);
    }

    report.findings = causes::join(report.findings);
    report.suppressed = causes::join_suppressed(report.suppressed);
    sort(&mut report.findings);
    set_fingerprints(report.findings.iter_mut());
    set_fingerprints(report.suppressed.iter_mut().map(|(finding, _)| finding));
    let trees = workspace.trees();
    report
        .findings
        .iter_mut()
        .for_each(|finding| use_written_names(&trees, finding));
    report.coverage = workspace.coverage().clone();
    report.coverage.notes.extend(notes);
    report.coverage.notes.extend(cuts_note(workspace));
    report
}

/// Runs all enabled lints and reports each location separately, without capping, merging or
/// fingerprinting.
#[must_use]
pub fn run_by_place(workspace: &Workspace, graph: &LockGraph, config: &Config) -> Report {
    run_joined(workspace, graph, config, None)
}

/// Like [`run_by_place`], but adds the findings of a recorded run.
#[must_use]
pub fn run_joined(
    workspace: &Workspace,
    graph: &LockGraph,
    config: &Config,
    joined: Option<&Joined<'_>>,
) -> Report {
    let context = LintContext {
        workspace,
        graph,
        config,
    };
    // Most rules need the value flows. All threads build them here, or each rule would.
    _ = workspace.trees().operations();
    let rules = RULES
        .par_iter()
        .with_max_len(1)
        .filter(|(lint, _)| config.level(lint) > Level::Allow);
    let found = rules.flat_map_iter(|(_, check)| {
        let mut findings = Vec::new();
        check(&context, &mut findings);
        findings
    });
    let findings: Vec<Finding> = interlock_source::in_pool(|| found.collect());
    let trees = workspace.trees();
    let reported = findings
        .into_iter()
        .map(|finding| as_reported(&trees, config, finding));
    let mut findings: Vec<Finding> = reported.collect();
    if let Some(joined) = joined {
        sort(&mut findings);
        joined.add_findings(config, &mut findings);
    }
    sort(&mut findings);
    suppressions::apply(workspace, config, findings)
}

/// Returns each lock cycle that can deadlock as a finding of its own, with all code that closes it. The lint
/// joins the cycles of one type, and applies suppressions.
#[must_use]
pub fn single_cycles(
    workspace: &Workspace,
    graph: &LockGraph,
    config: &Config,
) -> Vec<(Finding, Vec<Witness>)> {
    let context = LintContext {
        workspace,
        graph,
        config,
    };
    let trees = workspace.trees();
    let single = |cycle: DeadlockCycle| {
        let links = cycle.links.iter();
        let places = links.flat_map(|link| std::iter::once(&link.witness).chain(&link.others));
        let places = places.cloned().collect();
        let finding = lock_order_inversion::with_level(&context, vec![cycle]);
        (as_reported(&trees, config, finding), places)
    };
    cycles(&context, &Excluded::default())
        .into_iter()
        .map(single)
        .collect()
}

/// Gives a rule's finding its level and its final steps.
fn as_reported<'t>(trees: &'t Trees<'t>, config: &Config, finding: Finding) -> Finding {
    let finding = set_level(cap_if_long(trees, config, finding), config)
        .with_primary_step()
        .without_redundant_macro_steps();
    demote_if_unused(trees.workspace(), finding)
}

/// Calls each lock by a field that the finding's code uses. `locks` keeps the name by which
/// baselines and audits know it.
fn use_written_names(trees: &Trees<'_>, finding: &mut Finding) {
    let written = |step: &Step| written_class(trees.workspace(), step.place.span);
    if !finding.steps.iter().any(|step| written(step).is_some()) {
        return;
    }

    let mut names = BTreeMap::new();
    for step in finding
        .story()
        .0
        .into_iter()
        .filter(|step| finding.raised_by.as_ref() != Some(step))
    {
        if let Some(acquisition) =
            node_at(trees, step.item(), step.place.span).and_then(Node::acquisition)
        {
            names
                .entry(&acquisition.lock.class)
                .or_insert_with(|| written(step));
        }
    }
    for (class, name) in names
        .into_iter()
        .filter_map(|(class, name)| Some((class, name?)))
    {
        for text in finding
            .steps
            .iter_mut()
            .map(|step| &mut step.description)
            .chain([&mut finding.message])
        {
            *text = text.replace(&format!("`{class}`"), &format!("`{name}`"));
        }
    }
}

/// The lints whose bug needs only one thread, so that it also hangs or fails in a test.
const SINGLE_THREAD_LINTS: &[&str] = &[
    "reentrant-lock",
    "dashmap-guard-reentry",
    "dashmap-mutation-in-iteration",
    "unawaited-future",
];

/// Lowers a finding to a note if no program of the workspace runs the code or creates the lock.
fn demote_if_unused(workspace: &Workspace, finding: Finding) -> Finding {
    if finding.level < Level::Warn {
        return finding;
    }

    match reason_if_unused(workspace, &finding) {
        Some(reason) => Finding {
            help: Help::new(
                HelpKind::Unused,
                format!("lowered to a note because {reason}"),
            ),
            ..finding.at_most(Level::Note)
        },
        None => finding,
    }
}

/// Returns a sentence that names the unused code or lock of a finding, if there is one.
pub(crate) fn reason_if_unused(workspace: &Workspace, finding: &Finding) -> Option<String> {
    let is_single_threaded = SINGLE_THREAD_LINTS.contains(&finding.lint.id);
    let holder = finding
        .steps
        .first()
        .map_or(finding.primary.item.as_str(), |step| step.item());
    let has_others = finding.steps.iter().any(Step::is_further_holder);
    // A cycle deadlocks only if all of its functions run, unless other locations also cause it.
    let parties = finding
        .steps
        .iter()
        .filter(|step| step.holds() && !has_others)
        .map(Step::item);
    let mut owners = finding
        .locks
        .iter()
        .filter_map(|lock| Some(lock.trim_end_matches("[]").rsplit_once("::")?.0));

    let is_library = || workspace.owner_of(finding.primary.span.file).kind == "lib";
    if is_single_threaded
        && finding.certainty == Certainty::Derived
        && !finding.locks.is_empty()
        && is_library()
    {
        // The first caller of a library will hang, wherever it is.
        None
    } else if is_single_threaded {
        let owner = owners.find(|owner| workspace.is_made_by_nobody(owner));
        let unmade = owner.map(|owner| format!("nobody in this workspace makes a `{owner}`"));
        unmade.or_else(|| {
            workspace
                .is_run_by_nobody(holder)
                .then(|| "nobody in this workspace runs it".to_owned())
        })
    } else if parties
        .chain([holder])
        .any(|party| workspace.is_run_by_no_program(party))
    {
        Some("no program of this workspace runs it".to_owned())
    } else {
        let owner = owners.find(|owner| workspace.is_made_by_no_program(owner));
        owner.map(|owner| format!("no program of this workspace makes a `{owner}`"))
    }
}

/// Sorts findings by file, start, lint and explanation. Removes duplicates, which arise when two
/// targets include the same file.
///
/// The alphabetical order of the texts breaks ties at one location. Fingerprints count equal
/// identities in this order, so another one could exchange stored fingerprints.
fn sort(findings: &mut Vec<Finding>) {
    findings.sort_by(|a, b| {
        (
            a.primary.span,
            a.lint.id,
            &a.message,
            &a.steps,
            &a.certainty,
            &a.primary.item,
        )
            .cmp(&(
                b.primary.span,
                b.lint.id,
                &b.message,
                &b.steps,
                &b.certainty,
                &b.primary.item,
            ))
    });
    findings.dedup_by(|a, b| same_places(a, b));
}

/// Returns `true` if two findings have the same lint and spans, as when two targets share source
/// files.
fn same_places(a: &Finding, b: &Finding) -> bool {
    let spans = |finding: &Finding| {
        finding
            .steps
            .iter()
            .map(|step| step.place.span)
            .collect::<Vec<_>>()
    };
    a.lint == b.lint && a.primary.span == b.primary.span && spans(a) == spans(b)
}

/// Replaces each finding's identity text with its fingerprint. Equal identities are distinguished
/// by their order.
fn set_fingerprints<'a>(findings: impl Iterator<Item = &'a mut Finding>) {
    let mut seen = BTreeMap::new();
    findings.for_each(|finding| finding.fingerprint = fingerprint(&mut seen, &finding.fingerprint));
}

/// Returns the fingerprint for the text `identity`. The hash includes the number of times that the
/// text has occurred, so that duplicates get different fingerprints.
pub(crate) fn fingerprint(seen: &mut BTreeMap<String, usize>, identity: &str) -> String {
    let ordinal = seen.entry(identity.to_owned()).or_default();
    *ordinal += 1;
    let digest = Sha256::digest(format!("{identity}\n{ordinal}").as_bytes());
    digest
        .iter()
        .take(16)
        .map(|byte| format!("{byte:02x}"))
        .collect()
}
