//! The review of a change: the few things about its concurrency that are worth checking.

mod audited;
mod changes;
mod outline;
mod plans;
mod siblings;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_lints::Level;
use interlock_lints::internal::Finding;
use interlock_lockgraph::{GraphChange, LockGraph, Nesting, Revision};
use interlock_source::{LineCol, TextRange, Workspace};

use crate::Place;
use crate::base::nearest::last_two_segments;
use crate::events::difference::{ChangedPlace, FunctionChange, differences};
pub use audited::SavedAudit;

/// One side of a change.
#[derive(Clone, Copy)]
pub struct ReviewedVersion<'a> {
    /// The selected build. Its files include those of `with_features`.
    pub workspace: &'a Workspace,
    /// The build with the other features on, if they add code.
    pub with_features: Option<&'a Workspace>,
    /// The findings that only this side has, the most harmful first.
    pub findings: &'a [Finding],
}

/// Everything that a reader of a change should know about its concurrency.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Review {
    /// The items by topic, each topic's riskiest first.
    pub items: Vec<ReviewItem>,
    /// `true` if a search for siblings has spent its budget.
    pub is_cut: bool,
    /// The functions that synchronise in a new way, the most changed first.
    pub changed: Vec<ChangedFunction>,
    /// The number of findings below `warn` that are new or gone.
    pub n_notes: usize,
    has_code: bool,
}

/// A function that synchronises in a new way.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct ChangedFunction {
    /// Its short name.
    pub name: String,
    /// Its most telling new line, unless the function is gone.
    pub place: Option<Place>,
}

/// One statement about one location.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct ReviewItem {
    /// The section that lists the item.
    pub topic: ReviewTopic,
    /// The location.
    pub place: Place,
    /// `true` if the location is one of the old version.
    pub is_old: bool,
    /// The statement, with names in backticks and without a full stop.
    pub text: String,
    /// The other places that do the same thing.
    pub siblings: Option<Siblings>,
    risk: changes::Risk,
}

/// The kind of a [`ReviewItem`], the most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ReviewTopic {
    /// A new finding of level `warn` or `deny`.
    NewWarning,
    /// A part of a changed file that could not be parsed.
    Unread,
    /// A split critical section, a lost wait or wake-up, a cycle, or a place that lacks a usual step.
    Risk,
    /// An edit of a function that a saved audit is about.
    AuditedFix,
    /// A new step that similar places lack, so that they may need the same fix.
    Sibling,
    /// A warning that is gone, and whose code has changed.
    RemovedWarning,
    /// A lock that is acquired under another for the first time.
    LockOrder,
    /// A warning that is gone although its code is the same.
    HiddenWarning,
}

/// The places that are like a changed one, with and without its step.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Siblings {
    /// The quoted event that they share, unless they share only the step.
    pub anchor: Option<String>,
    /// The places that have the step.
    pub having: Vec<Place>,
    /// The places that lack the step.
    pub lacking: Vec<Place>,
}

/// The conclusion of a review. The first variant that applies is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReviewVerdict {
    /// The change brings a warning.
    NewWarnings,
    /// Changed code could not be read, or there is no code.
    Incomplete,
    /// The change removes a warning.
    FewerWarnings,
    /// The change has something to check.
    ReadClosely,
    /// Synchronisation, a lock order or a finding has changed in another way.
    Changed,
    /// None of the above applies.
    Unchanged,
}

