//! `lock-order-inversion`: threads acquire the same locks in conflicting orders.

mod argument_order;
mod key_order;

use std::collections::BTreeSet;

use interlock_lockgraph::Witness;
use interlock_source::internal::node_at;
use interlock_source::{LockClass, Name, Node, NodeKind, Span, Trees};

use crate::findings::allow_comments::{holder_spans, is_allowed};
use crate::findings::finding::{Finding, from_guard, keeper_clause, place};
use crate::findings::identity::identity;
use crate::findings::step::{Step, StepKind};
use crate::queries::deadlock_cycles::{DeadlockCycle, Excluded, Link, cycles};
use crate::{Certainty, Level, LintContext, Subject, declare_lint};

/// The maximum number of additional locations listed per finding. The rest are only counted.
const MAX_FURTHER: usize = 24;

/// The maximum number of locks named in a message.
const MAX_NAMED: usize = 8;

/// The most threads of a `deny` finding, waiting writers included. More seldom meet by chance.
const MAX_PARTIES: usize = 3;

declare_lint! {
    /// ## What it finds
    /// A lock-order cycle: one place acquires B while holding A, and another acquires A while
    /// holding B. Longer cycles count too. Two readers of a lock conflict only if a writer can
    /// queue between them. A cycle is not reported if its places share an outer lock or cannot run
    /// concurrently.
    ///
    /// ## Why it matters
    /// Threads that enter the cycle at different points deadlock.
    ///
    /// ## Fires
    /// ```rust,fires
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8> }
    /// impl Store {
    ///     fn append(&self) {
    ///         let index = self.index.lock();
    ///                              //^^^^^^ holds `example::Store::index` ..
    ///         let log = self.log.lock();
    ///                          //^^^^^^ `example::Store::index` and `example::Store::log` are acquired in contradicting orders: `Store::append` and `Store::compact` can wait for each other for ever
    ///     }
    ///     fn compact(&self) {
    ///         let log = self.log.lock();
    ///                          //^^^^^^ holds `example::Store::log` ..
    ///         let index = self.index.lock();
    ///                              //^^^^^^ .. and waits here for `example::Store::index`
    ///     }
    /// }
    /// ```
    ///
    /// Here the caller picks the order, so `alter(&[1, 2])` and `alter(&[2, 1])` can deadlock:
    ///
    /// ```rust,fires
    /// use std::collections::HashMap;
    /// use std::sync::Mutex;
    /// struct Regions { all: HashMap<u32, Mutex<u32>> }
    /// impl Regions {
    ///     fn alter(&self, ids: &[u32]) {
    ///         let mut held = Vec::new();
    ///         for id in ids {
    ///                 //^^^ `ids` comes in the caller's order
    ///             held.push(self.all[id].lock());
    ///                                  //^^^^^^ locks of `example::Regions::all[]` are acquired in the order of `ids`, which each caller chooses
    ///         }
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8> }
    /// impl Store {
    ///     fn append(&self) {
    ///         let index = self.index.lock();
    ///         let log = self.log.lock();
    ///     }
    ///     fn compact(&self) {
    ///         let n = { let log = self.log.lock(); 1 };
    ///         let index = self.index.lock();
    ///     }
    /// }
    /// ```
    ///
    /// A loop that takes locks is not reported if its order is fixed: by sorted keys, a numeric
    /// range, a `BTreeSet` or iteration over all locks.
    ///
    /// ## Limits
    /// Locks are compared by declaration: if the instances may differ, the finding is marked
    /// `assumed`. For each "A before B" pair, only the shortest cycle is shown. A cycle that needs
    /// four or more threads at once, waiting writers included, is at most a warning.
    pub(crate) static LINT = {
        id: "lock-order-inversion",
        level: Level::Deny,
        summary: "locks are acquired in contradicting orders",
        subject: Subject::ANY_LOCK,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    // A suppression covers only one location. Search again without the suppressed locations, so
    // that a cycle is still reported if other code also causes it.
    let mut suppressed = Excluded::default();
    loop {
        let found = causes(cycles(context, &suppressed))
            .into_iter()
            .map(|cycles| {
                let locks = Vec::from_iter(classes(&cycles[0]).cloned());
                (locks, with_level(context, cycles))
            });
        let (mut found, n_before) = (Vec::from_iter(found), suppressed.len());
        let is_allowed = |at: &Span| is_allowed(context.workspace, &LINT, *at);
        let primaries = found.iter().map(|(_, finding)| finding.primary.span);
        suppressed.acquired.extend(primaries.filter(is_allowed));

        // A comment at an acquisition covers every cycle through it, so comments at holders are
        // applied only to the cycles that are left.
        let are_holders_next = suppressed.len() == n_before;
        let covered = found.extract_if(.., |(locks, finding)| {
            if !are_holders_next {
                return is_allowed(&finding.primary.span)
                    || point_to_any(finding, &suppressed.acquired);
            }
            let held = Vec::from_iter(holder_spans(finding).flatten().filter(is_allowed));
            for lock in locks {
                suppressed
                    .held
                    .extend(held.iter().map(|at| (*at, lock.clone())));
            }
            !held.is_empty()
        });
        findings.extend(covered.map(|(_, finding)| finding));
        if suppressed.len() == n_before {
            findings.extend(found.into_iter().map(|(_, finding)| finding));
            break;
        }
    }
    findings.extend(key_order::findings(context));
    findings.extend(argument_order::findings(context));
}

