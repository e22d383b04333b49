//! Turns on the features that a build leaves off, without running cargo or parsing a file again.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::PathBuf;
use std::sync::Arc;

use super::{CrateSource, SourceFile, Sources, file_id, mount};
use crate::base::cfg::{CfgExpr, CfgSet};
use crate::base::span::{FileId, LineCol, Span, TextRange};
use crate::project::Membership;
use crate::project::expansions::Expansions;
use crate::project::selection::matches_pattern;

/// Features, each after the position of its package.
pub(crate) type Features = BTreeSet<(usize, String)>;

/// The code that only the added features enable.
#[derive(Debug, Default)]
pub(crate) struct Added {
    pub(crate) code: BTreeMap<FileId, Vec<(TextRange, Features)>>,
    /// The features that stay off, because they reach a `compile_error!`.
    pub(crate) refused: Features,
}

const WHOLE_FILE: TextRange = TextRange {
    start: LineCol { line: 0, column: 0 },
    end: LineCol {
        line: u32::MAX,
        column: 0,
    },
};

impl Added {
    /// Returns the features of each piece of added code that overlaps `span`.
    pub(crate) fn at(&self, span: Span) -> impl Iterator<Item = &Features> {
        let pieces = self.code.get(&span.file).into_iter().flatten();
        pieces
            .filter(move |(range, _)| range.start < span.range.end && span.range.start < range.end)
            .map(|(_, features)| features)
    }
}

impl Sources {
    /// Returns these sources with all features of the members, except those that match `skipped`
    /// or belong to another platform. New files follow the others, so that a [`FileId`] means the
    /// same in both builds.
    pub(crate) fn widened(&self, skipped: &[String]) -> (Sources, Added) {
        let mut wide = Sources {
            cache: Arc::new(self.cache.beside("features")),
            n_shared_files: self.files.len(),
            ..self.clone()
        };

        // Each round loads the modules that are now enabled, or refuses at least one more feature.
        let (mut refused, mut is_loaded) = (Features::new(), false);
        loop {
            let (mut added, expansions) = (Added::default(), Expansions::of(&wide));
            let mut changed = Vec::new();
            for (idx, narrow) in self.crates.iter().enumerate() {
                wide.crates[idx].cfg = self.wider_cfg(narrow, skipped, &refused);
                if wide.crates[idx].cfg != narrow.cfg
                    && wide.find_added(&expansions, &wide.crates[idx], &narrow.cfg, &mut added)
                {
                    changed.push(idx);
                }
            }

            if !added.refused.is_empty() {
                self.refuse(added.refused, &mut refused);
                wide.crates.clone_from(&self.crates);
                is_loaded = false;
            } else if is_loaded || changed.is_empty() {
                return (wide, Added { refused, ..added });
            } else {
                wide.load_modules(&changed);
                is_loaded = true;
            }
        }
    }

    /// Adds `open` to `refused`, with the features that are off and imply one of them.
    fn refuse(&self, mut open: Features, refused: &mut Features) {
        let packages = &self.project.packages;
        while let Some((owner_idx, name)) = open.pop_first() {
            if !refused.insert((owner_idx, name.clone())) {
                continue;
            }
            let full = format!("{}/{name}", packages[owner_idx].name);
            for (idx, package) in packages.iter().enumerate() {
                let entry = if idx == owner_idx { &name } else { &full };
                for (feature, list) in &package.feature_lists {
                    if list.contains(entry) && !package.features.contains(feature) {
                        open.insert((idx, feature.clone()));
                    }
                }
            }
        }
    }

    fn wider_cfg(&self, source: &CrateSource, skipped: &[String], refused: &Features) -> CfgSet {
        let package = &self.project.packages[source.package];
        let is_wanted = |name: &&String| {
            let full = format!("{}/{name}", package.name);
            let skips = |pattern: &String| {
                matches_pattern(pattern, if pattern.contains('/') { &full } else { name })
            };
            package.membership == Membership::Member
                && !package.foreign_features.contains(*name)
                && !skipped.iter().any(skips)
                && !refused.contains(&(source.package, (*name).clone()))
        };
        let wanted = package.declared_features.iter().filter(is_wanted);
        wanted.fold(source.cfg.clone(), |cfg, name| cfg.with_feature(name))
    }

