//! `cargo interlock audit --from-fix`: drafts the claims of a fix, decides them and reports.

use std::path::{Path, PathBuf};

use anyhow::Context;
use interlock_claims::internal::{Listing, Terms, parse_with_terms};
use interlock_claims::{
    Audit, ClaimResult, Draft, DraftClaim, Manifest, Method, Runner, Verdict, shell_word,
};
use interlock_reports::{audit_draft, claim_reason};

use super::change::{Change, names_bug};
use super::decide::{self, Decided, RecordUse, Start, finish, new_runner};
use super::fix_draft::{FixDraft, Request};
use super::given_build::{cargo_flags, given_build};
use super::manifests::{Loaded, MANIFEST, Selection, name_of};
use super::new::path_to;
use super::provenance::Checkout;
use super::tree_copy::TreeCopy;
use super::write::Outputs;
use crate::args::{AuditArgs, DecideArgs};
use crate::exit_code::{Outcome, UsageError};
use crate::input::read_optional;
use crate::output::{print_stderr, progress, write_file};

/// The start of a written manifest's last line, which tells a later run that it may replace the file.
const STAMP: &str = "# Unless this file is edited, `audit --from-fix` may draft it again: ";

/// The kinds of static checks that only guess at the point of a change.
const GUESSES: [&str; 2] = ["call-present", "order"];

/// A draft whose claims are being decided in the tree of the fix.
struct Trial<'a> {
    args: &'a DecideArgs,
    fix: FixDraft,
    runner: Option<Runner>,
    /// The working tree's runner, which holds the lock of the directory that a snapshot is built in.
    _owner: Option<Runner>,
}

pub(super) fn run(args: &AuditArgs, revision: &str, outputs: &Outputs) -> anyhow::Result<Outcome> {
    if args.record && args.out.is_none() {
        return Err(
            UsageError("--record needs a manifest on disk: add --out DIR".to_owned()).into(),
        );
    }
    let request = Request {
        manifest_path: args.manifest_path.as_deref(),
        build: given_build(&args.decide.cargo, &args.decide.cfgs),
        selection: &args.decide.selection,
        tests: &args.tests,
        limit: args.limit.into(),
        quiet: args.decide.quiet,
    };
    let (start, change) = (Start::now(), request.change(revision)?);
    let out = args.out.as_deref();
    out.map_or(Ok(()), |folder| refuse_foreign(folder, &change))?;

    let mut trial = Trial::of(FixDraft::of(&request, change)?, &args.decide)?;
    leave_out_incidental(&mut trial.fix);
    match args.decide.no_run {
        true => trial.fix.claim_untried_tests(),
        false => trial.try_tests()?,
    }
    if let Some(outcome) = trial.fix.tell() {
        return Ok(outcome);
    }

    let loaded = manifest(&trial.fix, out)?;
    let (mut audit, listings) = trial.decide(&loaded.manifest);
    start.stamp(&mut audit);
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
    outputs.write(&selection, &decided, &Vec::new())?;
    super::summarise(&decided[0].audit, &loaded.terms, &decided[0].whole_command);
    Ok(super::outcome_of(&decided, args))
}

/// Removes the claims about added and moved calls, unless the message says that the change fixes a
/// concurrency bug. Any change adds calls, and CI runs this command on all of them.
fn leave_out_incidental(fix: &mut FixDraft) {
    let is_fix = names_bug(fix.change.commit().subject);
    let is_incidental = |own: &mut DraftClaim| {
        let kind = own.check.word();
        !is_fix && (GUESSES.contains(&kind) || kind == "call-absent-under-lock")
    };
    let ids = Vec::from_iter(
        fix.draft
            .claims
            .extract_if(.., is_incidental)
            .map(|own| own.id),
    );
    if !ids.is_empty() {
        fix.draft.remarks.push(format!("left out, because neither a finding nor the commit's message names a hang or race: `{}`; \
             `cargo interlock audit new --from-fix {}` drafts such claims", ids.join("`, `"), fix.change.range()));
    }
}