/// Moves the primary location to one of `acquisitions`. Returns `false` if no thread waits at any.
fn point_to_any(finding: &mut Finding, acquisitions: &BTreeSet<Span>) -> bool {
    let mut steps = finding.steps.iter();
    let step = steps.find(|step| step.ends_thread() && acquisitions.contains(&step.place.span));
    step.inspect(|step| finding.primary = step.place.clone())
        .is_some()
}

/// Returns the code locations that form the lock cycles that this lint reports.
pub(crate) fn reported_edges(context: &LintContext<'_>) -> impl Iterator<Item = Witness> {
    let links = cycles(context, &Excluded::default())
        .into_iter()
        .flat_map(|cycle| cycle.links);
    links.flat_map(|link| std::iter::once(link.witness).chain(link.others))
}

/// Groups the cycles that one change would fix. Two cycles are grouped if they share a lock and all
/// their locks are fields of one type. Each group starts with its most certain and shortest cycle.
fn causes(cycles: Vec<DeadlockCycle>) -> Vec<Vec<DeadlockCycle>> {
    let mut causes = Vec::new();
    let mut of_owners: Vec<(BTreeSet<LockClass>, Vec<DeadlockCycle>)> = Vec::new();

    for cycle in cycles {
        if owner(&cycle).is_none() {
            causes.push(vec![cycle]);
            continue;
        }
        let mut locks: BTreeSet<LockClass> = classes(&cycle).cloned().collect();
        let (same, others) = of_owners
            .into_iter()
            .partition(|(known, _)| !known.is_disjoint(&locks));
        of_owners = others;
        let mut all = vec![cycle];
        for (known, cycles) in same {
            locks.extend(known);
            all.extend(cycles);
        }
        of_owners.push((locks, all));
    }
    causes.extend(of_owners.into_iter().map(|(_, cycles)| cycles));

    for cycles in &mut causes {
        let order = |cycle: &DeadlockCycle| {
            (
                needs_writer(cycle),
                cycle.certainty.clone(),
                cycle.links.len(),
            )
        };
        cycles.sort_by(|a, b| {
            (order(a), classes(a).collect::<Vec<_>>()).cmp(&(order(b), classes(b).collect()))
        });
    }
    causes
}

/// Returns the lock classes of a cycle in order.
fn classes(cycle: &DeadlockCycle) -> impl Iterator<Item = &LockClass> {
    cycle
        .links
        .iter()
        .map(|link| &link.witness.held.acquisition.lock.class)
}

/// Returns the type that declares all locks of the cycle, if there is one.
fn owner(cycle: &DeadlockCycle) -> Option<Name> {
    let mut owners =
        cycle
            .links
            .iter()
            .map(|link| match &link.witness.held.acquisition.lock.class {
                LockClass::Field { owner, .. } => Some(*owner),
                _ => None,
            });
    let first = owners.next()??;
    owners.all(|owner| owner == Some(first)).then_some(first)
}

fn needs_writer(cycle: &DeadlockCycle) -> bool {
    cycle.links.iter().any(|link| link.writer.is_some())
}

/// Builds the finding. It is `deny` only if one of its cycles needs few threads, and if those are
/// seen to run at once or the user has set the level.
pub(crate) fn with_level(context: &LintContext<'_>, cycles: Vec<DeadlockCycle>) -> Finding {
    let trees = context.workspace.trees();
    let needs_join = |link: &Link| {
        let mut places = std::iter::once(&link.witness).chain(&link.others);
        places.all(|witness| is_backwards_in_join(&trees, witness))
    };
    match cycles
        .iter()
        .all(|cycle| cycle.links.iter().any(needs_join))
    {
        true => capped(context, cycles).new_in_0_4(),
        false => capped(context, cycles),
    }
}

