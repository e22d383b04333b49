//! Decides which cycles of the lock graph can deadlock, with each thread holding a lock that the
//! previous one waits for.
//!
//! For each lock of a cycle, one witness is chosen: code that holds this lock and acquires the
//! next. A gate is a lock that all the threads hold, so that they cannot deadlock. These rules add
//! to those in `docs/analysis.md`:
//!
//! - Code that has one of its locks to itself, as in a constructor, is no witness.
//! - No thread may wait inside an object that another thread borrows as `&mut self`. Two objects
//!   could still share the locks, so the cycle is `assumed`, or dropped if it also needs a waiting
//!   writer.
//! - A gate is one object if it is a static or is reached from the same root as a lock of the
//!   cycle.
//! - At most one thread may depend on one particular implementation of a trait.
//!
//! A cycle is a `note` if more than one unproven circumstance must coincide. Such circumstances
//! are:
//!
//! - a thread waits for the lock of an object that it just created, or in the `Drop` of a last
//!   owner;
//! - one of several trait implementations must run, or a `Drop` inside a callee;
//! - a path needs an undecided condition, and the threads must meet at one element;
//! - three or more threads are needed, and an assumption as well;
//! - the access paths to a lock diverge further up, or one thread locks two parts (`self.left.a`
//!   and `self.right.b`) where the other locks one object.
//!
//! Cycles whose locks all belong to one type form one finding. It explains the most certain cycle
//! and lists the other locations that close one, 24 of them in full.

mod fit;
mod flags;

use std::collections::{BTreeMap, BTreeSet};

use interlock_lockgraph::{LockGraph, Witness, Witnesses};
use interlock_source::internal::{Feasibility, activity, best_path, count_cut};
use interlock_source::{
    AccessPath, Assumption, LockClass, LockRef, Mode, Name, Overlap, PointKind, Root, Span, Trees,
    Wait, Workspace,
};

pub(crate) use self::fit::{Conditions, Meeting, Premise};
use self::fit::{CycleAssumption, Fit};
use crate::findings::context::is_dropped_by_callee;
use crate::findings::finding::place;
use crate::queries::holders::ObjectOrigins;
use crate::queries::opponents::Opponents;
use crate::{Certainty, LintContext, Place};

/// The maximum number of combinations of code locations that are tried for one lock cycle.
const MAX_TRIES: usize = 4096;

/// Limits the check that the threads of a cycle can run concurrently. Each thread is compared with
/// at most this many threads on either side.
const MAX_NEIGHBOURS: usize = 32;

/// The maximum total length of the deadlocking cycles in one strongly connected component of the
/// lock graph. Once it is reached, the component's remaining cycles are only counted.
const MAX_LINKS: usize = 2_048;

/// A cycle of threads that can wait for each other.
pub(crate) struct DeadlockCycle {
    /// The threads in order. Each holds a lock and waits for the next thread's lock, and the last
    /// waits for the first.
    pub(crate) links: Vec<Link>,
    pub(crate) certainty: Certainty,
    /// `true` if the deadlock needs several coincidences that the source does not show.
    pub(crate) is_unlikely: bool,
    /// `true` if the cycle is certain, and the source shows that its threads can run at once.
    pub(crate) is_seen: bool,
    /// The number of threads that the deadlock needs at once, waiting writers included. If the cycle
    /// is seen, this is the fewest among the locations that are seen to close it.
    pub(crate) n_parties: usize,
    /// The number of unexamined cycles in the same strongly connected component of the lock graph,
    /// and a lock that names the component.
    pub(crate) unexamined: Option<(usize, LockClass)>,
    /// The positions among the second link's `others` of the code that closes the cycle as
    /// certainly and is more likely to run, the likeliest first.
    pub(crate) likelier: Vec<usize>,
}

