//! The join of a recorded run with the source. The run knows which acquisitions took one object,
//! and where stored callbacks lead. The source knows the locks' names, the branches that never ran,
//! and which code can run at the same time.

#[expect(clippy::disallowed_methods, reason = "columns count characters")]
mod columns;
mod cycles;
mod deadlocks;
mod declared;
mod edges;
mod guards;
mod record;
mod sites;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::{LockGraph, Witness, internal::with_witnesses};
use interlock_source::{LockFamily, PointKind, Span, Workspace};
use interlock_waits::internal::{LockKind, Mode};

use self::edges::Edge;
pub use self::record::{Record, RecordError};
use self::sites::Sites;
pub use self::sites::lock_names;
use crate::findings::finding::Finding;
use crate::findings::levels::set_level;
use crate::findings::step::Observation;
use crate::{Certainty, Config, Level};

/// A record, resolved against a workspace.
pub struct Joined<'a> {
    workspace: &'a Workspace,
    graph: &'a LockGraph,
    record: &'a Record,
    sites: Sites<'a>,
    edges: Vec<Edge<'a>>,
}

/// A finding that rests on the run.
struct Observed {
    finding: Finding,
    /// The acquisitions that another finding must have to be about the same bug.
    acquisitions: Vec<Span>,
    /// The locations that ran as the finding describes, each with its test.
    ran: BTreeMap<Span, String>,
    /// `false` if the run only confirms a finding of the source.
    stands_alone: bool,
}

