//! Library models: files of Rust declarations whose attributes describe a library's locks, one file
//! per library. They are built in ("curated") or user-written, and take precedence over the
//! library's source code.

use std::collections::BTreeSet;
use std::sync::OnceLock;

use semver::{Version, VersionReq};

use crate::base::cache::{Cache, Key, key_of};
use crate::base::derivable::Derivable;
use crate::base::ids::{TraitId, TypeId};
use crate::base::locks::{Extent, LockFamily, Mode};
use crate::base::pool::in_pool;
use crate::base::span::TextRange;
use crate::project::sources::Sources;
use crate::syntax::encoding::EncodedFile;
use crate::syntax::ir::{Attr, Item, ItemKind, Name};
use crate::syntax::lower::{encode_file, parse_file};
use crate::syntax::macros::FileMacros;

/// Expands to the crate name and text of each listed file in `models/`.
macro_rules! curated {
    ($($name:ident),* $(,)?) => {
        &[$((stringify!($name), include_str!(concat!("../../models/", stringify!($name), ".rs")))),*]
    };
}

/// The crate name and text of each curated library model. `std` comes first, so that its prelude
/// exists for the others.
pub(crate) const MODELS: &[(&str, &str)] = curated![
    std,
    actix_web,
    ahash,
    anyhow,
    arc_swap,
    async_channel,
    async_io,
    async_lock,
    async_std,
    atomic_refcell,
    axum,
    bb8,
    chrono,
    crossbeam,
    crossbeam_channel,
    crossbeam_skiplist,
    crossbeam_utils,
    dashmap,
    deadpool,
    event_listener,
    fd_lock,
    flume,
    fs2,
    fs4,
    futures,
    futures_channel,
    futures_core,
    futures_executor,
    futures_lite,
    hashbrown,
    heed,
    http,
    hyper,
    indexmap,
    interlock_sync,
    keepcalm,
    kube,
    lazy_static,
    lock_api,
    loom,
    lru,
    moka,
    once_cell,
    papaya,
    parking_lot,
    pollster,
    quick_cache,
    r2d2,
    ratatui,
    rayon,
    redb,
    reqwest,
    rusqlite,
    rustc_hash,
    scc,
    scopeguard,
    serde_json,
    shuttle,
    slab,
    sled,
    smallvec,
    smol,
    spin,
    sqlx,
    tauri,
    thread_local,
    threadpool,
    tokio,
    tokio_stream,
    tokio_util,
    toml_edit,
    tonic,
    tower,
    tracing,
    triomphe,
    url,
    uuid,
];

/// Returns the curated library model at this position of `MODELS`. It is parsed once per process.
pub(crate) fn parsed_model(at: usize) -> &'static EncodedFile {
    static PARSED: [OnceLock<EncodedFile>; MODELS.len()] =
        [const { OnceLock::new() }; MODELS.len()];
    PARSED[at].get_or_init(|| {
        let text = MODELS[at].1;
        let parsed = encode_file(text, FileMacros::of_text(text));
        dev_assert!(
            parsed
                .outline()
                .is_some_and(|outline| outline.gaps.is_empty())
        );
        parsed
    })
}

/// Returns a curated model with its cache key. The identity of the tool covers its text.
pub(crate) fn cached_model(at: usize, cache: &Cache) -> (Key, EncodedFile) {
    let key = key_of("model", &[&at.to_le_bytes()]);
    (
        key,
        cache
            .get(&key)
            .map_or_else(|| parsed_model(at).clone(), EncodedFile::from_bytes),
    )
}

