//! Finds and reads audit manifests and their records.

use std::path::{Path, PathBuf};

use anyhow::{Context, anyhow};
use interlock_claims::internal::{Manifest, SavedAudit, Terms, Watch, parse_with_terms};
use interlock_claims::{Method, Record, TargetSource};
use interlock_reports::internal::NextCommand;
use interlock_source::LoadOptions;
use interlock_source::internal::{RealPath, discover};

use super::given_build::{extend_build, select_packages};
use super::moved_target::follow_target;
use crate::args::DecideArgs;
use crate::config::suggestion;
use crate::ending::{advised, retry};
use crate::exit_code::UsageError;
use crate::input::{read_optional, read_text};

pub(super) const MANIFEST: &str = "audit.toml";
pub(super) const AUDITS: &str = "audits";

/// The manifests that the command line selects.
pub(super) struct Selection {
    /// The directory of audits, if the command runs all audits in one.
    pub(super) folder: Option<PathBuf>,
    /// Each manifest, with the path by which a command names it.
    pub(super) files: Vec<(PathBuf, PathBuf)>,
}

/// A manifest, with the options of the command line applied.
pub(super) struct Loaded {
    pub(super) name: String,
    pub(super) file: PathBuf,
    /// The path by which a command names the manifest.
    pub(super) argument: PathBuf,
    pub(super) manifest: Manifest,
    pub(super) terms: Terms,
}

/// The audits that cannot be run, each by name and with the reason.
pub(super) type Skipped = Vec<(String, String)>;

impl Selection {
    pub(super) fn of(given: Option<&Path>) -> anyhow::Result<Selection> {
        let argument = given.unwrap_or(Path::new(MANIFEST));
        let file = manifest_file(argument);
        if file.exists() {
            return Ok(Selection {
                folder: None,
                files: vec![(file, argument.to_owned())],
            });
        }

        for folder in given.map_or_else(default_folders, |own| vec![own.to_owned()]) {
            let entries = std::fs::read_dir(&folder).into_iter().flatten().flatten();
            let mut files: Vec<(PathBuf, PathBuf)> = entries
                .map(|entry| (entry.path().join(MANIFEST), entry.path()))
                .filter(|(file, _)| file.exists())
                .collect();
            files.sort();
            if !files.is_empty() {
                let folder = Some(folder);
                return Ok(Selection { folder, files });
            }
        }
        Err(advised(
            anyhow!(
                "there is no audit manifest {}; name one or its folder",
                file.display()
            ),
            NextCommand::new(
                "to write one from the commit that fixed a bug",
                "cargo interlock audit --from-fix HEAD",
            ),
        ))
    }

    /// Reads every manifest. Among several audits, one is skipped if its target is a repository
    /// that must be checked out first.
    pub(super) fn load(&self, args: &DecideArgs) -> anyhow::Result<(Vec<Loaded>, Skipped)> {
        let (mut audits, mut skipped) = (Vec::new(), Vec::new());
        for (file, argument) in &self.files {
            let loaded =
                Loaded::read(file, argument, args).map_err(|error| advised(error, retry()))?;
            match loaded.root(args) {
                Err(UsageError(why)) if self.folder.is_some() => skipped.push((loaded.name, why)),
                _ => audits.push(loaded),
            }
        }
        select_claims(&mut audits, &args.claims)?;
        Ok((audits, skipped))
    }
}

/// Returns `audits` in the current directory and in each one above it, up to the repository's root.
fn default_folders() -> Vec<PathBuf> {
    let here = std::env::current_dir().unwrap_or_default();
    let n_above = here.ancestors().position(|own| own.join(".git").exists());
    let above = |n_steps| std::iter::repeat_n("..", n_steps).chain([AUDITS]).collect();
    (0..=n_above.unwrap_or(0)).map(above).collect()
}

/// Returns the manifest's path. A directory means the `audit.toml` in it.
fn manifest_file(given: &Path) -> PathBuf {
    if given.is_dir() {
        given.join(MANIFEST)
    } else {
        given.to_owned()
    }
}

