//! Finds the source's acquisition for each recorded site, and the lock classes that were one
//! object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use interlock_source::internal::node_around;
use interlock_source::{
    Acquisition, Body, ChainStep, Extent, LineCol, LockClass, LockFamily, LockRef, NodeKind,
    PointKind, Root, Span, TextRange, Trees, Wait, Workspace,
};
use interlock_waits::internal::{LockKind, Mode};

use super::columns;
use super::record::{Position, Record, Site};
use crate::Place;
use crate::findings::finding::place;
use crate::queries::modes::may_wait_for;

/// The recorded sites in the source.
pub(super) struct Sites<'a> {
    pub(super) workspace: &'a Workspace,
    bodies: BTreeMap<&'a str, Vec<&'a Body>>,
    /// By the site's index. It is `None` outside the analysed code.
    located: Vec<Option<Located<'a>>>,
    /// For each class that was one object with another, the class that stands for both.
    merged: BTreeMap<LockClass, LockClass>,
    ran: BTreeSet<Span>,
}

/// A site, with the source's acquisition or else one made from the record.
pub(super) struct Located<'a> {
    pub(super) site: &'a Site,
    pub(super) body: &'a Body,
    pub(super) acquisition: Arc<Acquisition>,
}

/// Returns the lines `FILE:LINE:COLUMN\tNAME`, by which a recorded program names its locks.
#[must_use]
pub fn lock_names(workspace: &Workspace) -> String {
    let mut names = BTreeMap::new();
    let trees = workspace.trees();
    let points = workspace
        .bodies()
        .iter()
        .flat_map(|body| body.points.iter().map(move |point| (body, point)));
    for (body, point) in points {
        if let PointKind::Acquire(own) = &point.kind {
            names.insert(own.span, &own.lock);
            names.extend(loop_span(&trees, body, own.span).map(|span| (span, &own.lock)));
        }
        // A wrapper with `#[track_caller]` reports its caller's line.
        let returned = point
            .held
            .iter()
            .filter_map(|held| Some((held.chain.first()?.span, &held.acquisition.lock)));
        names.extend(returned);
    }
    names.retain(|_, LockRef { class, .. }| {
        is_named(workspace, class) || matches!(class, LockClass::Local { .. })
    });
    let line = |(span, LockRef { class, path }): (Span, &LockRef)| {
        let is_static = path
            .as_ref()
            .is_some_and(|path| matches!(path.root, Root::Static(_)));
        let mark = if is_static { "\tstatic" } else { "" };
        let (file, at) = (workspace.file(span.file), span.range.start);
        let (line, column) = (at.line, columns::in_cells(file, at));
        format!("{}:{line}:{column}\t{class}{mark}\n", file.path)
    };
    names.into_iter().map(line).collect()
}

/// Extends the span of an iterated value back to its loop's `for`, which calls its `into_iter`.
fn loop_span(trees: &Trees<'_>, body: &Body, mut value: Span) -> Option<Span> {
    let iterated = node_around(trees, body.id, value)?;
    let turn = [iterated]
        .into_iter()
        .chain(iterated.parent())
        .find(|node| node.kind() == NodeKind::For)?;
    // The span of a method call starts at its name, and that call has its own location.
    if value.range.start > turn.child(0)?.extent().range.start {
        return None;
    }
    value.range.start = turn.extent().range.start;
    Some(value)
}

/// Returns `true` if a class stands for one role. A parameter, a variable or the field of a generic
/// wrapper can be any lock, and would merge them all.
pub(super) fn is_named(workspace: &Workspace, class: &LockClass) -> bool {
    match class {
        LockClass::Field { .. } => !workspace.is_wrapper(class),
        LockClass::Static(_) => true,
        LockClass::Element(of) => is_named(workspace, of),
        LockClass::Local { .. } | LockClass::Param { .. } | LockClass::Accessor(_) => false,
    }
}