/// Returns the positions in `MODELS` of the library models that a workspace needs. These cover
/// `std`, the workspace's crates and their dependencies, and any library that a selected library
/// model mentions.
pub(crate) fn used_models(sources: &Sources) -> BTreeSet<usize> {
    let packages = &sources.project.packages;
    let dependencies = packages.iter().flat_map(|package| &package.dependencies);
    let mut names: BTreeSet<&str> = dependencies
        .flat_map(|used| [used.crate_name.as_str(), used.extern_name.as_str()])
        .collect();
    names.extend(sources.crates.iter().map(|source| source.name.as_str()));
    names.extend(sources.models.iter().map(|model| model.krate.as_str()));
    let aliased = ALIASES.iter().filter(|(alias, _)| names.contains(alias));
    // The `defer!` of any crate is lowered to scopeguard's.
    let aliased: Vec<&str> = aliased
        .map(|(_, name)| *name)
        .chain(["std", "scopeguard"])
        .collect();
    names.extend(aliased);

    let all = || MODELS.iter().enumerate();
    let mut used: BTreeSet<usize> = all()
        .filter(|(_, (name, _))| names.contains(name))
        .map(|(at, _)| at)
        .collect();
    let mut unread: Vec<&str> = used.iter().map(|at| MODELS[*at].1).collect();
    unread.extend(sources.models.iter().map(|model| model.text.as_str()));
    // A manifest without any dependency may be incomplete, or missing altogether.
    let crates = sources.crates.iter();
    let undeclared = crates.filter(|source| packages[source.package].dependencies.is_empty());
    unread.extend(
        undeclared
            .flat_map(|source| source.files())
            .map(|id| sources.file(id).text()),
    );

    while let Some(text) = unread.pop() {
        let qualifiers = text.split("::").filter_map(|before| {
            before
                .rsplit(|c: char| !c.is_alphanumeric() && c != '_')
                .next()
        });
        let unaliased = |name| {
            ALIASES
                .iter()
                .find(|(alias, _)| *alias == name)
                .map_or(name, |(_, library)| *library)
        };
        let mentioned: BTreeSet<&str> = qualifiers.map(unaliased).collect();
        for (at, (name, own)) in all() {
            if mentioned.contains(name) && used.insert(at) {
                unread.push(own);
            }
        }
    }
    used
}

/// Returns the crate name of each curated library model, and the versions that it was written for.
pub fn curated_models() -> impl Iterator<Item = (&'static str, &'static str)> {
    MODELS.iter().map(|(name, text)| {
        // The first line reads "// Library model of `dashmap` 5.5, 6.2. Notes".
        let first = text.lines().next().unwrap_or_default();
        let rest = first.split_once("` ").map_or("", |(_, rest)| rest);
        let end = rest.find(|c: char| !matches!(c, '0'..='9' | '.' | ',' | ' '));
        (
            *name,
            rest[..end.unwrap_or(rest.len())].trim_end_matches(['.', ' ']),
        )
    })
}

/// Crates that re-export a modelled crate under another name.
pub(crate) const ALIASES: &[(&str, &str)] = &[
    ("core", "std"),
    ("alloc", "std"),
    ("futures_util", "futures"),
    ("fxhash", "rustc_hash"),
];

/// Crates that store callbacks from the workspace and run them during later calls, such as a pool's
/// manager or a cache's listener. The library models of these crates do not describe this
/// behaviour.
pub(crate) const CALLING_BACK: &[&str] = &[
    "anyhow",
    "async_io",
    "bb8",
    "chrono",
    "deadpool",
    "futures_lite",
    "heed",
    "http",
    "hyper",
    "kube",
    "moka",
    "quick_cache",
    "r2d2",
    "ratatui",
    "redb",
    "reqwest",
    "rusqlite",
    "scc",
    "scopeguard",
    "serde_json",
    "sqlx",
    "tauri",
    "threadpool",
    "tokio_stream",
    "tokio_util",
    "toml_edit",
    "tonic",
    "tower",
    "tracing",
    "url",
    "uuid",
];

/// A user-written library model. It overrides both a curated one and the workspace's source code.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UserModel {
    /// The crate that the library model describes.
    pub krate: Name,
    /// The file that contains the library model, for error messages.
    pub file: String,
    /// The line of `file` on which `text` begins.
    pub line: u32,
    /// The library model's source: Rust declarations with attributes.
    pub text: String,
}

/// An unrecognised word, and the list of valid words.
pub type Unknown = (String, &'static [&'static str]);

/// An error in a user-written library model.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ModelError {
    /// The line in the library model's file.
    pub line: u32,
    /// A description of the error, as a lower-case sentence fragment.
    pub problem: String,
    /// The unrecognised word and the list of valid words, if that is the error.
    pub unknown: Option<Unknown>,
}

impl UserModel {
    /// Returns all errors in the library model. A library model with an error is not used.
    #[must_use]
    pub fn errors(&self) -> Vec<ModelError> {
        let ir = in_pool(|| parse_file(&self.text));
        let unread = ir.gaps.iter().map(|gap| ModelError {
            line: self.line_of(gap.range),
            problem: format!("not read as Rust declarations: {}", gap.reason),
            unknown: None,
        });
        let mut errors: Vec<ModelError> = unread.collect();
        self.check_items(&ir.items, &mut errors);
        errors.sort_by_key(|error| error.line);
        errors
    }

    fn line_of(&self, range: TextRange) -> u32 {
        self.line + range.start.line.saturating_sub(1)
    }