/// The code that a search for cycles ignores.
#[derive(Default)]
pub(crate) struct Excluded {
    /// Acquisitions under a guard.
    pub(crate) acquired: BTreeSet<Span>,
    /// Locations at which a holder gets its guard, or makes the call that acquires the next lock,
    /// each with that next lock.
    pub(crate) held: BTreeSet<(Span, LockClass)>,
}

impl Excluded {
    pub(crate) fn len(&self) -> usize {
        self.acquired.len() + self.held.len()
    }

    fn has(&self, Witness { held, acquired, .. }: &Witness) -> bool {
        let calls = held
            .chain
            .iter()
            .chain(&acquired.chain)
            .map(|call| call.span);
        let mut of_holder = calls.chain(held.chain.is_empty().then_some(held.acquisition.span));
        self.acquired.contains(&acquired.acquisition.span)
            || of_holder.any(|at| {
                self.held
                    .contains(&(at, acquired.acquisition.lock.class.clone()))
            })
    }
}

/// One thread of a cycle.
pub(crate) struct Link {
    pub(crate) witness: Witness,
    /// The waiting writer that blocks the previous thread, if that thread and this one both only
    /// read-lock the contended lock.
    pub(crate) writer: Option<Writer>,
    /// Additional locations that close the same cycle.
    pub(crate) others: Vec<Witness>,
    /// The number of additional locations that are not listed in `others`.
    pub(crate) n_more: usize,
}

/// An acquisition that waits for write access to a lock.
#[derive(Clone)]
pub(crate) struct Writer {
    pub(crate) place: Place,
    pub(crate) operation: Name,
}

/// Returns every lock cycle that can deadlock, each with the code locations that show it most
/// certainly.
pub(crate) fn cycles(context: &LintContext<'_>, without: &Excluded) -> Vec<DeadlockCycle> {
    let (workspace, graph) = (context.workspace, context.graph);
    let nodes = graph.rings();

    let steps = |cycle: &[usize]| -> Vec<(usize, usize)> {
        (0..cycle.len())
            .map(|at| (cycle[at], cycle[(at + 1) % cycle.len()]))
            .collect()
    };
    let pairs: BTreeSet<(usize, usize)> = nodes.iter().flat_map(|cycle| steps(cycle)).collect();
    if pairs.is_empty() {
        return Vec::new();
    }

    let mut witnesses = graph.witnesses(workspace, &pairs);
    let (trees, mut undecided) = (workspace.trees(), BTreeMap::new());
    for Witnesses { kept, n_more, .. } in witnesses.values_mut() {
        let first = kept
            .first()
            .map(|witness| witness.acquired.acquisition.span);
        kept.retain(|witness| !without.has(witness) && !has_unshared_lock(workspace, witness));
        kept.retain_mut(|witness| {
            // Such a path makes at most a note, which is not worth a search.
            if witness.acquired.assumed == Some(Assumption::TraitDispatch)
                || is_dropped_by_callee(&witness.acquired)
            {
                return true;
            }
            let verdict;
            (verdict, witness.acquired) = best_path(&trees, &witness.held, &witness.acquired);
            let condition = match &verdict {
                Feasibility::Undecided(condition) => Some(condition.clone()),
                Feasibility::Unbuilt(variant) => {
                    Some(format!("another workspace builds `{variant}`"))
                }
                Feasibility::Impossible | Feasibility::Possible => None,
            };
            undecided.extend(condition.map(|condition| (ends(witness), condition)));
            verdict != Feasibility::Impossible
        });
        kept.sort_by_key(|witness| undecided.contains_key(&ends(witness)));
        if let Some(at) = first.filter(|_| kept.is_empty() && *n_more > 0) {
            count_cut(workspace, "the threads of a lock cycle", at);
        }
    }

    let classes = pairs
        .iter()
        .map(|(from, _)| &graph.nodes[*from].class)
        .collect();
    let search = Search {
        workspace,
        holders: ObjectOrigins::of(workspace),
        opponents: Opponents::of(workspace),
        writers: writers(workspace, &classes),
        trees,
        undecided,
    };
    let none = Witnesses::default();
    let links = |cycle: &[usize]| -> Vec<&Witnesses> {
        steps(cycle)
            .iter()
            .map(|pair| witnesses.get(pair).unwrap_or(&none))
            .collect()
    };
    shortest_first(graph, &nodes, |nodes| search.cycle(&links(nodes)))
}

