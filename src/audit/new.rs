//! `cargo interlock audit new`.

use std::io::Write;
use std::path::Path;

use anyhow::Context;
use interlock_claims::internal::{
    AcceptsNothing, Build, Manifest, Terms, parse_with_terms, run_with_listings,
};
use interlock_claims::{Draft, Head, Means};
use interlock_lints::internal::join_places;
use interlock_reports::internal::{NextCommand, audit_draft};
use interlock_source::internal::RealPath;
use interlock_source::{SourceFile, Workspace};

use super::decide::{analyse_without_unknown_features, analysed, load};
use super::fix_draft::{FixDraft, Request, project_at};
use super::given_build::{given_build, select_packages};
use super::manifests::MANIFEST;
use super::tree_copy::TreeCopy;
use super::tree_files::relative;
use crate::args::{AuditNewArgs, LevelArgs};
use crate::ending::print_next;
use crate::exit_code::{Outcome, UsageError};
use crate::git::{commit_of, git, repository_root};
use crate::levels::Levels;
use crate::output::{print, print_stderr};

/// Drafts a manifest, prints or writes it, and shows the verdicts of its claims.
pub(super) fn run(args: &AuditNewArgs) -> anyhow::Result<Outcome> {
    let file = args.out.as_ref().map(|folder| folder.join(MANIFEST));
    if let Some(file) = file.as_ref().filter(|own| own.symlink_metadata().is_ok()) {
        let message = format!("{} exists already: choose another --out", file.display());
        return Err(UsageError(message).into());
    }
    let build = given_build(&args.cargo, &args.cfgs);
    match &args.from_fix {
        Some(revision) => of_fix(args, revision, build),
        None => of_findings(args, build),
    }
}

/// Returns the path from `folder`, which is created, to the workspace in `root`.
pub(super) fn path_to(folder: &Path, root: &Path) -> anyhow::Result<String> {
    crate::output::refuse_committed_links(folder)?;
    std::fs::create_dir_all(folder)
        .with_context(|| format!("failed to create {}", folder.display()))?;
    Ok(relative(&folder.real_path()?, root))
}

fn of_findings(args: &AuditNewArgs, mut build: Build) -> anyhow::Result<Outcome> {
    // The audit will load the workspace from its root, even if the arguments select a member.
    let root = project_at(args.manifest_path.as_deref())?.root;
    select_packages(&mut build, &args.selection, &root)?;
    let (sources, settings) = (load(&build, &root)?, crate::config::load(&root)?);
    let levels = Levels::of(&sources, &settings, &LevelArgs::default())?;
    let today = analysed(sources)?;
    crate::run::note_gaps(&today);
    if today.coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }

    let draft = first_draft(&today, &levels, args.limit.into());
    for remark in &draft.remarks {
        print_stderr(&format!("note: {remark}"));
    }
    if draft.claims.is_empty() {
        print_stderr("found nothing that an audit could check, so no audit.toml was written");
        print_next(&NextCommand::new(
            "once you have committed a fix",
            "cargo interlock audit --from-fix HEAD",
        ));
        return Ok(Outcome::Undecided);
    }
    let manifest = write(args, &draft, (&root, &build))?;
    if !args.quiet {
        show_verdicts(&manifest, &today, TreeCopy::of_workspace(&today, &build));
    }
    Ok(Outcome::Clean)
}

fn of_fix(args: &AuditNewArgs, revision: &str, build: Build) -> anyhow::Result<Outcome> {
    let request = Request {
        manifest_path: args.manifest_path.as_deref(),
        build,
        selection: &args.selection,
        tests: &[],
        limit: args.limit.into(),
        runs: false,
        asks_for_faults: false,
        quiet: args.quiet,
    };
    let change = request.change(revision)?;
    let mut fix = FixDraft::of(&request, change)?;
    fix.claim_untried_tests();
    fix.print_remarks();
    if !fix.looks_like_fix() {
        return Ok(fix.give_up());
    }

    let manifest = write(args, &fix.drafted.draft, (&fix.root, &fix.build))?;
    if args.quiet {
        return Ok(Outcome::Clean);
    }
    if fix.snapshot.is_none() {
        show_verdicts(&manifest, &fix.after, fix.copies);
        return Ok(Outcome::Clean);
    }
    match analyse_without_unknown_features(&fix.build, &fix.root) {
        Ok(today) => {
            let copies = TreeCopy::of_workspace(&today, &fix.build);
            show_verdicts(&manifest, &today, copies.with_analysis_of(&mut fix.copies));
        }
        Err(error) => crate::output::print_stderr_lines(&format!(
            "note: the new audit could not be run on your working tree: {error:#}"
        )),
    }
    Ok(Outcome::Clean)
}

/// Prints a draft, or writes it to a new file.
fn write(
    args: &AuditNewArgs,
    draft: &Draft,
    (root, build): (&Path, &Build),
) -> anyhow::Result<(Manifest, Terms)> {
    let folder = args.out.as_deref().unwrap_or(Path::new("."));
    let text = audit_draft(draft, &path_to(folder, root)?, build);
    let manifest = parse_with_terms(MANIFEST, &text).context("failed to draft a manifest")?;
    if args.out.is_none() {
        return print(&text).map(|()| manifest);
    }

    let file = folder.join(MANIFEST);
    tempfile::Builder::new()
        .prefix(".interlock")
        .make_in(folder, |path| std::fs::File::create_new(path))
        .and_then(|mut beside| {
            beside.write_all(text.as_bytes())?;
            Ok(beside.persist_noclobber(&file)?)
        })
        .with_context(|| format!("failed to write {}", file.display()))?;
    print_stderr(&format!("wrote {}", file.display()));
    Ok(manifest)
}

fn first_draft(today: &Workspace, levels: &Levels, limit: usize) -> Draft {
    let mut by_place = levels.run_by_place(today);
    levels.remove_external(&mut by_place, today);
    let findings = join_places(today, by_place).findings;

    let root = today.root().real_path().unwrap_or_default();
    let commit = repository_root(&root).and_then(|own| Some((own, commit_of(own, "HEAD")?)));
    let Some((repository, id)) = commit else {
        return Draft::from_findings(today, &findings, None, limit);
    };
    // The content is compared here, because `git status` would run the repository's filters.
    let has_file = |file: &SourceFile| {
        let object = format!("{id}:{}", relative(repository, &file.absolute));
        let then = git(repository, &["cat-file", "blob", &object]);
        let now = std::fs::read(&file.absolute).unwrap_or_default();
        let now = String::from_utf8_lossy(&now);
        then.is_some_and(|then| then.trim_end().lines().eq(now.trim_end().lines()))
    };
    let head = Head {
        id: &id,
        has_file: &has_file,
    };
    Draft::from_findings(today, &findings, Some(&head), limit)
}

/// Prints the verdict of each claim in the working tree, with the audit's advice.
fn show_verdicts((manifest, terms): &(Manifest, Terms), today: &Workspace, mut copies: TreeCopy) {
    print_stderr("verdicts for your working tree:");
    let means = Means {
        copies: Some(&mut copies),
        ..Means::default()
    };
    let (audit, _) = run_with_listings(
        (manifest, terms),
        &[today],
        (means, &AcceptsNothing),
        &mut |_| (),
    );
    super::summarise(&audit, terms);
}
