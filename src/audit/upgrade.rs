//! `cargo interlock audit upgrade`.

use anyhow::Context;
use interlock_claims::internal::{Manifest, Upgrade};
use interlock_reports::fix_diff;
use interlock_reports::internal::{audit_watches, counted};

use super::decide::analyse;
use super::from_fix::without_stamp;
use super::manifests::{Loaded, MANIFEST, Selection, record_file};
use super::rename::in_format_of;
use crate::args::AuditUpgradeArgs;
use crate::exit_code::{Outcome, UsageError};
use crate::input::read_text;
use crate::output::{print, print_stderr, write_file};

/// Converts the selected drafts. None is written unless all can be converted.
pub(super) fn run(args: &AuditUpgradeArgs) -> anyhow::Result<Outcome> {
    let (target, mut upgrades) = (args.target.as_deref(), Vec::new());
    for (file, argument) in Selection::of(args.manifest.as_deref())?.files {
        let loaded = Loaded::plain(&file, &argument, target)?;
        if loaded
            .terms
            .fix
            .as_ref()
            .is_none_or(|fix| !fix.watches.is_empty())
        {
            continue;
        }
        let today = analyse(&loaded.manifest.builds[0], &loaded.root_or(target)?)?;
        let old = read_text(&file)?;
        let upgrade = Upgrade::of(&loaded.manifest, &old, &today).map_err(|why| {
            let file = file.display();
            UsageError(format!(
                "cannot convert {file}, because {why}; draft it again with --from-fix"
            ))
        })?;
        if let Some(upgrade) = upgrade {
            let kept = without_stamp(&upgrade.text);
            let text = format!("{}\n\n{}", kept.trim_end(), audit_watches(&upgrade.watches));
            Manifest::parse(MANIFEST, &text).context("failed to edit the manifest")?;
            upgrades.push((file, old, text, upgrade));
        }
    }

    if upgrades.is_empty() {
        print_stderr(
            "no draft has a rule that only keeps an edit in place, so nothing was changed",
        );
    }
    for (file, old, text, upgrade) in upgrades {
        let path = file
            .to_string_lossy()
            .replace(std::path::MAIN_SEPARATOR, "/");
        for id in &upgrade.removed {
            print_stderr(&format!(
                "the claim `{id}` showed no bug, so its edits are only watched"
            ));
        }
        if args.dry_run {
            print(&fix_diff(&path, &old, &text))?;
            continue;
        }
        write_file(&file, &in_format_of(&file, &text))?;
        let functions = counted(upgrade.watches.len(), "function");
        print_stderr(&format!("wrote {path}, which watches {functions}"));
        if record_file(&file).exists() {
            print_stderr("note: renew its saved results with --record");
        }
    }
    Ok(Outcome::Clean)
}