/// Examines the cycles of each component, shortest first, until `MAX_LINKS` is reached. Returns
/// those that can deadlock, in the order of `candidates`.
fn shortest_first(
    graph: &LockGraph,
    candidates: &[Vec<usize>],
    examine: impl Fn(&[usize]) -> Option<DeadlockCycle>,
) -> Vec<DeadlockCycle> {
    let component = graph.components();
    let mut all: Vec<(usize, &Vec<usize>)> = candidates.iter().enumerate().collect();
    all.sort_by_key(|(_, nodes)| (component[nodes[0]], nodes.len()));

    let mut found = Vec::new();
    for members in all.chunk_by(|(_, a), (_, b)| component[a[0]] == component[b[0]]) {
        let (first, mut n_links) = (found.len(), 0);
        let mut left = members.iter();
        while n_links < MAX_LINKS
            && let Some((at, nodes)) = left.next()
        {
            if let Some(cycle) = examine(nodes) {
                n_links += nodes.len();
                found.push((*at, cycle));
            }
        }

        let class = &graph.nodes[members[0].1[0]].class;
        for (_, cycle) in &mut found[first..] {
            cycle.unexamined = (left.len() > 0).then(|| (left.len(), class.clone()));
        }
    }

    found.sort_by_key(|(at, _)| *at);
    found.into_iter().map(|(_, cycle)| cycle).collect()
}

impl DeadlockCycle {
    /// Exchanges the second thread's code with one of its `others`.
    pub(crate) fn swap_second_party(&mut self, at: usize) {
        let Link {
            witness, others, ..
        } = &mut self.links[1];
        std::mem::swap(witness, &mut others[at]);
    }

    /// Returns the coverage note about the cycles that were not examined, if there are any.
    pub(crate) fn note(&self) -> Option<String> {
        let (n_cycles, class) = self.unexamined.as_ref()?;
        Some(format!(
            "the cycles around `{class}` add up to more than {MAX_LINKS} locks; {n_cycles} of them are not examined"
        ))
    }
}

/// Returns `true` if other threads cannot reach one of the two locks of `witness`, and so can
/// neither hold that lock nor wait for it.
fn has_unshared_lock(workspace: &Workspace, witness: &Witness) -> bool {
    let (locks, at) = (
        [
            &witness.held.acquisition.lock,
            &witness.acquired.acquisition.lock,
        ],
        witness.acquired.begins_at(),
    );
    locks.into_iter().any(|lock| {
        workspace.has_exclusive_access(lock, at)
            || workspace.is_during_construction(witness.body, at, &lock.class)
    })
}

/// Returns, for each lock class in `classes`, the first acquisition that can wait for write access.
fn writers<'a>(
    workspace: &'a Workspace,
    classes: &BTreeSet<&LockClass>,
) -> BTreeMap<&'a LockClass, Writer> {
    let mut writers = BTreeMap::new();
    for body in workspace.bodies().iter().filter(|body| !body.is_test) {
        for point in &body.points {
            if let PointKind::Acquire(write) = &point.kind
                && write.mode == Mode::Exclusive
                && write.wait != Wait::Never
                && classes.contains(&write.lock.class)
                && !writers.contains_key(&write.lock.class)
                && !workspace.has_exclusive_access(&write.lock, point.span)
                && !workspace.is_during_construction(body.id, point.span, &write.lock.class)
            {
                let writer = Writer {
                    place: place(write.span, &body.item),
                    operation: write.operation,
                };
                writers.insert(&write.lock.class, writer);
            }
        }
    }
    writers
}

