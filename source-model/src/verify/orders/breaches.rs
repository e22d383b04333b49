//! Finds the definite breaches of an order in a whole workspace, and the function to blame for each.

use std::collections::{BTreeMap, BTreeSet};

use super::events::{AFTER, BEFORE, Events, required, segments};
use super::paths::{Found, Machine, Query};
use super::{Breach, DeclaredOrder};
use crate::analysis::workspace::Workspace;
use crate::base::symbols::SymbolPattern;
use crate::syntax::ir::Name;

/// The functions that leave an obligation to their callers.
struct Debts<'m, 'a> {
    machine: &'m Machine<'a>,
    found: &'m BTreeMap<u32, Vec<Found>>,
}

/// Returns the definite breaches of an order outside tests, each in the innermost function that
/// has all of it. If an order has only one end and no `within`, a function may leave the
/// obligation to its callers. The callers that do not fulfil it are then reported instead.
#[must_use]
pub fn order_breaches(workspace: &Workspace, order: &DeclaredOrder) -> Vec<Breach> {
    Machine::new(workspace.program(), order, &|_| false).breaches()
}

impl Workspace {
    /// Returns the events of an order that match no function, call or constructor, and its `within`
    /// if that matches no function.
    #[must_use]
    pub fn unmatched_names<'o>(&self, order: &'o DeclaredOrder) -> Vec<&'o str> {
        let program = self.program();
        let is_known = |name: &str| {
            let require = vec![name.to_owned()];
            let alone = DeclaredOrder {
                require,
                ..DeclaredOrder::default()
            };
            let events = Events::of(program, Query::Order, &alone, None);
            let last = segments(name).last().and_then(|last| Name::find(last));
            program.functions.values().any(|routine| {
                events.named(&routine.paths) != 0
                    || routine.sites.iter().any(|site| {
                        events.named(&site.paths) != 0
                            || last.is_some_and(|it| site.words.contains(&it))
                    })
            })
        };
        let within = order
            .within
            .as_deref()
            .filter(|pattern| self.find_functions(pattern).is_empty());
        order
            .events()
            .filter(|name| !is_known(name))
            .chain(within)
            .collect()
    }
}

impl Machine<'_> {
    pub(super) fn breaches(&mut self) -> Vec<Breach> {
        let (order, program) = (self.order, self.program);
        let within = order.within.as_deref().map(SymbolPattern::new);
        let needed =
            order.after.as_ref().map_or(0, |_| AFTER) | order.before.as_ref().map_or(0, |_| BEFORE);
        let is_root = |(id, mask): &(&u32, &u64)| {
            let routine = &program.functions[*id];
            **mask & needed == needed
                && !routine.is_test
                && within
                    .as_ref()
                    .is_none_or(|pattern| pattern.matches(&routine.path))
        };
        let roots: Vec<u32> = self
            .events
            .reach
            .iter()
            .filter(is_root)
            .map(|(id, _)| *id)
            .collect();
        let mut found = BTreeMap::new();
        for id in roots {
            let mut own = self.root(id);
            own.retain(|found| found.breach.doubt.is_none());
            found.extend((!own.is_empty()).then_some((id, own)));
        }

        let (debts, mut blamed) = (
            Debts {
                machine: self,
                found: &found,
            },
            Vec::new(),
        );
        let may_defer = within.is_none() && needed != AFTER | BEFORE;
        for (id, all) in &found {
            for own in all {
                if !may_defer {
                    blamed.push(own);
                } else if own
                    .open
                    .via
                    .is_none_or(|via| via == *id || !found.contains_key(&via))
                {
                    debts.blame(*id, own, &mut BTreeSet::new(), &mut blamed);
                }
            }
        }
        blamed.sort_by_key(|found| (found.breach.at.span, found.breach.steps.len()));
        blamed.dedup_by_key(|found| found.breach.at.span);
        blamed
            .into_iter()
            .map(|found| found.breach.clone())
            .collect()
    }
}

impl<'m> Debts<'m, '_> {
    fn callers(&self, callee: u32) -> impl Iterator<Item = u32> {
        let program = self.machine.program;
        let users = program.users.get(&callee).into_iter().flatten().copied();
        users.filter(move |id| {
            let routine = &program.functions[id];
            *id != callee
                && !routine.is_test
                && routine
                    .sites
                    .iter()
                    .any(|site| site.targets.contains(&callee))
        })
    }

    /// Returns the breach of a caller that comes from its call of `callee`.
    fn passed_on(&self, caller: u32, callee: u32) -> Option<&'m Found> {
        self.found
            .get(&caller)?
            .iter()
            .find(|found| found.open.via == Some(callee))
    }

    /// Returns `true` if a caller without such a breach really fulfils the obligation. It may
    /// instead never return, or have broken the order before the call.
    fn fulfils(&self, caller: u32, callee: u32) -> bool {
        if self.machine.order.after.is_some() {
            return self.machine.fulfilled.contains(&(caller, callee));
        }
        !self.found.contains_key(&caller)
            && self
                .machine
                .events
                .reach
                .get(&caller)
                .is_some_and(|mask| mask & required(0) != 0)
    }

    fn is_ever_fulfilled(&self, callee: u32, seen: &mut BTreeSet<u32>) -> bool {
        seen.insert(callee)
            && self
                .callers(callee)
                .any(|caller| match self.passed_on(caller, callee) {
                    Some(_) => self.is_ever_fulfilled(caller, seen),
                    None => self.fulfils(caller, callee),
                })
    }

    /// Adds the breach of a function, or else those of its callers if some of them fulfil it.
    fn blame(
        &self,
        id: u32,
        own: &'m Found,
        seen: &mut BTreeSet<u32>,
        blamed: &mut Vec<&'m Found>,
    ) {
        if !seen.insert(id) {
            return;
        }
        if !self.is_ever_fulfilled(id, &mut BTreeSet::new()) {
            return blamed.push(own);
        }
        for caller in self.callers(id) {
            if let Some(outer) = self.passed_on(caller, id) {
                self.blame(caller, outer, seen, blamed);
            }
        }
    }
}
