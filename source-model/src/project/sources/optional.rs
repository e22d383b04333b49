//! Handles code behind Cargo features. Warns when most code is disabled, and loads enough feature
//! combinations to cover all of it.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::Arc;

use rayon::prelude::*;

use super::{CrateSource, SourceFile, Sources, collect_rust_files, file_id, mount};
use crate::base::cfg::CfgSet;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, TextRange};
use crate::project::{LoadError, LoadOptions, Membership};
use crate::syntax::ir::{COMPILE_ERROR, Item, ItemKind};

/// The maximum number of features that the hint lists.
const N_LISTED_MAX: usize = 4;

const ALL_FEATURES: &str = "--all-features";

/// An enabled item, or a whole file, with the enabled features that its code mentions.
type Part = (String, Option<TextRange>, Vec<String>);

/// The builds that `Sources::load_each_feature` has chosen so far.
#[derive(Default)]
struct Builds {
    kept: Vec<(String, Sources)>,
    /// The code that the kept builds cover.
    seen: BTreeSet<Part>,
    /// The locations of the `compile_error!` calls that even the selected build reaches.
    tolerated: BTreeSet<String>,
    /// The position in `kept` of the build with the most code, and its number of parts.
    largest: (usize, usize),
    /// One sentence for each skipped build.
    notes: Vec<String>,
}

impl Builds {
    fn starting_with(all: Sources, selected: Sources) -> Builds {
        let mut builds = Builds {
            tolerated: selected.compile_errors(),
            ..Builds::default()
        };
        builds.offer(ALL_FEATURES.to_owned(), all);
        builds.offer(String::new(), selected);
        builds
    }

    /// Keeps a build if it is needed. Returns `false` if it does not compile.
    fn offer(&mut self, flags: String, sources: Sources) -> bool {
        if let Some(place) = sources.compile_errors().difference(&self.tolerated).next() {
            self.notes.push(format!(
                "the build with `{flags}` is skipped: it reaches the `compile_error!` at {place}"
            ));
            return false;
        }

        let (parts, n_before) = (sources.parts(), self.seen.len());
        let n_parts = parts.len();
        self.seen.extend(parts);
        if self.kept.is_empty() || flags.is_empty() || self.seen.len() > n_before {
            if n_parts > self.largest.1 {
                self.largest = (self.kept.len(), n_parts);
            }
            self.kept.push((flags, sources));
        }
        true
    }

    /// Returns the kept builds. The first is the one with all features, or else the largest.
    fn finish(mut self) -> Vec<(String, Sources)> {
        if self.kept[0].0 != ALL_FEATURES {
            self.kept[..=self.largest.0].rotate_right(1);
        }
        let project = Arc::make_mut(&mut self.kept[0].1.project);
        project.notes.extend(self.notes);
        for (_, sources) in &mut self.kept[1..] {
            sources.cache = Arc::default();
        }
        self.kept
    }
}

impl Sources {
    /// Loads several feature combinations ("builds") that together cover all feature-gated code,
    /// and returns each with its command-line flags. The build with all features comes first, and
    /// the one that `options` select is always included. A build with no feature or a single
    /// feature is included if it covers additional code.
    ///
    /// A build that reaches a `compile_error!` which the selected one does not is skipped, and
    /// named in the notes of the first build. A feature that cannot be built alone is then tried
    /// together with the selected ones.
    ///
    /// All builds have the same list of files, so a [`FileId`] means the same in each.
    pub fn load_each_feature(options: &LoadOptions) -> Result<Vec<(String, Sources)>, LoadError> {
        let all = Sources::load(&LoadOptions {
            all_features: true,
            ..options.clone()
        })?;
        // The other builds find the parsed files in the cache.
        if all.files.iter().any(|file| !file.is_kept) {
            all.keep(&[], &[]);
        }

        let project = Arc::clone(&all.project);
        let names: BTreeSet<&String> = project
            .packages
            .iter()
            .filter(|package| package.membership == Membership::Member)
            .flat_map(|package| &package.declared_features)
            .filter(|name| *name != "default")
            .collect();
        let mut builds = Builds::starting_with(all, Sources::load(options)?);
        for feature in std::iter::once(None).chain(names.into_iter().map(Some)) {
            let flag = feature.map(|name| format!(" --features {name}"));
            let flag = flag.unwrap_or_default();
            let added = LoadOptions {
                features: options.features.iter().chain(feature).cloned().collect(),
                ..options.clone()
            };
            let alone = Sources::load(&LoadOptions {
                no_default_features: true,
                ..added.clone()
            })?;
            let compiles = builds.offer(format!("--no-default-features{flag}"), alone);
            if !compiles && feature.is_some() && !options.no_default_features {
                builds.offer(flag.trim_start().to_owned(), Sources::load(&added)?);
            }
        }

        let mut builds = builds.finish();
        let files = builds.iter().flat_map(|(_, sources)| &sources.files);
        let files: BTreeMap<String, SourceFile> = files
            .map(|file| (file.path.clone(), file.clone()))
            .collect();
        for (_, sources) in &mut builds {
            sources.add_files(&files);
        }
        Ok(builds)
    }

