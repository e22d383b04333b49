//! The stored proofs of a workspace: one file for each proven finding, in the target directory.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use interlock_lints::internal::{Finding, HelpKind};
use interlock_lints::{Certainty, Level, ProofRecord};
use interlock_source::{Project, Sources, Workspace};

use crate::args::WorkspaceArgs;
use crate::levels::Levels;
use crate::output::write_file;

/// The folder of the proofs, in the tool's directory.
const FOLDER: &str = "proofs";

/// The proofs of one workspace.
pub(crate) struct Records {
    project: Arc<Project>,
    /// The `cfg` options of the command line, sorted.
    cfgs: Vec<String>,
    folder: PathBuf,
}

impl Records {
    pub(crate) fn of(sources: &Sources, args: &WorkspaceArgs) -> Records {
        let mut cfgs = [args.build.cfgs(), args.cfgs.clone()].concat();
        cfgs.sort_unstable();
        Records {
            project: Arc::clone(&sources.project),
            cfgs,
            folder: sources.project.tool_directory().join(FOLDER),
        }
    }

    /// Marks the findings with a current proof as proven, and raises all proven ones to `deny` or
    /// their configured level. Returns a remark for each stale proof.
    pub(crate) fn mark(
        &self,
        workspace: &Workspace,
        levels: &Levels,
        findings: &mut [Finding],
    ) -> Vec<String> {
        let former = self.project.former_tool_directory().join(FOLDER);
        let mut remarks = Vec::new();
        for finding in findings.iter_mut() {
            let fingerprint = &finding.fingerprint;
            let stored = |folder: &Path| regular_file(folder.join(fingerprint));
            let Some(bytes) = stored(&self.folder).or_else(|| stored(&former)) else {
                continue;
            };
            let text = String::from_utf8_lossy(&bytes);
            let subject = self.subject(finding, workspace);
            if ProofRecord::is_current(&text, &subject, |file| self.read(file)) {
                finding.certainty = Certainty::Proven;
            } else {
                remarks.push(format!(
                    "an earlier proof of a finding no longer matches this code or these flags; \
                     to prove it again: cargo interlock prove {fingerprint}"
                ));
            }
        }

        // A default level and its caps allow for false alarms, and a hang that happened is none.
        for finding in findings
            .iter_mut()
            .filter(|own| own.certainty == Certainty::Proven)
        {
            let configured = levels
                .config_of(workspace, finding)
                .levels
                .get(finding.lint.id);
            let level = configured.copied().unwrap_or(Level::Deny);
            if level > finding.level {
                let raised = format!("raised from {} because a run hung here", finding.level);
                finding.help.remove_lowerings();
                finding.help.push(HelpKind::Raised, raised);
                finding.level = level;
            }
        }
        remarks
    }

    /// Returns the record for the present source files, manifests, build scripts and lock file.
    pub(super) fn of_present(&self, finding: &Finding, workspace: &Workspace) -> ProofRecord {
        let of_package = |(_, folder): (String, String)| {
            ["Cargo.toml", "build.rs"].map(|name| match folder.as_str() {
                "" => name.to_owned(),
                _ => format!("{folder}/{name}"),
            })
        };
        let of_packages = Vec::from_iter(workspace.packages().into_iter().flat_map(of_package));
        let mut files = vec!["Cargo.toml"];
        files.extend(
            self.project
                .root
                .join("Cargo.lock")
                .exists()
                .then_some("Cargo.lock"),
        );
        files.extend(of_packages.iter().map(String::as_str));
        files.extend(workspace.files().iter().map(|file| file.path.as_str()));
        files.sort_unstable();
        files.dedup();
        let subject = self.subject(finding, workspace);
        ProofRecord::new(&subject, &files, |file| self.read(file))
    }

    /// Describes a finding, and the build of its packages and their dependencies. The other packages
    /// are left out, because a run for one package does not load them.
    fn subject(&self, finding: &Finding, workspace: &Workspace) -> String {
        let packages = &self.project.packages;
        let places = finding.steps.iter().map(|step| &step.place);
        let places = places.chain([&finding.primary]);
        let owners = places.map(|place| workspace.owner_of(place.span.file).package);
        let mut open =
            Vec::from_iter(owners.filter_map(|name| packages.iter().find(|own| own.name == name)));

        let mut builds = BTreeMap::new();
        while let Some(package) = open.pop() {
            let build = (&package.features, &package.cfgs);
            if builds.insert(&package.name, build).is_none() {
                for dependency in &package.dependencies {
                    let name = Some(dependency.crate_name.as_str());
                    open.extend(packages.iter().filter(|own| own.library() == name));
                }
            }
        }
        let (flags, cfgs) = (&self.project.rustflags, &self.cfgs);
        format!("{} {builds:?} {flags:?} {cfgs:?}", finding.fingerprint)
    }

    pub(super) fn store(&self, finding: &Finding, record: &ProofRecord) -> anyhow::Result<()> {
        write_file(&self.folder.join(&finding.fingerprint), record.text())
    }

    fn read(&self, file: &str) -> Option<Vec<u8>> {
        regular_file(self.project.root.join(file))
    }
}

/// Reads a file, unless it is a pipe or device, which could block.
pub(crate) fn regular_file(path: PathBuf) -> Option<Vec<u8>> {
    path.is_file().then(|| std::fs::read(path).ok()).flatten()
}
