//! An analysed workspace, and the queries that lints and audits run on it. It holds each function,
//! closure and async block (a "body") with its acquisitions, calls, awaits and spawns (its
//! "points").

use std::any::Any;
use std::collections::BTreeSet;
use std::fmt::Debug;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::path::Path;
use std::sync::Arc;

use crate::analysis::call_graph::{CallIndex, Follow};
use crate::analysis::cuts::TruncatedSearches;
use crate::analysis::gates::Gates;
use crate::analysis::lazy_statics::{LazyStatic, lazy_statics};
use crate::analysis::objects::Objects;
use crate::analysis::summaries::Summaries;
use crate::analysis::tasks::mark_looping_spawns;
use crate::analysis::threads::Threads;
use crate::analysis::typed::TreeSources;
use crate::analysis::usage::Usage;
use crate::base::coverage::{Cause, Coverage, ReceiverKind, Unparsed};
use crate::base::ids::position;
use crate::base::locks::{BodyId, LockClass};
use crate::base::memo::Memo;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span, TextRange};
use crate::base::symbols::SymbolPattern;
use crate::base::tokens::joined_tokens;
use crate::body::built::{Built, BuiltBody, build};
use crate::body::facts::{Body, Dispatch, Effect, Point, PointKind};
use crate::body::flow::tally::Tally;
use crate::project::conditions::Condition;
use crate::project::sources::{SourceFile, Sources, relative};
use crate::project::{LoadError, LoadOptions};
use crate::syntax::ir::{FnDef, Name};
use crate::types::index::{FnData, Index};

/// A function of the workspace, as a symbol.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Function {
    /// The function's path: `crate_name::module::Type::function`.
    pub path: Name,
    /// The span of the whole item.
    pub span: Span,
    /// The range of the function's body, including the braces.
    pub body_range: Option<TextRange>,
    /// The function's own body, followed by its closures and async blocks.
    pub bodies: Vec<BodyId>,
    /// `true` if the function is test code.
    pub is_test: bool,
}

/// The code that a function is known to run.
#[derive(Clone, Debug, Default)]
pub struct Reach {
    /// Every acquisition that the function performs, directly or through calls.
    pub effects: Vec<Effect>,
    /// The bodies that may run.
    pub bodies: Vec<BodyId>,
    /// The number of calls examined.
    pub n_calls: usize,
    /// `true` if a reached function has more acquisitions than are tracked, so that `effects` may
    /// be incomplete.
    pub cut_off: bool,
    /// The calls with an unknown target, each as (location, callee name, calling function).
    pub unknown_calls: Vec<(Span, Name, Name)>,
}

/// Memoized results of a higher layer. The bounds are those that [`Workspace`] promises.
pub(crate) trait Tables: Any + Debug + Send + Sync + UnwindSafe + RefUnwindSafe {}

/// An analysed workspace.
#[derive(Debug)]
pub struct Workspace {
    pub(crate) sources: Sources,
    pub(crate) bodies: Vec<Body>,
    functions: Vec<Function>,
    pub(crate) summaries: Summaries,
    pub(super) coverage: Coverage,
    /// The paths of the types that have type parameters.
    generic_types: BTreeSet<Name>,
    pub(crate) objects: Objects,
    pub(crate) threads: Threads,
    pub(crate) usage: Usage,
    pub(crate) gates: Gates,
    pub(crate) trees: TreeSources,
    pub(crate) lazy_statics: Vec<LazyStatic>,
    pub(crate) call_index: CallIndex,
    /// Memoized function definitions, by function. Each one requires decoding its file again.
    pub(crate) declarations: Memo<u32, Option<Arc<FnDef>>>,
    /// The index of definitions. It is dropped after the analysis, and rebuilt when a query first
    /// needs expression types.
    pub(crate) index: std::sync::OnceLock<Box<Index>>,

