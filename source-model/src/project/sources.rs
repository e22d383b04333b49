//! Loads all files of a workspace, parsing each once, and records the module tree that each crate
//! builds from them.

mod edited;
pub(crate) mod enabling;
mod includes;
mod memory;
mod mount;
mod optional;
mod repeats;
pub(crate) mod widened;

use std::collections::{BTreeSet, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, OnceLock};

use rustc_hash::FxHashMap;

use crate::base::cache::{Cache, Key, key_of};
use crate::base::cfg::CfgSet;
use crate::base::pool::in_pool;
use crate::base::real_path::RealPath;
use crate::base::span::{FileId, TextRange};
use crate::base::tokens::{line_starts, offset_in};
use crate::project::conditions::{Condition, Ignored};
use crate::project::declared_orders::{DeclaredOrder, LockOrder};
use crate::project::library_models::{UserModel, cached_model, parsed_model};
use crate::project::macro_files::macros_of;
use crate::project::{Edition, LoadError, LoadOptions, Package, Project, TargetKind, discover};
use crate::syntax::encoding::EncodedFile;
use crate::syntax::ir::{Item, Name, Outline};
use crate::syntax::macros::Macros;

use mount::{Loaded, ModuleLocation};

/// The files of a workspace and its crates.
#[derive(Clone, Debug)]
pub struct Sources {
    /// The workspace.
    pub project: Arc<Project>,
    /// Every file that belongs to a crate, sorted by path. A `FileId` is an index into this list.
    pub files: Vec<SourceFile>,
    /// The crates, in the order of packages and targets.
    pub crates: Vec<CrateSource>,
    /// The files that a target or `mod` item names but that could not be read, sorted by path.
    pub unread: Vec<Unread>,
    /// The number of `.rs` files under the packages' `src` directories that belong to no crate.
    pub n_unreached_files: usize,
    /// The number of `mod x;` items whose `cfg` predicate is false.
    pub n_cfg_skipped_modules: usize,
    /// The user-written library models.
    pub(crate) models: Arc<[UserModel]>,
    /// The orders that the user has declared. No cached result depends on them.
    pub(crate) orders: Arc<[DeclaredOrder]>,
    /// The lock orders that the user has declared. No cached result depends on them.
    pub(crate) lock_orders: Arc<[LockOrder]>,
    /// The deadlock conditions that are disabled.
    pub(crate) ignored: Ignored,
    /// The cache of results from earlier runs.
    pub(crate) cache: Arc<Cache>,
    /// The number of leading files that are in the cache of another build.
    pub(crate) n_shared_files: usize,
    /// The macros defined in the workspace's files.
    pub(crate) macros: Arc<Macros>,
}

/// A source file of the workspace.
#[derive(Clone, Debug)]
pub struct SourceFile {
    /// The path relative to the workspace root, with `/` as separator. May start with `../`.
    pub path: String,
    /// The absolute path, with symbolic links resolved.
    pub absolute: PathBuf,
    /// The file's text, loaded on first use. Only the few files that findings quote need it.
    text: OnceLock<Arc<str>>,
    /// The byte offset of each line of `text`, computed on first use.
    line_starts: OnceLock<Arc<[usize]>>,
    /// The file's metadata, such as its modules and parse errors, which is available without
    /// decoding its items.
    pub outline: Outline,
    /// The file's lowered items, in encoded form.
    facts: EncodedFile,
    /// The cache key of the inputs from which `facts` was derived.
    key: Key,
    /// `true` if the parsed file was loaded from the cache.
    pub is_kept: bool,
}

/// A crate: a Cargo target together with the files of its modules.
#[derive(Clone, Debug)]
pub struct CrateSource {
    /// The crate's name.
    pub name: Name,
    /// The index of the crate's package in the project.
    pub package: usize,
    /// The kind of target.
    pub kind: TargetKind,
    /// The crate's edition.
    pub edition: Edition,
    /// The `cfg` options enabled for the crate.
    pub cfg: CfgSet,
    /// The crate's root file.
    pub root: FileId,
    /// The file of each `mod x;` item, by the item's file and range.
    pub module_files: HashMap<(FileId, TextRange), FileId>,
    /// Each file's position in the crate's module tree, which determines where its submodules are
    /// searched for.
    places: HashMap<FileId, ModuleLocation>,
}

/// A file that could not be read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Unread {
    /// Relative to the workspace root, as in [`SourceFile::path`].
    pub path: String,
    /// The line at which reading failed.
    pub line: u32,
    /// The reason, as a lower-case sentence fragment.
    pub reason: String,
}

