//! `cargo interlock audit new`.

use std::io::Write;
use std::path::{Component, Path, PathBuf};

use anyhow::Context;
use interlock_claims::{Build, Draft, FixCommit, Head, Manifest, Means};
use interlock_lints::join_places;
use interlock_reports::{audit_draft, audit_draft_tests};
use interlock_source::{LoadOptions, SourceFile, Sources, Workspace};

use super::tree_copy::{Snapshot, TreeCopy};
use crate::args::{AuditNewArgs, LevelArgs};
use crate::config::Settings;
use crate::exit_code::{Outcome, UsageError};
use crate::git::{command, commit_of, git, output, repository_root};
use crate::levels::Levels;
use crate::output::{print, print_stderr, progress};

/// Drafts a manifest, prints or writes it, and shows the verdicts of its claims.
pub(super) fn run(args: &AuditNewArgs) -> anyhow::Result<Outcome> {
    let file = args.out.as_ref().map(|folder| folder.join("audit.toml"));
    if let Some(file) = file.as_ref().filter(|own| own.symlink_metadata().is_ok()) {
        let message = format!("{} exists already: choose another --out", file.display());
        return Err(UsageError(message).into());
    }
    let features = args.features.iter().flat_map(|own| own.split_whitespace());
    let build = Build {
        features: features.map(str::to_owned).collect(),
        cfgs: args.cfgs.clone(),
        no_default_features: args.no_default_features,
        packages: Vec::new(),
    };

    let (sources, settings) = read_whole(args, &build)?;
    let root = sources.project.root.canonicalize()?;
    let fix = args.from_fix.as_deref().map(|own| Fix::of(&root, own));
    let fix = fix.transpose()?;
    let levels = Levels::of(&sources, &settings, &LevelArgs::default())?;
    let today = analysed(sources, settings);
    crate::run::note_gaps(&today);
    if today.coverage().n_bodies == 0 {
        return Ok(Outcome::NothingAnalysed);
    }

    let draft = match &fix {
        Some(fix) => fix.draft(&root, &build, args)?,
        None => first_draft(&today, &levels, args.limit.into()),
    };
    for remark in &draft.remarks {
        print_stderr(&format!("note: {remark}"));
    }
    if draft.claims.is_empty() {
        print_stderr(&why_empty(&draft, fix.as_ref()));
        return Ok(Outcome::Undecided);
    }

    let folder = args.out.as_deref().unwrap_or(Path::new("."));
    std::fs::create_dir_all(folder)
        .with_context(|| format!("failed to create {}", folder.display()))?;
    let text = audit_draft(&draft, &relative(&folder.canonicalize()?, &root), &build);
    let manifest = Manifest::parse("audit.toml", &text).context("failed to draft a manifest")?;
    match &file {
        Some(file) => {
            std::fs::File::create_new(file)
                .and_then(|mut own| own.write_all(text.as_bytes()))
                .with_context(|| format!("failed to write {}", file.display()))?;
            print_stderr(&format!("wrote {}", file.display()));
        }
        None => print(&text)?,
    }

    if !args.quiet {
        show_verdicts(&manifest, &today);
    }
    Ok(Outcome::Clean)
}

/// A commit that has exactly one parent.
struct Fix {
    id: String,
    parent: String,
    subject: String,
}

impl Fix {
    fn of(root: &Path, revision: &str) -> Result<Fix, UsageError> {
        let shown = root.display();
        let repository = repository_root(root).ok_or_else(|| {
            UsageError(format!(
                "--from-fix needs git, and {shown} is in no repository"
            ))
        })?;
        git(repository, &["--version"])
            .ok_or_else(|| UsageError("--from-fix needs git, which failed to start".to_owned()))?;
        let unknown = || UsageError(format!("`{revision}` is no git revision of {shown}"));
        let id = commit_of(repository, revision).ok_or_else(unknown)?;

        let format = ["--format=%P%n%s", "--encoding=UTF-8"];
        let query = [&["rev-list", "--max-count=1"], &format[..], &[&id, "--"]].concat();
        let facts = git(repository, &query).ok_or_else(unknown)?;
        // The first line repeats the commit's id.
        let mut lines = facts.splitn(3, '\n').skip(1);
        let (parents, subject) = (lines.next().unwrap_or(""), lines.next().unwrap_or(""));
        match parents.split_whitespace().collect::<Vec<_>>()[..] {
            [parent] => Ok(Fix {
                id,
                parent: parent.to_owned(),
                subject: subject.to_owned(),
            }),
            [] => Err(UsageError(format!(
                "`{revision}` has no parent to compare with: it is a root commit, or the clone is shallow"
            ))),
            _ => Err(UsageError(format!(
                "`{revision}` is a merge: name the commit of the merged branch that has the fix"
            ))),
        }
    }

