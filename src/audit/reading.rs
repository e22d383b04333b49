//! Analyses the versions of a change, and drafts the claims that need no run.

use std::path::Path;
use std::rc::Rc;

use anyhow::Context;
use interlock_claims::internal::{Build, DraftedFix};
use interlock_source::Workspace;
use interlock_source::internal::{LineState, Switches};

use super::accepted::Accepted;
use super::blame::blamed_lines;
use super::change::{Change, ChangedFile};
use super::decide::{analysed, load};
use super::fix_draft::Tree;
use super::needed_build::{Candidate, Lines, needed_build};
use super::range::Range;
use super::tree_copy::TreeCopy;
use super::tree_files::{normalised, relative};
use crate::exit_code::UsageError;

/// The static draft of a change, with the analyses of one build.
pub(super) struct Reading {
    pub(super) build: Build,
    pub(super) after: Workspace,
    pub(super) before: Option<Rc<Workspace>>,
    pub(super) copies: TreeCopy,
    pub(super) drafted: DraftedFix,
    /// `true` if the build has features that neither the user nor a changed line has asked for.
    pub(super) is_widened: bool,
    accepted: Accepted,
}

impl Reading {
    /// Reads a change, with further features if a bug that it fixes is left behind those.
    pub(super) fn of_all_paths(
        tree: &Tree,
        change: &Change,
        given: &Build,
        limit: usize,
    ) -> anyhow::Result<Reading> {
        let first = Reading::of(tree, change, given, limit)?;
        let n_left = |it: &Reading| {
            let claims = it.drafted.draft.claims.iter();
            claims.filter(|claim| claim.account.is_incomplete).count()
        };
        let lines = match &first.drafted.objects {
            locks if locks.is_empty() => Vec::new(),
            locks => first.accepted.warnings_behind_features(&first.after, locks),
        };
        if lines.is_empty() {
            return Ok(first);
        }
        let root = tree.fixed_root();
        let wider = needed_build(&first.build, &lines, adds_features, |own| load(own, &root))?;
        let mut second = Reading::of(tree, change, &wider.build, limit)?;
        if n_left(&second) <= n_left(&first) {
            return Ok(first);
        }
        second.is_widened = true;
        let remark = "the bug is left behind a feature that is off, so no test is tried; `--features` would try them";
        second.drafted.draft.remarks.push(remark.to_owned());
        Ok(second)
    }

    fn of(tree: &Tree, change: &Change, given: &Build, limit: usize) -> anyhow::Result<Reading> {
        let (root, top, fixed_root) = (&tree.root, &tree.top, tree.fixed_root());
        let lines = |file: &ChangedFile| (top.join(&file.name), file.lines.clone());
        let wanted: Vec<Lines> = change.files.iter().map(lines).collect();
        let needed = needed_build(given, &wanted, |_| true, |own| load(own, &fixed_root));
        let needed = needed.with_context(|| format!("in commit {}", change.id))?;
        let remarks = [tree.outside(change), unread(change, &needed)].concat();
        let accepted = Accepted::read(&needed.sources, root)?;
        let (build, after) = (needed.build, analysed(needed.sources)?);

        let new_copies = || match &tree.snapshot {
            Some(snapshot) => TreeCopy::of_snapshot(snapshot, &build),
            None => TreeCopy::of_workspace(&after, &build),
        };
        let (mut copies, mut drafted, mut parent) = (new_copies(), DraftedFix::default(), None);
        // The commits of a range may cancel out.
        if (!change.files.is_empty() || change.commits.len() > 1) && after.coverage().n_bodies > 0 {
            if !change.files.is_empty() {
                parent = Some(analysed_parent(&mut copies, change, root)?);
            }
            let before = parent.as_deref().unwrap_or(&after);
            let blame = |version, file: &str| {
                let name = relative(top, &normalised(&fixed_root.join(file)));
                blamed_lines(change, version, &name)
            };
            drafted = DraftedFix::of((before, &after), &change.commit(), limit, &blame, &accepted);
            let range = Range {
                change,
                start: before,
                end: &after,
                copies: [new_copies(), new_copies()],
            };
            range.add_bugs(&mut drafted, limit, &accepted);
        }

        tree.add_unguarded(change, (&after, &needed.states), &mut drafted);
        drafted.draft.remarks.extend(remarks);
        Ok(Reading {
            build,
            after,
            before: parent,
            copies,
            drafted,
            is_widened: false,
            accepted,
        })
    }
}

fn analysed_parent(
    copies: &mut TreeCopy,
    change: &Change,
    root: &Path,
) -> anyhow::Result<Rc<Workspace>> {
    let object = format!("{}:./Cargo.toml", change.parent);
    if crate::git::git(root, &["rev-parse", "--verify", &object]).is_none() {
        let (parent, root) = (&change.parent, root.display());
        return Err(UsageError(format!("commit {parent} has no Cargo.toml in {root}")).into());
    }
    let before = copies.analysed_at(&change.parent, &[]);
    before.with_context(|| format!("in commit {}", change.parent))
}

pub(super) fn adds_features(switches: &Switches) -> bool {
    switches.cfgs.is_empty() && !switches.removes()
}

/// Describes the first changed line of each file that stays behind a false predicate.
fn unread(change: &Change, needed: &Candidate) -> Vec<String> {
    let remark = |(file, states): (&ChangedFile, &Vec<LineState>)| {
        file.lines.iter().zip(states).find_map(|(line, state)| match state {
            LineState::Off(predicate, _) => Some(format!(
                "not read: {}:{line} is behind `cfg({predicate})`; choose that build with --features or --cfg",
                file.name
            )),
            _ => None,
        })
    };
    change
        .files
        .iter()
        .zip(&needed.states)
        .filter_map(remark)
        .collect()
}