struct Search<'a> {
    workspace: &'a Workspace,
    holders: ObjectOrigins<'a>,
    opponents: Opponents<'a>,
    writers: BTreeMap<&'a LockClass, Writer>,
    trees: Trees<'a>,
    /// The condition that the path of a witness needs, by its [`ends`].
    undecided: BTreeMap<[Span; 2], String>,
}

/// Returns the call under a witness's guard, and the acquisition that it leads to.
fn ends(witness: &Witness) -> [Span; 2] {
    [
        witness.acquired.begins_at(),
        witness.acquired.acquisition.span,
    ]
}

impl Search<'_> {
    /// Builds the cycle from the most certain code location for each edge, if it can deadlock. A
    /// cycle in which a reader blocks a reader also needs a queued writer. Such a cycle is accepted
    /// only if it assumes no more than that two threads meet at one element, or pass two gates.
    fn cycle(&self, links: &[&Witnesses]) -> Option<DeadlockCycle> {
        let excludes = |fit: Fit| matches!(fit, Fit::Perhaps(_) | Fit::Surely);
        if let Some(chosen) = self
            .choose(links, |fit| fit == Fit::Surely)
            .or_else(|| {
                self.choose(links, |fit| {
                    matches!(fit, Fit::Surely | Fit::Perhaps(Premise::SameObjects))
                })
            })
            .or_else(|| self.choose(links, excludes))
        {
            let cycle = self.build_cycle(links, &chosen, excludes);
            return Some(self.with_evidence(DeadlockCycle {
                likelier: self.likelier(&cycle),
                ..cycle
            }));
        }
        let queues = |fit| fit >= Fit::BehindWriter;
        let may_queue = |fit| queues(fit) || fit == Fit::Perhaps(Premise::ForeignGate);
        let chosen = self
            .choose(links, queues)
            .or_else(|| self.choose(links, may_queue))?;
        let cycle = self.build_cycle(links, &chosen, may_queue);
        let has_one_root = |witness: &&Witness| {
            let [held, wanted] = [&witness.held.acquisition, &witness.acquired.acquisition]
                .map(|own| own.lock.path.as_ref().map(|path| &path.root));
            held.is_some() && held == wanted
        };
        let is_through_element = self.rests_on(&chosen, Premise::SameObjects)
            && chosen.iter().all(has_one_root)
            && !cycle.is_unlikely;
        let is_likely = is_through_element || self.rests_on(&chosen, Premise::ForeignGate);
        (cycle.certainty == Certainty::Derived || is_likely).then(|| self.with_evidence(cycle))
    }

    /// Computes [`DeadlockCycle::likelier`] for a cycle of two threads.
    fn likelier(&self, cycle: &DeadlockCycle) -> Vec<usize> {
        let [first, second] = &cycle.links[..] else {
            return Vec::new();
        };
        let rank = |witness: &Witness| activity(self.workspace, witness.body);
        let mut likelier = Vec::from_iter((0..second.others.len()).filter(|at| {
            let other = &second.others[*at];
            rank(other) > rank(&second.witness)
                && self.certainty(&[&first.witness, other]) == cycle.certainty
                && !self.is_unlikely(other)
        }));
        likelier.sort_by_key(|at| std::cmp::Reverse(rank(&second.others[*at])));
        likelier
    }

    fn build_cycle(
        &self,
        links: &[&Witnesses],
        chosen: &[&Witness],
        is_good: impl Fn(Fit) -> bool,
    ) -> DeadlockCycle {
        let link = |at: usize| {
            let (before, witness) = (chosen[(at + chosen.len() - 1) % chosen.len()], chosen[at]);
            let others = links[at]
                .kept
                .iter()
                .filter(|other| !std::ptr::eq(*other, witness));
            let others = others
                .filter(|other| self.fits(chosen, at, other, &is_good))
                .cloned()
                .collect();
            Link {
                witness: witness.clone(),
                writer: self.writer(before, witness),
                others,
                n_more: links[at].n_more,
            }
        };

        let certainty = self.certainty(chosen);
        let is_long = chosen.len() > 2 && certainty != Certainty::Derived;
        let is_crossed = matches!(chosen, [first, second] if !have_one_holder(first, second));
        let is_apart = (0..chosen.len())
            .any(|at| self.are_different_objects(chosen[at], chosen[(at + 1) % chosen.len()]));

        // A closure or future passed to external code may run on any thread, and is often passed
        // for that purpose.
        let is_given = |witness: &Witness| self.workspace.is_passed_to_external_code(witness.body);
        // Two functions that each lock both themselves are worth fixing before they meet.
        let is_plain = self.rests_on(chosen, Premise::RunConcurrently)
            && chosen.iter().all(|witness| {
                witness.acquired.chain.is_empty() && self.workspace.is_seen_to_run(witness.body)
            });
        let needs_two_runs = self.rests_on(chosen, Premise::TwoRuns);
        let run_together = |one: &Witness, other: &Witness| match self.concurrency(one, other) {
            Fit::Surely | Fit::Perhaps(Premise::ForeignGate) => true,
            Fit::Perhaps(Premise::TwoRuns) => needs_two_runs,
            Fit::Perhaps(Premise::RunConcurrently) => is_given(one) || is_given(other) || is_plain,
            _ => false,
        };
        let are_concurrent = (0..chosen.len()).all(|at| {
            nearest(&chosen[..at])
                .iter()
                .all(|other| run_together(other, chosen[at]))
        });
        let is_unlikely = is_long
            || is_crossed
            || is_apart
            || !are_concurrent
            || chosen.iter().any(|witness| self.is_unlikely(witness));

        let certainty = match certainty {
            Certainty::Derived if chosen.len() > MAX_NEIGHBOURS + 1 => Certainty::Assumed(format!(
                "all parts of this long cycle run at once; only those within {MAX_NEIGHBOURS} locks \
                 of each other were compared"
            )),
            _ => certainty,
        };
        DeadlockCycle {
            links: (0..chosen.len()).map(link).collect(),
            certainty,
            is_unlikely,
            is_seen: false,
            n_parties: self.n_parties(chosen),
            unexamined: None,
            likelier: Vec::new(),
        }
    }

    /// Returns `true` if the call paths suggest that `wants` waits for a different object than the
    /// one `holds` has locked.
    fn are_different_objects(&self, wants: &Witness, holds: &Witness) -> bool {
        let (wanted, held) = (
            &wants.acquired.acquisition.lock,
            &holds.held.acquisition.lock,
        );
        let all = self
            .workspace
            .bodies()
            .iter()
            .filter(|body| !body.is_test)
            .flat_map(|body| {
                body.points.iter().filter_map(|point| match &point.kind {
                    PointKind::Acquire(own) if own.lock.class == held.class => {
                        Some((body.id, &own.lock))
                    }
                    _ => None,
                })
            });
        self.holders
            .may_share_object((holds.body, held), (wants.body, wanted), all)
            < Overlap::Surely
    }

    /// Returns `true` if the acquisition in `witness` is unlikely to block. That is the case if the
    /// locked object is newly created, or if the lock is taken only in a last owner's `Drop` or in
    /// one of several trait implementations.
    fn is_unlikely(&self, witness: &Witness) -> bool {
        let is_new = |lock: &LockRef| match lock.path.as_ref().map(|path| &path.root) {
            Some(Root::Local { body, binding, .. }) => {
                self.workspace.is_made_new(body.function, *binding)
            }
            _ => false,
        };
        match witness.acquired.assumed {
            _ if self.undecided.contains_key(&ends(witness))
                && matches!(witness.held.acquisition.lock.class, LockClass::Element(_)) =>
            {
                true
            }
            Some(Assumption::TraitDispatch) => true,
            Some(Assumption::Dropped) => {
                !has_one_owner(witness) || is_dropped_by_callee(&witness.acquired)
            }
            _ => !has_one_owner(witness) && is_new(&witness.acquired.acquisition.lock),
        }
    }

    /// Picks one witness (code location) for each edge of a cycle. Returns the first combination in
    /// which every pair satisfies `is_good`.
    fn choose<'a>(
        &self,
        links: &[&'a Witnesses],
        is_good: impl Fn(Fit) -> bool,
    ) -> Option<Vec<&'a Witness>> {
        let mut chosen: Vec<&'a Witness> = Vec::with_capacity(links.len());
        let mut next = vec![0];

        for _ in 0..MAX_TRIES.max(links.len() * 2) {
            let depth = next.len() - 1;
            let Some(witness) = links[depth].kept.get(next[depth]) else {
                next.pop();
                chosen.pop()?;
                continue;
            };
            next[depth] += 1;

            let is_last = depth + 1 == links.len();
            let closes = || {
                !is_last
                    || is_good(self.blocks(witness, chosen.first().copied().unwrap_or(witness)))
            };
            let follows = || {
                chosen
                    .last()
                    .is_none_or(|before| is_good(self.blocks(before, witness)))
            };
            if follows()
                && nearest(&chosen)
                    .iter()
                    .all(|other| is_good(self.concurrency(other, witness)))
                && closes()
            {
                chosen.push(witness);
                if !is_last {
                    next.push(0);
                } else if !is_descent(&chosen) {
                    return Some(chosen);
                } else {
                    chosen.pop();
                }
            }
        }
        count_cut(
            self.workspace,
            "the threads of a lock cycle",
            links[0].kept.first()?.acquired.acquisition.span,
        );
        None
    }

    /// Returns `true` if the cycle still closes when `other` replaces the witness at index `at`.
    fn fits(
        &self,
        chosen: &[&Witness],
        at: usize,
        other: &Witness,
        is_good: &impl Fn(Fit) -> bool,
    ) -> bool {
        let n = chosen.len();
        let before = chosen[(at + n - 1) % n];
        let after = chosen[(at + 1) % n];
        is_good(self.blocks(before, other))
            && is_good(self.blocks(other, after))
            && (at.saturating_sub(MAX_NEIGHBOURS)..n.min(at + MAX_NEIGHBOURS + 1))
                .filter(|place| *place != at)
                .all(|place| is_good(self.concurrency(chosen[place], other)))
    }

    /// Returns the certainty of the cycle. It is `derived` only if no edge needs an assumption and
    /// the two locks of each edge belong to the same object.
    fn certainty(&self, chosen: &[&Witness]) -> Certainty {
        match self.assumption(chosen) {
            None => Certainty::Derived,
            Some(CycleAssumption::OfPath(text)) => Certainty::Assumed(text),
            Some(CycleAssumption::OfPair(premise)) => premise.certainty(),
        }
    }

    fn rests_on(&self, chosen: &[&Witness], premise: Premise) -> bool {
        matches!(self.assumption(chosen), Some(CycleAssumption::OfPair(first)) if first == premise)
    }

    fn assumption(&self, chosen: &[&Witness]) -> Option<CycleAssumption> {
        let assumed = |witness: &&Witness| {
            let of_held = witness.held.acquisition.assumption();
            let of_acquired = self.workspace.assumption_of(&witness.acquired);
            of_acquired
                .or(of_held.map(|assumption| assumption.text().to_owned()))
                .or_else(|| self.undecided.get(&ends(witness)).cloned())
        };
        if let Some(assumption) = chosen.iter().find_map(assumed) {
            return Some(CycleAssumption::OfPath(assumption));
        }
        if chosen.iter().any(|witness| !witness.held.must) {
            let text = "a guard is held on only some of the paths";
            return Some(CycleAssumption::OfPath(text.to_owned()));
        }
        if !chosen.iter().all(|witness| has_one_owner(witness)) {
            return Some(CycleAssumption::OfPair(Premise::SameObjects));
        }
        let pairs = (0..chosen.len()).map(|at| (chosen[at], chosen[(at + 1) % chosen.len()]));
        let mut fits = pairs.flat_map(|(first, second)| {
            [self.blocks(first, second), self.concurrency(first, second)]
        });
        fits.find_map(|fit| match fit {
            Fit::Perhaps(premise) => Some(CycleAssumption::OfPair(premise)),
            _ => None,
        })
    }
}

