//! `cargo interlock audit`.

mod accepted;
mod blame;
mod change;
mod decide;
mod diff;
mod fix_draft;
mod fix_tests;
mod from_fix;
mod given_build;
mod kept_tests;
mod later_tests;
mod local_files;
mod manifests;
mod moved_target;
mod needed_build;
mod new;
mod next_command;
mod own_reports;
mod provenance;
mod range;
mod reading;
mod rename;
mod test_builds;
pub(crate) mod tree_copy;
mod tree_files;
mod upgrade;
mod vendored;
mod write;

use interlock_claims::internal::{Audit, ControlVerdict, FixCoverage, Terms, Verdict};
use interlock_claims::{NotRunPolicy, Record};
use interlock_reports::internal::{
    CiPart, NextCommand, ONLY_PINS, audit_result, claim_override, counted, fix_lines, only_pins,
};

use crate::args::{AuditArgs, AuditCommand};
use crate::ending::{advised, print_next, print_result};
use crate::exit_code::{Outcome, UsageError};
use crate::git::path_in_repository;
use crate::output::{print_stderr, print_stderr_lines, progress};
use decide::{Decided, Decider, RecordUse};
use manifests::{Loaded, Selection};
pub(crate) use manifests::{audit_places, saved_audits};
use write::Outputs;

/// Decides the claims of one or several audits, and writes the reports.
pub(crate) fn run(args: &AuditArgs) -> anyhow::Result<Outcome> {
    match &args.command {
        Some(AuditCommand::Diff(args)) => return diff::run(args),
        Some(AuditCommand::New(args)) => return new::run(args),
        Some(AuditCommand::Rename(args)) => return rename::run(args),
        Some(AuditCommand::Upgrade(args)) => return upgrade::run(args),
        None => {}
    }
    let outputs = Outputs::of(args)?;
    if let Some(revision) = &args.from_fix {
        return from_fix::run(args, revision, &outputs);
    }
    let selection = Selection::of(args.manifest.as_deref())?;
    let (audits, skipped) = selection.load(&args.decide)?;
    let names = Vec::from_iter(audits.iter().map(|loaded| loaded.name.as_str()));
    outputs.check_folder(selection.folder.as_ref().map(|_| names))?;
    skipped.iter().for_each(|(name, why)| {
        print_stderr(&format!("note: skipped the audit {name}: {why}"));
    });

    let mut decider = Decider::new(&args.decide);
    let mut decided: Vec<Decided> = Vec::new();
    for loaded in audits {
        if selection.folder.is_some() {
            progress(args.decide.quiet, &format!("audit {}", loaded.name));
        }
        let record = record_of(&loaded, args).map_err(|error| {
            let command = provenance::command_line(&loaded.argument, &[], &args.decide);
            advised(
                error,
                NextCommand::new("to save the results", command + " --record"),
            )
        })?;
        let record = match &record {
            Some(record) if args.recorded => RecordUse::Recall(record),
            Some(record) => RecordUse::Consult(record),
            None => RecordUse::None,
        };
        let terms = loaded.terms.clone();
        let Some(audit) = decider.decide(loaded, record)? else {
            return Ok(Outcome::NothingAnalysed);
        };
        if selection.folder.is_some() {
            print_stderr(&format!("audit {}:", audit.name));
        }
        summarise(&audit.audit, &terms);
        decided.push(audit);
    }
    if decided.is_empty() {
        return Ok(Outcome::NothingAnalysed);
    }

    crate::ci::account::save(|| {
        let pages = Vec::from_iter(decided.iter().map(write::page));
        let path =
            |idx: usize, file: &str| path_in_repository(&decided[idx].audit.target.root, file);
        CiPart::of_audits(&pages, skipped.len(), &path)
    });
    outputs.write(&selection, &decided, &skipped)?;
    Ok(conclude(&decided, args))
}

