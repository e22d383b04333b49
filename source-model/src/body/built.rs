//! The encoded control-flow graphs of each file's functions. A graph is only decoded while it is
//! being solved.
//!
//! The cache stores the encoded graphs. They depend on the file itself, on the declarations of all
//! files, and on the accessors of the files that they call into. So an edit inside a function
//! renews its own file's entry and, for an accessor, those of that file's callers. A file that
//! lends guards to a function depends on all of that function's file.

use std::collections::BTreeMap;
use std::sync::Arc;

use rayon::prelude::*;
use serde::{Deserialize, Serialize};

use crate::base::cache::Key;
use crate::base::ids::{FnId, position};
use crate::base::locks::BodyId;
use crate::base::span::{FileId, Span, TextRange};
use crate::body::accessors::{FILES_READ, WHOLE_FILES_READ};
use crate::body::constructions::Construction;
use crate::body::facts::BodyKind;
use crate::body::flow::function::{build_empty_function, build_function};
use crate::body::flow::graph::{Op, RawBody, Resource};
use crate::body::flow::tally::Tally;
use crate::body::notes::Noted;
use crate::project::sources::Sources;
use crate::syntax::encoding::{Code, HasRange, decode_part, encode_part};
use crate::syntax::ir::Name;
use crate::types::index::Index;

/// A lowered body with its graph in encoded form.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct BuiltBody {
    pub(crate) id: BodyId,
    pub(crate) item: Name,
    pub(crate) kind: BodyKind,
    pub(crate) parent: Option<BodyId>,
    pub(crate) span: Span,
    pub(crate) is_test: bool,
    pub(crate) is_to_panic: bool,
    pub(crate) has_loop: bool,
    pub(crate) has_spawn: bool,
    pub(crate) runs_forever: bool,
    /// The functions, closures and async blocks that this code may run, in the order of its
    /// operations.
    pub(crate) callees: Box<[BodyId]>,
    /// The body that runs when the returned future is polled.
    pub(crate) yields: Option<BodyId>,
    /// The objects that the body constructs.
    pub(crate) made: Box<[Construction]>,
    graph: Code<RawBody>,
}

/// The control-flow graphs of one file, and statistics on how many of its calls were resolved.
#[derive(Default, Serialize, Deserialize)]
struct BuiltFile {
    bodies: Vec<BuiltBody>,
    tally: Tally,
    /// The files whose accessors were read, each with the digest of those.
    accessors: Vec<(FileId, Key)>,
    /// The files whose other functions were read, each with the digest of its text.
    whole_files: Vec<(FileId, Option<Key>)>,
    notes: Vec<(u32, Box<[Noted]>)>,
}

/// The control-flow graphs of a workspace, and statistics on how many of its calls were resolved.
#[derive(Default)]
pub(crate) struct Built {
    /// All bodies, sorted by id.
    pub(crate) bodies: Vec<BuiltBody>,
    pub(crate) tally: Tally,
    /// The notes for typed trees, by function.
    pub(crate) notes: BTreeMap<u32, Box<[Noted]>>,
    /// The functions whose code was left out.
    pub(crate) emptied: Vec<u32>,
    /// The bytes of each file, for the cache.
    pub(crate) entries: Vec<(Key, Arc<[u8]>)>,
}

impl BuiltBody {
    fn of(body: &RawBody) -> BuiltBody {
        BuiltBody {
            id: body.id,
            item: body.item,
            kind: body.kind,
            parent: body.parent,
            span: body.span,
            is_test: body.is_test,
            is_to_panic: body.is_to_panic,
            has_loop: body.has_loop,
            has_spawn: body
                .blocks
                .iter()
                .flat_map(|block| &block.ops)
                .any(|(op, _)| matches!(op, Op::Spawn { .. })),
            runs_forever: body.runs_forever,
            callees: callees(body),
            yields: body.yields,
            made: body.made.clone().into(),
            graph: Code::of(body),
        }
    }

    pub(crate) fn decode(&self) -> RawBody {
        self.graph.decode()
    }
}

impl HasRange for RawBody {
    fn range(&self) -> TextRange {
        self.span.range
    }
}

fn callees(body: &RawBody) -> Box<[BodyId]> {
    let glue = body.resources.iter().flat_map(Resource::glue);
    let mut callees: Vec<BodyId> = glue.map(|glue| BodyId::of(glue.function.0)).collect();
    callees.extend(body.resources.iter().filter_map(|resource| match resource {
        Resource::Deferred { closure, .. } => Some(*closure),
        _ => None,
    }));
    for (op, _) in body.blocks.iter().flat_map(|block| &block.ops) {
        let (Op::Call { call, .. } | Op::Inherit { call, .. }) = op else {
            continue;
        };
        let passed = call
            .passed
            .iter()
            .flat_map(|(_, runnable)| runnable.bodies());
        for target in call.targets.iter().copied().chain(passed) {
            if callees.last() != Some(&target) {
                callees.push(target);
            }
        }
    }
    callees.into()
}

