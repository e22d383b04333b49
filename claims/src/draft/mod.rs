//! Drafts of manifests: the claims that today's code, or a commit that fixes a bug, suggests.

mod added_tests;
pub(crate) mod bug_list;
mod bugs;
mod bypassed;
mod candidates;
mod deciding_edit;
mod effects;
mod failures;
mod fault_concern;
mod findings;
pub(crate) mod fix;
pub(crate) mod history;
mod leads;
mod leftovers;
mod lock_order;
mod names;
mod nestings;
pub(crate) mod other_changes;
pub(crate) mod parting;
mod progress;
mod prose;
pub(crate) mod range;
mod reaching_tests;
mod renames;
mod routes;
mod scoping;
mod suspects;
pub(crate) mod test_choice;
mod test_claims;
mod test_controls;
mod test_threads;
pub(crate) mod trials;
pub(crate) mod upgrade;
mod watches;

use std::collections::BTreeSet;

use interlock_lints::Level;
use interlock_lints::internal::Finding;
use interlock_source::{SourceFile, Workspace};

use crate::base::analysis::Analysis;
use crate::checks::outcome::Status;
use crate::manifest::Account;
use crate::manifest::subject::counted;
use crate::{Assumed, FixOutline, Method, Undo};
use candidates::Candidate;
use history::Commit;
use names::Names;

/// The proposed content of a manifest.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Draft {
    /// The claims that have a static check. Their ids are unique.
    pub claims: Vec<DraftClaim>,
    /// The claims that run a test. Their checks have not been tried, so they are only offered.
    pub tests: Vec<DraftClaim>,
    /// Remarks on the parts that are left out.
    pub remarks: Vec<String>,
    /// The changed code, if the draft is about a fix.
    #[doc(hidden)]
    pub fix: Option<FixOutline>,
}

/// A proposed claim.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DraftClaim {
    /// The claim's id.
    pub id: String,
    /// The statement, in one sentence.
    pub title: String,
    /// The symptom of the bug.
    pub symptom: Option<String>,
    /// The cause of the bug.
    pub root_cause: Option<String>,
    /// The way in which the bug was fixed.
    pub fix: Option<String>,
    /// The commit that the claim comes from.
    pub origin: Option<String>,
    /// Free-form notes.
    pub notes: Option<String>,
    /// The first check.
    pub check: Method,
    /// The checks after the first.
    pub further_checks: Vec<Method>,
    /// The control, if one is known.
    pub control: Option<DraftControl>,
    /// The controls that keep their old code, each with the indices of the checks that must fail.
    #[doc(hidden)]
    pub undos: Vec<(Undo, Vec<usize>)>,
    /// The bug as a report presents it.
    #[doc(hidden)]
    pub account: Account,
    /// The place at which the old and the fixed code part under the failing schedule.
    #[doc(hidden)]
    pub parting: Option<parting::Parting>,
    /// An assumption that the claim is likely to need. Only a person can make it.
    pub assumption: Option<Assumed>,
    /// Advice for the person who completes the claim.
    pub advice: Vec<String>,
}

/// A proposed way to put a bug back.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum DraftControl {
    /// A copy of the target is set back to a commit.
    Commit {
        /// The commit's id.
        id: String,
        /// The files to set back. Empty means all.
        files: Vec<String>,
    },
    /// Code is inserted at the start of a function.
    Insertion {
        /// A description of the bug.
        title: String,
        /// The function's symbol.
        function: String,
        /// The code.
        code: String,
    },
}

/// The commit that is checked out.
pub struct Head<'a> {
    /// The commit's id.
    pub id: &'a str,
    /// Returns `true` if the commit has a file with today's content.
    pub has_file: &'a dyn Fn(&SourceFile) -> bool,
}

/// A commit that fixes a bug.
#[derive(Clone, Copy, Debug)]
pub struct FixCommit<'a> {
    /// The commit's id.
    pub id: &'a str,
    /// The id of its parent.
    pub parent: &'a str,
    /// Its message. The first line is the subject.
    pub subject: &'a str,
}

