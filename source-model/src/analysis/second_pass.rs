//! The analysis of the code behind features that are off.
//!
//! A second analysis of the whole workspace would double the time. So only the functions with such
//! code are lowered, and those nearest to them by the calls and locks of the first analysis. All
//! others count as empty, so a finding is only a candidate until the whole analysis confirms it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use rustc_hash::{FxHashMap, FxHashSet};

use crate::analysis::call_graph::{Follow, close_over};
use crate::analysis::workspace::{Workspace, analyse_built};
use crate::base::ids::FnId;
use crate::base::locks::{BodyId, LockClass};
use crate::base::pool::in_pool;
use crate::base::span::{FileId, LineCol, Span, TextRange};
use crate::body::built::{Built, BuiltBody, add_functions, functions_with_code};
use crate::body::facts::{Body, PointKind};
use crate::body::flow::graph::Resource;
use crate::project::sources::widened::{Added, Features};
use crate::project::sources::{CrateSource, Sources};
use crate::syntax::ir::Name;
use crate::types::index::Index;

/// The number of points up to which a workspace is analysed again as a whole.
const N_POINTS_WHOLE: usize = 1_000;

/// In a larger workspace, at most one point in this many is analysed again.
const SHARE: usize = 16;

/// The distance from the added code beyond which a function is left out.
const MAX_DISTANCE: u32 = 8;

/// The results for the code behind features that are off.
#[derive(Debug)]
pub struct SecondPass {
    /// The analysis, if there is such code. Its files start with those of the first analysis.
    pub workspace: Option<Workspace>,
    /// `true` if no function was left out.
    pub is_whole: bool,
    added: Added,
    packages: Vec<String>,
}

/// A node in the search for the nearest functions of the first analysis.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Near {
    Function(u32),
    Lock(LockClass),
}

impl SecondPass {
    /// Analyses the code of the features that `first` lacks and that `skipped` does not match.
    #[must_use]
    pub fn of(first: &Workspace, skipped: &[String]) -> SecondPass {
        let n_points: usize = first.bodies.iter().map(|body| body.points.len()).sum();
        let is_whole = n_points <= N_POINTS_WHOLE;
        let (sources, added) = in_pool(|| first.sources.widened(skipped));

        let analyse = || {
            let index = Index::build(&sources);
            let is_changed = |id: &FnId| {
                // The span of a function to which a macro adds an attribute is in that macro.
                let data = index.fn_data(*id);
                let body = data
                    .def
                    .body
                    .iter()
                    .map(|body| index.span(index.module(data.module).file, body.range));
                body.chain([data.span])
                    .any(|span| added.at(span).next().is_some())
            };
            let (changed, others): (Vec<_>, Vec<_>) =
                functions_with_code(&index).partition(is_changed);
            let mut built = Built::default();
            add_functions(
                &index,
                &sources,
                changed.iter().map(|id| (*id, true)),
                &mut built,
            );

            let near = nearest(
                first,
                &index,
                &built.bodies,
                N_POINTS_WHOLE.max(n_points / SHARE),
            );
            let is_read = |id| is_whole || near.contains(&index.fn_data(id).path);
            add_functions(
                &index,
                &sources,
                others.iter().map(|id| (*id, is_read(*id))),
                &mut built,
            );

            // The callers of a function that the first analysis found used may be left out.
            let used = first.functions().iter().map(|function| function.path);
            let used = FxHashSet::from_iter(used.filter(|path| !first.is_run_by_no_program(path)));
            let is_unused = |id: &FnId| !used.contains(&index.fn_data(*id).path);
            let unused = FxHashSet::from_iter(functions_with_code(&index).filter(is_unused));
            let mut second = analyse_built(sources, index, built);
            second
                .usage
                .internal
                .retain(|id| unused.contains(&FnId(*id)));
            second
        };
        let packages = first.sources.project.packages.iter();
        SecondPass {
            workspace: (!added.code.is_empty()).then(|| in_pool(analyse)),
            is_whole,
            packages: packages.map(|package| package.name.clone()).collect(),
            added,
        }
    }

