//! `cargo interlock audit rename`.

use std::path::Path;

use anyhow::Context;
use interlock_claims::Restoration;
use interlock_claims::internal::{Manifest, Rename, SourceNames};
use interlock_reports::fix_diff;
use interlock_source::Workspace;
use interlock_source::internal::RealPath;

use super::decide::analyse;
use super::manifests::{Loaded, MANIFEST, Selection};
use super::tree_copy::TreeCopy;
use super::tree_files::relative;
use crate::args::AuditRenameArgs;
use crate::exit_code::{Outcome, UsageError};
use crate::git::{git, repository_root};
use crate::input::read_text;
use crate::output::{print, print_stderr, write_file};

/// The text of a manifest, with the renames that were made in it.
struct Edited {
    text: String,
    renames: Vec<Rename>,
}

/// Edits the selected manifests. None is written unless all can be edited.
pub(super) fn run(args: &AuditRenameArgs) -> anyhow::Result<Outcome> {
    let (selection, target) = (
        Selection::of(args.audit.as_deref())?,
        args.target.as_deref(),
    );
    let (mut edits, mut refusal, mut analysed) = (Vec::new(), None, None);
    for (file, argument) in &selection.files {
        let loaded = Loaded::plain(file, argument, target)?;
        let root = match loaded.root_or(target) {
            Err(UsageError(why)) if selection.folder.is_some() => {
                print_stderr(&format!("note: skipped the audit {}: {why}", loaded.name));
                continue;
            }
            root => root?,
        };
        let key = (
            loaded.manifest.builds[0].clone(),
            root.real_path().unwrap_or(root),
        );
        let workspace = match analysed.take() {
            Some((known, workspace)) if known == key => workspace,
            _ => analyse(&key.0, &key.1)?,
        };
        let (_, workspace) = analysed.insert((key, workspace));

        let (today, old) = (SourceNames::of(workspace), read_text(file)?);
        let mut edited = Edited {
            text: old.clone(),
            renames: Vec::new(),
        };
        match args
            .old
            .as_ref()
            .zip(args.new.as_ref())
            .map(|(old, new)| today.stated_rename(old, new))
        {
            Some(Ok(rename)) => edited.apply(&today, rename),
            Some(Err(why)) => refusal = Some(why),
            None => edited.apply_detected(&loaded, workspace, &today)?,
        }
        edited.manifest()?;
        edits.extend((edited.text != old).then_some((loaded, old, edited)));
    }

    if edits.is_empty() {
        if let Some(old) = &args.old {
            return Err(UsageError(
                refusal.unwrap_or(format!("no manifest has a name `{old}` to replace")),
            )
            .into());
        }
        print_stderr(
            "no rename was detected; give the names with `cargo interlock audit rename OLD NEW`",
        );
    }
    for (loaded, old, edited) in &edits {
        edited.show(loaded, old)?;
        if !args.dry_run {
            write_file(&loaded.file, &in_format_of(&loaded.file, &edited.text))?;
            print_stderr(&format!("wrote {}", loaded.file.display()));
        }
    }
    Ok(Outcome::Clean)
}

impl Edited {
    fn manifest(&self) -> anyhow::Result<Manifest> {
        Manifest::parse(MANIFEST, &self.text).context("failed to edit the manifest")
    }

    fn apply(&mut self, today: &SourceNames<'_>, rename: Rename) {
        let text = today.rewritten(&self.text, &rename);
        self.renames.extend((text != self.text).then_some(rename));
        self.text = text;
    }

    /// Makes the renames that the history shows. The manifest's old code, which tells less, stands in
    /// for the fix's commit if that is not at hand.
    fn apply_detected(
        &mut self,
        loaded: &Loaded,
        workspace: &Workspace,
        today: &SourceNames<'_>,
    ) -> anyhow::Result<()> {
        let mut copies = TreeCopy::of_workspace(workspace, &loaded.manifest.builds[0]);
        let origin = loaded
            .manifest
            .claims
            .iter()
            .find_map(|claim| claim.origin.clone())
            .or_else(|| loaded.terms.fix.as_ref()?.commit.clone());
        let revisions = [
            last_commit(&loaded.file).or(Some("HEAD".to_owned())),
            origin.clone(),
            None,
        ];
        for revision in revisions {
            let is_last = revision == origin;
            // The history is optional: a clone may be shallow, and an origin may be no commit.
            let Ok(earlier) = revision
                .map(|revision| copies.analysed_at(&revision, &[]))
                .transpose()
            else {
                continue;
            };
            let earlier = earlier.as_deref().map(SourceNames::of);
            for rename in today.renames((&self.manifest()?, &self.text), earlier.as_ref()) {
                self.apply(today, rename);
            }
            if is_last {
                break;
            }
        }
        Ok(())
    }

    fn show(&self, loaded: &Loaded, old: &str) -> anyhow::Result<()> {
        for Rename { old, new, .. } in &self.renames {
            print_stderr(&format!("`{old}` is `{new}` now"));
        }
        let mut bugs = loaded.manifest.claims.iter().flat_map(|claim| &claim.bugs);
        if bugs.any(|bug| {
            matches!(
                bug.by,
                Restoration::Patch { .. }
                    | Restoration::Commit { .. }
                    | Restoration::CommitWithTests { .. }
            )
        }) {
            print_stderr(
                "note: a commit or patch that puts the bug back still uses the old names: \
                 replace that `[[claim.control]]`, or set `strict = false` in `[audit]`",
            );
        }
        let path = loaded
            .file
            .to_string_lossy()
            .replace(std::path::MAIN_SEPARATOR, "/");
        print(&fix_diff(&path, old, &self.text))
    }
}

/// Returns the commit that last changed a file.
fn last_commit(file: &Path) -> Option<String> {
    let file = file.real_path().ok()?;
    let repository = repository_root(file.parent()?)?;
    let path = format!(":(literal){}", relative(repository, &file));
    let id = git(repository, &["rev-list", "-1", "HEAD", "--", &path])?;
    id.lines().next().map(str::to_owned)
}

/// Gives a text the line endings and the byte order mark of `file`.
pub(super) fn in_format_of(file: &Path, text: &str) -> String {
    let old = std::fs::read_to_string(file).unwrap_or_default();
    let mark = if old.starts_with('\u{feff}') {
        "\u{feff}"
    } else {
        ""
    };
    let ending = if old.contains("\r\n") { "\r\n" } else { "\n" };
    format!("{mark}{}", text.replace('\n', ending))
}