/// Prints the result and the next command, and returns the outcome.
fn conclude(decided: &[Decided], args: &AuditArgs) -> Outcome {
    let policy = match args.allow_not_run {
        true => NotRunPolicy::Allowed,
        false => NotRunPolicy::Fails,
    };
    let codes = decided.iter().map(|own| own.audit.exit_code(policy));
    let outcome = outcome(codes.filter(|code| *code != 0).min().unwrap_or(0));
    if !args.decide.quiet || outcome != Outcome::Clean {
        if outcome == Outcome::Clean {
            let result = audit_result(&Vec::from_iter(decided.iter().map(write::page)));
            print_stderr_lines(&format!("\naudit result: {result}"));
        } else {
            print_result("audit", outcome);
        }
        if let Some(next) = next_command::next_command(decided, args, policy) {
            print_next(&next);
        }
    }
    outcome
}

/// Reads an audit's record. Only `--recorded` depends on it; otherwise it merely adds advice.
fn record_of(loaded: &Loaded, args: &AuditArgs) -> anyhow::Result<Option<Record>> {
    let file = manifests::record_file(&loaded.file);
    match manifests::read_record(&file) {
        Ok(None) if args.recorded => Err(UsageError(format!(
            "there are no saved results at {}: run the audit with --record first",
            file.display()
        ))
        .into()),
        Err(error) if !args.recorded => {
            print_stderr_lines(&format!(
                "note: the audit's saved results are ignored: {error:#}"
            ));
            Ok(None)
        }
        record => record,
    }
}

/// Prints one line per claim to stderr, so that a log shows the verdicts without the report.
fn summarise(audit: &Audit, terms: &Terms) {
    let recalled = audit.recalled.iter();
    let recalled =
        recalled.map(|own| format!("only the source was checked now; the results of tests, models and putting the bug back \
         are those saved on {own}"));
    for note in audit.reading.differences.iter().cloned().chain(recalled) {
        print_stderr(&format!("note: {note}"));
    }

    let coverage = terms.fix.as_ref().map(|fix| FixCoverage::of(fix, audit));
    for result in &audit.claims {
        let sites = result.checks.iter().map(|check| check.outcome.sites.len());
        let mut facts = Vec::new();
        if let n_sites @ 1.. = sites.sum() {
            facts.push(counted(n_sites, "place") + " examined");
        }
        let caught = result
            .controls
            .iter()
            .filter(|control| control.verdict == ControlVerdict::MadeFail);
        // A pin fails on the old code whether or not that code had a bug.
        let old = if only_pins(result) {
            "old code"
        } else {
            "old bug"
        };
        match (caught.count(), result.controls.len()) {
            (0, _) => {}
            (1, 1) => facts.push(format!("{old} caught")),
            (n_caught, n_controls) => {
                facts.push(format!("{old} caught in {n_caught} of {n_controls} forms"))
            }
        }
        if let n_runs @ 1.. = result.executions.len() {
            facts.push(counted(n_runs, "run"));
        }
        let facts = match facts.is_empty() {
            true => String::new(),
            false => format!(" ({})", facts.join(", ")),
        };
        let assumed = Vec::from_iter(result.assumed.iter().map(|own| own.about.to_string()));
        let why = match result.verdict {
            Verdict::Verified if !assumed.is_empty() => {
                format!(", assuming {}", assumed.join(" and "))
            }
            _ => interlock_reports::internal::claim_reason(result)
                .map_or(String::new(), |why| format!(": {why}")),
        };

        let (word, id) = (result.verdict.to_string(), &result.claim.id);
        print_stderr(&format!("{word:<12} {id}{facts}{why}"));
        if coverage.is_some() && result.confidence.is_some() && only_pins(result) {
            print_stderr(&format!("  note: {ONLY_PINS}"));
        }
        let remarks = result.remarks.iter().map(ToString::to_string);
        for note in remarks.chain(claim_override(result)) {
            print_stderr(&format!("  note: {note}"));
        }
    }
    for line in coverage.iter().flat_map(|fix| fix_lines(audit, fix)) {
        print_stderr(&line);
    }
}

fn outcome(exit_code: u8) -> Outcome {
    match exit_code {
        0 => Outcome::Clean,
        3 => Outcome::Refuted,
        _ => Outcome::Undecided,
    }
}