    fn check_items(&self, items: &[Item], errors: &mut Vec<ModelError>) {
        for item in items {
            for attr in &item.attrs {
                let problem = attribute_problem(attr).map(|(problem, unknown)| {
                    let line = self.line_of(item.range);
                    ModelError {
                        line,
                        problem,
                        unknown,
                    }
                });
                errors.extend(problem);
            }
            match &item.kind {
                ItemKind::Module {
                    items: Some(items), ..
                } => self.check_items(items, errors),
                ItemKind::Impl(def) => self.check_items(&def.items, errors),
                ItemKind::Trait(def) => self.check_items(&def.items, errors),
                _ => {}
            }
        }
    }
}

/// The attributes that a library model may use.
const ATTRIBUTES: &[&str] = &[
    "lock",
    "guard",
    "handle",
    "hollow",
    "acquire",
    "spawn",
    "in_place",
    "bounded",
    "same",
    "element",
    "put",
    "take",
    "clear",
    "forget",
    "drops",
    "becomes",
    "lazy",
    "version",
    "yields",
    "replaces",
    "ends",
    "cyclic",
    "passive",
    "by_key",
    "signatures",
    "unlocks",
    "lock_of",
    "on_drop",
    "optional",
    "calls",
];
/// The valid arguments of `#[lock(..)]`.
const LOCK_WORDS: &[&str] = &[
    "mutex",
    "rwlock",
    "map",
    "semaphore",
    "cell",
    "reentrant",
    "reader_preferring",
];
const GUARD_WORDS: &[&str] = &["blocking", "task"];
const ACQUIRE_WORDS: &[&str] = &[
    "exclusive",
    "shared",
    "try",
    "recursive",
    "upgradable",
    "bars_readers",
    "shard",
    "iterate",
];

/// The valid arguments of `#[becomes(..)]`.
const MODE_WORDS: &[&str] = &["exclusive", "shared", "try", "upgradable"];

/// Validates an attribute. Returns a description of the problem and, for an unrecognised word, that
/// word and the valid ones.
fn attribute_problem(attr: &Attr) -> Option<(String, Option<Unknown>)> {
    let words = match attr.name.as_str() {
        "lock" => LOCK_WORDS,
        "guard" => GUARD_WORDS,
        "acquire" => ACQUIRE_WORDS,
        "becomes" => MODE_WORDS,
        "calls" => &Derivable::NAMES,
        "version" => {
            let wrong = requirement(&attr.args).is_none();
            let problem = || {
                (
                    "write `#[version(\">=1.2, <2\")]` with a requirement as cargo reads it"
                        .to_owned(),
                    None,
                )
            };
            return wrong.then(problem);
        }
        name if ATTRIBUTES.contains(&name) => return None,
        name => {
            return Some((
                format!("unknown attribute `{name}`"),
                Some((name.to_owned(), ATTRIBUTES)),
            ));
        }
    };

    if attr.args.is_empty() {
        return Some((
            format!("`#[{}]` needs one of {}", attr.name, words.join(", ")),
            None,
        ));
    }
    let unknown = attr
        .args
        .iter()
        .find(|arg| !words.contains(&arg.as_str()))?;
    Some((
        format!("`#[{}]` has no `{unknown}`", attr.name),
        Some((unknown.to_string(), words)),
    ))
}

/// Returns `true` if an item of a library model exists in the given version of the library. An
/// unknown version counts as the newest.
pub(crate) fn exists_in(attrs: &[Attr], version: Option<&Version>) -> bool {
    let newest = Version::new(u64::MAX, 0, 0);
    let required = find(attrs, "version").and_then(requirement);
    required.is_none_or(|required| required.matches(version.unwrap_or(&newest)))
}

/// Parses the requirement in `#[version(">=0.13, <0.14")]`. The arguments arrive split at commas
/// and still quoted.
fn requirement(args: &[Name]) -> Option<VersionReq> {
    let text = args.iter().map(Name::as_str).collect::<Vec<_>>().join(",");
    VersionReq::parse(text.trim_matches('"'))
        .ok()
        .filter(|required| !required.comparators.is_empty())
}

/// The attributes that a library model gives to a type.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct TypeModel {
    /// `#[lock(family)]`
    pub(crate) family: Option<LockFamily>,
    /// `#[lock(.., reentrant)]`
    pub(crate) reentrant: bool,
    /// `#[lock(.., reader_preferring)]`: readers never queue behind a waiting writer.
    pub(crate) reader_preferring: bool,
    /// `#[guard(..)]`
    pub(crate) guard: Option<GuardModel>,
    /// `#[handle]`: a task handle whose drop detaches the task.
    pub(crate) handle: bool,
    /// `#[hollow]`: a value of the type does not contain values of its type arguments.
    pub(crate) hollow: bool,
    /// `#[on_drop]`: a drop may run the closure among the type arguments.
    pub(crate) on_drop: bool,
}