    /// Returns a hint for the user if disabled features hide most of the files or all function
    /// bodies. The hint gives the command that enables them.
    pub(crate) fn features_hint(&self, n_bodies: usize) -> Option<String> {
        if self.n_shared_files > 0 || n_bodies > 0 && self.n_unreached_files <= self.files.len() {
            return None;
        }

        let (mut features, mut hidden) = (BTreeSet::new(), BTreeSet::new());
        for source in &self.crates {
            let package = &self.project.packages[source.package];
            if package.membership != Membership::Member {
                continue;
            }
            let off = || package.declared_features.difference(&package.features);
            let with_all = off().fold(source.cfg.clone(), |cfg, name| cfg.with_feature(name));
            for id in source.files() {
                let mentions = feature_mentions(self.file(id).text());
                features
                    .extend(off().filter(|name| mentions.iter().any(|mention| mention.1 == *name)));
                for module in self.modules_off(source, id, &with_all) {
                    let is_folder = module.ends_with("mod.rs");
                    let folder = module.parent().filter(|_| is_folder).map(Path::to_owned);
                    collect_rust_files(folder.unwrap_or(module.with_extension("")), &mut hidden);
                    hidden.insert(module);
                }
            }
        }

        if features.is_empty() || n_bodies > 0 && hidden.len() <= self.files.len() {
            return None;
        }
        let features: Vec<&str> = features.into_iter().map(String::as_str).collect();
        let flags = if features.len() > N_LISTED_MAX {
            ALL_FEATURES.to_owned()
        } else {
            format!("--features {}", features.join(","))
        };
        Some(format!(
            "most of the code is behind features that are off; to check it in full: cargo interlock check {flags}"
        ))
    }

    /// Returns the files of the modules that `file` declares but that are currently disabled, and
    /// that the `cfg` options `wider` would enable.
    fn modules_off(
        &self,
        source: &CrateSource,
        file: FileId,
        wider: &CfgSet,
    ) -> Vec<std::path::PathBuf> {
        let links = mount::links(&self.file(file).outline, &source.places[&file], wider).links;
        links
            .into_iter()
            .filter(|link| !source.module_files.contains_key(&(file, link.range)))
            .filter_map(|link| link.candidates.into_iter().find(|path| path.is_file()))
            .collect()
    }

    /// Returns the files and items that the current features enable.
    fn parts(&self) -> BTreeSet<Part> {
        let of_file = |(source, id): (&CrateSource, FileId)| {
            let (file, mut parts) = (self.file(id), Vec::new());
            let is_on = |predicate| source.cfg.matches(predicate);
            if file.outline.cfg.as_ref().is_none_or(is_on) {
                parts.push((file.path.clone(), None, Vec::new()));
                if file.text().contains("cfg") {
                    let mentions = feature_mentions(file.text());
                    add_parts((file, &source.cfg, &mentions), &file.items(), &mut parts);
                }
            }
            parts
        };

        let crates = self.crates.iter();
        let files: Vec<_> = crates
            .flat_map(|source| source.files().into_iter().map(move |id| (source, id)))
            .collect();
        in_pool(|| files.into_par_iter().flat_map_iter(of_file).collect())
    }