impl CrateSource {
    /// Returns the files of the crate's module tree, sorted.
    pub(crate) fn files(&self) -> Vec<FileId> {
        let mut files: Vec<FileId> = self.places.keys().copied().collect();
        files.sort_unstable();
        files
    }

    pub(crate) fn has_file(&self, file: FileId) -> bool {
        self.places.contains_key(&file)
    }
}

impl SourceFile {
    fn of(project: &Project, absolute: PathBuf, parsed: mount::Parsed) -> SourceFile {
        SourceFile {
            path: relative(&project.root, &absolute),
            absolute,
            text: OnceLock::new(),
            line_starts: OnceLock::new(),
            outline: parsed.outline,
            facts: parsed.facts,
            key: parsed.key,
            is_kept: parsed.is_kept,
        }
    }

    /// Returns the file's text. It is read from disk again unless it was supplied in memory.
    #[must_use]
    pub fn text(&self) -> &str {
        self.text
            .get_or_init(|| mount::read_text(&self.absolute).unwrap_or_default().into())
    }

    /// Returns the byte range in the file's text that `range` covers.
    #[must_use]
    pub fn bytes(&self, range: TextRange) -> std::ops::Range<usize> {
        let text = self.text();
        let starts = self.line_starts.get_or_init(|| line_starts(text).collect());
        let [start, end] =
            [range.start, range.end].map(|place| offset_in(text, starts.iter().copied(), place));
        start..end.max(start)
    }

    /// Decodes the file's items. The result is not cached.
    pub(crate) fn items(&self) -> Vec<Item> {
        self.facts.items()
    }
}

impl Sources {
    /// Finds the workspace and loads every file of its crates.
    pub fn load(options: &LoadOptions) -> Result<Sources, LoadError> {
        // Parse the library model of `std` while `cargo metadata` runs.
        let (project, _) = in_pool(|| rayon::join(|| discover(options), || parsed_model(0)));
        Ok(Sources::of_project(project?, options))
    }

    /// Like [`Sources::load`], but only loads the named packages and those that they depend on.
    /// Unknown names are ignored.
    pub fn load_packages(options: &LoadOptions, names: &[String]) -> Result<Sources, LoadError> {
        let mut project = discover(options)?;
        project.keep_packages(names);
        Ok(Sources::of_project(project, options))
    }

    /// Loads files that belong to no package, each as the root of an edition 2021 crate. The paths
    /// must not contain symbolic links.
    #[must_use]
    pub fn of_files(root: &Path, files: &[PathBuf], options: &LoadOptions) -> Sources {
        Sources::of_project(
            Project::of_files(root, files, options),
            &LoadOptions {
                use_cache: false,
                ..options.clone()
            },
        )
    }

    /// Loads every file of the crates of an already discovered workspace.
    #[must_use]
    pub fn of_project(project: Project, options: &LoadOptions) -> Sources {
        let cfgs: Vec<CfgSet> = project
            .packages
            .iter()
            .map(|package| cfg_of(package, options))
            .collect();
        let targets: Vec<_> = project
            .packages
            .iter()
            .enumerate()
            .flat_map(|(position, package)| {
                package.targets.iter().map(move |target| (position, target))
            })
            .collect();
        let roots = targets
            .iter()
            .map(|(package, target)| (target.root.clone(), &cfgs[*package]))
            .collect();

        let cache = if options.use_cache {
            Cache::open(&project.tool_directory(), &project.root)
        } else {
            Cache::none()
        };
        let (macros, loaded) = in_pool(|| {
            let macros = macros_of(&project);
            let loaded = mount::load(roots, &[], &cache, &macros);
            (macros, loaded)
        });

        Sources {
            cache: Arc::new(cache),
            macros: Arc::new(macros),
            ..assemble(&project, &targets, &cfgs, loaded)
        }
    }

    /// Returns these sources with the given user-written library models.
    #[must_use]
    pub fn with_models(self, models: Vec<UserModel>) -> Sources {
        Sources {
            models: models.into(),
            ..self
        }
    }

    /// Returns these sources with the given declared orders.
    #[must_use]
    pub fn with_orders(self, orders: Vec<DeclaredOrder>) -> Sources {
        Sources {
            orders: orders.into(),
            ..self
        }
    }

    /// Returns these sources with some deadlock conditions disabled, to measure their effect on the
    /// findings.
    #[must_use]
    pub fn ignoring(self, conditions: &[Condition]) -> Sources {
        Sources {
            ignored: Ignored::of(conditions),
            ..self
        }
    }