    /// Returns the absolute paths of the files that the pass would read.
    #[must_use]
    pub fn paths(first: &Sources, skipped: &[String]) -> Vec<PathBuf> {
        let (wide, _) = in_pool(|| first.widened(skipped));
        let files = wide.crates.iter().flat_map(CrateSource::files);
        files.map(|id| wide.file(id).absolute.clone()).collect()
    }

    /// Analyses the same build with all its functions. Returns `None` if none was left out.
    #[must_use]
    pub fn analyse_whole(&self) -> Option<Workspace> {
        let mut sources = self
            .workspace
            .as_ref()
            .filter(|_| !self.is_whole)?
            .sources
            .clone();
        sources.cache = Arc::new(sources.cache.beside("whole"));
        Some(Workspace::analyse(sources))
    }

    /// Returns the features that enable the code at the starts of `spans`, for `--features`.
    pub fn features_at(&self, spans: impl IntoIterator<Item = Span>) -> Vec<String> {
        let features = spans.into_iter().flat_map(|mut span| {
            span.range.end = span.range.start;
            span.range.end.column += 1;
            self.added.at(span).flatten().cloned()
        });
        self.names(&features.collect())
    }

    /// Returns the features that enable any code on a line.
    #[must_use]
    pub fn features_of_line(&self, file: FileId, line: u32) -> Vec<String> {
        let [start, end] = [0, u32::MAX].map(|column| LineCol { line, column });
        let range = TextRange { start, end };
        self.names(
            &self
                .added
                .at(Span { file, range })
                .flatten()
                .cloned()
                .collect(),
        )
    }

    /// Returns the features that stay off, because they reach a `compile_error!`.
    #[must_use]
    pub fn refused_features(&self) -> Vec<String> {
        self.names(&self.added.refused)
    }

    /// Gives `first` the files that only this pass has, so that a report can quote them, and this
    /// pass's counts if `first` has no function. No lint should run on `first` afterwards.
    pub fn add_files_to(&self, first: &mut Workspace) {
        let Some(second) = &self.workspace else {
            return;
        };
        let own = &mut first.sources.files;
        own.extend(second.files().iter().skip(own.len()).cloned());
        if first.coverage.n_bodies == 0 {
            let own = std::mem::replace(&mut first.coverage, second.coverage.clone());
            (first.coverage.notes, first.coverage.unparsed) = (own.notes, own.unparsed);
        }
    }

    fn names(&self, features: &Features) -> Vec<String> {
        let name = |(package_idx, name): &(usize, String)| match &self.packages[..] {
            [_] => name.clone(),
            all => format!("{}/{name}", all[*package_idx]),
        };
        features.iter().map(name).collect()
    }
}

