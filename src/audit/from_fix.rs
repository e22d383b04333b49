//! `cargo interlock audit --from-fix`: drafts the claims of a fix, decides them and reports.

use std::path::{Path, PathBuf};

use anyhow::Context;
use interlock_claims::internal::{Audit, Listing, Manifest, Verdict, parse_with_terms};
use interlock_claims::shell_word;
use interlock_reports::internal::{CiPart, NextCommand, audit_draft};

use super::change::Change;
use super::decide::{Decided, Start, finish};
use super::fix_draft::{FixDraft, Request};
use super::fix_tests::Trial;
use super::given_build::given_build;
use super::manifests::{Loaded, MANIFEST, Selection, name_of, read_record, record_file};
use super::new::path_to;
use super::provenance::Checkout;
use super::write::{Outputs, page};
use crate::args::AuditArgs;
use crate::ci::account;
use crate::ending::{print_next, typed_with_value};
use crate::exit_code::{Outcome, UsageError};
use crate::git::path_in_repository;
use crate::input::read_optional;
use crate::output::{print_stderr, write_file};

/// The start of a written manifest's last line, which tells a later run that it may replace the file.
const STAMP: &str = "# Unless this file is edited, `audit --from-fix` may draft it again: ";

pub(super) fn run(args: &AuditArgs, revision: &str, outputs: &Outputs) -> anyhow::Result<Outcome> {
    if args.record && args.out.is_none() {
        return Err(UsageError(
            "--record saves the results beside audit.toml, so it needs --out DIR".to_owned(),
        )
        .into());
    }
    let request = Request {
        manifest_path: args.manifest_path.as_deref(),
        build: given_build(&args.decide.cargo, &args.decide.cfgs),
        selection: &args.decide.selection,
        tests: &args.tests,
        limit: args.limit.into(),
        runs: !args.decide.no_run,
        asks_for_faults: args.faults,
        quiet: args.decide.quiet,
    };
    let (start, change) = (Start::now(), request.change(revision)?);
    let out = args.out.as_deref();
    out.map_or(Ok(()), |folder| refuse_foreign(folder, &change))?;
    outputs.check_folder(None)?;
    if let Some(folder) = out.filter(|_| args.record) {
        refuse_foreign_record(folder)?;
    }

    let mut trial = Trial::of(FixDraft::of(&request, change)?, &args.decide)?;
    if args.decide.no_run {
        trial.fix.claim_untried_tests();
    } else if let Err(error) = trial.try_tests() {
        let why = format!("the tests of the fix do not compile, so no audit was written: {error}");
        account::save(|| CiPart::of_line(&why));
        print_stderr(&format!("error: {why}"));
        let command = typed_with_value("--from-fix", revision, &["--faults"]) + " --no-run";
        print_next(&NextCommand::new("to audit only the source", command));
        return Ok(Outcome::Undecided);
    }
    trial.fix.print_remarks();
    let looks_like_fix = trial.fix.looks_like_fix();
    account::save(|| {
        CiPart::of_line("nothing in the change looks like the fix of a concurrency bug")
    });
    if !looks_like_fix && !trial.fix.edits_function() {
        return Ok(trial.fix.give_up());
    }

    let loaded = manifest(&trial.fix, out)?;
    let (mut audit, listings) = trial.decide((&loaded.manifest, &loaded.terms));
    start.stamp(&mut audit);
    // In the tree of the fix, a bug has not come back. A second build or a longer search has found it.
    for result in &mut audit.claims {
        result.account.is_incomplete |= result.verdict == Verdict::Refuted;
    }
    let decided = [with_provenance(
        &trial.fix,
        &loaded,
        (audit, listings),
        args,
    )];
    let selection = Selection {
        folder: None,
        files: vec![(loaded.file, loaded.argument)],
    };
    if looks_like_fix {
        let path = |file: &str| path_in_repository(&trial.fix.root, file);
        account::save(|| CiPart::of_draft(&page(&decided[0]), &path));
    }
    outputs.write(&selection, &decided, &Vec::new())?;
    super::summarise(&decided[0].audit, &loaded.terms);
    if !looks_like_fix {
        print_stderr(
            "note: no change of joins, signals, guards or atomic accesses looks like a fix, so the exit code is 4",
        );
    }
    Ok(match super::conclude(&decided, args) {
        Outcome::Clean if !looks_like_fix => Outcome::Undecided,
        outcome => outcome,
    })
}

/// Returns a manifest without the line that lets a later draft replace it.
pub(super) fn without_stamp(text: &str) -> String {
    text.split_inclusive('\n')
        .filter(|line| !line.starts_with(STAMP))
        .collect()
}

fn parsed(file: &str, text: &str) -> anyhow::Result<Manifest> {
    Manifest::parse(file, text).context("failed to draft a manifest")
}

/// Returns the last line for a manifest that is drafted against the commit `parent`.
fn stamp(text: &str, parent: &str) -> anyhow::Result<String> {
    Ok(format!(
        "{STAMP}{parent:.12} {:.16}\n",
        parsed(MANIFEST, text)?.digest
    ))
}

