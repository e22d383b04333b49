//! The lines that guide an overlay: those of a finding, and those that take a lock.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use interlock_source::{Held, LockRef, PointKind, Workspace};

use super::{ProofGoal, lines};

/// Some lines of a file, written as `FILE:FIRST-LAST`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SourceLines {
    /// The file, relative to the workspace root.
    pub file: String,
    /// The lines in `file`.
    pub lines: RangeInclusive<u32>,
}

impl std::fmt::Display for SourceLines {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "{}:{}-{}",
            self.file,
            self.lines.start(),
            self.lines.end()
        )
    }
}

impl std::str::FromStr for SourceLines {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<SourceLines, Self::Err> {
        let parsed = text.rsplit_once(':').and_then(|(file, lines)| {
            let (first, last) = lines.split_once('-')?;
            Some(SourceLines {
                file: file.to_owned(),
                lines: first.parse().ok()?..=last.parse().ok()?,
            })
        });
        parsed.ok_or("write it as FILE:FIRST-LAST")
    }
}

/// Returns the lines at which the parties of a finding wait.
#[must_use]
pub fn waiting_lines(workspace: &Workspace, goal: &ProofGoal) -> Vec<SourceLines> {
    let all = goal.waits.iter().flat_map(|site| &site.0);
    all.map(|(file, lines)| SourceLines {
        file: workspace.file(*file).path.clone(),
        lines: lines.clone(),
    })
    .collect()
}

/// Returns the lines that take a lock, with its name. Those of a wrapper, which returns the guard
/// to its caller, have no name.
#[must_use]
pub fn locking_lines(workspace: &Workspace) -> Vec<(SourceLines, Option<String>)> {
    // The locks of a generic type have one class, but the expression tells them apart.
    let name = |lock: &LockRef| match &lock.path {
        Some(path) if workspace.is_wrapper(&lock.class) => path.to_string(),
        _ => lock.class.to_string(),
    };
    let mut all = BTreeMap::new();
    for point in workspace.bodies().iter().flat_map(|body| &body.points) {
        if let PointKind::Acquire(own) = &point.kind {
            all.entry(own.span).or_insert_with(|| Some(name(&own.lock)));
        }
        for Held {
            chain, acquisition, ..
        } in point.held.iter()
        {
            if let [call, inner @ ..] = &chain[..] {
                all.entry(call.span)
                    .or_insert_with(|| Some(name(&acquisition.lock)));
                let wrappers = inner.iter().map(|step| step.span).chain([acquisition.span]);
                all.extend(wrappers.map(|span| (span, None)));
            }
        }
    }
    all.into_iter()
        .map(|(span, name)| {
            let (file, lines) = (
                workspace.file(span.file).path.clone(),
                lines(workspace, span),
            );
            (SourceLines { file, lines }, name)
        })
        .collect()
}