    /// Returns the locations of the `compile_error!` items that the current features enable.
    pub(super) fn compile_errors(&self) -> BTreeSet<String> {
        let mut places = BTreeSet::new();
        for source in &self.crates {
            let files = source.files().into_iter().map(|id| self.file(id));
            for file in files.filter(|file| file.text().contains("compile_error")) {
                let is_on = |predicate| source.cfg.matches(predicate);
                let mut lines = Vec::new();
                if file.outline.cfg.as_ref().is_none_or(is_on) {
                    add_compile_errors(&source.cfg, &file.items(), &mut lines);
                }
                places.extend(lines.iter().map(|line| format!("{}:{line}", file.path)));
            }
        }
        places
    }

    /// Extends the list of files to `all`, which is keyed by path, and renumbers the crates' files.
    fn add_files(&mut self, all: &BTreeMap<String, SourceFile>) {
        let files = all.values().map(|file| match self.file_id(&file.path) {
            Some(own) => self.file(own).clone(),
            None => file.clone(),
        });
        let files: Vec<SourceFile> = files.collect();
        let own = all.keys().enumerate();
        let ids: Vec<FileId> = own
            .filter(|(_, path)| self.file_id(path).is_some())
            .map(|(position, _)| file_id(position))
            .collect();

        let new = |old: FileId| ids[old.0 as usize];
        for source in &mut self.crates {
            let links = std::mem::take(&mut source.module_files).into_iter();
            let places = std::mem::take(&mut source.places).into_iter();
            source.root = new(source.root);
            source.module_files = links
                .map(|((from, range), to)| ((new(from), range), new(to)))
                .collect();
            source.places = places.map(|(file, place)| (new(file), place)).collect();
        }
        self.files = files;
    }
}

/// Collects the enabled items into `parts`. A function is recorded with the enabled features that
/// it mentions, so that each combination of them counts as different code.
fn add_parts(
    (file, cfg, mentions): (&SourceFile, &CfgSet, &[(u32, &str)]),
    items: &[Item],
    parts: &mut Vec<Part>,
) {
    let is_on = |item: &&Item| {
        item.cfg
            .as_ref()
            .is_none_or(|predicate| cfg.matches(predicate))
    };
    for item in items.iter().filter(is_on) {
        let (range, is_function) = (item.range.plain(), matches!(item.kind, ItemKind::Fn(_)));
        let features = mentions
            .iter()
            .filter(|(line, _)| is_function && (range.start.line..=range.end.line).contains(line))
            .filter(|(_, name)| cfg.values_of("feature").any(|feature| feature == *name))
            .map(|(_, name)| (*name).to_owned());
        parts.push((file.path.clone(), Some(item.range), features.collect()));
        add_parts((file, cfg, mentions), item.members(), parts);
    }
}

/// Collects the lines of the enabled `compile_error!` items.
fn add_compile_errors(cfg: &CfgSet, items: &[Item], lines: &mut Vec<u32>) {
    let is_on = |item: &&Item| {
        item.cfg
            .as_ref()
            .is_none_or(|predicate| cfg.matches(predicate))
    };
    for item in items.iter().filter(is_on) {
        lines.extend((item.name == COMPILE_ERROR).then(|| item.range.plain().start.line));
        add_compile_errors(cfg, item.members(), lines);
    }
}

/// Returns the line and the name of each `feature = "name"` in a text.
fn feature_mentions(text: &str) -> Vec<(u32, &str)> {
    fn name(rest: &str) -> Option<&str> {
        let quoted = rest.trim_start().strip_prefix('=')?.trim_start();
        quoted.strip_prefix('"')?.split('"').next()
    }

    let mut mentions = Vec::new();
    for (number, line) in (1..).zip(text.lines()) {
        let names = line.split("feature").skip(1).filter_map(name);
        mentions.extend(names.map(|name| (number, name)));
    }
    mentions
}