/// The kind of a guard type, according to a library model.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum GuardModel {
    /// The guard of a lock that blocks the thread.
    Blocking,
    /// The guard of an async lock. It belongs to a task and may be held across an await point.
    Task,
}

/// The attributes that a library model gives to a function.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct FnModel {
    /// `#[acquire(..)]`
    pub(crate) acquire: Option<AcquireModel>,
    /// `#[spawn]`: the last argument, a closure or future, runs as a separate task or thread.
    pub(crate) spawn: bool,
    /// `#[in_place]`: a future argument is polled by the call, or when its result is awaited.
    pub(crate) in_place: bool,
    /// `#[bounded]`: the future argument is cancelled after a time limit, so its waits cannot
    /// deadlock.
    pub(crate) bounded: bool,
    /// `#[same]`: the result refers to the same object as the receiver or first argument.
    pub(crate) same: bool,
    /// `#[element]`: the result is an element of the receiver or first argument.
    pub(crate) element: bool,
    /// `#[put]`: ownership of the other arguments moves into the receiver or first argument.
    pub(crate) put: bool,
    /// `#[take]`: the contents of the receiver or first argument move into the result. With
    /// `#[element]`, only one element does.
    pub(crate) take: bool,
    /// `#[clear]`: the receiver drops its contents.
    pub(crate) clear: bool,
    /// `#[forget]`: the argument is never dropped.
    pub(crate) forget: bool,
    /// `#[drops]`: the values that the argument owns are dropped during the call.
    pub(crate) drops: bool,
    /// `#[becomes(..)]`: the guard that is passed in changes to this mode.
    pub(crate) becomes: Option<AcquireModel>,
    /// `#[unlocks]`: the borrowed guard is released while the closure runs, or else the lock for good.
    pub(crate) unlocks: bool,
    /// `#[lock_of]`: the result is the lock of the guard that is passed in.
    pub(crate) lock_of: bool,
    /// `#[on_drop]`: the closure runs when the result is dropped.
    pub(crate) on_drop: bool,
    /// `#[optional]`: the arguments either move into the result or are dropped.
    pub(crate) optional: bool,
    /// `#[yields]`: the result is the return value of the closure passed as the last argument.
    pub(crate) yields: bool,
    /// `#[replaces]`: the receiver or first argument, and any other mutably borrowed argument,
    /// holds a different value after the call.
    pub(crate) replaces: bool,
    /// `#[ends]`: the parts of the result refer to one object, like the two ends of a channel.
    pub(crate) ends: bool,
    /// `#[cyclic]`: the closure receives a reference to the object that it builds.
    pub(crate) cyclic: bool,
    /// `#[lazy]`: closure and iterator arguments are stored, and do not run during the call.
    pub(crate) lazy: bool,
    /// `#[passive]`: the call moves, borrows or counts values, and does not compare or hash them.
    pub(crate) passive: bool,
    /// `#[by_key]`: a method of a map compares or hashes its key, and never a value.
    pub(crate) by_key: bool,
    /// `#[calls(..)]`: the function calls the method of this trait.
    pub(crate) calls: Option<Derivable>,
}

/// The arguments of `#[acquire(..)]`, which describe how a function acquires a lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct AcquireModel {
    /// `exclusive` or `shared`.
    pub(crate) mode: Mode,
    /// `try`: never waits, and returns no guard if the lock is taken.
    pub(crate) is_try: bool,
    /// `recursive`: a reader that never queues behind a waiting writer.
    pub(crate) recursive: bool,
    /// `upgradable`: a read that excludes writers and other upgradable reads.
    pub(crate) upgradable: bool,
    /// `bars_readers`: a read that joins earlier readers, but keeps new ones out.
    pub(crate) bars_readers: bool,
    /// The extent of the acquisition: `shard`, `iterate`, or by default the whole lock.
    pub(crate) extent: Extent,
    /// The lock trait, if the acquisition was inferred from a trait's declaration and not from a
    /// library model.
    pub(crate) through: Option<TraitLock>,
    /// The wrapped lock, if the acquisition was inferred from the body of a wrapper's method and
    /// not from a library model.
    pub(crate) wraps: Option<WrappedLock>,
}

/// The lock that a wrapper's method ultimately acquires.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct WrappedLock {
    pub(crate) lock: TypeId,
    pub(crate) guard: GuardModel,
}