/// Returns the last `MAX_NEIGHBOURS` threads of a partly built cycle. The next thread is compared
/// only with these.
fn nearest<'a, 'b>(before: &'a [&'b Witness]) -> &'a [&'b Witness] {
    &before[before.len().saturating_sub(MAX_NEIGHBOURS)..]
}

/// Returns `true` if the threads only walk down a tree of locks, as in a recursive traversal. Each
/// thread then waits for another object's lock, at the same line of code where the next thread
/// acquired it. If such locks formed a cycle, a single thread would already deadlock.
fn is_descent(chosen: &[&Witness]) -> bool {
    (0..chosen.len()).all(|at| {
        let (wants, holds) = (chosen[at], &chosen[(at + 1) % chosen.len()].held);
        holds.chain.is_empty()
            && wants.acquired.acquisition.span == holds.acquisition.span
            && !has_one_owner(wants)
    })
}

/// Returns `true` if the held lock and the acquired lock are both reached from the same variable by
/// exact access paths. Two statics or two plain locals also qualify.
pub(crate) fn has_one_owner(witness: &Witness) -> bool {
    let exact = |lock: &LockRef| {
        lock.path
            .clone()
            .filter(AccessPath::is_exact)
            .filter(|_| lock.class.is_declaration())
    };
    let (held, acquired) = (
        exact(&witness.held.acquisition.lock),
        exact(&witness.acquired.acquisition.lock),
    );
    let (Some(first), Some(second)) = (held, acquired) else {
        return false;
    };
    let is_static = |path: &AccessPath| matches!(path.root, Root::Static(_));
    first.root == second.root
        || (is_static(&first) && is_static(&second))
        || (is_local(&first) && is_local(&second))
}

