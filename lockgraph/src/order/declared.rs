//! Resolves the declared lock orders against a graph. All lists together form one partial order: if
//! one puts A before B and another B before C, then A comes before C.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fmt;

use interlock_source::{ListedLock, LockOrder, Name, SymbolPattern, Workspace};

use crate::LockGraph;

/// The declared orders, with their names resolved to the locks of a graph.
#[derive(Debug)]
pub struct DeclaredRanks<'a> {
    /// The faults of the declarations. A faulty name takes no part in the order.
    pub faults: Vec<OrderFault<'a>>,
    /// The full name of each node. Nodes with one name count as one lock.
    names: Vec<String>,
    /// The listings of each list, by rank.
    lists: Vec<Vec<Listing<'a>>>,
    /// The list and the position in it of each listing of a lock.
    positions: BTreeMap<String, Vec<(usize, usize)>>,
}

/// A lock's entry in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing<'a> {
    /// The lock's full name.
    pub lock: String,
    /// The file of the list.
    pub file: &'a str,
    /// The line of the entry.
    pub line: u32,
    rank: usize,
}

/// Two entries of one list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Precedence<'a> {
    /// The entry that comes first.
    pub outer: Listing<'a>,
    /// The entry that comes later.
    pub inner: Listing<'a>,
}

/// A fault in a declared order.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OrderFault<'a> {
    /// The file of the list.
    pub file: &'a str,
    /// The line of the name.
    pub line: u32,
    /// The name as written, or the full name of the lock.
    pub name: String,
    /// The kind of fault.
    pub kind: OrderFaultKind<'a>,
}

/// The kind of an [`OrderFault`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OrderFaultKind<'a> {
    /// The name matches no lock.
    Unmatched,
    /// The name has no `*`, and matches all these locks.
    Ambiguous(Vec<String>),
    /// The same list has the lock at this line too.
    Repeated(u32),
    /// These entries lead from the lock back to itself.
    Contradiction(Vec<Precedence<'a>>),
}

impl fmt::Display for Precedence<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Precedence { outer, inner } = self;
        write!(
            f,
            "{}:{} puts `{}` before `{}` (line {})",
            outer.file, outer.line, outer.lock, inner.lock, inner.line
        )
    }
}

impl<'a> DeclaredRanks<'a> {
    /// Resolves the workspace's declared lock orders.
    #[must_use]
    pub fn of(workspace: &'a Workspace, graph: &LockGraph) -> DeclaredRanks<'a> {
        let names = graph.nodes.iter().map(|node| node.class.to_string());
        let mut ranks = DeclaredRanks {
            faults: Vec::new(),
            names: names.collect(),
            lists: Vec::new(),
            positions: BTreeMap::new(),
        };

        for (list_idx, order) in workspace.lock_orders().iter().enumerate() {
            let list = ranks.resolve(workspace, graph, order);
            // The earlier lists agree with each other, so any contradiction involves this one.
            let is_shared = |own: &&Listing<'_>| ranks.positions.contains_key(&own.lock);
            let shared: Vec<Listing<'a>> = list.iter().filter(is_shared).cloned().collect();
            for (at, listing) in list.iter().enumerate() {
                let positions = ranks.positions.entry(listing.lock.clone()).or_default();
                positions.push((list_idx, at));
            }
            ranks.lists.push(list);

            let contradiction = shared.into_iter().find_map(|listing| {
                let steps = ranks.route(&listing.lock, &listing.lock)?;
                Some(OrderFault {
                    file: listing.file,
                    line: listing.line,
                    name: listing.lock,
                    kind: OrderFaultKind::Contradiction(steps),
                })
            });
            if let Some(fault) = contradiction {
                ranks.faults.push(fault);
                ranks.forget_last_list();
            }
        }
        ranks
    }

    /// Returns `true` if some list has the node's lock.
    #[must_use]
    pub fn is_listed(&self, node: usize) -> bool {
        self.positions.contains_key(&self.names[node])
    }

    /// Returns `true` if two nodes have one name, so that no list can tell them apart.
    #[must_use]
    pub fn are_one_lock(&self, one: usize, other: usize) -> bool {
        self.names[one] == self.names[other]
    }

    /// Returns the fewest entries that put the node `outer` before the node `inner`, if any do.
    #[must_use]
    pub fn precedence(&self, outer: usize, inner: usize) -> Option<Vec<Precedence<'a>>> {
        self.route(&self.names[outer], &self.names[inner])
    }

    fn route(&self, outer: &str, inner: &str) -> Option<Vec<Precedence<'a>>> {
        let targets = self.positions.get(inner)?;
        let mut came_by: BTreeMap<&str, (&Listing<'a>, &Listing<'a>)> = BTreeMap::new();
        // Each list has been searched from this position to its end.
        let mut searched: Vec<usize> = self.lists.iter().map(Vec::len).collect();
        let mut open = VecDeque::from([outer]);