    /// The tables of the layer `verify`, whose type is unknown here.
    pub(crate) verifier_tables: std::sync::OnceLock<Box<dyn Tables>>,
    pub(crate) cuts: TruncatedSearches,
    pub(crate) suspended: crate::analysis::suspended_conditions::Suspended,
    cache_notes: Vec<String>,
    features_hint: Option<String>,
}

impl Workspace {
    /// Reads and analyses a workspace. Never compiles or runs it.
    ///
    /// # Errors
    /// Fails if there is no readable manifest, or if the workspace has no packages.
    pub fn load(options: &LoadOptions) -> Result<Workspace, LoadError> {
        Ok(Workspace::analyse(Sources::load(options)?))
    }

    /// Analyses sources that are already loaded.
    #[must_use]
    pub fn analyse(sources: Sources) -> Workspace {
        in_pool(|| analyse(sources))
    }

    /// Returns `true` if a deadlock condition is enabled. All are, unless one is disabled to
    /// measure its effect.
    #[must_use]
    pub fn is_enabled(&self, condition: Condition) -> bool {
        !self.sources.ignored.has(condition) && !self.suspended.has(condition)
    }

    /// Returns the root package's name, or the directory's name for a virtual workspace.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.sources.project.name
    }

    /// Returns the workspace's root directory.
    #[must_use]
    pub fn root(&self) -> &Path {
        &self.sources.project.root
    }

    /// Returns each package's name and its directory relative to the root, which is empty for the
    /// root package.
    #[must_use]
    pub fn packages(&self) -> Vec<(String, String)> {
        let folder = |manifest: &Path| relative(self.root(), manifest.parent().unwrap_or(manifest));
        let packages = self.sources.project.packages.iter();
        packages
            .map(|package| (package.name.clone(), folder(&package.manifest)))
            .collect()
    }

    /// Returns the file with the given id.
    #[must_use]
    pub fn file(&self, id: FileId) -> &SourceFile {
        self.sources.file(id)
    }

    /// Returns all files, sorted by path.
    #[must_use]
    pub fn files(&self) -> &[SourceFile] {
        &self.sources.files
    }

    /// Returns the counts of code that was and was not analysed.
    #[must_use]
    pub fn coverage(&self) -> &Coverage {
        &self.coverage
    }

    /// Returns a hint for the user if disabled features hide most of the code. The hint gives the
    /// command that enables them, and is also in `Coverage::notes`.
    #[must_use]
    pub fn features_hint(&self) -> Option<&str> {
        self.features_hint.as_deref()
    }

    /// Returns notes about the cache for the user. The cache never affects the findings.
    #[must_use]
    pub fn cache_notes(&self) -> &[String] {
        &self.cache_notes
    }

    /// Returns all bodies, grouped by function. A function's own body comes before its closures and
    /// async blocks.
    #[must_use]
    pub fn bodies(&self) -> &[Body] {
        &self.bodies
    }

    /// Returns the body with the given id.
    ///
    /// # Panics
    /// Panics if the id belongs to another workspace.
    #[must_use]
    pub fn body(&self, id: BodyId) -> &Body {
        &self.bodies[self
            .summaries
            .positions
            .get(id)
            .expect("an id of this workspace")]
    }

    /// Returns the bodies of one function, starting with its own.
    pub(crate) fn bodies_of(&self, function: u32) -> &[Body] {
        &self.bodies[self.summaries.positions.of_function(function)]
    }

    /// Returns all functions, sorted by path.
    #[must_use]
    pub fn functions(&self) -> &[Function] {
        &self.functions
    }

    /// Returns the source that was analysed.
    #[doc(hidden)]
    #[must_use]
    pub fn sources(&self) -> &Sources {
        &self.sources
    }

    /// Returns the acquisitions that happen at a point, directly or inside its calls.
    #[must_use]
    pub fn effects(&self, body: &Body, point: &Point) -> Vec<Effect> {
        self.effects_where(body, point, |_, _| true)
    }

    /// Returns the acquisitions at `point`, direct or inside its calls, that `is_wanted` accepts.
    /// The predicate receives the acquisition and the fewest calls that lead to it. Rejected
    /// ones are cheap, because no call chain is built for them.
    #[must_use]
    pub fn effects_where(
        &self,
        body: &Body,
        point: &Point,
        is_wanted: impl Fn(&crate::Acquisition, usize) -> bool,
    ) -> Vec<Effect> {
        // Derive the point's index from its address within `body.points`.
        let distance = std::ptr::from_ref(point)
            .addr()
            .wrapping_sub(body.points.as_ptr().addr());
        let at = distance / size_of::<Point>();
        if !body
            .points
            .get(at)
            .is_some_and(|known| std::ptr::eq(known, point))
        {
            return Vec::new();
        }
        self.summaries
            .effects_at(body.id, position(at), point, is_wanted)
    }

    /// Returns every lock class that is acquired somewhere, sorted.
    #[must_use]
    pub fn lock_classes(&self) -> Vec<LockClass> {
        let mut classes = BTreeSet::new();
        for point in self.bodies.iter().flat_map(|body| &body.points) {
            if let PointKind::Acquire(acquisition) = &point.kind {
                classes.insert(acquisition.lock.class.clone());
            }
        }
        classes.into_iter().collect()
    }

    /// Returns `true` if the lock class is a field of a generic type. Such a type is usually a lock
    /// wrapper, so this one field represents many unrelated locks.
    #[must_use]
    pub fn is_wrapper(&self, class: &LockClass) -> bool {
        matches!(class, LockClass::Field { owner, .. } if self.generic_types.contains(owner))
    }

    /// Returns the functions whose path matches a symbol pattern.
    #[must_use]
    pub fn find_functions(&self, pattern: &str) -> Vec<&Function> {
        let pattern = SymbolPattern::new(pattern);
        self.functions
            .iter()
            .filter(|function| pattern.matches(&function.path))
            .collect()
    }

    /// Returns the lock classes whose path matches a symbol pattern.
    #[must_use]
    pub fn find_locks(&self, pattern: &str) -> Vec<LockClass> {
        let pattern = SymbolPattern::new(pattern);
        self.lock_classes()
            .into_iter()
            .filter(|class| self.has_name(class, &pattern))
            .collect()
    }

    /// Returns the code that `function` runs, in its own bodies and through calls. Tasks that it
    /// spawns are excluded.
    #[must_use]
    pub fn reach(&self, function: &Function) -> Reach {
        let mut reach = Reach::default();
        let mut open: Vec<BodyId> = self.own_bodies(function);
        let mut seen: BTreeSet<BodyId> = open.iter().copied().collect();

        for body in &open {
            reach.effects.extend(self.summaries.effects_of(*body));
        }

        while let Some(id) = open.pop() {
            reach.bodies.push(id);
            reach.cut_off |= self.summaries.truncated.contains(&id);
            for point in &self.body(id).points {
                let PointKind::Call(call) = &point.kind else {
                    continue;
                };
                reach.n_calls += 1;
                if call.dispatch == Dispatch::Unknown {
                    reach.unknown_calls.push((
                        point.span,
                        call.name.clone(),
                        self.body(id).item.clone(),
                    ));
                }
                open.extend(
                    call.targets
                        .iter()
                        .filter(|target| self.has(**target) && seen.insert(**target)),
                );
            }
        }

        reach.bodies.sort_unstable();
        reach.unknown_calls.sort();
        reach
    }

    /// Returns the bodies that run as part of `function`, excluding those that it spawns.
    fn own_bodies(&self, function: &Function) -> Vec<BodyId> {
        let is_own = |id: &BodyId| {
            let mut around = std::iter::successors(Some(*id), |inner| self.body(*inner).parent);
            !around.any(|body| {
                self.calls()
                    .sites(body, Follow::Spawns)
                    .any(|site| site.caller.id.function == id.function)
            })
        };
        function.bodies.iter().copied().filter(is_own).collect()
    }

    pub(crate) fn has(&self, id: BodyId) -> bool {
        (id.part as usize) < self.bodies_of(id.function).len()
    }

    /// Returns the index, which is built again on first use.
    pub(crate) fn definitions(&self) -> &Index {
        // The build is parallel. Inside `get_or_init`, its thread could take over a lint that waits
        // for this cell.
        self.index.get().unwrap_or_else(|| {
            let index = Box::new(in_pool(|| Index::build(&self.sources)));
            self.index.get_or_init(|| index)
        })
    }

    /// Returns the source text of a span.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this method is disallowed too")]
    pub fn text(&self, span: Span) -> &str {
        let file = self.file(span.file);
        &file.text()[file.bytes(span.range)]
    }

    /// Returns the normalised tokens of a span, from which digests and fingerprints are computed.
    #[must_use]
    #[expect(clippy::disallowed_methods, reason = "this method is disallowed too")]
    pub fn digest_text(&self, span: Span) -> String {
        joined_tokens(self.text(span))
    }
}

