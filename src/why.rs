//! `cargo interlock why`.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::time::Instant;

use interlock_lints::internal::{Report, WhyRun, observations};
use interlock_lints::{Config, Fate, Level, LineQuestion, Lint, find, lints, normalised_id};
use interlock_reports::internal::{why_second_pass_text, why_text_with};
use interlock_reports::{LevelSetting, why_unloaded_text};
use interlock_source::internal::{LineState, RealPath, discover, line_states, query_without};
use interlock_source::{Condition, FileId, LoadOptions, Sources, Span, Workspace};

use crate::args::{CheckArgs, ExtentArgs, WhyArgs};
use crate::check::KnownFindings;
use crate::config::Settings;
use crate::exit_code::{Outcome, UsageError};
use crate::levels::{Levels, PackageLevels, of_packages};
use crate::output::print;
use crate::second_pass;

/// A `check` run, and the variations of it that explain a line.
struct Run<'a> {
    args: &'a WhyArgs,
    /// The sources with the configuration's library models and orders.
    sources: Sources,
    workspace: &'a Workspace,
    levels: Levels,
    /// The levels with only the lint in question on, or else with every lint.
    all_levels: Levels,
    known: KnownFindings,
}

/// Prints the reasons for the findings at a line, or for their absence.
pub(crate) fn run(args: &WhyArgs) -> anyhow::Result<Outcome> {
    let start = Instant::now();
    let (path, line) = parse_place(&args.place)?;
    let lint = args.lint.as_deref().map(|id| find(&normalised_id(id)));
    let lint = lint
        .transpose()
        .map_err(|unknown| UsageError(unknown.to_string()))?;

    // As with `check PATH`, an existing file selects its own workspace.
    let mut options = args.workspace.options();
    let outer = options.clone();
    let here = path.real_path().ok();
    if let Some(folder) = here.as_deref().and_then(Path::parent) {
        let has_manifest = folder
            .ancestors()
            .any(|own| own.join("Cargo.toml").is_file());
        if has_manifest {
            options.dir = folder.to_owned();
        }
    }
    let (sources, settings) = crate::run::read(&options)?;
    let absolute = existing_file(path, &sources.project.root)?;
    let root = &sources.project.root;
    if *root != outer.dir
        && let Ok(outer) = discover(&outer)
        && *root != outer.root
        && let Ok(nested) = root.strip_prefix(&outer.root)
        && !outer
            .packages
            .iter()
            .any(|own| own.manifest.starts_with(root))
    {
        print(&format!(
            "note: {}\n",
            interlock_reports::visible(&in_own_workspace(nested))
        ))?;
    }
    let workspace = crate::run::analyse(sources.clone(), &settings, &args.workspace, start);
    let levels = Levels::of(&sources, &settings, &args.levels)?;
    if let Some(wider) = ask_second_pass(args, (&settings, &levels), &workspace, (&absolute, line))?
    {
        return run(&wider);
    }
    let Some(file) = file_id(&sources, &absolute) else {
        let reason = why_not_loaded(&sources, &options, &absolute);
        print(&why_unloaded_text(&path.to_string_lossy(), line, &reason))?;
        return Ok(Outcome::Clean);
    };
    let n_lines = sources.file(file).outline.n_lines;
    if line > n_lines {
        let path = path.display();
        return Err(
            UsageError(format!("{path} ends at line {n_lines}, before line {line}")).into(),
        );
    }

    let packages = of_packages(&sources, &settings)?;
    let question = LineQuestion { file, line, lint };
    let run = Run::of(args, (sources, &settings), &workspace, question)?;
    let answer = interlock_lints::internal::why(&workspace, question, &run);

    // The level matters for the lint in question, and wherever it hides or lowers a finding.
    let found = answer.findings.iter().filter(|(finding, fate)| {
        let level = run.config(file).level(finding.lint);
        *fate == Fate::Off || level < finding.lint.level
    });
    let shown = lint
        .into_iter()
        .chain(found.map(|(finding, _)| finding.lint));
    let shown: BTreeMap<&str, &Lint> = shown.map(|lint| (lint.id, lint)).collect();
    let levels = shown.into_values().map(|lint| LevelSetting {
        lint,
        level: run.config(file).level(lint),
        origin: run.origin_of_level(lint, file, (&settings, &packages)),
    });
    let levels: Vec<LevelSetting> = levels.collect();
    let observed = observations(&workspace, question, &answer);
    print(&why_text_with(
        question, &answer, &levels, &observed, &workspace,
    ))?;
    Ok(Outcome::Clean)
}