    fn draft(&self, root: &Path, build: &Build, args: &AuditNewArgs) -> anyhow::Result<Draft> {
        let commit = FixCommit {
            id: &self.id,
            parent: &self.parent,
            subject: &self.subject,
        };
        let old = Snapshot::of_commit(root, &self.parent)?;
        let new = Snapshot::of_commit(root, &self.id)?;
        let analyse = |snapshot: &Snapshot, options: &LoadOptions| {
            let (manifest, id) = (snapshot.root().join("Cargo.toml"), &snapshot.commit);
            if !manifest.is_file() {
                let message = format!("commit {id} has no Cargo.toml in {}", root.display());
                return Err(UsageError(message).into());
            }
            let options = LoadOptions {
                manifest_path: Some(manifest),
                ..options.clone()
            };
            let read = crate::run::read(&options).with_context(|| format!("in commit {id}"));
            read.map(|(sources, settings)| analysed(sources, settings))
        };

        progress(args.quiet, "comparing the commit with its parent");
        let mut options = options(build);
        let draft = {
            let states = (&analyse(&old, &options)?, &analyse(&new, &options)?);
            Draft::of_fix(states, &commit, args.limit.into())
        };

        let changed = self.changed_sources(root)?;
        let mentions_tests = |name: &String| {
            let text = std::fs::read_to_string(new.root().join(name)).unwrap_or_default();
            text.contains("test")
        };
        if !changed.iter().any(mentions_tests) {
            return Ok(draft);
        }
        options.all_targets = true;
        let states = (&analyse(&old, &options)?, &analyse(&new, &options)?);
        Ok(draft.with_tests(states, &commit, &changed, args.limit.into()))
    }

    /// Returns the Rust files below `root` that the commit changed, relative to `root`.
    fn changed_sources(&self, root: &Path) -> anyhow::Result<Vec<String>> {
        let query = ["diff-tree", "-r", "-z", "--name-only", "--relative"];
        let listed = output(command(root).args(query).args([&self.parent, &self.id]))?;
        let listed = String::from_utf8_lossy(&listed);
        let names = listed.split('\0').filter(|name| name.ends_with(".rs"));
        Ok(names.map(str::to_owned).collect())
    }
}

fn options(build: &Build) -> LoadOptions {
    LoadOptions {
        features: build.features.clone(),
        cfgs: build.cfgs.clone(),
        no_default_features: build.no_default_features,
        ..LoadOptions::default()
    }
}

/// Loads the workspace from its root, as the audit will, even if the arguments select a member.
fn read_whole(args: &AuditNewArgs, build: &Build) -> anyhow::Result<(Sources, Settings)> {
    let mut options = LoadOptions {
        manifest_path: args.manifest_path.clone(),
        dir: std::env::current_dir().context("failed to find the current directory")?,
        ..options(build)
    };
    let (sources, settings) = crate::run::read(&options)?;
    let whole = sources.project.root.join("Cargo.toml");
    let given = args.manifest_path.as_deref();
    if given.unwrap_or(Path::new("Cargo.toml")).canonicalize().ok() == whole.canonicalize().ok() {
        return Ok((sources, settings));
    }
    options.manifest_path = Some(whole);
    crate::run::read(&options)
}

fn analysed(sources: Sources, settings: Settings) -> Workspace {
    let sources = sources.with_models(settings.models);
    Workspace::analyse(sources.with_orders(settings.orders))
}

fn first_draft(today: &Workspace, levels: &Levels, limit: usize) -> Draft {
    let mut by_place = levels.run_by_place(today);
    levels.remove_external(&mut by_place, today);
    let findings = join_places(today, by_place).findings;

    let root = today.root().canonicalize().unwrap_or_default();
    let commit = repository_root(&root).and_then(|own| Some((own, commit_of(own, "HEAD")?)));
    let Some((repository, id)) = commit else {
        return Draft::of_findings(today, &findings, None, limit);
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
    Draft::of_findings(today, &findings, Some(&head), limit)
}

fn why_empty(draft: &Draft, fix: Option<&Fix>) -> String {
    let Some(Fix { id, .. }) = fix else {
        return "nothing to claim, so there is no manifest".to_owned();
    };
    let why =
        format!("no static check distinguishes {id} from its parent, so there is no manifest");
    match audit_draft_tests(draft).trim_end() {
        "" => why,
        tests => format!("{why}; its tests may:\n{tests}"),
    }
}

/// Prints the verdict of each claim in the working tree, with the audit's advice.
fn show_verdicts(manifest: &Manifest, today: &Workspace) {
    print_stderr("verdicts in today's tree:");
    let mut copies = TreeCopy::of_workspace(today, &manifest.builds[0]);
    let means = Means {
        copies: Some(&mut copies),
        ..Means::default()
    };
    let audit = interlock_claims::run_with(manifest, &[today], means, &mut |_| ());
    super::summarise(&audit, "cargo interlock audit");
}

/// Returns the path that leads from one absolute path to another, with `/` as separator.
fn relative(from: &Path, to: &Path) -> String {
    let pairs = from.components().zip(to.components());
    let n_common = pairs.take_while(|(one, other)| one == other).count();
    if n_common == 0 {
        // The paths are on different drives.
        return to.display().to_string();
    }
    let up = from.components().skip(n_common);
    let up = up.map(|_| Component::ParentDir);
    let path: PathBuf = up.chain(to.components().skip(n_common)).collect();
    let parts: Vec<_> = path.iter().map(|own| own.to_string_lossy()).collect();
    match parts.is_empty() {
        true => ".".to_owned(),
        false => parts.join("/"),
    }
}
