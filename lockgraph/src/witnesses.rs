//! Witnesses of lock-order edges: the source locations where one lock is acquired while another is
//! held.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{
    Body, BodyId, Effect, Held, LockClass, Mode, Name, Point, PointKind, Span, Workspace,
};

use crate::LockGraph;
use crate::build::{is_edge, waits};

/// The maximum number of source locations stored for each edge and pair of lock modes. The rest are
/// only counted.
const MAX_WITNESSES: usize = 64;

/// A source location that produces a lock-order edge by acquiring one lock while another is held.
#[derive(Clone, Debug)]
pub struct Witness {
    /// The body that holds the one lock and acquires the other.
    pub body: BodyId,
    /// Path of the function that contains `body`.
    pub item: Name,
    /// The guard that is held.
    pub held: Held,
    /// The acquisition, with its call chain.
    pub acquired: Effect,
    /// The other guards that are held on every path to the acquisition.
    pub gates: Vec<Held>,
}

/// The source locations that produce one lock-order edge.
#[derive(Clone, Debug, Default)]
pub struct Witnesses {
    /// The stored locations, with the most certain and the shortest call chains first. Within a
    /// body, each pair of acquisitions appears once.
    pub kept: Vec<Witness>,
    /// The number of witnesses omitted from `kept`.
    pub n_more: usize,
}

/// Identifies a witness by its body and three spans. They are where the held guard is obtained,
/// where the body locks or calls next, and where the second lock is finally acquired.
type Places = (BodyId, Span, Span, Span);

impl LockGraph {
    /// Returns the source locations that produce the edges between the given `(held, acquired)`
    /// pairs of nodes.
    #[must_use]
    pub fn witnesses(
        &self,
        workspace: &Workspace,
        pairs: &BTreeSet<(usize, usize)>,
    ) -> BTreeMap<(usize, usize), Witnesses> {
        let wanted: BTreeSet<usize> = pairs.iter().map(|(from, _)| *from).collect();
        let held: BTreeMap<&LockClass, usize> = wanted
            .iter()
            .map(|node| (&self.nodes[*node].class, *node))
            .collect();

        let mut found: BTreeMap<(usize, usize), Witnesses> = BTreeMap::new();
        let mut seen: BTreeSet<(usize, Places)> = BTreeSet::new();
        for body in workspace.bodies().iter().filter(|body| !body.is_test) {
            for point in &body.points {
                let from = |held_here: &Held| held.get(&held_here.acquisition.lock.class).copied();
                if !is_acquiring(point) || !point.held.iter().any(|guard| from(guard).is_some()) {
                    continue;
                }

                for effect in workspace.effects_where(body, point, waits) {
                    let to = self
                        .nodes
                        .binary_search_by(|node| node.class.cmp(&effect.acquisition.lock.class));
                    let Ok(to) = to else { continue };
                    for guard in point.held.iter().filter(|guard| is_edge(guard, &effect)) {
                        let Some(pair) = from(guard)
                            .map(|from| (from, to))
                            .filter(|pair| pairs.contains(pair))
                        else {
                            continue;
                        };
                        if seen.insert((to, places(body, point, guard, &effect))) {
                            found
                                .entry(pair)
                                .or_default()
                                .add(body, point, guard, &effect);
                        }
                    }
                }
            }
        }

        found
            .values_mut()
            .for_each(|witnesses| witnesses.kept.sort_by_key(Witness::rank));
        found
    }
}

fn is_acquiring(point: &Point) -> bool {
    matches!(point.kind, PointKind::Acquire(_) | PointKind::Call(_))
}

fn places(body: &Body, point: &Point, guard: &Held, effect: &Effect) -> Places {
    let held = guard
        .chain
        .first()
        .map_or(guard.acquisition.span, |step| step.span);
    (body.id, held, point.span, effect.acquisition.span)
}

impl Witnesses {
    fn add(&mut self, body: &Body, point: &Point, guard: &Held, effect: &Effect) {
        let modes = (guard.acquisition.mode, effect.acquisition.mode);
        // The limit applies per pair of modes, so that harmless readers do not crowd out writers.
        if self
            .kept
            .iter()
            .filter(|other| other.modes() == modes)
            .count()
            == MAX_WITNESSES
        {
            self.n_more += 1;
            return;
        }

        let gates = point
            .held
            .iter()
            .filter(|gate| gate.must && *gate != guard)
            .cloned()
            .collect();
        let (held, acquired) = (guard.clone(), effect.clone());
        self.kept.push(Witness {
            body: body.id,
            item: body.item,
            held,
            acquired,
            gates,
        });
    }
}

impl Witness {
    fn modes(&self) -> (Mode, Mode) {
        (self.held.acquisition.mode, self.acquired.acquisition.mode)
    }

    /// Returns the sort key. Witnesses with an exclusive access come first. Ties go to the most
    /// certain, then to the fewest outer locks, then to the shortest call chain.
    fn rank(&self) -> (bool, bool, bool, usize, usize) {
        let is_reader = self.modes() == (Mode::Shared, Mode::Shared);
        (
            is_reader,
            !self.held.must,
            self.acquired.assumed.is_some(),
            self.gates.len(),
            self.acquired.chain.len(),
        )
    }
}