/// Returns `true` if a later branch of a `join!` holds its lock while an earlier one waits.
fn is_backwards_in_join(trees: &Trees<'_>, witness: &Witness) -> bool {
    let held = &witness.held;
    let first = held
        .chain
        .first()
        .map_or(held.acquisition.span, |call| call.span);
    let nodes = [first, witness.acquired.begins_at()].map(|at| node_at(trees, &witness.item, at));
    let Some(function) = nodes[0].and_then(|node| node.ancestors().last()) else {
        return false;
    };
    let is_join = |node: &Node<'_>| node.kind() == NodeKind::Macro && node.name().ends_with("join");
    function.descendants().filter(is_join).any(|join| {
        // A future that was made earlier has the place of the whole macro, unless it only locks.
        let [first, second] = nodes.map(|node| {
            let is_in = |future: Node<'_>| {
                node.is_some_and(|it| future.definition().unwrap_or(future).contains(it))
            };
            join.args().position(is_in)
        });
        first > second && (second.is_some() || nodes[1] == Some(join))
    })
}

fn capped(context: &LintContext<'_>, cycles: Vec<DeadlockCycle>) -> Finding {
    let small = || cycles.iter().filter(|cycle| cycle.n_parties <= MAX_PARTIES);
    let (is_small, is_seen) = (small().next().is_some(), small().any(|cycle| cycle.is_seen));
    let found = with_likeliest_party(context, cycles);
    let is_chosen = context.config.levels.contains_key(LINT.id);
    if found.certainty != Certainty::Derived {
        found
    } else if !is_small {
        found.capped(Level::Warn, "it needs four or more threads at once")
    } else if !is_seen && !is_chosen {
        found.capped(Level::Warn, "the places are not seen to run at once")
    } else {
        found
    }
}

/// Builds the finding with the second party that is most likely to run. A party is passed over if
/// it would change the fingerprint or the functions by which baselines know the finding.
fn with_likeliest_party(context: &LintContext<'_>, mut cycles: Vec<DeadlockCycle>) -> Finding {
    let known_as = |found: &Finding| {
        let mut functions = crate::findings::identity::functions(found);
        functions.sort_unstable();
        (identity(context.workspace, found), functions.join(","))
    };
    let first = finding(&cycles);
    for at in cycles[0].likelier.clone() {
        cycles[0].swap_second_party(at);
        let likelier = finding(&cycles);
        if known_as(&likelier) == known_as(&first) {
            return likelier;
        }
        cycles[0].swap_second_party(at);
    }
    first
}

pub(crate) fn finding(cycles: &[DeadlockCycle]) -> Finding {
    let cycle = &cycles[0];
    let first = &cycle.links[0].witness.acquired;
    let primary = place(first.acquisition.span, &first.item);
    let mut found = Finding::new(&LINT, cycle.certainty.clone(), primary, message(cycle));
    for (at, link) in cycle.links.iter().enumerate() {
        found = with_thread_steps(found, link, &cycle.links[(at + 1) % cycle.links.len()]);
    }
    if cycles.len() > 1 {
        // The fingerprint lists the cycles, because the set of cycles can change while the locks
        // and functions stay the same.
        let of_cycle = |cycle| {
            classes(cycle)
                .map(|class| format!("{class},"))
                .chain(["\n".to_owned()])
                .collect()
        };
        found.fingerprint = cycles
            .iter()
            .map(of_cycle)
            .collect::<BTreeSet<String>>()
            .into_iter()
            .collect();
    }
    let found = further(found, cycles)
        .about(cycles.iter().flat_map(classes))
        .with_help("acquire them in one order everywhere, or release the first before the second")
        .with_coverage_note(cycle.note());
    match cycle {
        _ if cycle.is_unlikely => found.capped(
            Level::Note,
            "the deadlock needs several conditions that the source does not confirm",
        ),
        _ if needs_writer(cycle) && !cycle.is_seen => found.capped(
            Level::Warn,
            "it also needs a waiting writer, which is not seen to run beside both readers",
        ),
        _ => found,
    }
}