    /// Returns, for each file with expanded macros, the files that define those macros.
    pub(crate) fn origins(&self) -> FxHashMap<FileId, Vec<Option<FileId>>> {
        let with_origins = || {
            (0..)
                .map(FileId)
                .zip(&self.files)
                .filter(|(_, file)| !file.outline.origins.is_empty())
        };

        let is_needed =
            with_origins().any(|(_, file)| file.outline.origins.iter().any(Option::is_some));
        let named = if is_needed {
            self.files.as_slice()
        } else {
            &[]
        };
        let ids: HashMap<&Path, FileId> = named
            .iter()
            .enumerate()
            .map(|(position, file)| (file.absolute.as_path(), file_id(position)))
            .collect();

        let of_file = |(id, file): (FileId, &SourceFile)| {
            let origins = file.outline.origins.iter();
            let files = origins.map(|path| {
                path.as_ref()
                    .map_or(Some(id), |path| ids.get(Path::new(path)).copied())
            });
            (id, files.collect())
        };
        with_origins().map(of_file).collect()
    }

    /// Returns, for each file with expanded macros in its code, the ranges of the macro calls.
    pub(crate) fn macro_calls(&self) -> FxHashMap<FileId, Vec<TextRange>> {
        let all = (0..).map(FileId).zip(&self.files);
        all.filter(|(_, file)| !file.outline.calls.is_empty())
            .map(|(id, file)| (id, file.outline.calls.clone()))
            .collect()
    }

    /// Returns the file with the given id.
    #[must_use]
    pub fn file(&self, id: FileId) -> &SourceFile {
        &self.files[id.0 as usize]
    }

    /// Saves the results derived from the files to the cache. Returns notes about the cache for the
    /// user.
    pub(crate) fn keep(&self, models: &[usize], built: &[(Key, Arc<[u8]>)]) -> Vec<String> {
        let files = self.files[self.n_shared_files..]
            .iter()
            .map(|file| (file.key, file.facts.bytes()));
        let built = built.iter().map(|(key, bytes)| (*key, &**bytes));
        let models = Vec::from_iter(models.iter().map(|at| cached_model(*at, &self.cache)));
        let models = models.iter().map(|(key, model)| (*key, model.bytes()));
        self.cache
            .keep(&files.chain(models).chain(built).collect::<Vec<_>>())
    }

    /// Returns a digest of all cross-file inputs to lowering: the packages, the module trees and
    /// every file's declarations. Returns `None` if the cache is disabled.
    pub(crate) fn digest(&self, curated_models: &[usize]) -> Option<Key> {
        if !self.cache.is_on() {
            return None;
        }

        let mut whole = format!(
            "{:?}",
            (
                &self.project.packages,
                &self.project.lock_file,
                &self.models,
                curated_models
            )
        );
        for source in &self.crates {
            let mut links: Vec<_> = source.module_files.iter().collect();
            links.sort_unstable();
            let links: Vec<_> = links
                .into_iter()
                .map(|((from, _), to)| (from, to))
                .collect();
            let CrateSource {
                name,
                package,
                kind,
                edition,
                cfg,
                root,
                ..
            } = source;
            whole += &format!("{:?}", (name, package, kind, edition, cfg, root, links));
        }

        let signatures: Vec<u8> = self
            .files
            .iter()
            .flat_map(|file| file.outline.signature)
            .collect();
        let paths: Vec<&str> = self.files.iter().map(|file| file.path.as_str()).collect();
        Some(key_of(
            "index",
            &[whole.as_bytes(), paths.join("\n").as_bytes(), &signatures],
        ))
    }

    /// Returns the cache key for the lowered functions of a file.
    pub(crate) fn built_key(&self, digest: Key, file: FileId, functions: &[u8]) -> Key {
        key_of(
            "built",
            &[
                &digest,
                &self.file(file).key,
                &file.0.to_le_bytes(),
                functions,
            ],
        )
    }

    /// Returns the id of the file with the given path, relative to the workspace root.
    #[must_use]
    pub fn file_id(&self, path: &str) -> Option<FileId> {
        let position = self
            .files
            .binary_search_by(|file| file.path.as_str().cmp(path))
            .ok();
        // The files of the second pass follow the sorted ones.
        let later = || self.files.iter().position(|file| file.path == path);
        position.or_else(later).map(file_id)
    }
}

fn cfg_of(package: &Package, options: &LoadOptions) -> CfgSet {
    let given = CfgSet::of_package(&package.features, &package.cfgs, &options.cfgs);
    if crate::project::selection::has_tests(options) {
        given.with_flag("test")
    } else {
        given
    }
}