fn analyse(sources: Sources) -> Workspace {
    let index = Index::build(&sources);
    let built = build(&index, &sources);
    analyse_built(sources, index, built)
}

pub(crate) fn analyse_built(sources: Sources, index: Index, mut built: Built) -> Workspace {
    let emptied = std::mem::take(&mut built.emptied);
    let notes = std::mem::take(&mut built.notes);
    let (mut coverage, (trees, lazy_statics)) = rayon::join(
        || coverage(&sources, &index, &mut built),
        || {
            (
                TreeSources::of(&index, notes, &emptied),
                lazy_statics(&index),
            )
        },
    );
    let features_hint = sources.features_hint(coverage.n_bodies);
    coverage.notes.extend(features_hint.clone());

    let generic = index
        .types
        .iter()
        .filter(|data| !data.generics().params.is_empty());
    let generic_types = generic.map(|data| data.path).collect();

    let knows_objects = !sources.ignored.has(Condition::Objects);
    let (lowered, cuts) = (&built.bodies, TruncatedSearches::default());
    let objects = || {
        if knows_objects {
            Objects::of(&index, lowered, &cuts)
        } else {
            Objects::default()
        }
    };
    let ((functions, objects), (threads, usage, gates)) = rayon::join(
        || (functions(&index, lowered), objects()),
        || {
            (
                Threads::of(&index, lowered),
                Usage::of(&sources, &index, lowered),
                Gates::of(&index, lowered),
            )
        },
    );
    // The index is dropped first, so that the points can take its memory.
    let models = index.curated_models.clone();
    let ((), cache_notes) = rayon::join(|| drop(index), || sources.keep(&models, &built.entries));
    let raw = built.bodies;
    let mut summaries =
        Summaries::compute(&raw, &objects, threads.declared(), sources.ignored, &cuts);
    let coverage = Coverage {
        n_effects_cut_off: summaries.truncated.len(),
        ..coverage
    };

    let points = summaries.take_points();
    let mut bodies = Vec::from_iter(
        raw.iter()
            .zip(points)
            .map(|(body, points)| public_body(body, points)),
    );
    mark_looping_spawns(&mut bodies, &raw, &summaries.positions);

    Workspace {
        sources,
        bodies,
        functions,
        summaries,
        coverage,
        generic_types,
        objects,
        threads,
        usage,
        gates,
        trees,
        lazy_statics,
        call_index: CallIndex::default(),
        declarations: Memo::default(),
        index: std::sync::OnceLock::new(),
        verifier_tables: std::sync::OnceLock::new(),
        cuts,
        suspended: crate::analysis::suspended_conditions::Suspended::default(),
        cache_notes,
        features_hint,
    }
}

