//! Predicts lock-order inversions from a run. It first looks for cycles among the objects of each
//! process, and then among merged classes, where the edges of the source count too.

use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::internal::rings;
use interlock_source::internal::count_cut;
use interlock_source::{LockClass, Span};
use interlock_waits::internal::Mode;

use super::edges::Edge;
use super::record::Sample;
use super::sites::is_named;
use super::{Joined, Observed};
use crate::Certainty;
use crate::findings::help::HelpKind;
use crate::queries::deadlock_cycles::{
    Conditions, DeadlockCycle, Link, Meeting, Premise, Writer, has_one_owner,
};
use crate::queries::modes::{may_wait_for, mode_of};
use crate::rules::lock_order_inversion;

/// The most combinations of parties that are tried for one cycle.
const N_TRIES_MAX: usize = 4096;
/// The most samples that are tried for one edge between two locks.
const N_SAMPLES_MAX: usize = 16;

/// One thread of a possible cycle.
#[derive(Clone, Copy)]
struct Party<'e> {
    edge: &'e Edge<'e>,
    sample: Option<&'e Sample>,
}

/// The parties for each pair of a held and a wanted lock.
type Graph<'e, Lock> = BTreeMap<[Lock; 2], Vec<Party<'e>>>;

struct Search<'j> {
    joined: &'j Joined<'j>,
    conditions: Conditions<'j>,
}

pub(super) fn findings(joined: &Joined<'_>) -> Vec<Observed> {
    let search = Search {
        joined,
        conditions: Conditions::of(joined.workspace),
    };
    let of_source = search.source_edges();
    let (mut by_object, mut by_class) = (Graph::new(), Graph::new());
    for edge in joined.edges.iter().chain(&of_source) {
        let first = edge.run.as_ref().map(|run| run.samples[0]);
        if let Some(classes) = search.merged(edge) {
            by_class.entry(classes).or_default().push(Party {
                edge,
                sample: first,
            });
        }
        let Some(run) = &edge.run else { continue };
        for sample in run.samples.iter().filter(|sample| {
            !sample.locks[1..].contains(&sample.locks[0]) || edge.wanted == Mode::Upgrade
        }) {
            let objects = [run.held_idx, 0].map(|at| (sample.process, sample.locks[at]));
            let parties = by_object.entry(objects).or_default();
            if parties
                .iter()
                .filter(|party| std::ptr::eq(party.edge, edge))
                .count()
                < N_SAMPLES_MAX
            {
                parties.push(Party {
                    edge,
                    sample: Some(sample),
                });
            }
        }
    }

    // Code that met on the same objects is judged there, and not again by its classes.
    let mut judged: BTreeSet<[[Span; 2]; 2]> = BTreeSet::new();
    let mut found = BTreeMap::new();
    for ring in rings_of(&by_object) {
        let spans = |at: usize| {
            BTreeSet::from_iter(ring[at % ring.len()].iter().map(|party| party.edge.spans()))
        };
        for at in 0..ring.len() {
            let next = spans(at + 1);
            judged.extend(
                spans(at)
                    .iter()
                    .flat_map(|one| next.iter().map(|other| [*one, *other])),
            );
        }
        if let Some(cycle) = search.choose(&ring, |_| true) {
            found
                .entry(search.key(&cycle))
                .or_insert_with(|| search.observed(&cycle));
        }
    }
    for ring in rings_of(&by_class) {
        let is_new = |cycle: &[Party<'_>]| {
            needs_run(cycle)
                && !neighbours(cycle)
                    .all(|(one, next)| judged.contains(&[one.edge.spans(), next.edge.spans()]))
        };
        if let Some(cycle) = search.choose(&ring, is_new) {
            found
                .entry(search.key(&cycle))
                .or_insert_with(|| search.observed(&cycle));
        }
    }
    found.into_values().collect()
}

/// Returns the shortest cycle through each edge, as the values of its edges.
fn rings_of<Lock: Ord, T>(graph: &BTreeMap<[Lock; 2], Vec<T>>) -> Vec<Vec<&[T]>> {
    let locks = Vec::from_iter(BTreeSet::from_iter(graph.keys().flatten()));
    let node = |lock: &Lock| locks.partition_point(|other| *other < lock);
    let edges = graph.iter().filter(|([from, to], _)| from != to);
    let edges = BTreeMap::from_iter(
        edges.map(|([from, to], parties)| ((node(from), node(to)), &parties[..])),
    );
    let rings = rings(locks.len(), &Vec::from_iter(edges.keys().copied()));
    rings
        .iter()
        .map(|ring| {
            neighbours(ring)
                .map(|(from, to)| edges[&(*from, *to)])
                .collect()
        })
        .collect()
}

fn neighbours<T>(ring: &[T]) -> impl Iterator<Item = (&T, &T)> {
    ring.iter().zip(ring.iter().cycle().skip(1))
}