impl Review {
    /// Reviews a change. Of the `excluded` files, only the given findings are reported.
    #[must_use]
    pub fn of(
        before: ReviewedVersion<'_>,
        after: ReviewedVersion<'_>,
        excluded: &BTreeSet<&str>,
        audits: &[SavedAudit],
    ) -> Review {
        let mut builds = vec![(before.workspace, after.workspace)];
        if before.with_features.or(after.with_features).is_some() {
            builds.push((
                before.with_features.unwrap_or(before.workspace),
                after.with_features.unwrap_or(after.workspace),
            ));
        }

        let (mut review, mut edited) = (Review::default(), BTreeSet::new());
        let mut changed = BTreeMap::new();
        for (old, new) in builds {
            let mut functions = differences(old, new);
            let mut items = unread(old, new);
            // A function that no longer parses is not gone.
            functions.retain(|own| {
                own.after.is_some()
                    || !items
                        .iter()
                        .any(|gap| gap.place.file == old.file(own.function().span.file).path)
            });
            // All code that could not be read before would seem new, and so would the locks that it takes.
            let mut repaired = unread(new, old);
            repaired.retain(|gap| items.iter().all(|it| it.place.file != gap.place.file));
            functions.retain(|own| {
                let file = own.after.map(|it| &new.file(it.span.file).path);
                own.before.is_some() || repaired.iter().all(|gap| Some(&gap.place.file) != file)
            });
            for function in &functions {
                let paths = function
                    .before
                    .map(|old| old.path)
                    .into_iter()
                    .chain(function.helpers.iter().copied());
                edited.extend(paths.map(|path| path.to_string()));
                let mut places = function.changes.iter().map(|it| it.at.place());
                if places.any(|place| !excluded.contains(&*place.file)) {
                    let weight = (function.after.is_some(), function.changes.len());
                    changed.insert(
                        function.function().path.to_string(),
                        (Reverse(weight), ChangedFunction::of(new, function)),
                    );
                }
            }

            let trees = (old.trees(), new.trees());
            let versions = (
                outline::Outlines::of(&trees.0),
                outline::Outlines::of(&trees.1),
            );
            let fixed = audited::fixed_functions(new, before.findings, audits);
            items.extend(changes::items(&versions.0, &versions.1, &functions, &fixed));
            if repaired.is_empty() {
                items.extend(lock_orders(old, new));
            }
            items.extend(repaired.into_iter().map(|gap| ReviewItem {
                is_old: true,
                ..gap
            }));
            items.extend(audited::items((old, new), &functions, audits));

            let known = BTreeSet::from_iter(review.items.iter().map(|own| &own.place));
            items.retain(|own| {
                !known.contains(&own.place) && !excluded.contains(own.place.file.as_str())
            });
            review.items.extend(items);
            review.is_cut |= versions.0.is_cut() || versions.1.is_cut();
            review.has_code |= new.coverage().n_bodies > 0;
        }

        let ranked = BTreeSet::from_iter(changed.into_values());
        review.changed = ranked.into_iter().map(|(_, function)| function).collect();
        review.add_findings(before, after, &edited);
        review
            .items
            .sort_by_key(|own| (own.topic, Reverse(own.risk)));
        review
    }

    /// Adds the warnings that come and go. `edited` has the old paths of the changed functions.
    fn add_findings(
        &mut self,
        before: ReviewedVersion<'_>,
        after: ReviewedVersion<'_>,
        edited: &BTreeSet<String>,
    ) {
        let warns = |finding: &&Finding| finding.level >= Level::Warn;
        let all = before.findings.iter().chain(after.findings);
        self.n_notes = all.filter(|finding| !warns(finding)).count();

        let [mut old, mut new] =
            [before, after].map(|it| Vec::from_iter(it.findings.iter().filter(warns)));
        // The rename of a callee changes a finding's fingerprint.
        old.retain(|gone| {
            let is_renamed = after
                .workspace
                .find_functions(&gone.primary.item)
                .is_empty();
            let start = |it: &Finding| it.steps.first().map(|step| step.place.item.clone());
            let same = new.iter().position(|it| {
                is_renamed
                    && (it.lint, &it.locks, start(it)) == (gone.lint, &gone.locks, start(gone))
            });
            same.map(|idx| new.remove(idx)).is_none()
        });

        for finding in old {
            // Giving up a guard or a wait is how a deadlock is fixed.
            self.items.retain(|item| {
                let mut steps = finding.steps.iter();
                !item.risk.is_loss() || !steps.any(|step| step.place.item == item.place.item)
            });
            self.items
                .push(removed_finding(before.workspace, edited, finding));
        }
        for finding in new {
            self.items.push(new_finding(after.workspace, finding));
        }
    }

    /// Returns the number of items of a topic.
    #[must_use]
    pub fn count(&self, topic: ReviewTopic) -> usize {
        self.items.iter().filter(|own| own.topic == topic).count()
    }

    /// Returns the conclusion.
    #[must_use]
    pub fn verdict(&self) -> ReviewVerdict {
        match self.items.first().map(|own| own.topic) {
            Some(ReviewTopic::NewWarning) => ReviewVerdict::NewWarnings,
            Some(ReviewTopic::Unread) => ReviewVerdict::Incomplete,
            _ if !self.has_code => ReviewVerdict::Incomplete,
            _ if self.count(ReviewTopic::RemovedWarning) > 0 => ReviewVerdict::FewerWarnings,
            Some(ReviewTopic::Risk | ReviewTopic::AuditedFix | ReviewTopic::Sibling) => {
                ReviewVerdict::ReadClosely
            }
            None if self.changed.is_empty() && self.n_notes == 0 => ReviewVerdict::Unchanged,
            _ => ReviewVerdict::Changed,
        }
    }
}

impl ReviewItem {
    fn new(topic: ReviewTopic, at: &ChangedPlace, text: String) -> ReviewItem {
        ReviewItem {
            topic,
            place: at.place().clone(),
            is_old: matches!(at, ChangedPlace::Old(_)),
            text,
            siblings: None,
            risk: changes::Risk::Other,
        }
    }
}