fn public_body(body: &BuiltBody, points: Vec<Point>) -> Body {
    Body {
        id: body.id,
        item: body.item.clone(),
        kind: body.kind,
        parent: body.parent,
        span: body.span,
        is_test: body.is_test,
        is_to_panic: body.is_to_panic,
        points,
    }
}

/// Returns the range of the function's body if it is in the function's own file. A macro may take
/// the body from the file of its call.
fn body_range(index: &Index, function: &FnData) -> Option<TextRange> {
    let file = index.module(function.module).file;
    let span = index.span(file, function.def.body.as_ref()?.range);
    (span.file == function.span.file).then_some(span.range)
}

fn functions(index: &Index, raw: &[BuiltBody]) -> Vec<Function> {
    let function = |bodies: &[BuiltBody]| {
        let data = &index.fns[bodies[0].id.function as usize];
        let bodies = bodies.iter().map(|body| body.id).collect();
        Function {
            path: data.path,
            span: data.span,
            body_range: body_range(index, data),
            bodies,
            is_test: data.is_test,
        }
    };
    let mut functions: Vec<Function> = raw
        .chunk_by(|a, b| a.id.function == b.id.function)
        .map(function)
        .collect();
    functions.sort_by_cached_key(|function| (function.path.as_str(), function.span));
    // A file that two targets include declares its functions twice, but one symbol for each is
    // enough.
    functions.dedup_by(|a, b| a.path == b.path && a.span == b.span);
    functions
}