/// If the line or one of its findings is behind features that are off, prints the findings of the
/// second pass, and returns the question with those features.
fn ask_second_pass(
    args: &WhyArgs,
    (settings, levels): (&Settings, &Levels),
    first: &Workspace,
    (absolute, line): (&Path, u32),
) -> anyhow::Result<Option<WhyArgs>> {
    let pass = second_pass::analyse(first, settings, &args.workspace, &ExtentArgs::default());
    let Some((pass, second)) = pass
        .as_ref()
        .and_then(|own| Some((own, own.workspace.as_ref()?)))
    else {
        return Ok(None);
    };
    let mut files = (0..).map(FileId).zip(second.files());
    let Some((file, _)) = files.find(|(_, own)| own.absolute == absolute) else {
        return Ok(None);
    };

    let mut report = levels.run_by_place(first);
    second_pass::merge(pass, (settings, levels), second, &mut report);
    let is_here = |span: Span| span.file == file && span.range.start.line == line;
    report
        .findings
        .retain(|own| second_pass::spans(own).any(is_here));
    let mut features = BTreeSet::from_iter(pass.features_of_line(file, line));
    for finding in &report.findings {
        // A finding of the first pass needs the answer for the selected features.
        if finding.features.is_empty() {
            return Ok(None);
        }
        features.extend(finding.features.iter().cloned());
    }
    if features.is_empty() {
        return Ok(None);
    }

    let mut wider = args.clone();
    wider.workspace.cargo.features = features.into_iter().collect();
    // The cache keeps the entries of the selected features.
    wider.workspace.no_cache = true;
    print(&why_second_pass_text(
        &report.findings,
        &wider.workspace.cargo.features.join(","),
        second,
    ))?;
    Ok(Some(wider))
}

/// Splits `FILE:LINE` or `FILE:LINE:COLUMN`, which may end in the colon of a report.
fn parse_place(place: &str) -> Result<(&Path, u32), UsageError> {
    fn split(text: &str) -> Option<(&str, &str)> {
        let is_number = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_digit());
        text.rsplit_once(':').filter(|(_, last)| is_number(last))
    }

    let last = split(place.trim().trim_end_matches(':'));
    let found = last.map(|(rest, number)| split(rest).unwrap_or((rest, number)));
    let Some((path, line)) = found.filter(|(path, _)| !path.is_empty()) else {
        return Err(UsageError(format!(
            "`{place}` is not FILE:LINE, such as src/lib.rs:12"
        )));
    };
    match line.parse() {
        Ok(0) => Err(UsageError(format!("`{place}`: lines count from 1"))),
        Ok(line) => Ok((Path::new(path), line)),
        Err(_) => Err(UsageError(format!(
            "`{place}`: no file has that many lines"
        ))),
    }
}

/// Finds a file relative to the current directory, or else to the workspace's root.
fn existing_file(path: &Path, root: &Path) -> Result<PathBuf, UsageError> {
    let found = path.real_path().or_else(|_| root.join(path).real_path());
    let shown = path.display();
    match found {
        Ok(found) if found.is_file() => Ok(found),
        Ok(_) => Err(UsageError(format!("{shown} is not a file"))),
        Err(error) => Err(UsageError(format!(
            "{shown}: {error}; looked in the current directory and in {}",
            root.display()
        ))),
    }
}

fn file_id(sources: &Sources, absolute: &Path) -> Option<FileId> {
    let file = sources.files.iter().find(|own| own.absolute == absolute)?;
    sources.file_id(&file.path)
}

fn in_own_workspace(folder: &Path) -> String {
    format!(
        "the file belongs to a nested workspace, which `check` reads only with `--manifest-path {}`",
        folder.join("Cargo.toml").display()
    )
}

/// Returns the reason why a file is not among the sources, by loading them with more options.
fn why_not_loaded(sources: &Sources, options: &LoadOptions, absolute: &Path) -> String {
    let root = &sources.project.root;
    if let Some(unread) = sources
        .unread
        .iter()
        .find(|own| root.join(&own.path) == absolute)
    {
        return format!("the file could not be read: {}", unread.reason);
    }

    let mut folders = absolute.ancestors().take_while(|own| own.starts_with(root));
    if let Some(folder) = folders.find(|own| own.join("Cargo.toml").is_file())
        && folder != root
        && !sources
            .project
            .packages
            .iter()
            .any(|own| own.manifest.parent() == Some(folder))
    {
        return in_own_workspace(folder.strip_prefix(root).unwrap_or(folder));
    }

    let with_targets = LoadOptions {
        all_targets: true,
        use_cache: false,
        ..options.clone()
    };
    let with_features = |options: &LoadOptions| LoadOptions {
        all_features: true,
        no_default_features: false,
        use_cache: false,
        ..options.clone()
    };
    let wider = [
        (
            "a disabled feature",
            "--all-features",
            with_features(options),
        ),
        (
            "tests, benches or examples",
            "--all-targets",
            with_targets.clone(),
        ),
        (
            "tests, benches or examples, with a disabled feature",
            "--all-targets --all-features",
            with_features(&with_targets),
        ),
    ];
    let has_file =
        |options| Sources::load(options).is_ok_and(|own| file_id(&own, absolute).is_some());
    match wider.iter().find(|(.., options)| has_file(options)) {
        Some((owner, flags, _)) => format!("the file belongs to {owner}; `{flags}` includes it"),
        None if let [LineState::Off(predicate, _)] = &line_states(sources, absolute, &[1])[..] => {
            format!("the file's module is behind `cfg({predicate})`; see `--target` and `--cfg`")
        }
        None => format!(
            "no target of `{}` includes the file, even with `--all-targets --all-features`: no \
             `mod` declares it, a `cfg` on its `mod` is false, or it is part of a build script",
            sources.project.name
        ),
    }
}