/// Refuses a directory whose manifest is edited, or guards another fix.
fn refuse_foreign(folder: &Path, change: &Change) -> anyhow::Result<()> {
    let file = folder.join(MANIFEST);
    let Some(text) = read_optional(&file)? else {
        return Ok(());
    };
    let (body, last) = text.split_at(text.rfind(STAMP).unwrap_or(0));
    let parent = last
        .strip_prefix(STAMP)
        .and_then(|own| own.split(' ').next());
    let why = match parent.filter(|parent| stamp(body, parent).is_ok_and(|own| own == last)) {
        Some(parent) if change.parent.starts_with(parent) => return Ok(()),
        Some(_) => "belongs to another fix",
        None => "was edited, or not written by this command",
    };
    Err(UsageError(format!(
        "{} {why}: run it with `cargo interlock audit {}`, remove it, or choose another --out",
        file.display(),
        shell_word(&folder.to_string_lossy())
    ))
    .into())
}

/// Refuses a directory in which the name of a new audit's record is taken by another file.
fn refuse_foreign_record(folder: &Path) -> Result<(), UsageError> {
    let manifest = folder.join(MANIFEST);
    let file = record_file(&manifest);
    if manifest.exists() || read_record(&file).is_ok() {
        return Ok(());
    }
    Err(UsageError(format!(
        "{} was not written by this command: move or remove it, or choose another --out",
        file.display()
    )))
}

/// Renders the manifest, and writes it to the directory `out` if there is one.
fn manifest(fix: &FixDraft, out: Option<&Path>) -> anyhow::Result<Loaded> {
    let folder = out.unwrap_or(Path::new("."));
    let mut text = audit_draft(&fix.drafted.draft, &path_to(folder, &fix.root)?, &fix.build);
    let (mut name, mut file) = (
        format!("fix-{:.12}", fix.change.id),
        PathBuf::from(MANIFEST),
    );
    if out.is_some() {
        text += "\n";
        text += &stamp(&text, &fix.change.parent)?;
        // The tests may have run for minutes since the first look.
        refuse_foreign(folder, &fix.change)?;
        file = folder.join(MANIFEST);
        write_file(&file, &text)?;
        name = name_of(&file);
        let (file, folder) = (file.display(), shell_word(&folder.to_string_lossy()));
        print_stderr(&format!(
            "wrote {file}: commit it, and `cargo interlock audit {folder}` will fail if the fix is undone"
        ));
    }
    let (manifest, mut terms) = parse_with_terms(&file.display().to_string(), &text)
        .context("failed to draft a manifest")?;
    if let (Some(parsed), Some(drafted)) = (&mut terms.fix, &fix.drafted.draft.fix) {
        parsed.new_warnings.clone_from(&drafted.new_warnings);
        parsed.n_new_denials = drafted.n_new_denials;
        parsed
            .remaining_warnings
            .clone_from(&drafted.remaining_warnings);
        parsed.leads.clone_from(&drafted.leads);
        parsed.vain_tests.clone_from(&drafted.vain_tests);
        parsed.n_skipped_tests = drafted.n_skipped_tests;
        parsed.n_untried_older_tests = drafted.n_untried_older_tests;
        parsed.n_unread_commits = drafted.n_unread_commits;
    }
    Ok(Loaded {
        name,
        manifest,
        terms,
        file,
        argument: folder.to_owned(),
    })
}

/// Adds the commit that was decided, and the command that decides it again.
fn with_provenance(
    fix: &FixDraft,
    loaded: &Loaded,
    (mut audit, listings): (Audit, Vec<Listing>),
    args: &AuditArgs,
) -> Decided {
    let checkout = match &fix.snapshot {
        Some(snapshot) => {
            if !fix.spares_scripts {
                print_stderr(&format!(
                    "note: these results are for commit {:.12}, and your working tree differs from \
                     it; if you save the audit, run it again before you commit it",
                    snapshot.commit
                ));
            }
            audit.target.root.clone_from(&fix.root);
            Checkout::of_commit(&fix.root, &snapshot.commit)
        }
        None => Checkout::of(std::slice::from_ref(&fix.after), &audit),
    };
    let mut decided = finish(loaded, (audit, listings), checkout, &args.decide);
    if args.out.is_none() || fix.snapshot.is_some() {
        let mut words = format!(" --from-fix {}", fix.change.range());
        if let Some(path) = &args.manifest_path {
            words += &format!(" --manifest-path {}", shell_word(&path.to_string_lossy()));
        }
        words.extend(
            args.tests
                .iter()
                .map(|name| format!(" --test {}", shell_word(name))),
        );
        if args.faults {
            words += " --faults";
        }
        let named = format!("audit {}", shell_word(&loaded.argument.to_string_lossy()));
        decided.command = decided
            .command
            .replacen(&named, &format!("audit{words}"), 1);
    }
    decided
}
