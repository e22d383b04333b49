//! The findings that a fix has removed from a function, if no claim rules them out.
//!
//! A second, accepted path or a renamed function leaves a fix without a claim. Its bug may come back by other lines than
//! the old ones, so the watch counts the findings of that kind which lead through its function.

use std::collections::BTreeMap;

use interlock_lints::internal::Finding;
use interlock_lints::{Level, lints};

use crate::base::analysis::{Analysis, INVERSION, LintGroup, REENTRIES};
use crate::manifest::WatchedBug;

/// One way in which a function takes part in a bug.
pub(crate) struct Part<'a> {
    pub(crate) finding: &'a Finding,
    is_suppressed: bool,
}

impl Part<'_> {
    fn level(&self) -> Level {
        Level::min(self.finding.level, self.finding.lint.level)
    }
}

impl WatchedBug {
    /// Returns the bugs of which a function has fewer `after` a fix. Those that `is_claimed` are left out.
    pub(crate) fn lost(
        (before, after): (&[Part<'_>], &[Part<'_>]),
        is_claimed: &dyn Fn(&Finding) -> bool,
    ) -> Vec<WatchedBug> {
        let mut levels = BTreeMap::<&str, Level>::new();
        for part in before.iter().filter(|part| !is_claimed(part.finding)) {
            let level = levels.entry(kind_of(part.finding)).or_insert(Level::Deny);
            *level = part.level().min(*level);
        }
        let lost = |(lint, level): (&str, Level)| {
            let mut bug = WatchedBug {
                lint: lint.to_owned(),
                level,
                n_kept: 0,
            };
            bug.n_kept = bug.open_in(after).count();
            (bug.parts_in(after).count() < bug.parts_in(before).count()).then_some(bug)
        };
        levels.into_iter().filter_map(lost).collect()
    }

    /// Returns a finding of this bug in a function that has more of them than the fix has left.
    pub(crate) fn returned<'a>(
        &self,
        analysis: &'a Analysis<'_>,
        function: &str,
    ) -> Option<&'a Finding> {
        let lint = lints().find(|lint| lint.id == self.lint)?;
        let parts = parts(analysis, &[LintGroup::of(lint)], function);
        self.open_in(&parts).nth(self.n_kept).map(|it| it.finding)
    }

    fn parts_in<'p, 'a>(&self, parts: &'p [Part<'a>]) -> impl Iterator<Item = &'p Part<'a>> {
        (parts.iter()).filter(|it| kind_of(it.finding) == self.lint && it.level() >= self.level)
    }

    fn open_in<'p, 'a>(&self, parts: &'p [Part<'a>]) -> impl Iterator<Item = &'p Part<'a>> {
        self.parts_in(parts).filter(|part| !part.is_suppressed)
    }
}

/// Returns the warnings of these groups that have a step in the function with this path.
pub(crate) fn parts<'a>(
    analysis: &'a Analysis<'_>,
    groups: &[LintGroup],
    function: &str,
) -> Vec<Part<'a>> {
    let mut all = Vec::new();
    for (finding, suppression) in groups.iter().flat_map(|it| analysis.findings_of(*it)) {
        let part = |finding| Part {
            finding,
            is_suppressed: suppression.is_some(),
        };
        // The finding of a cycle shows only one of the places that make each edge.
        let cycles = match finding.lint.id {
            INVERSION => analysis.single_cycles(),
            _ => &[],
        };
        let mut cycles = (cycles.iter())
            .filter(|(cycle, _)| cycle.locks.iter().all(|it| finding.locks.contains(it)))
            .peekable();
        let mut places = (finding.steps.iter().map(|step| &step.place)).chain([&finding.primary]);
        if cycles.peek().is_none() && places.any(|place| place.item == function) {
            all.push(part(finding));
        }
        for (cycle, nestings) in cycles {
            let own = nestings.iter().filter(|it| *it.item == *function);
            all.extend(own.map(|_| part(cycle)));
        }
    }
    all.retain(|part| part.level() >= Level::Warn);
    all
}

/// Returns the lint of a finding. All those about a second acquisition count as one.
pub(crate) fn kind_of(finding: &Finding) -> &'static str {
    match finding.lint.id {
        lint if REENTRIES.contains(&lint) => REENTRIES[0],
        lint => lint,
    }
}
