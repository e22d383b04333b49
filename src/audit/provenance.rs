//! The provenance of an audit: the target's commit, the date and the command line.

use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};
use std::time::{Duration, SystemTime};

use interlock_claims::internal::Audit;
use interlock_claims::{TargetSource, shell_word};
use interlock_source::Workspace;
use interlock_source::internal::{RealPath, configuration_files};

use crate::args::DecideArgs;
use crate::git::{commit_of, git, repository_root};

/// The first second of the year 10000, whose date does not fit a four-digit year.
const SECONDS_MAX: u64 = 253_402_300_800;

/// The git state of the target.
#[derive(Default)]
pub(crate) struct Checkout {
    /// The checked-out commit, or `None` if git is missing or does not track the target.
    pub(crate) commit: Option<String>,
    /// The ways in which the analysed source differs from the checked-out commit, or from the
    /// commit that the manifest names.
    pub(crate) differences: Vec<String>,
    /// `true` if the audited source is not exactly that of `commit`.
    pub(crate) is_dirty: bool,
    /// `true` if a copy of `commit` was audited instead of the working tree.
    pub(crate) is_copy: bool,
    /// The repository's address, without credentials.
    pub(crate) repository: Option<String>,
    /// The workspace's directory within the checkout. It is empty, or ends in `/`.
    pub(crate) workspace_prefix: String,
}

impl Checkout {
    pub(crate) fn of(builds: &[Workspace], audit: &Audit) -> Checkout {
        let root = builds[0].root();
        let (repository, wanted) = match &audit.target.target.source {
            TargetSource::Commit { repository, commit } => (Some(repository.clone()), Some(commit)),
            TargetSource::Path(_) => (git(root, &["config", "remote.origin.url"]), None),
        };
        let resolved = |name: &str| commit_of(root, name);
        let tracked =
            git(root, &["ls-tree", "-r", "-z", "--name-only", "HEAD"]).unwrap_or_default();
        let commit = resolved("HEAD").filter(|_| !tracked.is_empty());

        let mut differences = Vec::new();
        match (&commit, wanted) {
            (None, Some(wanted)) => differences.push(format!(
                "the audited code is not in git, so it is not known to be at `{wanted}`"
            )),
            (Some(commit), Some(wanted)) if resolved(wanted).as_ref() != Some(commit) => {
                differences.push(format!(
                    "the manifest names commit `{wanted}`, but the audited code is at `{commit}`"
                ));
            }
            _ => {}
        }
        let executed = audit.environment.iter().flat_map(|own| own.files.keys());
        let executed: Vec<&String> = executed.collect();
        let uncommitted = commit.as_ref().and_then(|_| uncommitted(builds, &executed));
        let is_dirty = uncommitted.is_some();
        differences.extend(uncommitted);

        Checkout {
            is_dirty,
            is_copy: false,
            repository: repository.and_then(|own| without_credentials(&own)),
            workspace_prefix: git(root, &["rev-parse", "--show-prefix"]).unwrap_or_default(),
            commit,
            differences,
        }
    }

    /// Describes a copy of the workspace in `root` at one of its commits.
    pub(crate) fn of_commit(root: &Path, commit: &str) -> Checkout {
        let repository = git(root, &["config", "remote.origin.url"]);
        Checkout {
            commit: Some(commit.to_owned()),
            is_copy: true,
            repository: repository.and_then(|own| without_credentials(&own)),
            workspace_prefix: git(root, &["rev-parse", "--show-prefix"]).unwrap_or_default(),
            ..Checkout::default()
        }
    }
}

/// Returns a repository's address without its user name and password, or `None` for a local path.
fn without_credentials(address: &str) -> Option<String> {
    let (scheme, rest) = match address.split_once("://") {
        Some(("file", _)) => return None,
        Some((scheme, rest)) => (scheme, rest.to_owned()),
        None => ("ssh", address.split_once('@')?.1.replacen(':', "/", 1)),
    };
    let rest = rest.rsplit('@').next().unwrap_or_default();
    Some(format!("{scheme}://{}", rest.split(['?', '#']).next()?).replace(' ', "%20"))
}

/// Returns a file's path from the root of its checkout, or else as it was given.
pub(crate) fn in_repository(file: &Path) -> String {
    let real = file.real_path().unwrap_or_default();
    let below = repository_root(&real).and_then(|top| real.strip_prefix(top).ok());
    below.unwrap_or(file).to_string_lossy().replace('\\', "/")
}

/// Returns the relative address of the directory `root`, as seen from `file`, which need not exist yet.
pub(crate) fn link_base(file: &Path, root: &Path) -> Option<String> {
    let (file, root) = (std::path::absolute(file).ok()?, root.real_path().ok()?);
    let mut folder = PathBuf::new();
    for part in file.parent()?.components() {
        match part {
            Component::ParentDir => _ = folder.pop(),
            part => folder.push(part),
        }
        folder = folder.real_path().unwrap_or(folder);
    }

    let n_up = folder.ancestors().position(|own| root.starts_with(own))?;
    let down = root.strip_prefix(folder.ancestors().nth(n_up)?).ok()?;
    let down = down.iter().map(|name| {
        let name = name.to_string_lossy().replace('%', "%25");
        name.replace('#', "%23").replace('?', "%3F") + "/"
    });
    let up = if n_up == 0 {
        "./".to_owned()
    } else {
        "../".repeat(n_up)
    };
    Some(up + &down.collect::<String>())
}

/// The files besides sources that decide which code is analysed.
const SETTINGS: [&str; 4] = [
    "Cargo.toml",
    "interlock.toml",
    "build.rs",
    ".cargo/config.toml",
];