impl<'a> Sites<'a> {
    pub(super) fn of(workspace: &'a Workspace, record: &'a Record) -> Sites<'a> {
        let mut bodies: BTreeMap<&str, Vec<&Body>> = BTreeMap::new();
        for body in workspace.bodies() {
            bodies
                .entry(&workspace.file(body.span.file).path)
                .or_default()
                .push(body);
        }
        let mut sites = Sites {
            workspace,
            bodies,
            located: Vec::new(),
            merged: BTreeMap::new(),
            ran: BTreeSet::new(),
        };
        sites.located = record.sites.iter().map(|site| sites.locate(site)).collect();
        sites.ran = sites
            .located
            .iter()
            .flatten()
            .map(|located| located.acquisition.span)
            .collect();
        sites.merge_classes(record);
        sites
    }

    pub(super) fn get(&self, site_idx: usize) -> Option<&Located<'a>> {
        self.located[site_idx].as_ref()
    }

    pub(super) fn has_run(&self, acquisition: Span) -> bool {
        self.ran.contains(&acquisition)
    }

    /// Returns the class that stands for all names of a lock.
    pub(super) fn merged<'c>(&'c self, mut class: &'c LockClass) -> &'c LockClass {
        while let Some(next) = self.merged.get(class) {
            class = next;
        }
        class
    }

    /// Gives an acquisition the name that the run found for its site, unless it has one.
    pub(super) fn name(&self, acquisition: &mut Arc<Acquisition>, site: &Located<'_>) {
        let class = &site.acquisition.lock.class;
        if is_named(self.workspace, class) && !is_named(self.workspace, &acquisition.lock.class) {
            Arc::make_mut(acquisition).lock.class = class.clone();
        }
    }

    /// Returns a write of the lock that ran outside tests, and that could meet a reader.
    pub(super) fn writer(&self, class: &LockClass) -> Option<&Located<'a>> {
        let writers = self.located.iter().flatten().filter(
            |Located {
                 site,
                 body,
                 acquisition,
             }| {
                let (lock, at) = (&acquisition.lock, acquisition.span);
                Mode::Read.queues_behind(site.mode)
                    && site.waits
                    && !body.is_test
                    && self.merged(&lock.class) == self.merged(class)
                    && !self.workspace.has_exclusive_access(lock, at)
                    && !self
                        .workspace
                        .is_during_construction(body.id, at, &lock.class)
            },
        );
        writers.min_by_key(|writer| writer.acquisition.span)
    }

    /// Returns the innermost body at a position, and the span of the character there.
    pub(super) fn body_at(&self, position: &Position) -> Option<(&'a Body, Span)> {
        let point = TextRange {
            start: position.at,
            end: position.at,
        };
        let bodies = self.bodies.get(position.file.as_str())?.iter().rev();
        let body = bodies
            .filter(|body| body.span.range.contains(point))
            .max_by_key(|body| body.span.range.start)?;
        let column = if position.at.column == u32::MAX {
            1
        } else {
            position.at.column
        };
        let [start, end] = [column, column + 1].map(|column| LineCol {
            column,
            ..position.at
        });
        Some((
            body,
            Span {
                range: TextRange { start, end },
                ..body.span
            },
        ))
    }

    /// Like [`Self::body_at`], for a position from `Location::caller`.
    pub(super) fn caller_at(&self, position: &Position) -> Option<(&'a Body, Span)> {
        let file = self.bodies.get(position.file.as_str())?.first()?.span.file;
        let mut position = position.clone();
        position.at.column = columns::in_characters(self.workspace.file(file), position.at);
        self.body_at(&position)
    }

    fn locate(&self, site: &'a Site) -> Option<Located<'a>> {
        let (body, span) = self.caller_at(&site.position)?;
        let trees = self.workspace.trees();
        let is_iterated = |value: &Span| {
            loop_span(&trees, body, *value).is_some_and(|turn| turn.range.start == span.range.start)
        };
        let acquisitions = body
            .points
            .iter()
            .filter(|point| matches!(point.kind, PointKind::Acquire(_)));
        let span = acquisitions
            .map(|point| point.span)
            .find(is_iterated)
            .unwrap_or(span);

        let near = body
            .points
            .iter()
            .filter(|point| point.span.range.contains(span.range));
        let known = near
            .filter(|_| site.kind != LockKind::Once)
            .find_map(|point| {
                let mut effects = self.workspace.effects(body, point).into_iter();
                let effect = effects
                    .find(|effect| is_site(site, span, &effect.acquisition, &effect.chain))?;
                Some(Acquisition {
                    span: effect.begins_at(),
                    ..Acquisition::clone(&effect.acquisition)
                })
            });
        let acquisition = Arc::new(known.unwrap_or_else(|| unknown_acquisition(site, body, span)));
        Some(Located {
            site,
            body,
            acquisition,
        })
    }

    /// Merges the named classes that took one object. A site without a name gets that of the sites
    /// with which it shares objects, if they agree.
    fn merge_classes(&mut self, record: &Record) {
        let named = |site_idx: usize| {
            let class = &self.located[site_idx].as_ref()?.acquisition.lock.class;
            is_named(self.workspace, class).then(|| class.clone())
        };
        let pairs = Vec::from_iter(
            record
                .same
                .iter()
                .map(|(one, other)| [*one, *other].map(|site_idx| (site_idx, named(site_idx)))),
        );
        let mut neighbours: BTreeMap<usize, BTreeSet<LockClass>> = BTreeMap::new();
        for pair in pairs {
            match pair {
                [(_, Some(one)), (_, Some(other))] => {
                    let (one, other) = (self.merged(&one), self.merged(&other));
                    if one != other {
                        self.merged
                            .insert(one.max(other).clone(), one.min(other).clone());
                    }
                }
                [(site_idx, None), (_, Some(class))] | [(_, Some(class)), (site_idx, None)] => {
                    neighbours.entry(site_idx).or_default().insert(class);
                }
                _ => {}
            }
        }

        for (site_idx, mut classes) in neighbours {
            let agree =
                BTreeSet::from_iter(classes.iter().map(|class| self.merged(class))).len() == 1;
            if let (true, Some(class), Some(located)) =
                (agree, classes.pop_first(), &mut self.located[site_idx])
            {
                Arc::make_mut(&mut located.acquisition).lock = LockRef { class, path: None };
            }
        }
    }
}