    /// Adds the code of a crate that `narrow` disables. Returns `true` if there is any.
    fn find_added(
        &self,
        expansions: &Expansions,
        source: &CrateSource,
        narrow: &CfgSet,
        added: &mut Added,
    ) -> bool {
        let needs = |predicate: &CfgExpr| {
            let names = needed(predicate, narrow, &source.cfg).into_iter();
            Features::from_iter(names.map(|name| (source.package, name.clone())))
        };
        let links = BTreeMap::from_iter(source.module_files.clone());

        let (mut open, mut seen) = (vec![(source.root, Features::new())], BTreeSet::new());
        let mut found = Vec::new();
        while let Some((file, mut of_file)) = open.pop() {
            let outline = &self.file(file).outline;
            if !seen.insert(file) || outline.cfg.iter().any(|cfg| !source.cfg.matches(cfg)) {
                continue;
            }
            of_file.extend(outline.cfg.iter().flat_map(needs));

            let mut pieces = vec![(
                Span {
                    file,
                    range: WHOLE_FILE,
                },
                of_file.clone(),
            )];
            let all = outline.conditionals.iter();
            for code in all.filter(|code| source.cfg.matches(&code.predicate)) {
                let own = needs(&code.predicate);
                match code.is_error {
                    true => added.refused.extend(own.last().or(of_file.last()).cloned()),
                    false => pieces.push((expansions.span(file, code.range), own)),
                }
            }
            pieces.retain(|(_, features)| !features.is_empty());

            let modules = links.range((file, TextRange::default())..);
            for ((_, range), to) in modules.take_while(|((from, _), _)| *from == file) {
                let item = expansions.span(file, *range);
                let around = pieces.iter().filter(|(span, _)| span.contains(item));
                let features = around.flat_map(|(_, features)| features).chain(&of_file);
                open.push((*to, features.cloned().collect()));
            }
            found.extend(pieces);
        }

        let has_any = !found.is_empty();
        for (span, features) in found {
            added
                .code
                .entry(span.file)
                .or_default()
                .push((span.range, features));
        }
        has_any
    }

    /// Builds the module trees of the crates at `positions` again.
    fn load_modules(&mut self, positions: &[usize]) {
        let crates = positions.iter().map(|idx| &self.crates[*idx]);
        let roots = crates.map(|source| (source.places[&source.root].path.clone(), &source.cfg));
        let loaded = mount::load(roots.collect(), &self.files, &self.cache, &self.macros);

        let paths = self.files.iter().map(|file| file.absolute.clone());
        let mut ids: HashMap<PathBuf, FileId> = paths.zip((0..).map(FileId)).collect();
        for (path, parsed) in loaded.files {
            ids.entry(path).or_insert_with_key(|path| {
                self.files
                    .push(SourceFile::of(&self.project, path.clone(), parsed));
                file_id(self.files.len() - 1)
            });
        }
        for (idx, tree) in positions.iter().zip(loaded.crates) {
            let source = &mut self.crates[*idx];
            let links = tree.links.into_iter();
            let places = tree.places.into_iter();
            source.module_files = links
                .map(|(file, range, to)| ((ids[&file], range), ids[&to]))
                .collect();
            source.places = places.map(|(file, place)| (ids[&file], place)).collect();
        }
    }
}

/// Returns features of `wide` that give `predicate` another value than it has under `narrow`.
fn needed<'p>(predicate: &'p CfgExpr, narrow: &CfgSet, wide: &CfgSet) -> Vec<&'p String> {
    let inner = |part| needed(part, narrow, wide);
    match (predicate, wide.matches(predicate)) {
        (_, value) if value == narrow.matches(predicate) => Vec::new(),
        (CfgExpr::Flag(name) | CfgExpr::KeyValue(_, name), _) => vec![name],
        (CfgExpr::Not(part), _) => inner(part),
        (CfgExpr::All(parts), true) | (CfgExpr::Any(parts), false) => {
            parts.iter().flat_map(inner).collect()
        }
        (CfgExpr::All(parts) | CfgExpr::Any(parts), _) => {
            let mut choices = parts.iter().map(inner);
            choices.find(|names| !names.is_empty()).unwrap_or_default()
        }
    }
}