/// Describes the analysed and executed files that differ from the commit, if there are any.
fn uncommitted(builds: &[Workspace], executed: &[&String]) -> Option<String> {
    // Path dependencies may lie above the workspace's root, so git is asked about the whole
    // checkout.
    let root = builds[0].root();
    let top = repository_root(root).unwrap_or(root);
    let list = |args: &[&str]| -> Option<BTreeSet<PathBuf>> {
        let names = git(top, args)?;
        let names = names.split('\0').filter(|name| !name.is_empty());
        Some(names.map(|name| top.join(name)).collect())
    };
    let diff = [
        "diff",
        "--no-ext-diff",
        "--no-textconv",
        "--name-only",
        "-z",
        "HEAD",
        "--",
    ];
    let tracked = list(&["ls-tree", "-r", "-z", "--name-only", "HEAD"]);
    let (Some(changed), Some(tracked)) = (list(&diff), tracked) else {
        return Some("git could not say whether the tree is dirty".to_owned());
    };

    // Git lists a submodule in place of its files.
    let is_dirty = |file: &Path| {
        let listed = file.ancestors().find(|above| tracked.contains(*above));
        listed.is_none_or(|listed| changed.contains(listed))
    };
    let files = builds.iter().flat_map(Workspace::files);
    let mut dirty: BTreeSet<String> = files
        .filter(|file| is_dirty(&file.absolute))
        .map(|file| file.path.clone())
        .collect();

    // A library need not commit its lock file.
    let is_executed_dirty = |name: &str| match root.join(name).real_path() {
        Ok(file) if name == "Cargo.lock" => changed.contains(&file),
        Ok(file) => is_dirty(&file),
        Err(_) => false,
    };
    dirty.extend(
        executed
            .iter()
            .filter(|name| is_executed_dirty(name))
            .map(|name| (*name).clone()),
    );

    let configs = configuration_files(root, &Default::default());
    let settings = changed
        .iter()
        .filter(|path| configs.contains(path) || SETTINGS.iter().any(|name| path.ends_with(name)))
        .filter_map(|path| path.strip_prefix(root).ok());
    dirty.extend(settings.map(|path| path.to_string_lossy().replace('\\', "/")));
    for (_, folder) in builds.iter().flat_map(Workspace::packages) {
        let manifest = format!("{folder}/Cargo.toml");
        let is_changed = |path: PathBuf| changed.contains(&path);
        if folder.starts_with("..") && root.join(&manifest).real_path().is_ok_and(is_changed) {
            dirty.insert(manifest);
        }
    }

    let more = if dirty.len() > 1 {
        format!(" and {} more", dirty.len() - 1)
    } else {
        String::new()
    };
    Some(format!(
        "the tree is dirty: uncommitted changes in `{}`{more}",
        dirty.first()?
    ))
}

/// Returns the UTC time of `SOURCE_DATE_EPOCH`, or else the current one, in RFC 3339 format.
pub(crate) fn now() -> String {
    let given = std::env::var("SOURCE_DATE_EPOCH").ok();
    formatted(given.and_then(|seconds| seconds.parse().ok()))
}

/// Returns the date of [`now`].
pub(crate) fn today() -> String {
    day_of(&now())
}

/// Returns the later of [`today`] and the clock's date, so that `SOURCE_DATE_EPOCH` cannot revive an
/// expired override.
pub(crate) fn latest_day() -> String {
    today().max(day_of(&formatted(None)))
}

fn formatted(seconds: Option<u64>) -> String {
    let now = || {
        SystemTime::UNIX_EPOCH
            .elapsed()
            .unwrap_or_default()
            .as_secs()
    };
    let seconds = seconds.unwrap_or_else(now).min(SECONDS_MAX - 1);
    humantime::format_rfc3339_seconds(SystemTime::UNIX_EPOCH + Duration::from_secs(seconds))
        .to_string()
}

fn day_of(time: &str) -> String {
    time.chars().take_while(|c| *c != 'T').collect()
}

/// Returns the command that decides the audit in `manifest`, with every option that affects a
/// verdict. `claims` are the ids to select; empty means all.
pub(crate) fn command_line(manifest: &Path, claims: &[String], args: &DecideArgs) -> String {
    let target = args
        .target
        .iter()
        .map(|own| own.to_string_lossy().into_owned());
    let options = [
        ("--target", &target.collect::<Vec<_>>()[..]),
        ("--cfg", &args.cfgs),
        ("--claim", claims),
    ];

    let mut line = format!(
        "cargo interlock audit {}",
        shell_word(
            &manifest
                .to_string_lossy()
                .replace(std::path::MAIN_SEPARATOR, "/")
        )
    );
    let flags = [args.selection.flags(), args.cargo.code_flags()].concat();
    line.extend(flags.iter().map(|own| format!(" {}", shell_word(own))));
    for (option, values) in options {
        line.extend(
            values
                .iter()
                .map(|value| format!(" {option} {}", shell_word(value))),
        );
    }
    if let Some(budget) = args.limits.budget {
        line += &format!(" --budget {}s", budget.as_secs().max(1));
    }
    line.extend(args.no_controls.then_some(" --no-controls"));
    line.extend(args.no_run.then_some(" --no-run"));
    line
}

#[cfg(test)]
mod tests {
    use super::without_credentials;

    #[test]
    fn an_address_loses_its_credentials() {
        let shown = |address| without_credentials(address).unwrap_or_default();
        assert_eq!(
            shown("https://me:s@cret@example.com/a.git?t=1"),
            "https://example.com/a.git"
        );
        assert_eq!(shown("git@example.com:team/a"), "ssh://example.com/team/a");
        assert_eq!(shown("/home/me/a"), "");
    }
}