fn coverage(sources: &Sources, index: &Index, built: &mut Built) -> Coverage {
    let mut coverage = Coverage {
        n_files: sources.files.len(),
        n_lines: sources
            .files
            .iter()
            .map(|file| file.outline.n_lines as usize)
            .sum(),
        n_bodies: built.bodies.len(),
        n_macros_unread: sources
            .files
            .iter()
            .map(|file| file.outline.n_macros_unread as usize)
            .sum(),
        n_cfg_skipped: index.n_cfg_skipped + sources.n_cfg_skipped_modules,
        n_files_unreached: sources.n_unreached_files,
        n_build_scripts: sources.project.n_build_scripts,
        notes: sources.project.notes.clone(),
        ..Coverage::default()
    };

    let includes = sources.unfollowed_includes();
    coverage.n_macros_unread += includes.generated.len();
    coverage.notes.extend(includes.note());

    for unread in sources.unread.iter().chain(&includes.refused) {
        coverage.unparsed.push(Unparsed {
            file: unread.path.clone(),
            line: unread.line,
            reason: unread.reason.clone(),
        });
    }
    for (at, file) in sources.files.iter().enumerate() {
        for gap in &file.outline.gaps {
            let span = index.span(FileId(position(at)), gap.range);
            let (file, line) = (sources.file(span.file).path.clone(), span.range.start.line);
            coverage.unparsed.push(Unparsed {
                file,
                line,
                reason: gap.reason.clone(),
            });
        }
    }
    coverage.unparsed.sort();

    add_tally(&mut coverage, std::mem::take(&mut built.tally));
    coverage
}

fn add_tally(coverage: &mut Coverage, tally: Tally) {
    coverage.n_calls_resolved = tally.n_calls_resolved;
    coverage.receivers = tally.receivers;
    coverage.receivers.sort();
    let mut unknown_receivers = Vec::new();
    for receiver in &coverage.receivers {
        match &receiver.kind {
            ReceiverKind::Lock(_) => coverage.n_receivers_lock += 1,
            ReceiverKind::Other(_) => coverage.n_receivers_other += 1,
            ReceiverKind::Unknown(cause) => unknown_receivers.push((cause.as_str(), receiver.span)),
        }
    }
    let unknown_calls = tally
        .unknown_calls
        .iter()
        .map(|(cause, span)| (cause.as_str(), *span));
    coverage.n_receivers_unknown = unknown_receivers.len();
    coverage.n_calls_unknown = tally.unknown_calls.len();
    coverage.unknown_receivers = Cause::grouped(unknown_receivers);
    coverage.unknown_calls = Cause::grouped(unknown_calls.collect());
}
