//! `--each-feature`: runs the lints on several builds of a workspace and merges their findings.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use anyhow::Context;
use interlock_lints::Level;
use interlock_lints::internal::{Finding, Joined, Record, Report};
use interlock_lockgraph::LockGraph;
use interlock_source::{LoadOptions, Sources, Span, Workspace};

use crate::args::{ExtentArgs, WorkspaceArgs};
use crate::config::Settings;
use crate::levels::Levels;
use crate::output::{print_stderr, progress};
use crate::record::store::Store;

/// The lint that reports a suppression without a finding.
pub(crate) const UNUSED_SUPPRESSION: &str = "unused-suppression";

/// Identifies a finding across builds by its lint, location and locks.
type Identity = (&'static str, Span, Vec<String>);

/// The builds of one run.
pub(crate) struct Builds {
    /// The main build. The report's counts of analysed code come from this build.
    pub(crate) first: Sources,
    /// The flags of the first build, which is the largest.
    first_flags: String,
    /// The other builds with their flags, starting with the one that the command line selects.
    others: Vec<(String, Sources)>,
    /// The recorded run that is joined with the first build.
    pub(crate) record: Option<Record>,
    /// The reason why the latest recorded run is not used.
    unused_record: Option<String>,
    /// `true` to print the nestings that only the recorded run has.
    pub(crate) lists_nestings: bool,
}

impl Builds {
    /// Loads the builds that `--each-feature` asks for. Without it, `sources` is the only build.
    pub(crate) fn of(
        sources: Sources,
        args: &WorkspaceArgs,
        extent: &ExtentArgs,
    ) -> anyhow::Result<Builds> {
        let (record, unused_record) = Store::of(&sources).read(&extent.recorded)?;
        let mut packages = sources.project.packages.iter();
        if !extent.each_feature || packages.all(|own| own.declared_features.is_empty()) {
            return Ok(Builds {
                first: sources,
                first_flags: String::new(),
                others: Vec::new(),
                record,
                unused_record,
                lists_nestings: false,
            });
        }

        let options = LoadOptions {
            manifest_path: Some(sources.project.root.join("Cargo.toml")),
            ..args.options()
        };
        let mut others =
            Sources::load_each_feature(&options).context("failed to load the workspace")?;
        let (first_flags, first) = others.remove(0);
        Ok(Builds {
            first,
            first_flags,
            others,
            record,
            unused_record,
            lists_nestings: false,
        })
    }

    /// Analyses each build. Returns the workspace of the first build, the findings of all builds
    /// (not yet merged by cause), and remarks.
    pub(crate) fn run(
        self,
        settings: &Settings,
        levels: &Levels,
        args: &WorkspaceArgs,
        start: Instant,
    ) -> (Workspace, Report, Vec<String>) {
        let workspace = crate::run::analyse(self.first, settings, args, start);
        let graph = LockGraph::build(&workspace);
        let joined = self
            .record
            .as_ref()
            .map(|record| Joined::new(&workspace, &graph, record));
        let mut report = levels.run_joined(&workspace, &graph, joined.as_ref());
        let mut remarks =
            Vec::from_iter(joined.as_ref().map(Joined::coverage).or(self.unused_record));
        remarks.extend(joined.as_ref().and_then(Joined::unread));
        remarks.extend(self.record.iter().flat_map(|own| own.notes.iter().cloned()));
        for line in joined
            .iter()
            .filter(|_| self.lists_nestings)
            .flat_map(Joined::missing_nestings)
        {
            print_stderr(&line);
        }
        if !self.others.is_empty() {
            let counted = match self.first_flags.as_str() {
                "" => "the selected features".to_owned(),
                flags => format!("`{flags}`"),
            };
            remarks.push(format!(
                "findings of {} builds are merged; the numbers of files and calls are those of {counted}",
                self.others.len() + 1
            ));
        }

        for (flags, sources) in self.others {
            let name = if flags.is_empty() {
                "the selected features"
            } else {
                &flags
            };
            progress(args.quiet, &format!("analysing the build with {name}"));
            let sources = settings.apply_to(sources);
            let other = Workspace::analyse(sources.ignoring(&args.without));
            let found = levels.run_by_place(&other);
            if flags.is_empty() {
                remove_lower(&mut report.findings, &found.findings);
            }
            merge(&mut report, found);

            let gaps = other.coverage().unparsed.iter();
            for gap in gaps.filter(|gap| !workspace.coverage().unparsed.contains(gap)) {
                let remark = format!("not read: {}:{}: {}", gap.file, gap.line, gap.reason);
                remarks.extend((!remarks.contains(&remark)).then_some(remark));
            }
        }

        remarks.extend(levels.remove_external(&mut report, &workspace));
        (workspace, report, remarks)
    }
}

/// Removes each finding that also appears in `others` with a higher level.
fn remove_lower(findings: &mut Vec<Finding>, others: &[Finding]) {
    let levels: BTreeMap<Identity, Level> = others
        .iter()
        .map(|own| (identity(own), own.level))
        .collect();
    let lower: BTreeSet<Identity> = findings
        .iter()
        .filter(|own| levels.get(&identity(own)).is_some_and(|it| own.level < *it))
        .map(identity)
        .collect();
    findings.retain(|own| !lower.contains(&identity(own)));
}

/// Adds the findings of `other` that `report` lacks. A suppression is reported as unused only if it
/// is unused in every build.
fn merge(report: &mut Report, other: Report) {
    let is_unused = |finding: &Finding| finding.lint.id == UNUSED_SUPPRESSION;
    let theirs: BTreeSet<Identity> = other.findings.iter().map(identity).collect();
    report
        .findings
        .retain(|own| !is_unused(own) || theirs.contains(&identity(own)));

    let suppressed = report.suppressed.iter().map(|(finding, _)| finding);
    let known: BTreeSet<Identity> = suppressed.chain(&report.findings).map(identity).collect();
    let is_new = |finding: &Finding| !is_unused(finding) && !known.contains(&identity(finding));
    let (findings, suppressed) = (other.findings.into_iter(), other.suppressed.into_iter());
    report.findings.extend(findings.filter(is_new));
    report
        .suppressed
        .extend(suppressed.filter(|(finding, _)| is_new(finding)));

    report.findings.sort_by_key(|own| own.primary.span);
    report.suppressed.sort_by_key(|(own, _)| own.primary.span);
}

fn identity(finding: &Finding) -> Identity {
    (finding.lint.id, finding.primary.span, finding.locks.clone())
}