/// A trait whose implementations are locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct TraitLock {
    pub(crate) of_trait: TraitId,
    pub(crate) family: LockFamily,
    /// The kind of guard that all known implementations return.
    pub(crate) guard: GuardModel,
    /// `true` if no implementation is known, or if the implementations disagree.
    pub(crate) is_assumed: bool,
}

fn find<'a>(attrs: &'a [Attr], name: &str) -> Option<&'a [Name]> {
    attrs
        .iter()
        .find(|attr| attr.name == name)
        .map(|attr| attr.args.as_slice())
}

fn has(args: &[Name], word: &str) -> bool {
    args.iter().any(|arg| arg == word)
}

impl TypeModel {
    pub(crate) fn of(attrs: &[Attr]) -> TypeModel {
        let lock = find(attrs, "lock").unwrap_or_default();
        TypeModel {
            family: lock.first().and_then(|word| family(word)),
            reentrant: has(lock, "reentrant"),
            reader_preferring: has(lock, "reader_preferring"),
            guard: find(attrs, "guard").map(|args| {
                if has(args, "blocking") {
                    GuardModel::Blocking
                } else {
                    GuardModel::Task
                }
            }),
            handle: find(attrs, "handle").is_some(),
            on_drop: find(attrs, "on_drop").is_some(),
            hollow: find(attrs, "hollow").is_some(),
        }
    }
}

fn family(word: &str) -> Option<LockFamily> {
    Some(match word {
        "mutex" => LockFamily::Mutex,
        "rwlock" => LockFamily::RwLock,
        "map" => LockFamily::Map,
        "semaphore" => LockFamily::Semaphore,
        "cell" => LockFamily::Cell,
        _ => return None,
    })
}

impl FnModel {
    pub(crate) fn of(attrs: &[Attr]) -> FnModel {
        FnModel {
            acquire: find(attrs, "acquire").map(acquire),
            spawn: find(attrs, "spawn").is_some(),
            in_place: find(attrs, "in_place").is_some(),
            bounded: find(attrs, "bounded").is_some(),
            same: find(attrs, "same").is_some(),
            element: find(attrs, "element").is_some(),
            put: find(attrs, "put").is_some(),
            take: find(attrs, "take").is_some(),
            clear: find(attrs, "clear").is_some(),
            forget: find(attrs, "forget").is_some(),
            drops: find(attrs, "drops").is_some(),
            becomes: find(attrs, "becomes").map(acquire),
            unlocks: find(attrs, "unlocks").is_some(),
            lock_of: find(attrs, "lock_of").is_some(),
            optional: find(attrs, "optional").is_some(),
            on_drop: find(attrs, "on_drop").is_some(),
            lazy: find(attrs, "lazy").is_some(),
            yields: find(attrs, "yields").is_some(),
            replaces: find(attrs, "replaces").is_some(),
            ends: find(attrs, "ends").is_some(),
            passive: find(attrs, "passive").is_some(),
            by_key: find(attrs, "by_key").is_some(),
            calls: find(attrs, "calls").and_then(|args| Derivable::named(args.first()?)),
            cyclic: find(attrs, "cyclic").is_some(),
        }
    }
}

fn mode(args: &[Name]) -> Mode {
    if has(args, "exclusive") {
        Mode::Exclusive
    } else {
        Mode::Shared
    }
}

fn acquire(args: &[Name]) -> AcquireModel {
    AcquireModel {
        mode: mode(args),
        is_try: has(args, "try"),
        recursive: has(args, "recursive"),
        upgradable: has(args, "upgradable"),
        bars_readers: has(args, "bars_readers"),
        extent: if has(args, "shard") {
            Extent::Shard
        } else if has(args, "iterate") {
            Extent::Iteration
        } else {
            Extent::Whole
        },
        through: None,
        wraps: None,
    }
}

#[cfg(test)]
mod tests {
    use super::{MODELS, ModelError, UserModel};

    fn errors(text: &str) -> Vec<ModelError> {
        let model = UserModel {
            krate: "store".into(),
            file: "store.rs".to_owned(),
            line: 1,
            text: text.to_owned(),
        };
        model.errors()
    }

    #[test]
    fn a_user_model_may_use_drops() {
        assert_eq!(errors("#[drops] pub fn discard<T>(value: T) {}"), []);
    }

    #[test]
    fn a_user_model_may_use_every_attribute_of_the_curated_ones() {
        for (krate, text) in MODELS {
            assert_eq!(errors(text), [], "{krate}");
        }
    }
}