fn file_id(position: usize) -> FileId {
    FileId(u32::try_from(position).expect("fewer than four billion files"))
}

type Targets<'a> = [(usize, &'a crate::project::Target)];

/// Assigns ids to the loaded files and links each crate's modules to them.
fn assemble(project: &Project, targets: &Targets<'_>, cfgs: &[CfgSet], loaded: Loaded) -> Sources {
    let mut files: Vec<SourceFile> = loaded
        .files
        .into_iter()
        .map(|(absolute, parsed)| SourceFile::of(project, absolute, parsed))
        .collect();
    files.sort_by(|a, b| a.path.cmp(&b.path));
    let ids: HashMap<PathBuf, FileId> = files
        .iter()
        .enumerate()
        .map(|(position, file)| (file.absolute.clone(), file_id(position)))
        .collect();

    let mut crates = Vec::new();
    let mut n_cfg_skipped_modules = 0;
    for ((package, target), mounted) in targets.iter().zip(loaded.crates) {
        let Some(root) = mounted.root.and_then(|root| ids.get(&root)) else {
            continue;
        };
        n_cfg_skipped_modules += mounted.n_cfg_skipped;
        let links = mounted
            .links
            .into_iter()
            .map(|(file, range, to)| ((ids[&file], range), ids[&to]));
        let places = mounted
            .places
            .into_iter()
            .map(|(file, place)| (ids[&file], place));
        crates.push(CrateSource {
            name: target.crate_name.clone(),
            package: *package,
            kind: target.kind,
            edition: target.edition,
            cfg: cfgs[*package].clone(),
            root: *root,
            module_files: links.collect(),
            places: places.collect(),
        });
    }

    let manifests = project.unread.iter().cloned();
    let unread: BTreeSet<Unread> = loaded
        .unread
        .into_iter()
        .chain(manifests.map(|(path, reason)| (path, 1, reason)))
        .map(|(path, line, reason)| Unread {
            path: relative(&project.root, &path),
            line,
            reason,
        })
        .collect();
    Sources {
        models: Arc::default(),
        orders: Arc::default(),
        lock_orders: Arc::default(),
        ignored: Ignored::default(),
        n_unreached_files: n_unreached(project, &ids, &unread),
        project: Arc::new(project.clone()),
        files,
        crates,
        unread: unread.into_iter().collect(),
        n_cfg_skipped_modules,
        cache: Arc::default(),
        n_shared_files: 0,
        macros: Arc::default(),
    }
}

/// Returns `path` relative to `root`, with `/` as the separator on every platform.
pub(crate) fn relative(root: &Path, path: &Path) -> String {
    let shared = root
        .components()
        .zip(path.components())
        .take_while(|(a, b)| a == b)
        .count();
    let up = root.components().skip(shared).map(|_| "..".to_owned());
    let down = path
        .components()
        .skip(shared)
        .map(|part| part.as_os_str().to_string_lossy().into_owned());
    up.chain(down).collect::<Vec<_>>().join("/")
}

fn n_unreached(
    project: &Project,
    ids: &HashMap<PathBuf, FileId>,
    unread: &BTreeSet<Unread>,
) -> usize {
    let folders: BTreeSet<PathBuf> = project
        .packages
        .iter()
        .filter_map(|package| package.manifest.parent()?.join("src").real_path().ok())
        .collect();
    let mut found = BTreeSet::new();
    for folder in folders {
        collect_rust_files(folder, &mut found);
    }
    let is_unread = |path: &Path| {
        unread
            .iter()
            .any(|file| project.root.join(&file.path) == path)
    };
    found
        .iter()
        .filter(|path| !ids.contains_key(*path) && !is_unread(path))
        .count()
}

/// Collects the `.rs` files under a directory. Symbolic links are not followed, so the walk
/// terminates.
pub(crate) fn collect_rust_files(folder: PathBuf, found: &mut BTreeSet<PathBuf>) {
    let mut pending = vec![folder];
    while let Some(folder) = pending.pop() {
        for entry in std::fs::read_dir(folder).into_iter().flatten().flatten() {
            let Ok(kind) = entry.file_type() else {
                continue;
            };
            let path = entry.path();
            if kind.is_dir() {
                pending.push(path);
            } else if kind.is_file() && path.extension().is_some_and(|extension| extension == "rs")
            {
                found.insert(path);
            }
        }
    }
}

#[cfg(test)]
mod tests;