fn message(cycle: &DeadlockCycle) -> String {
    let links = cycle.links.iter().map(|link| &link.witness);
    let classes: Vec<String> = links
        .clone()
        .map(|link| format!("`{}`", link.held.acquisition.lock.class))
        .collect();
    let parties: BTreeSet<&str> = links.map(|link| short(&link.item)).collect();
    let parties: Vec<String> = parties
        .into_iter()
        .map(|item| format!("`{item}`"))
        .collect();
    let wait = match parties.as_slice() {
        [one] => format!("two runs of {one} can wait for each other for ever"),
        [one, other] => format!("{one} and {other} can wait for each other for ever"),
        _ => format!(
            "{} places can wait for each other for ever",
            cycle.links.len()
        ),
    };
    format!(
        "{} are acquired in contradicting orders: {wait}",
        listed(&classes)
    )
}

/// Shortens a function path to its last two segments.
fn short(item: &str) -> &str {
    let ends = item.rmatch_indices("::").nth(1);
    ends.map_or(item, |(at, separator)| &item[at + separator.len()..])
}

/// Appends the steps of one thread: it holds a lock and waits for the lock that the next thread
/// holds.
fn with_thread_steps(found: Finding, link: &Link, next: &Link) -> Finding {
    let Witness {
        item,
        held,
        acquired,
        ..
    } = &link.witness;
    let (held_at, calls) = from_guard(held, item, &acquired.chain);
    let class = held.acquisition.lock.class.to_string();
    let hold = format!("holds `{class}`{} ..", keeper_clause(held, held_at.span));
    let mut found = found
        .with_step(StepKind::Hold(class), held_at, hold)
        .through_guard_calls(held)
        .through(calls);

    let wanted = acquired.acquisition.lock.class.to_string();
    let mut wait = format!("waits here for `{wanted}`");
    if let Some(writer) = &next.writer {
        let queue = format!(
            "`{}` waits here for the readers of `{wanted}`, and later readers queue behind it",
            writer.operation
        );
        found = found.with_step(
            StepKind::QueuedWriter(wanted.clone()),
            writer.place.clone(),
            queue,
        );
        wait += ", behind that writer";
    }
    let at = place(acquired.acquisition.span, &acquired.item);
    found.with_step(StepKind::WaitWhileHolding(Some(wanted)), at, wait)
}

/// Appends steps for the other locations that also cause one of the cycles, without duplicates.
fn further(mut found: Finding, cycles: &[DeadlockCycle]) -> Finding {
    let links = cycles.iter().flat_map(|cycle| &cycle.links);
    let mut n_more: usize = links.clone().map(|link| link.n_more).sum();
    let mut known: BTreeSet<Span> = found.steps.iter().map(|step| step.place.span).collect();
    let mut n_further = 0;

    for witness in links.flat_map(|link| std::iter::once(&link.witness).chain(&link.others)) {
        let mut steps = further_steps(witness);
        steps.retain(|step| !known.contains(&step.place.span));
        if steps.is_empty() {
            continue;
        }
        if n_further == MAX_FURTHER {
            n_more += 1;
            continue;
        }
        n_further += 1;
        known.extend(steps.iter().map(|step| step.place.span));
        found.steps.extend(steps);
    }

    match found.steps.last_mut() {
        Some(last) if n_more > 0 => last
            .description
            .push_str(&format!("; {n_more} more places are part of such a cycle")),
        _ => {}
    }
    found
}

/// Returns the steps for an additional location: the guard's acquisition, the call made under it,
/// and the acquisition that waits.
fn further_steps(witness: &Witness) -> Vec<Step> {
    let Witness {
        item,
        held,
        acquired,
        ..
    } = witness;
    let (from, to) = (
        &held.acquisition.lock.class,
        &acquired.acquisition.lock.class,
    );
    let got = held
        .chain
        .first()
        .map_or(held.acquisition.span, |step| step.span);
    let mut steps = vec![Step::new(
        StepKind::FurtherHold(from.to_string()),
        place(got, item),
        format!("also holds `{from}` .."),
    )];
    if !held.chain.is_empty() {
        steps.push(Step::new(
            StepKind::Further,
            place(held.acquisition.span, item),
            format!("also acquires `{from}` here"),
        ));
    }
    if let Some(call) = acquired.chain.first() {
        steps.push(Step::new(
            StepKind::Further,
            place(call.span, item),
            format!("also calls `{}`, which waits for `{to}`", call.callee),
        ));
    }
    steps.push(Step::new(
        StepKind::Further,
        place(acquired.acquisition.span, &acquired.item),
        format!("also waits here for `{to}`"),
    ));
    steps
}

fn listed(names: &[String]) -> String {
    match names {
        [one, other] => format!("{one} and {other}"),
        _ if names.len() > MAX_NAMED => format!(
            "{} and {} more",
            names[..MAX_NAMED].join(", "),
            names.len() - MAX_NAMED
        ),
        _ => names.join(", "),
    }
}
