//! The stored proofs of a workspace: one file for each proven finding, in the target directory.

use std::path::PathBuf;

use interlock_lints::{Certainty, Finding, ProofRecord};
use interlock_source::{Sources, Workspace};

use crate::output::write_file;

/// The proofs of one workspace.
pub(crate) struct Records {
    root: PathBuf,
    folder: PathBuf,
}

impl Records {
    pub(crate) fn of(sources: &Sources) -> Records {
        Records {
            root: sources.project.root.clone(),
            folder: sources
                .project
                .target_directory
                .join("interlock")
                .join("proofs"),
        }
    }

    /// Marks the findings with a current proof as proven. Returns a remark for each stale proof.
    pub(crate) fn mark(&self, findings: &mut [Finding]) -> Vec<String> {
        let mut remarks = Vec::new();
        for finding in findings {
            let fingerprint = &finding.fingerprint;
            let Some(bytes) = regular_file(self.folder.join(fingerprint)) else {
                continue;
            };
            let text = String::from_utf8_lossy(&bytes);
            if ProofRecord::is_current(&text, fingerprint, |file| self.read(file)) {
                finding.certainty = Certainty::Proven;
            } else {
                remarks.push(format!(
                    "a proof is stale, because the source has changed: cargo interlock prove {fingerprint}"
                ));
            }
        }
        remarks
    }

    /// Returns the record for the present source files, manifests and lock file.
    pub(super) fn of_present(&self, finding: &Finding, workspace: &Workspace) -> ProofRecord {
        let manifest = |(_, folder): (String, String)| match folder.as_str() {
            "" => "Cargo.toml".to_owned(),
            _ => format!("{folder}/Cargo.toml"),
        };
        let manifests = Vec::from_iter(workspace.packages().into_iter().map(manifest));
        let mut files = vec!["Cargo.toml"];
        files.extend(
            self.root
                .join("Cargo.lock")
                .exists()
                .then_some("Cargo.lock"),
        );
        files.extend(manifests.iter().map(String::as_str));
        files.extend(workspace.files().iter().map(|file| file.path.as_str()));
        files.sort_unstable();
        files.dedup();
        ProofRecord::new(&finding.fingerprint, &files, |file| self.read(file))
    }

    pub(super) fn store(&self, finding: &Finding, record: &ProofRecord) -> anyhow::Result<()> {
        write_file(&self.folder.join(&finding.fingerprint), record.text())
    }

    fn read(&self, file: &str) -> Option<Vec<u8>> {
        regular_file(self.root.join(file))
    }
}

/// Reads a file, unless it is a pipe or device, which could block.
fn regular_file(path: PathBuf) -> Option<Vec<u8>> {
    path.is_file().then(|| std::fs::read(path).ok()).flatten()
}