/// Returns `false` for a cycle that the source alone has judged, and that the run does not confirm.
fn needs_run(cycle: &[Party<'_>]) -> bool {
    cycle.iter().all(|party| party.sample.is_some())
        || neighbours(cycle).any(|(one, next)| {
            !one.edge.is_in_source || one.edge.classes()[1] != next.edge.classes()[0]
        })
}

fn has_same_objects(cycle: &[Party<'_>]) -> bool {
    neighbours(cycle).all(|(one, next)| one.wants_object_of(next))
}

impl<'j> Search<'j> {
    /// Returns the merged classes of an edge that can be compared by class.
    fn merged<'e>(&'e self, edge: &'e Edge<'_>) -> Option<[&'e LockClass; 2]> {
        let are_named = edge
            .classes()
            .iter()
            .all(|class| is_named(self.joined.workspace, class));
        (are_named && !edge.is_in_test)
            .then(|| edge.classes().map(|class| self.joined.sites.merged(class)))
    }

    /// Returns the source's edges that lie on a cycle of merged classes, and that never ran.
    fn source_edges(&self) -> Vec<Edge<'static>> {
        let Joined {
            workspace,
            graph,
            sites,
            edges,
            ..
        } = self.joined;
        let mut pairs = BTreeMap::from_iter(
            edges
                .iter()
                .filter_map(|edge| Some((self.merged(edge)?, Vec::new()))),
        );
        for edge in &graph.edges {
            let classes = [edge.from, edge.to].map(|node| sites.merged(&graph.nodes[node].class));
            pairs.entry(classes).or_default().push((edge.from, edge.to));
        }
        let on_cycles = rings_of(&pairs)
            .into_iter()
            .flatten()
            .flatten()
            .copied()
            .collect();
        let ran = BTreeSet::from_iter(edges.iter().map(Edge::spans));
        let witnesses = graph
            .witnesses(workspace, &on_cycles)
            .into_values()
            .flat_map(|witnesses| witnesses.kept);
        let certain = witnesses.filter(|witness| {
            witness.acquired.assumed.is_none()
                && !workspace.is_non_production(workspace.body(witness.body))
        });
        certain
            .map(Edge::of_source)
            .filter(|edge| !ran.contains(&edge.spans()))
            .collect()
    }

    /// Picks a party for each edge so that they can deadlock, if possible without a queued writer.
    fn choose<'e>(
        &self,
        ring: &[&[Party<'e>]],
        accept: impl Fn(&[Party<'e>]) -> bool,
    ) -> Option<Vec<Party<'e>>> {
        let (mut chosen, mut next, mut behind_writer) = (Vec::new(), vec![0], None);
        for _ in 0..N_TRIES_MAX.max(2 * ring.len()) {
            let depth = chosen.len();
            let Some(party) = ring[depth].get(next[depth]) else {
                next.pop();
                if chosen.pop().is_none() {
                    return behind_writer;
                }
                continue;
            };
            next[depth] += 1;
            if !chosen.iter().all(|other| self.can_meet(other, party)) {
                continue;
            }
            chosen.push(*party);
            if chosen.len() < ring.len() {
                next.push(0);
                continue;
            }

            let free = neighbours(&chosen)
                .filter(|(one, next)| !may_wait_for(one.edge.wanted, next.edge.held));
            match Vec::from_iter(free)[..] {
                [] if accept(&chosen) => return Some(chosen),
                [(one, next)]
                    if behind_writer.is_none() && has_same_objects(&chosen) && accept(&chosen) =>
                {
                    behind_writer = self.writer(one, next).map(|_| chosen.clone());
                }
                _ => {}
            }
            chosen.pop();
        }
        count_cut(
            self.joined.workspace,
            "the threads of a recorded cycle",
            ring[0][0].edge.spans()[1],
        );
        behind_writer
    }

    /// Returns `true` if two threads can be at these places at the same time.
    fn can_meet(&self, one: &Party<'_>, other: &Party<'_>) -> bool {
        let samples = one
            .sample
            .zip(other.sample)
            .filter(|_| one.wants_object_of(other) || other.wants_object_of(one));
        if samples.is_some_and(|(one, other)| one.is_ordered_with(other))
            || self.have_gate(one, other, samples.is_some())
        {
            return false;
        }

        let are_seen_apart = samples.is_some_and(|(one, other)| !one.has_actor_of(other));
        if one.edge.is_in_test || other.edge.is_in_test {
            // A test that looks into an object's locks does not race with its own calls.
            return are_seen_apart || one.edge.is_in_test == other.edge.is_in_test;
        }
        match self
            .conditions
            .meeting(&one.edge.witness, &other.edge.witness)
        {
            Meeting::Possible => true,
            Meeting::OnlyWithSecondOwner => {
                are_seen_apart
                    || one
                        .edge
                        .classes()
                        .iter()
                        .all(|class| !other.edge.classes().contains(class))
            }
            Meeting::Never => false,
        }
    }

    /// Returns `true` if both hold one lock, in modes that exclude each other.
    fn have_gate(&self, one: &Party<'_>, other: &Party<'_>, by_object: bool) -> bool {
        let others = self.guards(other);
        self.guards(one).iter().any(|(mode, class, object)| {
            others.iter().any(|other| {
                let is_same = if by_object {
                    *object == other.2
                } else {
                    class.is_some() && *class == other.1
                };
                is_same && may_wait_for(*mode, other.0)
            })
        })
    }

    /// Returns the mode, merged class and object of each guard of a party.
    fn guards<'e>(&'e self, party: &Party<'e>) -> Vec<(Mode, Option<&'e LockClass>, Option<u32>)> {
        let (sites, witness) = (&self.joined.sites, &party.edge.witness);
        let Some((run, sample)) = party.edge.run.as_ref().zip(party.sample) else {
            let guards = witness
                .gates
                .iter()
                .chain([&witness.held])
                .map(|held| &held.acquisition);
            return guards
                .map(|guard| (mode_of(guard), Some(sites.merged(&guard.lock.class)), None))
                .collect();
        };
        let guard = |at: usize| {
            let class = sites
                .get(run.shape.sites[at])
                .map(|located| sites.merged(&located.acquisition.lock.class));
            (run.sites[at].mode, class, Some(sample.locks[at]))
        };
        (1..run.sites.len()).map(guard).collect()
    }

    /// Returns the writer behind which one reader waits for another.
    fn writer(&self, wants: &Party<'_>, holds: &Party<'_>) -> Option<Writer> {
        let are_readers = wants.edge.wanted == Mode::Read
            && matches!(holds.edge.held, Mode::Read | Mode::RecursiveRead);
        let writer = self
            .joined
            .sites
            .writer(holds.edge.classes()[0])
            .filter(|_| are_readers)?;
        Some(Writer {
            place: writer.place(),
            operation: writer.acquisition.operation,
        })
    }

    /// Returns the locks of a cycle. One cycle is reported for each set of them.
    fn key(&self, cycle: &[Party<'_>]) -> BTreeSet<LockClass> {
        cycle
            .iter()
            .map(|party| self.joined.sites.merged(party.edge.classes()[0]).clone())
            .collect()
    }

    fn certainty(&self, cycle: &[Party<'_>]) -> Certainty {
        let mut witnesses = cycle.iter().map(|party| &party.edge.witness);
        let is_held = |party: &Party<'_>| {
            party.sample.is_some()
                || (party.edge.witness.held.must
                    && self.joined.sites.has_run(party.edge.spans()[0]))
        };
        if has_same_objects(cycle) {
            Certainty::Derived
        } else if !cycle.iter().all(is_held) {
            Certainty::Assumed(
                "the code that did not run uses the same lock object as the code that ran"
                    .to_owned(),
            )
        } else if witnesses.all(has_one_owner) {
            Certainty::Derived
        } else {
            Premise::SameObjects.certainty()
        }
    }

    fn observed(&self, cycle: &[Party<'_>]) -> Observed {
        // The numbers of objects differ from run to run, so the start goes by class.
        let mut cycle = cycle.to_vec();
        let first =
            (0..cycle.len()).min_by_key(|at| (cycle[*at].edge.classes(), cycle[*at].edge.spans()));
        cycle.rotate_left(first.unwrap_or_default());
        let mut links = Vec::from_iter(neighbours(&cycle).map(|(before, party)| Link {
            witness: party.edge.witness.clone(),
            writer: self.writer(before, party),
            others: Vec::new(),
            n_more: 0,
        }));
        links.rotate_right(1);

        let certainty = self.certainty(&cycle);
        let is_unlikely = cycle.len() > 2 && certainty != Certainty::Derived;
        let n_writers = links.iter().filter(|link| link.writer.is_some()).count();
        let whole = DeadlockCycle {
            n_parties: links.len() + n_writers,
            links,
            certainty,
            is_unlikely,
            is_seen: true,
            unexamined: None,
            likelier: Vec::new(),
        };
        let mut finding = lock_order_inversion::finding(&[whole]);
        for (one, next) in neighbours(&cycle) {
            let (wanted, held) = (one.edge.classes()[1], next.edge.classes()[0]);
            if wanted != held {
                let text = format!("in the run, `{wanted}` and `{held}` were one lock");
                finding.help.push(HelpKind::Advice, text);
            }
        }
        let parties = cycle
            .iter()
            .map(|party| (party.edge, party.sample.map(|sample| sample.test.as_str())));
        Observed::of(finding, &Vec::from_iter(parties))
    }
}

impl Party<'_> {
    fn wants_object_of(&self, holder: &Party<'_>) -> bool {
        matches!(
            (self.sample, holder.sample, &holder.edge.run),
            (Some(wants), Some(holds), Some(run))
                if wants.process == holds.process && wants.locks[0] == holds.locks[run.held_idx]
        )
    }
}