impl ChangedFunction {
    fn of(after: &Workspace, change: &FunctionChange<'_>) -> ChangedFunction {
        let path = change.function().path;
        let edit = change.changes.iter().find_map(|edit| match &edit.at {
            ChangedPlace::New(place) if place.item == *path => Some(place.clone()),
            _ => None,
        });
        ChangedFunction {
            name: last_two_segments(&path).to_owned(),
            place: edit.or_else(|| Some(Place::of_function(after, change.after?))),
        }
    }
}

fn new_finding(workspace: &Workspace, finding: &Finding) -> ReviewItem {
    let place = Place::new(workspace, finding.primary.span, &finding.primary.item);
    let text = format!(
        "{} `{}`: {}",
        finding.level,
        finding.lint.id,
        finding.title()
    );
    ReviewItem::new(ReviewTopic::NewWarning, &ChangedPlace::New(place), text)
}

/// Describes a finding that is gone. `edited` has the old paths of the changed functions.
fn removed_finding(
    workspace: &Workspace,
    edited: &BTreeSet<String>,
    finding: &Finding,
) -> ReviewItem {
    let mut places = finding
        .steps
        .iter()
        .map(|step| &step.place)
        .chain([&finding.primary]);
    let (topic, fate) = match places.any(|place| edited.contains(&place.item)) {
        true => (ReviewTopic::RemovedWarning, "is gone"),
        false => (
            ReviewTopic::HiddenWarning,
            "is no longer reported, but its functions are unchanged",
        ),
    };
    let place = Place::new(workspace, finding.primary.span, &finding.primary.item);
    let text = format!(
        "{} `{}` in `{}` {fate}",
        finding.level,
        finding.lint.id,
        last_two_segments(&place.item)
    );
    ReviewItem::new(topic, &ChangedPlace::Old(place), text)
}

/// Returns the gaps in the files that differ, and those of files that cannot be read any more.
fn unread(before: &Workspace, after: &Workspace) -> Vec<ReviewItem> {
    let files = [before, after]
        .map(|own| BTreeMap::from_iter(own.files().iter().map(|file| (&file.path, file))));
    let mut items = Vec::new();
    for gap in &after.coverage().unparsed {
        let [old, new] = files
            .each_ref()
            .map(|files| files.get(&gap.file).map_or("", |file| file.text()));
        if old.lines().ne(new.lines())
            || !before
                .coverage()
                .unparsed
                .iter()
                .any(|old| old.file == gap.file)
        {
            let start = LineCol {
                line: gap.line,
                column: 1,
            };
            let place = Place {
                file: gap.file.clone(),
                range: TextRange { start, end: start },
                item: String::new(),
                line_text: String::new(),
            };
            items.push(ReviewItem::new(
                ReviewTopic::Unread,
                &ChangedPlace::New(place),
                gap.reason.clone(),
            ));
        }
    }
    items
}

/// Returns the new edges of the lock graph. One that closes a cycle is a risk.
fn lock_orders(before: &Workspace, after: &Workspace) -> Vec<ReviewItem> {
    let (graphs, confirmed) = ([before, after].map(LockGraph::build), &BTreeSet::new());
    let revision = |workspace, graph| Revision {
        workspace,
        graph,
        confirmed,
    };
    let mut change =
        GraphChange::between(&revision(before, &graphs[0]), &revision(after, &graphs[1]));
    change.added.sort_by_key(|own| {
        own.places
            .first()
            .map(|witness| witness.acquired.chain.len())
    });
    let cycles = change.new_cycles.iter().filter(|cycle| cycle.can_block);
    let in_cycles = BTreeSet::from_iter(
        cycles
            .flat_map(|cycle| &cycle.edges)
            .map(|(edge, _)| edge.nodes),
    );

    let item = |nesting: &Nesting| {
        let witness = nesting.places.first()?;
        let [held, acquired] = [&nesting.held, &nesting.acquired]
            .map(|class| last_two_segments(&class.to_string()).to_owned());
        let (topic, cycle) = match in_cycles.contains(&nesting.nodes) {
            true => (ReviewTopic::Risk, ", which closes a cycle"),
            false => (ReviewTopic::LockOrder, ""),
        };
        let place = Place::new(after, witness.acquired.begins_at(), &witness.item);
        let text = format!(
            "`{}` now locks `{acquired}` while it holds `{held}`{cycle}",
            last_two_segments(&witness.item)
        );
        Some(ReviewItem::new(topic, &ChangedPlace::New(place), text))
    };
    change.added.iter().filter_map(item).collect()
}