/// Builds the control-flow graphs of every file's functions. A file's cached graphs are reused if
/// neither the file nor the declarations of the workspace have changed.
pub(crate) fn build(index: &Index, sources: &Sources) -> Built {
    let mut all = Built::default();
    add_functions(
        index,
        sources,
        functions_with_code(index).map(|id| (id, true)),
        &mut all,
    );
    all
}

pub(crate) fn functions_with_code(index: &Index) -> impl Iterator<Item = FnId> {
    let all = index.fns.iter().enumerate();
    all.filter(|(_, data)| !data.is_model && data.def.body.is_some())
        .map(|(at, _)| FnId(position(at)))
}

/// Adds the graphs of some functions. A function that comes with `false` gets an empty graph.
pub(crate) fn add_functions(
    index: &Index,
    sources: &Sources,
    functions: impl Iterator<Item = (FnId, bool)>,
    all: &mut Built,
) {
    let mut by_file: BTreeMap<FileId, Vec<(FnId, bool)>> = BTreeMap::new();
    for (id, is_read) in functions {
        // Use the module's file, because the function's span may be in a file that defines a macro.
        let file = index.module(index.fn_data(id).module).file;
        by_file.entry(file).or_default().push((id, is_read));
        all.emptied.extend((!is_read).then_some(id.0));
    }

    let digest = sources.digest(&index.curated_models);
    let files: Vec<_> = by_file.into_iter().collect();
    let built: Vec<_> = files
        .into_par_iter()
        .with_max_len(1)
        .map(|(file, fns)| file_built(index, sources, digest, file, &fns))
        .collect();

    all.bodies
        .reserve_exact(built.iter().map(|(_, _, file)| file.bodies.len()).sum());
    for (key, bytes, file) in built {
        all.bodies.extend(file.bodies);
        all.tally.add(file.tally);
        all.notes.extend(file.notes);
        all.entries.extend(key.map(|key| (key, bytes)));
    }
    all.bodies.sort_unstable_by_key(|body| body.id);
}

fn file_built(
    index: &Index,
    sources: &Sources,
    digest: Option<Key>,
    file: FileId,
    fns: &[(FnId, bool)],
) -> (Option<Key>, Arc<[u8]>, BuiltFile) {
    let chosen = Vec::from_iter(
        fns.iter()
            .flat_map(|(id, is_read)| (id.0 * 2 + u32::from(*is_read)).to_le_bytes()),
    );
    let key = digest.map(|digest| sources.built_key(digest, file, &chosen));
    let whole = |read| {
        (
            read,
            digest.map(|digest| sources.built_key(digest, read, &[])),
        )
    };
    if let Some(bytes) = key.and_then(|key| sources.cache.get(&key)) {
        let bytes: Arc<[u8]> = bytes.into();
        let is_current =
            |(read, digest): &(_, Key)| sources.file(*read).outline.accessors == *digest;
        if let Some(file) = decode_part::<BuiltFile>(&bytes)
            && file.accessors.iter().all(is_current)
            && file.whole_files.iter().all(|read| *read == whole(read.0))
        {
            return (key, bytes, file);
        }
    }
    let bytes = encode_part(|| {
        WHOLE_FILES_READ.take();
        let mut file = lowered(index, sources, fns);
        file.whole_files = WHOLE_FILES_READ.take().into_iter().map(whole).collect();
        file
    });
    let file = decode_part(&bytes);
    dev_assert!(file.is_some(), "what was encoded can be decoded");
    (key, bytes, file.unwrap_or_default())
}

fn lowered(index: &Index, sources: &Sources, fns: &[(FnId, bool)]) -> BuiltFile {
    let mut file = BuiltFile::default();
    FILES_READ.take();
    for (function, is_read) in fns {
        let built = match is_read {
            true => build_function(index, *function),
            false => build_empty_function(index, *function),
        };
        file.bodies.extend(built.bodies.iter().map(BuiltBody::of));
        file.tally.add(built.tally);
        if !built.notes.is_empty() {
            file.notes.push((function.0, built.notes.into()));
        }
    }
    let with_digest = |read| (read, sources.file(read).outline.accessors);
    file.accessors = FILES_READ.take().into_iter().map(with_digest).collect();
    file
}