impl Draft {
    /// Proposes a claim for each of the most severe findings at `warn` or `deny`, at most `limit`,
    /// and one for the lock order. A finding's claim is refuted until its bug is fixed.
    #[must_use]
    #[doc(hidden)]
    pub fn from_findings(
        workspace: &Workspace,
        findings: &[Finding],
        head: Option<&Head<'_>>,
        limit: usize,
    ) -> Draft {
        let analyses = [Analysis::of(workspace, None)];
        let names = Names(&analyses);
        let mut findings: Vec<&Finding> = findings.iter().collect();
        findings.retain(|finding| finding.level >= Level::Warn);
        findings.sort_by_key(|finding| std::cmp::Reverse(finding.level));

        let (mut candidates, mut n_unnamed, mut n_over) = (Vec::<Candidate>::new(), 0, 0);
        for finding in findings {
            let Some(mut candidate) = findings::candidate(&names, workspace, finding) else {
                n_unnamed += 1;
                continue;
            };
            if let Some(same) = candidates.iter_mut().find(|own| own.is_like(&candidate)) {
                findings::add_place(same, workspace, finding);
            } else if candidates.len() < limit {
                findings::add_control(&mut candidate, (&names, workspace), finding, head);
                candidates.push(candidate);
            } else {
                n_over += 1;
            }
        }

        let mut draft = Draft::default();
        for candidate in candidates {
            let fails = |own: &DraftClaim| {
                candidates::outcome(&analyses[0], &own.check).status == Status::Fail
            };
            let (failing, last) = (candidate.0.iter().position(fails), candidate.0.len() - 1);
            let mut claim = candidate.take(failing.unwrap_or(last));
            claim.advice.extend(failing.is_none().then(|| {
                "The finding is not certain, so this claim is not REFUTED today.".to_owned()
            }));
            draft.claims.push(claim);
        }
        draft.left_out(n_over, "finding", "over the limit (`--limit`)");
        draft.left_out(
            n_unnamed,
            "finding",
            "outside any function that a manifest can name",
        );

        match lock_order::claim(&analyses[0], &names) {
            Some(claim) => draft.claims.push(claim),
            None => draft
                .remarks
                .push("no lock is acquired under another, so there is no lock order".to_owned()),
        }
        draft.with_unique_ids()
    }

    fn left_out(&mut self, n: usize, noun: &str, why: &str) {
        let remark = format!("skipped {} {why}", counted(n, noun));
        self.remarks.extend((n > 0).then_some(remark));
    }

    fn with_unique_ids(mut self) -> Draft {
        let mut taken = BTreeSet::new();
        for claim in self.claims.iter_mut().chain(&mut self.tests) {
            let (stem, mut number) = (claim.id.clone(), 1);
            while !taken.insert(claim.id.clone()) {
                number += 1;
                claim.id = format!("{stem}-{number}");
            }
        }
        self
    }
}

impl DraftClaim {
    /// Returns all checks, in the order of the manifest.
    pub fn checks(&self) -> impl Iterator<Item = &Method> {
        std::iter::once(&self.check).chain(&self.further_checks)
    }

    /// Creates a claim whose title states its check, and whose id joins the words of `parts`.
    fn new(parts: &[&str], check: Method) -> DraftClaim {
        let words = parts
            .iter()
            .flat_map(|part| part.split(|c: char| !c.is_alphanumeric()))
            .filter(|word| !word.is_empty());
        DraftClaim {
            id: words.collect::<Vec<_>>().join("-").to_lowercase(),
            title: check.to_string(),
            symptom: None,
            root_cause: None,
            fix: None,
            origin: None,
            notes: None,
            check,
            further_checks: Vec::new(),
            control: None,
            undos: Vec::new(),
            account: Account::default(),
            parting: None,
            assumption: None,
            advice: Vec::new(),
        }
    }

    /// Gives the claim the title and symptom of the commit that it guards.
    fn credit(&mut self, commit: &Commit) {
        let subject = commit.message.lines().next().unwrap_or_default();
        let subject = subject.trim().trim_end_matches('.');
        if !subject.is_empty() {
            self.title = format!("{subject}: {}", self.title);
        }
        self.symptom = prose::symptom(&commit.message);
        self.origin = Some(commit.id.clone());
    }
}

impl DraftControl {
    fn parent(id: &str) -> DraftControl {
        DraftControl::Commit {
            id: id.to_owned(),
            files: Vec::new(),
        }
    }
}