impl<'a> Trial<'a> {
    /// Prepares the tree of the fix for running its tests, if there are any to run.
    fn of(mut fix: FixDraft, args: &'a DecideArgs) -> anyhow::Result<Trial<'a>> {
        let runs = !args.no_run && !fix.draft.tests.is_empty();
        let flags = cargo_flags(&fix.build, &args.selection, fix.after.root())?;
        let mut runner = runs
            .then(|| new_runner(&fix.root, flags, args).map(Runner::for_drafting))
            .transpose()?;
        let mut owner = None;
        if let (Some(own), Some(snapshot)) = (&mut runner, &mut fix.snapshot) {
            own.reserve_copies();
            snapshot.complete()?;
            fix.copies =
                TreeCopy::of_snapshot(snapshot, &fix.build).with_analysis_of(&mut fix.copies);
            let in_snapshot = own.for_copy(&snapshot.root());
            owner = runner.replace(in_snapshot);
        }
        Ok(Trial {
            args,
            fix,
            runner,
            _owner: owner,
        })
    }

    fn decide(&mut self, manifest: &Manifest) -> (Audit, Vec<Listing>) {
        let means = (self.runner.as_mut(), &mut self.fix.copies, RecordUse::None);
        decide::run(
            (manifest, &Terms::default()),
            std::slice::from_ref(&self.fix.after),
            means,
            self.args,
        )
    }

    /// Claims the offered tests that pass at the fix and fail at the parent. One that passes at both
    /// is recorded, and then tried under the overlay. The runner remembers every run for the audit.
    fn try_tests(&mut self) -> anyhow::Result<()> {
        let mut open = std::mem::take(&mut self.fix.draft.tests);
        let (mut holding, mut remarks) = (Vec::new(), Vec::new());
        while !open.is_empty() {
            progress(
                self.args.quiet,
                "trying the added tests at the fix and at its parent",
            );
            let mut draft = Draft::default();
            draft.claims = std::mem::take(&mut open);
            let (audit, _) = self.decide(&parsed(
                MANIFEST,
                &audit_draft(&draft, ".", &self.fix.build),
            )?);
            for (mut claim, result) in draft.claims.into_iter().zip(&audit.claims) {
                if result.verdict == Verdict::Verified {
                    holding.push(claim);
                } else if let Some(next) = next_method(&claim.check, result) {
                    claim.check = next;
                    open.push(claim);
                } else {
                    remarks.push(why_left_out(&claim, result));
                }
            }
        }

        let draft = &mut self.fix.draft;
        let is_guess =
            |own: &mut DraftClaim| !holding.is_empty() && GUESSES.contains(&own.check.word());
        let guesses = Vec::from_iter(draft.claims.extract_if(.., is_guess).map(|own| own.id));
        if !guesses.is_empty() {
            let ids = guesses.join("`, `");
            remarks.push(format!(
                "left out, because a test guards the fix better: `{ids}`"
            ));
        }
        draft.claims.extend(holding);
        draft.remarks.extend(remarks);
        Ok(())
    }
}

/// Returns the next dearer way to run a test that has not told the fix from its parent.
fn next_method(tried: &Method, result: &ClaimResult) -> Option<Method> {
    match tried {
        Method::Test(test) if passes_at_parent(result) => Some(Method::RecordedTest(test.clone())),
        Method::RecordedTest(test) => Some(Method::OverlaidTest(test.clone())),
        _ => None,
    }
}

fn passes_at_parent(result: &ClaimResult) -> bool {
    let mut runs = result.executions.iter();
    runs.any(|own| own.control.is_some() && own.result == "passed")
}

fn why_left_out(claim: &DraftClaim, result: &ClaimResult) -> String {
    let name = claim.check.test().map_or(&claim.id, |test| &test.name);
    let at_fix = result.checks.iter().map(|own| &own.outcome.status).next();
    let at_parent = result.controls.iter().find_map(|own| own.verdict.reason());
    let reason = || claim_reason(result).unwrap_or_default();
    let why = match at_fix.and_then(|own| own.reason()) {
        _ if passes_at_parent(result) => {
            "it passes at the parent too, also under the overlay".to_owned()
        }
        Some(why) => format!("it has no result at the fix: {why}"),
        None if result.verdict == Verdict::Refuted => format!("it fails at the fix: {}", reason()),
        None => format!(
            "it has no result at the parent: {}",
            at_parent.unwrap_or_default()
        ),
    };
    match claim.check {
        Method::OverlaidTest(_) if !passes_at_parent(result) => format!(
            "left out: the test `{name}`, because it passes at the parent too, and under the overlay {why}"
        ),
        _ => format!("left out: the test `{name}`, because {why}"),
    }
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
        Some(_) => "guards another fix",
        None => "was edited, or not written by this command",
    };
    Err(UsageError(format!(
        "{} {why}: decide it with `cargo interlock audit {}`, remove it, or choose another --out",
        file.display(),
        shell_word(&folder.to_string_lossy())
    ))
    .into())
}

/// Renders the manifest, and writes it to the directory `out` if there is one.
fn manifest(fix: &FixDraft, out: Option<&Path>) -> anyhow::Result<Loaded> {
    let folder = out.unwrap_or(Path::new("."));
    let mut text = audit_draft(&fix.draft, &path_to(folder, &fix.root)?, &fix.build);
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
            "wrote {file}: commit it, and `cargo interlock audit {folder}` guards the fix"
        ));
    }
    let (manifest, terms) = parse_with_terms(&file.display().to_string(), &text)
        .context("failed to draft a manifest")?;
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
            print_stderr(&format!(
                "note: the verdicts are those of commit {:.12}, which the working tree differs from; decide \
                 a saved manifest again before you commit it, since the code may have moved",
                snapshot.commit
            ));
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
        let named = format!("audit {}", shell_word(&loaded.argument.to_string_lossy()));
        decided.command = decided
            .command
            .replacen(&named, &format!("audit{words}"), 1);
    }
    decided
}
