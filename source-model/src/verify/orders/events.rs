//! Matches sites against the events of an order, and finds the events that each function may reach.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::DeclaredOrder;
use super::code::{Kind, Part, Program, Routine, Site};
use super::marks::Marks;
use super::paths::Query;
use crate::analysis::typed::NodeId;
use crate::syntax::ir::Name;

/// A set of an order's events: `AFTER`, `BEFORE`, and one bit for each required event.
pub(super) type Mask = u64;

pub(super) const AFTER: Mask = 1;
pub(super) const BEFORE: Mask = 2;

/// Returns the bit of the required event at `position`. An event without a bit never happens.
pub(super) fn required(position: usize) -> Mask {
    if position < 62 { 4 << position } else { 0 }
}

/// The events of one order, and the code that may reach them.
pub(super) struct Events<'a> {
    program: &'a Program,
    query: Query,
    /// The events that each node is for some caller.
    marked: BTreeMap<NodeId, Mask>,
    /// The path segments of each event that names a callee.
    names: Vec<(Mask, Vec<&'a str>)>,
    /// The events that each function may reach. Functions that reach none are left out.
    pub(super) reach: BTreeMap<u32, Mask>,
    /// The events that each function may reach through the calls of `Program::direct_users`.
    direct: BTreeMap<u32, Mask>,
    /// The events that stored closures and stored futures may reach.
    stored: [Mask; 2],
    /// The required events that are calls of `async` functions only.
    awaited: Mask,
    /// The functions that may run a future by `block_on`.
    blocking: BTreeSet<u32>,
}

/// Splits a path into segments, without type arguments.
pub(super) fn segments(path: &str) -> Vec<&str> {
    let named = path.split("::").filter_map(|segment| {
        let name = segment.trim_start_matches('<').split(['<', '>']).next()?;
        Some(name.trim()).filter(|name| !name.is_empty() && *name != "crate")
    });
    named.collect()
}

impl<'a> Events<'a> {
    pub(super) fn of(
        program: &'a Program,
        query: Query,
        order: &'a DeclaredOrder,
        marks: Option<&Marks>,
    ) -> Events<'a> {
        let ends = [(AFTER, &order.after), (BEFORE, &order.before)];
        let ends = ends
            .into_iter()
            .filter_map(|(bit, name)| Some((bit, name.as_ref()?)));
        let all = ends.chain((0..).map(required).zip(&order.require));
        let of_callees = all.filter(|(bit, _)| {
            marks.is_none_or(|marks| marks.callee_events.iter().any(|event| event.bit() == *bit))
        });
        let mut events = Events {
            program,
            query,
            marked: marks.map(Marks::events_by_node).unwrap_or_default(),
            names: of_callees
                .map(|(bit, name)| (bit, segments(name)))
                .collect(),
            reach: BTreeMap::new(),
            direct: BTreeMap::new(),
            stored: [0; 2],
            awaited: 0,
            blocking: BTreeSet::new(),
        };
        events.find_awaited();

        let last = events.names.iter().filter_map(|(_, names)| names.last());
        let mentions = last.filter_map(|name| program.mentions.get(&Name::find(name)?));
        let seeds: BTreeSet<u32> = mentions.flatten().copied().collect();
        events.find_direct(&seeds);
        for (id, mask) in events.direct.clone() {
            events.spread(id, mask);
        }
        for id in seeds {
            let routine = &program.functions[&id];
            events.spread(id, events.of_sites(routine, 0..routine.sites.len()));
        }