fn select_claims(audits: &mut Vec<Loaded>, ids: &[String]) -> Result<(), UsageError> {
    let claims = audits.iter().flat_map(|own| &own.manifest.claims);
    let mut known: Vec<&str> = claims.map(|claim| claim.id.as_str()).collect();
    if audits.iter().any(Loaded::has_watches) {
        known.push(Watch::CLAIM_ID);
    }
    if let Some(id) = ids.iter().find(|id| !known.contains(&id.as_str())) {
        let advice = suggestion(id, &known);
        return Err(UsageError(format!("no claim is called `{id}`{advice}")));
    }
    audits.retain_mut(|own| {
        let is_wanted = |id: &str| ids.is_empty() || ids.iter().any(|wanted| wanted == id);
        own.manifest.claims.retain(|claim| is_wanted(&claim.id));
        if let Some(fix) = own
            .terms
            .fix
            .as_mut()
            .filter(|_| !is_wanted(Watch::CLAIM_ID))
        {
            fix.pieces
                .extend(fix.watches.drain(..).map(|watch| watch.function));
        }
        !own.manifest.claims.is_empty() || own.has_watches()
    });
    Ok(())
}

/// Returns the manifests and the directories of audits in a workspace's root and above it, and then each other manifest of the
/// repository that is about this workspace.
pub(crate) fn audit_places(root: &Path) -> Vec<PathBuf> {
    let top = crate::git::repository_root(root).unwrap_or(root);
    let folders = root
        .ancestors()
        .take_while(|folder| folder.starts_with(top));
    let usual = folders.flat_map(|folder| [folder.join(MANIFEST), folder.join(AUDITS)]);
    let (mut places, mut known) = (Vec::new(), Vec::new());
    for place in usual {
        if let Ok(selection) = Selection::of(Some(&place)) {
            known.extend(selection.files.into_iter().map(|(file, _)| file));
            places.push(place);
        }
    }

    let listed = crate::git::git(top, &["ls-files", "-z", "--", &format!("*/{MANIFEST}")]);
    let files = listed
        .iter()
        .flat_map(|it| it.split_terminator('\0'))
        .map(|it| top.join(it));
    let others =
        files.filter(|file| !known.contains(file) && file.exists() && is_about(file, root));
    places.extend(others.filter_map(|file| Some(file.parent()?.to_owned())));
    places
}

/// Returns `true` if a file is an audit of the workspace in `root`. Other tools have an `audit.toml` too, so a damaged one counts
/// only in a folder of audits.
fn is_about(file: &Path, root: &Path) -> bool {
    let Ok(loaded) = Loaded::plain(file, file, None) else {
        let mut folders = file.strip_prefix(root).into_iter().flat_map(Path::iter);
        return folders.any(|folder| folder == AUDITS);
    };
    let Ok(target) = loaded.root_or(None) else {
        return false;
    };
    let options = LoadOptions {
        dir: match target.is_file() {
            true => target.with_file_name(""),
            false => target,
        },
        ..LoadOptions::default()
    };
    discover(&options).is_ok_and(|project| project.root.real_path().ok() == root.real_path().ok())
}

/// Reads the audits of the workspace in `root`.
pub(crate) fn saved_audits(root: &Path) -> Vec<SavedAudit> {
    let root = root.real_path().unwrap_or_else(|_| root.to_owned());
    let top = crate::git::repository_root(&root).unwrap_or(&root);
    let places = audit_places(&root).into_iter();
    let selections = places.filter_map(|place| Selection::of(Some(&place)).ok());

    let mut audits = Vec::new();
    for (file, argument) in selections.flat_map(|selection| selection.files) {
        let path = super::tree_files::relative(top, &argument);
        let Ok(loaded) = Loaded::plain(&file, &argument, None) else {
            crate::output::print_stderr(&format!(
                "note: the review leaves out {path}, which is no valid audit"
            ));
            continue;
        };
        let target = loaded.root_or(None).ok().and_then(|it| it.real_path().ok());
        if target.is_some_and(|it| it == root || it == root.join("Cargo.toml")) {
            audits.push(SavedAudit {
                path,
                manifest: loaded.manifest,
                terms: loaded.terms,
            });
        }
    }
    audits
}