impl Located<'_> {
    pub(super) fn place(&self) -> Place {
        place(self.acquisition.span, &self.body.item)
    }

    /// Returns `true` if an acquisition that is reached through `chain` is this site's.
    pub(super) fn is(&self, acquisition: &Acquisition, chain: &[ChainStep]) -> bool {
        is_site(self.site, self.acquisition.span, acquisition, chain)
    }
}

fn is_site(site: &Site, at: Span, acquisition: &Acquisition, chain: &[ChainStep]) -> bool {
    let mut spans = chain.iter().map(|call| call.span).chain([acquisition.span]);
    // A wrapper or a macro has one line for several locks, which their types tell apart.
    let guarded = acquisition.guarded.filter(|_| site.kind != LockKind::Map);
    let name = guarded.and_then(|path| path.as_str().rsplit("::").next());
    acquisition.family != LockFamily::Cell
        && spans.any(|span| (span.file, span.range.start) == (at.file, at.range.start))
        && name.is_none_or(|name| site.guarded.contains(name))
}

fn unknown_acquisition(site: &Site, body: &Body, span: Span) -> Acquisition {
    let is_shared = !may_wait_for(site.mode, Mode::Read);
    let path = site.guarded.split('<').next().unwrap_or_default();
    let name = format!("<lock of {}>", path.rsplit("::").next().unwrap_or_default());
    Acquisition {
        lock: LockRef {
            class: LockClass::Local {
                function: body.item,
                name: name.into(),
            },
            path: None,
        },
        lock_type: "recorded lock".into(),
        guarded: None,
        family: match site.kind {
            LockKind::Map => LockFamily::Map,
            _ if is_shared => LockFamily::RwLock,
            _ => LockFamily::Mutex,
        },
        mode: if is_shared {
            interlock_source::Mode::Shared
        } else {
            interlock_source::Mode::Exclusive
        },
        wait: if site.kind.is_async() {
            Wait::Task
        } else {
            Wait::Thread
        },
        blocking_guard: !site.kind.is_async(),
        reentrant: matches!(site.mode, Mode::Reentrant | Mode::RecursiveRead),
        upgradable: site.mode == Mode::Upgradable,
        extent: if site.kind == LockKind::Map {
            Extent::Shard
        } else {
            Extent::Whole
        },
        operation: if is_shared { "read" } else { "lock" }.into(),
        assumed: false,
        momentary: false,
        span,
        in_macro: None,
    }
}