        let mut stored = [0; 2];
        let reaching = events.reach.keys().map(|id| (*id, &program.functions[id]));
        for (id, routine) in reaching.filter(|(_, routine)| !routine.is_test) {
            for (sites, is_future) in &routine.escapes {
                stored[usize::from(*is_future)] |= events.of_sites(routine, sites.clone());
            }
            for part in routine.parts.iter().rev().skip(1) {
                if routine
                    .escapes
                    .contains(&(part.sites.clone(), part.is_future))
                {
                    stored[usize::from(part.is_future)] |= events.marked_in(id, part);
                }
            }
        }
        events.stored = stored;
        for id in program.with_stored.iter().filter(|_| stored != [0; 2]) {
            let sites = program.functions[id].sites.iter();
            events.spread(*id, sites.fold(0, |all, site| all | events.of_stored(site)));
        }
        events
    }

    fn find_direct(&mut self, seeds: &BTreeSet<u32>) {
        let program = self.program;
        let mut open = Vec::from_iter(
            self.marked
                .iter()
                .map(|(node, mask)| (node.function, *mask)),
        );
        for id in seeds {
            let sites = program.functions[id].sites.iter();
            open.extend(sites.map(|site| (*id, self.named(&site.paths) | self.worded(site))));
        }
        for (id, routine) in &program.functions {
            let (mask, users) = (self.named(&routine.paths), program.direct_users.get(id));
            open.extend(
                users
                    .into_iter()
                    .flatten()
                    .filter(|_| mask != 0)
                    .map(|user| (*user, mask)),
            );
        }
        while let Some((id, mask)) = open.pop() {
            if self.direct.get(&id).unwrap_or(&0) & mask != mask {
                *self.direct.entry(id).or_default() |= mask;
                let users = program.direct_users.get(&id).into_iter().flatten();
                open.extend(users.map(|user| (*user, mask)));
            }
        }
    }

    /// Returns the events that trait implementations are or reach. They are selected by type alone,
    /// so counting their own guesses as well would put most library calls in doubt.
    pub(super) fn of_hidden(&self, ids: &[u32]) -> Mask {
        if self.query == Query::Sequence {
            return 0;
        }
        ids.iter().fold(0, |all, id| {
            let own = self.program.functions.get(id);
            all | own.map_or(0, |routine| self.named(&routine.paths))
                | self.direct.get(id).unwrap_or(&0)
        })
    }

    fn find_awaited(&mut self) {
        let program = self.program;
        let named = |is_async: bool| {
            let functions = program.functions.values();
            let such = functions.filter(|routine| routine.is_async == is_async);
            such.fold(0, |all, routine| all | self.named(&routine.paths))
        };
        self.awaited = named(true) & !named(false) & !(AFTER | BEFORE);

        let name = Name::find("block_on").filter(|_| self.awaited != 0);
        let callers = name.and_then(|name| program.mentions.get(&name));
        let mut open: Vec<u32> = callers.into_iter().flatten().copied().collect();
        while let Some(next) = open.pop() {
            if self.blocking.insert(next) {
                open.extend(program.users.get(&next).into_iter().flatten());
            }
        }
    }

    /// Returns the events that a function's destructors and operators may reach. They cannot await,
    /// so they can fulfil an `async` event only by blocking on it.
    pub(super) fn implicit(&self, site: &Site) -> Mask {
        match site.guesses.iter().any(|id| self.blocking.contains(id)) {
            true => self.guessed(site),
            false => self.guessed(site) & !self.awaited,
        }
    }

    /// Adds `mask` to a function and to all functions that may run it.
    fn spread(&mut self, id: u32, mask: Mask) {
        let mut open = Vec::from_iter((mask != 0).then_some(id));
        while let Some(next) = open.pop() {
            let known = self.reach.entry(next).or_default();
            if *known & mask != mask {
                *known |= mask;
                open.extend(self.program.users.get(&next).into_iter().flatten());
            }
        }
    }

    /// Returns the events that one of the paths names.
    pub(super) fn named(&self, paths: &[Name]) -> Mask {
        let fits = |wanted: &[&str], path: &Name| {
            wanted.last().is_some_and(|last| path.ends_with(last))
                && segments(path).ends_with(wanted)
        };
        let names = self.names.iter();
        let found = names.filter(|(_, wanted)| paths.iter().any(|path| fits(wanted, path)));
        found.fold(0, |all, (bit, _)| all | bit)
    }

    /// Returns the events that a call of the function is or may reach.
    pub(super) fn of_target(&self, id: u32) -> Mask {
        let own = self.program.functions.get(&id);
        own.map_or(0, |routine| self.named(&routine.paths)) | self.reach.get(&id).unwrap_or(&0)
    }

    fn of_stored(&self, site: &Site) -> Mask {
        match site.kind {
            Kind::Stored { is_future } => self.stored[usize::from(is_future)],
            _ => 0,
        }
    }

    /// Returns the events that have the name of one of a site's unresolved callees.
    fn worded(&self, site: &Site) -> Mask {
        let is_word = |last: &&str| site.words.iter().any(|word| word == *last);
        let words = self
            .names
            .iter()
            .filter(|(_, segments)| segments.last().is_some_and(is_word));
        words.fold(0, |all, (bit, _)| all | bit) & !self.named(&site.paths)
    }

    /// Returns the events that a site may reach in ways that are not followed.
    pub(super) fn guessed(&self, site: &Site) -> Mask {
        if self.query == Query::Sequence {
            return 0;
        }
        let words = self.worded(site) | self.of_hidden(&site.hidden);
        let guesses = site.guesses.iter().map(|id| self.of_target(*id));
        guesses.fold(words | self.of_stored(site), |all, mask| all | mask)
    }

    /// Returns all events that a site is or may reach.
    pub(super) fn of_site(&self, site: &Site) -> Mask {
        let targets = site.targets.iter().map(|id| self.of_target(*id));
        let marked = site.node.and_then(|node| self.marked.get(&node));
        targets.fold(
            marked.unwrap_or(&0)
                | self.named(&site.paths)
                | self.guessed(site)
                | self.of_hidden(&site.polls),
            |all, mask| all | mask,
        )
    }

    /// Returns the events that are marked in a closure or async block of `function`.
    pub(super) fn marked_in(&self, function: u32, part: &Part) -> Mask {
        if part.unit_idx != 0 {
            return 0;
        }
        let code = self.program.functions[&function].body().at(part.code);
        let [start, end] = [code.id, code.end()].map(|at| NodeId { function, at });
        self.marked
            .range(start..end)
            .fold(0, |all, (_, mask)| all | mask)
    }

    pub(super) fn of_sites(&self, routine: &Routine, sites: Range<usize>) -> Mask {
        routine.sites[sites]
            .iter()
            .fold(0, |all, site| all | self.of_site(site))
    }
}