impl Loaded {
    fn has_watches(&self) -> bool {
        self.terms
            .fix
            .as_ref()
            .is_some_and(|fix| !fix.watches.is_empty())
    }

    /// Reads a manifest without the options of a command line, apart from the checkout `target`.
    pub(super) fn plain(
        file: &Path,
        argument: &Path,
        target: Option<&Path>,
    ) -> anyhow::Result<Loaded> {
        let (mut manifest, terms) =
            parse_with_terms(&file.display().to_string(), &read_text(file)?)
                .map_err(|error| UsageError(error.to_string()))?;
        manifest.read_patches(|patch| {
            read_text(&file.with_file_name(patch))
                .map_err(|error| UsageError(format!("{}: {error:#}", file.display())))
        })?;

        let mut loaded = Loaded {
            name: name_of(file),
            file: file.to_owned(),
            argument: argument.to_owned(),
            manifest,
            terms,
        };
        if loaded.terms.is_lenient {
            follow_target(&mut loaded, target);
        }
        Ok(loaded)
    }

    fn read(file: &Path, argument: &Path, args: &DecideArgs) -> anyhow::Result<Loaded> {
        let mut loaded = Loaded::plain(file, argument, args.target.as_deref())?;
        let manifest = &mut loaded.manifest;
        for build in &mut manifest.builds {
            extend_build(build, &args.cargo, &args.cfgs);
        }
        for method in manifest.claims.iter_mut().flat_map(|own| &mut own.methods) {
            if let Method::Test(test)
            | Method::OverlaidTest(test)
            | Method::RecordedTest(test)
            | Method::ExploredTest(test, _) = method
            {
                test.target.features.extend(args.cargo.feature_names());
                test.target.no_default_features |= args.cargo.no_default_features;
            }
        }

        if let Ok(root) = loaded.root(args) {
            for build in &mut loaded.manifest.builds {
                select_packages(build, &args.selection, &root)?;
            }
        }
        Ok(loaded)
    }

    /// Returns the target's directory or `Cargo.toml`.
    pub(super) fn root(&self, args: &DecideArgs) -> Result<PathBuf, UsageError> {
        self.root_or(args.target.as_deref())
    }

    /// Returns the checkout `given`, or else the target that the manifest names.
    pub(super) fn root_or(&self, given: Option<&Path>) -> Result<PathBuf, UsageError> {
        let folder = self.file.parent().unwrap_or(Path::new("."));
        match (given, &self.manifest.target.source) {
            (Some(given), _) => Ok(given.to_owned()),
            (None, TargetSource::Path(path)) => Ok(folder.join(path)),
            (None, TargetSource::Commit { repository, commit }) => Err(UsageError(format!(
                "this audit is about {repository} at {commit}: check that commit out and name \
                 the folder with --target DIR"
            ))),
        }
    }
}

/// Returns an audit's name: that of its directory, or of a manifest not called `audit.toml`.
pub(super) fn name_of(file: &Path) -> String {
    let folder = file.with_file_name(".").real_path().unwrap_or_default();
    let name = match file.ends_with(MANIFEST) {
        true => folder.file_name(),
        false => file.file_stem(),
    };
    name.map_or("audit".into(), |own| own.to_string_lossy().into_owned())
}

/// Returns the path of a manifest's record: `verdicts.json`, or `NAME.verdicts.json` for a manifest
/// not called `audit.toml`.
pub(super) fn record_file(manifest: &Path) -> PathBuf {
    match manifest.ends_with(MANIFEST) {
        true => manifest.with_file_name("verdicts.json"),
        false => manifest.with_extension("verdicts.json"),
    }
}

/// Reads a record, if the file exists.
pub(super) fn read_record(file: &Path) -> anyhow::Result<Option<Record>> {
    let parse = |text: String| {
        Record::parse(&text)
            .map_err(|error| UsageError(error.to_string()))
            .with_context(|| format!("failed to read {}", file.display()))
    };
    read_optional(file)?.map(parse).transpose()
}
