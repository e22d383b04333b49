//! The results of all parts of a CI job, and the one verdict on them.

use super::part::{CiPart, Item, ItemKind};
use crate::text::plural::counted;

/// A run of `cargo interlock ci`.
#[derive(Clone, Debug)]
pub struct CiJob {
    /// The workspace's name.
    pub workspace: String,
    /// The chosen parts, in the order in which they ran.
    pub parts: Vec<CiResult>,
}

/// The end of one part.
#[derive(Clone, Debug)]
pub struct CiResult {
    /// The part's name.
    pub name: &'static str,
    /// Its effect on the job.
    pub status: CiStatus,
    /// Its own account.
    pub part: CiPart,
}

/// The effect of a part on its job, the gravest first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum CiStatus {
    /// It has found a bug.
    Failed,
    /// It has no answer, which fails the job too.
    Incomplete,
    /// It has work to do, but could not do it here. That fails no job.
    NotRun,
    /// It has nothing to do.
    Idle,
    /// It has run, and only informs.
    Informs,
    /// It has passed.
    Passed,
}

/// An item, with the weight that it has in its job.
#[derive(Clone, Copy)]
pub(super) struct Entry<'a> {
    pub(super) part: &'static str,
    /// The position of its result in the job.
    pub(super) result_idx: usize,
    pub(super) kind: ItemKind,
    pub(super) item: &'a Item,
}

impl CiJob {
    /// Returns `ok`, `FAILED` or `incomplete`, with the parts that are the reason or that were not run.
    pub(super) fn verdict(&self) -> String {
        let names = |status| {
            let parts = self.parts.iter().filter(|it| it.status == status);
            let mut names = Vec::from_iter(parts.map(|it| it.name));
            names.dedup();
            names.join(", ")
        };
        let [failed, incomplete, not_run] =
            [CiStatus::Failed, CiStatus::Incomplete, CiStatus::NotRun].map(names);
        let is_idle = self.parts.iter().all(|it| it.status == CiStatus::Idle);
        let word = match (failed.is_empty(), incomplete.is_empty()) {
            (false, _) => format!("FAILED in {failed}"),
            (true, false) => format!("incomplete in {incomplete}"),
            (true, true) if is_idle => "nothing to do".to_owned(),
            (true, true) => "ok".to_owned(),
        };

        let mut limits = Vec::new();
        limits.extend(
            (!failed.is_empty() && !incomplete.is_empty())
                .then(|| format!("incomplete in {incomplete}")),
        );
        limits.extend((!not_run.is_empty()).then(|| format!("not run: {not_run}")));
        let entries = self.entries();
        if let n_warnings @ 1.. = entries
            .iter()
            .filter(|it| it.kind == ItemKind::Warning)
            .count()
        {
            limits.push(counted(n_warnings, "warning"));
        }
        match limits.is_empty() {
            true => word,
            false => format!("{word} ({})", limits.join("; ")),
        }
    }

    /// Returns all items, the gravest first. Within one kind the parts take turns, so that a long one hides no other.
    pub(super) fn entries(&self) -> Vec<Entry<'_>> {
        let mut entries = Vec::new();
        for (result_idx, result) in self.parts.iter().enumerate() {
            for (turn, item) in result.part.items.iter().enumerate() {
                let kind = match item.kind {
                    ItemKind::Failed if !result.status.fails_job() => ItemKind::Warning,
                    ItemKind::Undecided if !result.status.fails_job() => ItemKind::Unverified,
                    kind => kind,
                };
                entries.push((
                    turn,
                    Entry {
                        part: result.name,
                        result_idx,
                        kind,
                        item,
                    },
                ));
            }
        }
        entries.sort_by_key(|(turn, entry)| (entry.kind, *turn));
        entries.into_iter().map(|(_, entry)| entry).collect()
    }
}

impl CiStatus {
    pub(super) fn fails_job(self) -> bool {
        self <= CiStatus::Incomplete
    }

    /// Returns the word before a part's own line, unless that speaks for itself.
    pub(super) fn word(self) -> Option<&'static str> {
        match self {
            CiStatus::Failed => Some("FAILED"),
            CiStatus::Incomplete => Some("incomplete"),
            CiStatus::NotRun | CiStatus::Idle => Some("not run"),
            CiStatus::Informs | CiStatus::Passed => None,
        }
    }
}

impl CiResult {
    /// Returns the part's result in one line, as unescaped text.
    pub(super) fn line(&self) -> String {
        match self.status.word() {
            Some(word) => format!("{word}: {}", self.part.line),
            None => self.part.line.clone(),
        }
    }
}

impl Entry<'_> {
    pub(super) fn word(self) -> &'static str {
        match self.kind {
            ItemKind::Failed => "FAILED",
            ItemKind::Undecided => "incomplete",
            ItemKind::Verified => "VERIFIED",
            ItemKind::Unverified => "not verified",
            ItemKind::Warning => "warning",
            ItemKind::Notice => "note",
        }
    }

    /// Returns `true` for the verdict on the change, or for a failure that does not fail the job.
    pub(super) fn is_verdict(self) -> bool {
        matches!(self.kind, ItemKind::Verified | ItemKind::Unverified)
            || (self.kind, self.item.kind) == (ItemKind::Warning, ItemKind::Failed)
    }
}