/// Returns `true` if two threads can be locking the same pair of objects. A thread that starts from
/// an enclosing object must reach both locks through the same field. For example, `self.left.a` and
/// `self.right.b` cannot be another thread's `self.a` and `self.b`.
fn have_one_holder(first: &Witness, second: &Witness) -> bool {
    let paths = |witness: &Witness| {
        let path = |lock: &LockRef| lock.path.clone().filter(AccessPath::is_exact);
        Some((
            path(&witness.held.acquisition.lock)?,
            path(&witness.acquired.acquisition.lock)?,
        ))
    };
    let Some(((held, wanted), (other_held, other_wanted))) = paths(first).zip(paths(second)) else {
        return true;
    };

    let way = |far: &AccessPath, near: &AccessPath| {
        Some(
            far.projections
                .strip_suffix(near.projections.as_slice())?
                .to_vec(),
        )
    };
    let agree = |far: [&AccessPath; 2], near: [&AccessPath; 2]| {
        let ways = way(far[0], near[0]).zip(way(far[1], near[1]));
        far[0].root != far[1].root
            || near[0].root != near[1].root
            || ways.is_none_or(|(one, other)| one == other)
    };
    agree([&held, &wanted], [&other_wanted, &other_held])
        && agree([&other_held, &other_wanted], [&wanted, &held])
}

/// Returns `true` for a plain local variable, which several closures of a function may share.
fn is_local(path: &AccessPath) -> bool {
    matches!(path.root, Root::Local { .. }) && path.projections.is_empty()
}
