//! Prepares the tree of a fix for running its tests, and decides the drafted claims there.

use interlock_claims::Runner;
use interlock_claims::internal::{
    Audit, Commit, FoundTest, Listing, Manifest, Terms, TrialError, Trials, Version,
};

use super::blame::blamed_lines;
use super::change::Change;
use super::decide::{self, RecordUse, new_runner};
use super::fix_draft::FixDraft;
use super::given_build::cargo_flags;
use super::tree_copy::TreeCopy;
use crate::args::DecideArgs;

/// A draft whose claims are being decided in the tree of the fix.
pub(super) struct Trial<'a> {
    args: &'a DecideArgs,
    pub(super) fix: FixDraft,
    runner: Option<Runner>,
    /// The working tree's runner, which holds the lock of the directory that a snapshot is built in.
    _owner: Option<Runner>,
}

impl<'a> Trial<'a> {
    /// Prepares the tree of the fix for running its tests, if there are any to run.
    pub(super) fn of(mut fix: FixDraft, args: &'a DecideArgs) -> anyhow::Result<Trial<'a>> {
        let runs = !args.no_run && !fix.tests.is_empty();
        let mut flags = cargo_flags(&fix.build, &args.selection, fix.after.root())?;
        flags.given_manifest.clone_from(&fix.given_manifest);
        let mut runner = runs
            .then(|| {
                new_runner(&fix.root, flags, fix.saved.clone(), args).map(Runner::for_drafting)
            })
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

    pub(super) fn decide(&mut self, manifest: (&Manifest, &Terms)) -> (Audit, Vec<Listing>) {
        let means = (self.runner.as_mut(), &mut self.fix.copies, RecordUse::None);
        decide::run(
            manifest,
            &Vec::from_iter([&self.fix.after].into_iter().chain(&self.fix.second_build)),
            means,
            self.args,
        )
    }

    /// Claims the tests that pass at the fix and fail without it.
    pub(super) fn try_tests(&mut self) -> Result<(), TrialError> {
        let (Some(runner), fix) = (&mut self.runner, &mut self.fix) else {
            return Ok(());
        };
        let means = Trials {
            runner,
            copies: &mut fix.copies,
            workspaces: (fix.before.as_deref().unwrap_or(&fix.after), &fix.after),
            parent: &fix.change.parent,
            changes_manifests: !fix.change.cargo_files.is_empty(),
            commit_of: &|test| commit_of(&fix.change, test),
        };
        fix.drafted.try_tests(means, &mut fix.tests)
    }
}

/// Returns the commit that wrote a test.
fn commit_of(change: &Change, test: &FoundTest) -> Commit {
    let lines = blamed_lines(change, Version::Fix, &test.file);
    match lines.range(test.lines.clone()).next() {
        Some((_, commit)) => Commit::clone(commit),
        None => Commit::of(&change.commit()),
    }
}
