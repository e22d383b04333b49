//! The lint levels of each package. The package's own settings override the workspace's, and the
//! command line overrides both.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use interlock_lints::internal::{Finding, HelpKind, Joined, Report, run_joined};
use interlock_lints::{Config, Level};
use interlock_lockgraph::LockGraph;
use interlock_source::{FileId, Membership, Sources, Workspace};

use crate::args::{ExtentArgs, LevelArgs};
use crate::baseline::places;
use crate::config::lock_orders::refuse_in_member;
use crate::config::{Settings, levels_of_member, suggestion};
use crate::exit_code::UsageError;

/// Lint levels by package and lint, each with the file that sets it.
pub(crate) type PackageLevels = BTreeMap<String, BTreeMap<String, (Level, PathBuf)>>;

/// The lint configurations of one run.
pub(crate) struct Levels {
    common: Config,
    by_package: BTreeMap<String, Config>,
    /// The path dependencies outside the repository that are not reported.
    external: BTreeSet<String>,
    /// The release that `lints-as-of` names.
    as_of: Option<(u32, u32)>,
}

impl Levels {
    pub(crate) fn of(
        sources: &Sources,
        settings: &Settings,
        flags: &LevelArgs,
    ) -> Result<Levels, UsageError> {
        let with = |own: BTreeMap<String, (Level, PathBuf)>| {
            let own = own.into_iter().map(|(lint, (level, _))| (lint, level));
            Config {
                levels: settings
                    .lints
                    .levels
                    .clone()
                    .into_iter()
                    .chain(own)
                    .chain(flags.levels.clone())
                    .collect(),
            }
        };

        let by_package = of_packages(sources, settings)?
            .into_iter()
            .map(|(name, own)| (name, with(own)))
            .collect();
        Ok(Levels {
            common: with(BTreeMap::new()),
            by_package,
            as_of: settings.release(),
            external: sources
                .project
                .packages
                .iter()
                .filter(|package| package.membership == Membership::External)
                .map(|package| package.name.clone())
                .collect(),
        })
    }

    /// Stops hiding the findings in the external packages that `--external-paths` or `--package`
    /// selects.
    pub(crate) fn reporting(mut self, extent: &ExtentArgs, packages: &[String]) -> Levels {
        self.external
            .retain(|name| !extent.external_paths && !packages.contains(name));
        self
    }

    /// Removes the findings that lie entirely in external packages, and returns a remark on them.
    pub(crate) fn remove_external(
        &self,
        report: &mut Report,
        workspace: &Workspace,
    ) -> Option<String> {
        if self.external.is_empty() {
            return None;
        }
        let is_reported = |finding: &Finding| {
            let places = finding.steps.iter().map(|step| &step.place);
            places.chain([&finding.primary]).any(|place| {
                !self
                    .external
                    .contains(workspace.owner_of(place.span.file).package)
            })
        };

        let n_before = report.findings.len();
        report.findings.retain(is_reported);
        report.suppressed.retain(|(own, _)| is_reported(own));
        let n_hidden = n_before - report.findings.len();
        (n_hidden > 0).then(|| {
            format!(
                "path dependencies outside the repository have findings at {}; `--external-paths` shows them",
                places(n_hidden)
            )
        })
    }

    /// Returns the configuration of the package that contains a finding's primary location.
    pub(crate) fn config_of(&self, workspace: &Workspace, finding: &Finding) -> &Config {
        self.config_in(workspace, finding.primary.span.file)
    }

    /// Returns the configuration of the packages without their own.
    pub(crate) fn common(&self) -> &Config {
        &self.common
    }

    /// Returns the configuration of the package that contains a file.
    pub(crate) fn config_in(&self, workspace: &Workspace, file: FileId) -> &Config {
        self.by_package
            .get(workspace.owner_of(file).package)
            .unwrap_or(&self.common)
    }

    /// Runs the lints once for each distinct configuration. Each run contributes only the findings
    /// in the packages that use its configuration.
    pub(crate) fn run_by_place(&self, workspace: &Workspace) -> Report {
        self.run_joined(workspace, &LockGraph::build(workspace), None)
    }

    /// Like [`Self::run_by_place`], but adds the findings of a recorded run.
    pub(crate) fn run_joined(
        &self,
        workspace: &Workspace,
        graph: &LockGraph,
        joined: Option<&Joined<'_>>,
    ) -> Report {
        let mut all = Report::default();
        let configs: BTreeMap<_, _> = self
            .by_package
            .values()
            .chain([&self.common])
            .map(|config| (&config.levels, config))
            .collect();
        for config in configs.into_values() {
            let mut report = run_joined(workspace, graph, config, joined);
            for finding in &mut report.findings {
                self.lower_if_newer(config, finding);
            }
            let is_own = |finding: &Finding| {
                self.by_package.is_empty() || self.config_of(workspace, finding) == config
            };
            all.findings
                .extend(report.findings.into_iter().filter(is_own));
            all.suppressed.extend(
                report
                    .suppressed
                    .into_iter()
                    .filter(|(finding, _)| is_own(finding)),
            );
        }
        all
    }

    /// Makes a note of a finding whose form is newer than `lints-as-of`, unless its lint has an explicit level.
    fn lower_if_newer(&self, config: &Config, finding: &mut Finding) {
        let is_newer = self.as_of.is_some() && self.as_of < finding.since;
        if is_newer && finding.level > Level::Note && !config.levels.contains_key(finding.lint.id) {
            let lowered = format!(
                "lowered from {} because `lints-as-of` names a release that did not report it",
                finding.level
            );
            finding.help.push(HelpKind::Lowered, lowered);
            finding.level = Level::Note;
        }
    }
}

/// Returns the lint levels of each package. A member can set them in its own manifest, and the
/// workspace's `[package.NAME]` table overrides those.
pub(crate) fn of_packages(
    sources: &Sources,
    settings: &Settings,
) -> Result<PackageLevels, UsageError> {
    let (packages, file) = (
        &sources.project.packages,
        settings.file.clone().unwrap_or_default(),
    );
    let names: Vec<&str> = packages
        .iter()
        .map(|package| package.name.as_str())
        .collect();
    if let Some(name) = settings
        .packages
        .keys()
        .find(|name| !names.contains(&name.as_str()))
    {
        return Err(UsageError(format!(
            "{}: no package is called `{name}`{}",
            file.display(),
            suggestion(name, &names)
        )));
    }

    let mut all = PackageLevels::new();
    for package in packages {
        // The root package's table is already the workspace's configuration.
        let is_member = package.manifest.parent() != Some(&sources.project.root);
        if is_member && package.membership == Membership::Member {
            refuse_in_member(&package.manifest)?;
        }
        let own = is_member
            .then(|| levels_of_member(&package.manifest))
            .transpose()?;
        for (levels, origin) in [
            (own.as_ref(), &package.manifest),
            (settings.packages.get(&package.name), &file),
        ] {
            for (lint, level) in levels.into_iter().flatten() {
                all.entry(package.name.clone())
                    .or_default()
                    .insert(lint.clone(), (*level, origin.clone()));
            }
        }
    }
    Ok(all)
}