/// Returns the paths of the functions of `first` that are nearest to `changed`, up to `n_points`.
fn nearest(
    first: &Workspace,
    index: &Index,
    changed: &[BuiltBody],
    mut n_points: usize,
) -> FxHashSet<Name> {
    // The functions that acquire or hold each lock, and `true` for those that hold it over a point.
    let mut users: FxHashMap<&LockClass, BTreeSet<(u32, bool)>> = FxHashMap::default();
    let mut lockers = Vec::new();
    for body in &first.bodies {
        for point in &body.points {
            if let PointKind::Acquire(acquisition) = &point.kind {
                let class = &acquisition.lock.class;
                users
                    .entry(class)
                    .or_default()
                    .insert((body.id.function, false));
                lockers.push(body.id.function);
            }
            for held in &point.held {
                let class = &held.acquisition.lock.class;
                users
                    .entry(class)
                    .or_default()
                    .insert((body.id.function, true));
            }
        }
    }
    let sites = |function| {
        first
            .calls()
            .sites_of_function(function, Follow::ThroughSpawns)
    };
    let callers = |function| sites(function).map(|site| site.caller.id.function);
    let mut locking = FxHashSet::default();
    close_over(&mut locking, lockers, callers);

    // Functions whose added code locks, and their callers, lead to a lock too.
    let (mut open, lockers) = starts(first, index, changed, &locking);
    close_over(&mut locking, lockers, callers);
    let (mut seen, mut paths) = (FxHashSet::default(), FxHashSet::default());
    while n_points > 0
        && let Some((distance @ ..=MAX_DISTANCE, near)) = open.pop_first()
    {
        let mut add = |step: u32, next| _ = open.insert((distance + step, next));
        match &near {
            _ if !seen.insert(near.clone()) => {}
            Near::Lock(class) => {
                for (function, holds) in users.get(class).into_iter().flatten() {
                    add(if *holds { 2 } else { 3 }, Near::Function(*function));
                }
                if let LockClass::Field { owner, .. } = class {
                    first
                        .makers(*owner)
                        .for_each(|maker| add(2, Near::Function(maker.function)));
                }
            }
            Near::Function(function) => {
                let bodies = first.bodies_of(*function);
                paths.extend(bodies.first().map(|body| body.item));
                for point in bodies.iter().flat_map(|body| &body.points) {
                    n_points = n_points.saturating_sub(1);
                    if let PointKind::Acquire(acquisition) = &point.kind {
                        add(1, Near::Lock(acquisition.lock.class.clone()));
                    }
                    let callees = Follow::Possible.targets(point).map(|id| id.function);
                    for callee in callees.filter(|id| locking.contains(id)) {
                        add(
                            if point.held.is_empty() { 2 } else { 1 },
                            Near::Function(callee),
                        );
                    }
                }
                for site in sites(*function).filter(|_| locking.contains(function)) {
                    add(
                        if site.point.held.is_empty() { 4 } else { 2 },
                        Near::Function(site.caller.id.function),
                    );
                }
            }
        }
    }
    paths
}

/// Returns the locks, callees and callers of `changed` in `first`, each after its distance. The
/// second value has the functions of `first` that lock in their changed form.
fn starts(
    first: &Workspace,
    index: &Index,
    changed: &[BuiltBody],
    locking: &FxHashSet<u32>,
) -> (BTreeSet<(u32, Near)>, Vec<u32>) {
    let named = |path: Name| {
        let all = first.functions();
        let rest =
            all[all.partition_point(|function| function.path.as_str() < path.as_str())..].iter();
        rest.take_while(move |function| function.path == path)
            .map(|function| function.bodies[0].function)
    };
    let data = |body: BodyId| index.fn_data(FnId(body.function));

    let (mut starts, mut names) = (BTreeSet::new(), FxHashSet::default());
    let mut lockers = Vec::new();
    for body in changed {
        let resources = first.objects.named(body.decode()).resources;
        let locks = Vec::from_iter(resources.iter().filter_map(|resource| match resource {
            Resource::Guard { acquisition, .. } => Some(acquisition.lock.class.clone()),
            _ => None,
        }));
        let (base, mut acquires) = (if locks.is_empty() { 2 } else { 0 }, !locks.is_empty());
        starts.extend(locks.into_iter().map(|class| (0, Near::Lock(class))));

        for callee in body.callees.iter().map(|id| data(*id)) {
            for function in named(callee.path) {
                acquires |= locking.contains(&function);
                // An empty `async fn` is assumed to suspend, and an empty function keeps no handle.
                let matters = locking.contains(&function) || callee.is_async;
                starts.insert((base + if matters { 0 } else { 4 }, Near::Function(function)));
            }
        }
        names.extend(acquires.then_some(data(body.id).name));
        lockers.extend(named(body.item).filter(|_| acquires));
    }

    // A call may reach a new implementation of a trait, so callers go by the name.
    let calls = |body: &&Body| {
        let mut points = body.points.iter().filter(|point| !point.held.is_empty());
        points
            .any(|point| matches!(&point.kind, PointKind::Call(call) if names.contains(&call.name)))
    };
    starts.extend(
        first
            .bodies
            .iter()
            .filter(calls)
            .map(|body| (2, Near::Function(body.id.function))),
    );
    starts.extend(
        lockers
            .iter()
            .map(|function| (2, Near::Function(*function))),
    );
    (starts, lockers)
}