impl<'a> Run<'a> {
    fn of(
        args: &'a WhyArgs,
        (sources, settings): (Sources, &Settings),
        workspace: &'a Workspace,
        LineQuestion {
            file, lint: asked, ..
        }: LineQuestion,
    ) -> anyhow::Result<Run<'a>> {
        let levels = Levels::of(&sources, settings, &args.levels)?;
        let mut flags = args.levels.clone();
        let config = levels.config_in(workspace, file);
        let off = lints().filter(|lint| config.level(lint) == Level::Allow);
        flags
            .levels
            .extend(off.map(|lint| (lint.id.to_owned(), Level::Warn)));
        let others = lints().filter(|lint| asked.is_some_and(|asked| asked != *lint));
        flags
            .levels
            .extend(others.map(|lint| (lint.id.to_owned(), Level::Allow)));

        let check = CheckArgs {
            baseline: args.baseline.clone(),
            no_baseline: args.no_baseline,
            ..CheckArgs::default()
        };
        Ok(Run {
            args,
            all_levels: Levels::of(&sources, settings, &flags)?,
            known: KnownFindings::of(&sources, settings, &levels, &check)?,
            sources: settings.apply_to(sources),
            workspace,
            levels,
        })
    }

    /// Describes the setting that decides a lint's level in a file.
    fn origin_of_level(
        &self,
        lint: &Lint,
        file: FileId,
        (settings, packages): (&Settings, &PackageLevels),
    ) -> String {
        let shown = |path: &Path| {
            let relative = path.strip_prefix(self.workspace.root());
            relative
                .unwrap_or(path)
                .to_string_lossy()
                .replace(std::path::MAIN_SEPARATOR, "/")
        };
        let config = shown(settings.file.as_deref().unwrap_or(Path::new("")));
        let package = self.workspace.owner_of(file).package;
        let of_package = packages.get(package).and_then(|own| own.get(lint.id));
        let pinned = settings
            .as_of
            .as_ref()
            .filter(|(_, newer)| newer.contains(&lint.id));

        if self.args.levels.levels.iter().any(|(id, _)| id == lint.id) {
            "on the command line".to_owned()
        } else if let Some((_, path)) = of_package {
            format!("for the package `{package}` in {}", shown(path))
        } else if let Some((release, _)) = pinned.filter(|_| lint.level > Level::Note) {
            format!("because it is newer than `lints-as-of = \"{release}\"` in {config}")
        } else if settings.lints.levels.contains_key(lint.id) && pinned.is_none() {
            format!("in {config}")
        } else {
            "by default".to_owned()
        }
    }
}

impl WhyRun for Run<'_> {
    fn findings(&self) -> Report {
        let mut report = self.levels.run_by_place(self.workspace);
        self.known.report_later_holders(&mut report, self.workspace);
        report
    }

    fn findings_of_all_lints(&self) -> Report {
        self.all_levels.run_by_place(self.workspace)
    }

    fn findings_without(&self, conditions: &[Condition]) -> Report {
        // A lint that is off and finds nothing is only varied if the question names it.
        let levels = if self.args.lint.is_some() {
            &self.all_levels
        } else {
            &self.levels
        };
        query_without(self.workspace, conditions, || {
            levels.run_by_place(self.workspace)
        })
        .unwrap_or_else(|| {
            let ignored = [&self.args.workspace.without, conditions].concat();
            let workspace = Workspace::analyse(self.sources.clone().ignoring(&ignored));
            levels.run_by_place(&workspace)
        })
    }

    fn remove_external(&self, report: &mut Report) {
        self.levels.remove_external(report, self.workspace);
    }

    fn remove_baselined(&self, report: &mut Report) {
        self.known
            .remove_from(&mut report.findings, self.workspace, &self.levels);
    }

    fn config(&self, file: FileId) -> &Config {
        self.levels.config_in(self.workspace, file)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::parse_place;

    #[test]
    fn every_short_text_is_a_place_or_an_error() {
        let pieces = ["a.rs", ":", "7", "0", "é", " "];
        for mut seed in 0..pieces.len().pow(5) {
            let mut next = || {
                let piece = pieces[seed % pieces.len()];
                seed /= pieces.len();
                piece
            };
            let text: String = (0..5).map(|_| next()).collect();
            if let Ok((path, line)) = parse_place(&text) {
                assert!(line > 0, "{text}");
                assert!(
                    text.trim().starts_with(&format!("{}:", path.display())),
                    "{text}"
                );
            }
        }
    }

    #[test]
    fn a_column_and_a_drive_are_not_the_line() {
        let place = parse_place(r"C:\a.rs:12:5:").unwrap();
        assert_eq!(place, (Path::new(r"C:\a.rs"), 12));
    }
}
