//! Finds the file that an item-level `include!` names, and lists the `include!` calls whose files
//! are not read.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::{Sources, Unread};
use crate::base::cfg::CfgSet;
use crate::base::real_path::RealPath;
use crate::syntax::ir::{Item, ItemKind};

/// The maximum number of `include!` locations listed in the note about generated files.
const N_NAMED_MAX: usize = 5;

/// The reason why an `include!` is not followed.
pub(super) enum Refusal {
    /// The path depends on the build, as with `OUT_DIR`.
    Generated,
    LeavesPackage,
    IncludesItself,
}

/// The `include!` calls of a workspace that are not followed.
#[derive(Default)]
pub(crate) struct Unfollowed {
    /// The file and line of each call whose path depends on the build.
    pub(crate) generated: BTreeSet<(String, u32)>,
    /// The `include!` calls that name their own file, or one outside the package that is not Rust.
    pub(crate) refused: BTreeSet<Unread>,
}

impl Unfollowed {
    /// Returns a note for the user that lists the `include!` calls of generated files, or `None` if
    /// there are none.
    pub(crate) fn note(&self) -> Option<String> {
        let named = self.generated.iter().take(N_NAMED_MAX);
        let mut places: Vec<String> = named.map(|(file, line)| format!("{file}:{line}")).collect();
        let n_more = self.generated.len() - places.len();
        places.extend((n_more > 0).then(|| format!("and {n_more} more")));
        (!places.is_empty()).then(|| {
            let places = places.join(", ");
            format!("`include!` of a generated file (`OUT_DIR`) is not read: {places}")
        })
    }
}

impl Sources {
    /// Returns the enabled `include!` calls that are not followed.
    pub(crate) fn unfollowed_includes(&self) -> Unfollowed {
        let mut found = Unfollowed::default();
        for source in &self.crates {
            for file in source.files().into_iter().map(|id| self.file(id)) {
                let is_on = |predicate| source.cfg.matches(predicate);
                let mut calls = Vec::new();
                if file.outline.cfg.as_ref().is_none_or(is_on) {
                    add_calls(&file.outline.modules, &source.cfg, &mut calls);
                }

                for (line, path) in calls {
                    let reason = match target(&file.absolute, path) {
                        Ok(_) => continue,
                        Err(Refusal::Generated) => {
                            found.generated.insert((file.path.clone(), line));
                            continue;
                        }
                        Err(Refusal::LeavesPackage) => {
                            "is outside the package, and is not a `.rs` file"
                        }
                        Err(Refusal::IncludesItself) => "names its own file",
                    };
                    found.refused.insert(Unread {
                        path: file.path.clone(),
                        line,
                        reason: format!("`include!` of `{}` {reason}", path.unwrap_or_default()),
                    });
                }
            }
        }
        found
    }
}

/// Returns the file that an `include!` in `file` names. The file may be missing.
pub(super) fn target(file: &Path, written: Option<&str>) -> Result<PathBuf, Refusal> {
    let file = file.real_path().unwrap_or_else(|_| file.to_owned());
    let folder = file.parent().unwrap_or(Path::new(""));
    let mut above = folder.ancestors();
    let package = above.find(|above| above.join("Cargo.toml").is_file());
    let package = package.unwrap_or(folder);

    let written = written.ok_or(Refusal::Generated)?;
    let (base, rest) = match written.strip_prefix("${CARGO_MANIFEST_DIR}") {
        Some(rest) => (package, rest.trim_start_matches('/')),
        None => (folder, written),
    };
    if rest.contains("${") {
        return Err(Refusal::Generated);
    }

    let path = base.join(rest);
    match path.real_path() {
        Ok(real) if real == file => Err(Refusal::IncludesItself),
        // A report quotes what is read, and any file of the machine could be named.
        Ok(real) if !real.starts_with(package) && real.extension() != Some("rs".as_ref()) => {
            Err(Refusal::LeavesPackage)
        }
        _ => Ok(path),
    }
}

/// Collects the line and the written path of each enabled `include!`.
fn add_calls<'a>(items: &'a [Item], cfg: &CfgSet, calls: &mut Vec<(u32, Option<&'a str>)>) {
    let is_on = |item: &&Item| {
        item.cfg
            .as_ref()
            .is_none_or(|predicate| cfg.matches(predicate))
    };
    for item in items.iter().filter(is_on) {
        match &item.kind {
            ItemKind::Module { path, .. } if item.is_include() => {
                calls.push((item.range.plain().start.line, path.as_deref()));
            }
            _ => add_calls(item.members(), cfg, calls),
        }
    }
}