        while let Some(lock) = open.pop_front() {
            for (list_idx, at) in self.positions.get(lock).into_iter().flatten() {
                let list = &self.lists[*list_idx];
                let from = &list[*at];
                let target = targets.iter().find(|(own, _)| own == list_idx);
                let target = target.map(|(_, at)| &list[*at]);
                if let Some(to) = target.filter(|to| to.rank > from.rank) {
                    return Some(steps_to((from, to), outer, &came_by));
                }

                let later = list.partition_point(|own| own.rank <= from.rank);
                for to in list.get(later..searched[*list_idx]).unwrap_or_default() {
                    // Only a lock that another list has too can lead further.
                    if self.positions[&to.lock].len() > 1 && !came_by.contains_key(&*to.lock) {
                        came_by.insert(&to.lock, (from, to));
                        open.push_back(&to.lock);
                    }
                }
                searched[*list_idx] = searched[*list_idx].min(later);
            }
        }
        None
    }

    fn forget_last_list(&mut self) {
        let list = self.lists.last_mut().map(std::mem::take);
        for listing in list.unwrap_or_default() {
            if let Some(positions) = self.positions.get_mut(&listing.lock) {
                positions.pop();
            }
        }
        self.positions.retain(|_, positions| !positions.is_empty());
    }

    /// Returns the listings of one list, by rank. A name with `*` takes the locks that the list
    /// does not name otherwise.
    fn resolve(
        &mut self,
        workspace: &Workspace,
        graph: &LockGraph,
        order: &'a LockOrder,
    ) -> Vec<Listing<'a>> {
        let folder = order.folder.as_deref();
        let crates = folder.map_or_else(Vec::new, |folder| workspace.crates_around(folder));
        let is_group = |own: &ListedLock| SymbolPattern::new(&own.name).has_wildcard();
        let ranked = order.ranks.iter().enumerate();
        let mut entries: Vec<(usize, &ListedLock)> = ranked
            .flat_map(|(rank, locks)| locks.iter().map(move |own| (rank, own)))
            .collect();
        entries.sort_by_key(|(_, own)| is_group(own));

        let mut listed: BTreeMap<String, (Listing<'a>, &ListedLock)> = BTreeMap::new();
        let mut faults = Vec::new();
        for (rank, entry) in entries {
            let (file, line) = (order.file.as_str(), entry.line);
            let mut fault = |name: &str, kind| {
                faults.push(OrderFault {
                    file,
                    line,
                    name: name.to_owned(),
                    kind,
                });
            };
            let locks = self.matching(workspace, graph, &entry.name, &crates);
            if locks.is_empty() && !entry.is_optional {
                fault(&entry.name, OrderFaultKind::Unmatched);
            } else if locks.len() > 1 && !is_group(entry) {
                fault(&entry.name, OrderFaultKind::Ambiguous(locks));
                continue;
            }

            for lock in locks {
                match listed.get(&lock) {
                    Some((_, first)) if is_group(entry) && !is_group(first) => {}
                    Some((_, first)) => fault(&lock, OrderFaultKind::Repeated(first.line)),
                    None => {
                        let listing = Listing {
                            lock: lock.clone(),
                            file,
                            line,
                            rank,
                        };
                        listed.insert(lock, (listing, entry));
                    }
                }
            }
        }

        faults.sort_by_key(|fault| fault.line);
        self.faults.extend(faults);
        let mut list: Vec<Listing<'a>> = listed.into_values().map(|(own, _)| own).collect();
        list.sort_by_key(|listing| listing.rank);
        list
    }

    /// Returns the full names of the locks that `name` matches. A full name wins over a path from
    /// the root of one of `crates`, that over a suffix within them, and that over any suffix.
    fn matching(
        &self,
        workspace: &Workspace,
        graph: &LockGraph,
        name: &str,
        crates: &[Name],
    ) -> Vec<String> {
        if self.names.iter().any(|own| own == name) {
            return vec![name.to_owned()];
        }

        let pattern = SymbolPattern::new(name);
        let named = graph.nodes.iter().zip(&self.names);
        let all: BTreeSet<&String> = named
            .filter(|(node, _)| workspace.has_name(&node.class, &pattern))
            .map(|(_, own)| own)
            .collect();
        let in_crates = |own: &str| {
            let (krate, path) = own.split_once("::")?;
            let is_own = crates.iter().any(|known| *known == krate);
            is_own.then_some(path == name)
        };
        let tests: [&dyn Fn(&str) -> bool; 3] = [
            &|own| in_crates(own) == Some(true),
            &|own| in_crates(own).is_some(),
            &|_| true,
        ];
        let mut found = tests.iter().map(|test| {
            let passed = all.iter().filter(|own| test(own));
            passed.map(|own| (*own).clone()).collect::<Vec<String>>()
        });
        found.find(|locks| !locks.is_empty()).unwrap_or_default()
    }
}

/// Returns the steps from the lock `start` to the step `last`, in order.
fn steps_to<'a, 'b>(
    last: (&'b Listing<'a>, &'b Listing<'a>),
    start: &str,
    came_by: &BTreeMap<&str, (&'b Listing<'a>, &'b Listing<'a>)>,
) -> Vec<Precedence<'a>> {
    let backwards = std::iter::successors(Some(last), |(from, _)| {
        let earlier = came_by.get(from.lock.as_str()).copied();
        earlier.filter(|_| from.lock != start)
    });
    let mut steps: Vec<Precedence<'a>> = backwards
        .map(|(outer, inner)| Precedence {
            outer: outer.clone(),
            inner: inner.clone(),
        })
        .collect();
    steps.reverse();
    steps
}