impl<'a> Joined<'a> {
    /// Names the record's locks, and finds the code of its nestings.
    #[must_use]
    pub fn new(workspace: &'a Workspace, graph: &'a LockGraph, record: &'a Record) -> Joined<'a> {
        let sites = Sites::of(workspace, record);
        let edges = edges::of(&sites, record);
        Joined {
            workspace,
            graph,
            record,
            sites,
            edges,
        }
    }

    /// Returns the source's graph with the edges that only the run has.
    #[must_use]
    pub fn graph(&self) -> LockGraph {
        with_witnesses(self.graph, self.nestings().1.into_iter())
    }

    /// Returns a sentence on how much of the source ran.
    #[must_use]
    pub fn coverage(&self) -> String {
        let bodies = self
            .workspace
            .bodies()
            .iter()
            .filter(|body| !self.workspace.is_non_production(body));
        let all = BTreeSet::from_iter(bodies.flat_map(|body| &body.points).filter_map(|point| {
            match &point.kind {
                PointKind::Acquire(own) if own.family != LockFamily::Cell => Some(own.span),
                _ => None,
            }
        }));
        let n_ran = all.iter().filter(|span| self.sites.has_run(**span)).count();
        let (n_nestings, missing) = self.nestings();
        let cut = match self.record.n_cut {
            0 => String::new(),
            n_cut => {
                format!("; lists of locks or threads that were too long to record in full: {n_cut}")
            }
        };
        let nested = match n_nestings {
            0 => "it never held two locks at once".to_owned(),
            _ => format!(
                "places where it held two locks at once: {n_nestings}, of which `check` alone sees {}",
                n_nestings - missing.len()
            ),
        };
        format!(
            "the run reached {n_ran} of the {} places outside tests that take a lock; {nested}{cut}",
            all.len(),
        )
    }

    /// Returns a remark on the lines that nested locks or suspended a guard outside the analysed
    /// code.
    #[must_use]
    pub fn unread(&self) -> Option<String> {
        let nested = self.record.nestings.keys().flat_map(|shape| &shape.sites);
        let unread = nested
            .chain(self.record.suspended.keys())
            .filter(|site_idx| self.sites.get(**site_idx).is_none());
        let positions = unread.map(|site_idx| &self.record.sites[*site_idx].position);
        let lines =
            BTreeSet::from_iter(positions.map(|position| (&position.file, position.at.line)));
        let (file, line) = lines.last()?;
        Some(format!(
            "recorded lines that are not judged, because the analysis lacks their code: {}, such as {file}:{line}",
            lines.len()
        ))
    }

    /// Returns the reason why a lack of findings says too little about this run, if there is one.
    #[must_use]
    pub fn doubt(&self) -> Option<String> {
        let mut sites = self.record.sites.iter();
        if sites.all(|site| site.kind == LockKind::Once || site.mode == Mode::Permit) {
            return Some("the recorded run acquired no lock".to_owned());
        }
        let cut = "the record was cut, because too many objects or threads nested locks";
        self.unread()
            .or_else(|| self.record.lost_stacks())
            .or((self.record.n_cut > 0).then(|| cut.to_owned()))
    }

    /// Returns a line for each nesting that ran and that the source's graph lacks.
    #[must_use]
    pub fn missing_nestings(&self) -> Vec<String> {
        let line = |witness: &Witness| {
            let [held, acquired] =
                [&witness.held.acquisition, &witness.acquired.acquisition].map(|acquisition| {
                    let file = &self.workspace.file(acquisition.span.file).path;
                    format!(
                        "`{}` ({file}:{})",
                        acquisition.lock.class, acquisition.span.range.start.line
                    )
                });
            format!("only the run has {held} -> {acquired}")
        };
        self.nestings().1.into_iter().map(line).collect()
    }

    /// Adds the run's findings to those of the source. A finding that both have keeps the source's
    /// steps, so that its fingerprint and its entry in a baseline stay the same.
    pub(crate) fn add_findings(&self, config: &Config, findings: &mut Vec<Finding>) {
        let all = [
            cycles::findings(self),
            guards::findings(self),
            declared::findings(self, config),
            deadlocks::findings(self),
        ];
        for observed in all.into_iter().flatten() {
            let mut new = set_level(observed.finding, config)
                .with_primary_step()
                .without_redundant_macro_steps();
            let is_proven = new.certainty == Certainty::Proven;
            // A lint's default level allows for false alarms, and a deadlock that happened is none.
            if is_proven && !config.levels.contains_key(new.lint.id) {
                new.level = Level::Deny;
            }
            let known = findings
                .iter_mut()
                .filter(|known| known.lint == new.lint && has_all(known, &observed.acquisitions));
            // Several callers can share the acquisitions, and only some of them ran.
            let known = known.min_by_key(|known| {
                let ran = known
                    .steps
                    .iter()
                    .filter(|step| observed.ran.contains_key(&step.place.span));
                Reverse((ran.count(), is_recorded(known)))
            });
            if let Some(known) = known {
                mark_steps(known, &self.sites, &observed.ran);
                if is_proven || (new.level == Level::Deny && known.level < Level::Deny) {
                    if known.level != new.level && !new.help.clauses.is_empty() {
                        known.help = new.help;
                    }
                    (known.level, known.certainty) = (new.level.max(known.level), new.certainty);
                }
            } else if observed.stands_alone && new.level > Level::Allow {
                mark_steps(&mut new, &self.sites, &observed.ran);
                findings.push(new);
            }
        }
    }

    /// Counts the pairs of lines that nested two locks outside tests. Returns those that the source
    /// lacks, too.
    fn nestings(&self) -> (usize, Vec<&Witness>) {
        let class = |node: usize| &self.graph.nodes[node].class;
        let known = BTreeSet::from_iter(
            self.graph
                .edges
                .iter()
                .map(|edge| (class(edge.from), class(edge.to))),
        );
        let mut all: BTreeMap<[Span; 2], Option<&Witness>> = BTreeMap::new();
        for edge in self
            .edges
            .iter()
            .filter(|edge| !edge.is_in_test && !edge.has_once_cell())
        {
            let [from, to] = edge.classes();
            // The graph leaves out tests, and so the locks that their callbacks take.
            let wanted = edge
                .run
                .as_ref()
                .and_then(|run| self.sites.get(run.shape.sites[0]));
            if from != to && wanted.is_some_and(|located| !located.body.is_test) {
                let missing = all.entry(edge.spans()).or_insert(Some(&edge.witness));
                missing.take_if(|_| edge.is_in_source || known.contains(&(from, to)));
            }
        }
        (all.len(), all.into_values().flatten().collect())
    }
}

/// Returns `true` if a recorded run supports the finding.
#[must_use]
pub fn is_recorded(finding: &Finding) -> bool {
    finding.steps.iter().any(|step| step.observation.is_some())
}

/// Returns `true` if the finding is about these acquisitions. Those of its opponent do not count.
fn has_all(finding: &Finding, acquisitions: &[Span]) -> bool {
    let mut steps = finding.story().0;
    steps.retain(|step| finding.raised_by.as_ref() != Some(*step));
    acquisitions
        .iter()
        .all(|span| steps.iter().any(|step| step.place.span == *span))
}

fn mark_steps(finding: &mut Finding, sites: &Sites<'_>, ran: &BTreeMap<Span, String>) {
    let steps = finding.steps.iter_mut().chain(&mut finding.raised_by);
    for step in steps {
        if matches!(step.observation, Some(Observation::RanIn(_))) || step.only_marks_primary() {
            continue;
        }
        step.observation = Some(match ran.get(&step.place.span) {
            Some(test) => Observation::RanIn(test.clone()),
            None if step.is_further() => continue,
            None if sites.has_run(step.place.span) => Observation::RanApart,
            None => Observation::NotRun,
        });
    }
}

impl Observed {
    fn of(finding: Finding, parties: &[(&Edge<'_>, Option<&str>)]) -> Observed {
        let mut ran = BTreeMap::new();
        for (edge, test) in parties {
            let calls = edge
                .witness
                .held
                .chain
                .iter()
                .chain(&edge.witness.acquired.chain);
            let spans = calls.map(|call| call.span).chain(edge.spans());
            ran.extend(spans.filter_map(|span| Some((span, (*test)?.to_owned()))));
        }
        let acquisitions = parties.iter().flat_map(|(edge, _)| edge.spans()).collect();
        Observed {
            finding,
            acquisitions,
            ran,
            stands_alone: true,
        }
    }
}
