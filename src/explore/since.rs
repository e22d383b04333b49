//! `test --explore --since`: chooses the tests that execute the code of a change.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::Context;
use interlock_claims::internal::{
    FileVersions, callers_of, changed_code, concurrent_functions, edited_code, function_lines,
    is_named_in,
};
use interlock_lints::internal::SourceLines;
use interlock_model_runner::internal::Reach;
use interlock_model_runner::{FoundModel, RunOptions};
use interlock_reports::internal::{UnreachedFunction, counted};
use interlock_source::internal::RealPath;
use interlock_source::{LoadOptions, Sources, Workspace};

use super::request::Request;
use crate::check::change::Change;
use crate::config::Settings;
use crate::git::repository_root;
use crate::output::progress;

/// The number of calls over which an unexecuted function is followed. Each costs a run of the tests.
const N_CALLERS_MAX: usize = 4;

/// The extensions of documents and their pictures.
const DOCUMENTS: [&str; 8] = ["adoc", "gif", "jpg", "md", "pdf", "png", "rst", "svg"];
/// The folders in which a document may be the data of a test.
const DATA_FOLDERS: [&str; 6] = ["fixtures", "snapshots", "src", "test", "testdata", "tests"];
/// The beginnings of the names of documents that have no extension, or `txt`.
const PLAIN_DOCUMENTS: [&str; 5] = ["changelog", "copying", "license", "notice", "readme"];
/// The ends of the names of git's list and of this tool's own files, which no test is taken to read.
const OWN_FILES: [&str; 7] = [
    ".gitignore",
    ".sarif",
    "audit.toml",
    "interlock-regressions.toml",
    "interlock.baseline",
    "report.html",
    "verdicts.json",
];

/// The part of the workspace that a change concerns.
pub(super) enum Scope {
    /// This file has a change that could concern any code, so all tests are explored.
    All(String),
    Code(Box<ChangedCode>),
}

/// The changed functions, and the workspace that has them.
pub(super) struct ChangedCode {
    functions: Vec<SourceLines>,
    texts: Texts,
    sources: Sources,
    settings: Settings,
}

/// The source files by their paths, each with its old text if it has changed, and its text now.
type Texts = BTreeMap<String, (Option<String>, String)>;

impl Scope {
    /// Compares the working tree with its merge base with `revision`.
    pub(super) fn since(request: &Request, revision: &str) -> anyhow::Result<Scope> {
        let cargo = &request.build.cargo;
        let (sources, settings) = crate::run::read(&LoadOptions {
            features: cargo.feature_names(),
            all_features: cargo.all_features,
            all_targets: true,
            ..request.build.load_options(&request.workspace.root)
        })?;
        let root = &sources.project.root;
        let name_of = |file: &Path| {
            file.strip_prefix(root)
                .unwrap_or(file)
                .display()
                .to_string()
        };

        let mut texts = Texts::new();
        let change = Change::since(&sources, revision)?;
        for (file, old) in change.old_files() {
            let file = file.real_path().unwrap_or(file.clone());
            let is_cargos = file.ends_with("Cargo.lock") || file.ends_with("Cargo.toml");
            // Cargo writes a lock file that the repository lacks.
            if (old.is_some() && (is_cargos || file.ends_with("build.rs")))
                || request.workspace.runs_in_the_build(&file)
            {
                return Ok(Scope::All(name_of(&file)));
            }
            if !is_cargos {
                let old = String::from_utf8_lossy(old.as_deref().unwrap_or_default()).into_owned();
                texts.insert(name_of(&file), (Some(old), read(&file)?));
            }
        }
        // A file of Rust may be included or read too, and one that no crate has can only be.
        let changed = Vec::from_iter(texts.keys().cloned());
        let compiled =
            BTreeSet::from_iter(sources.files.iter().map(|file| name_of(&file.absolute)));
        let foreign = Vec::from_iter(
            changed
                .iter()
                .filter(|it| !compiled.contains(*it) && root.join(it).exists()),
        );
        for file in &sources.files {
            texts
                .entry(name_of(&file.absolute))
                .or_insert((None, read(&file.absolute)?));
        }
        let files = versions(&texts);
        let name = |path: &str| path.rsplit('/').next().unwrap_or_default().to_owned();
        // Code may reach a file through its folder, whoever else names it. A submodule may have any name.
        let is_unplaced = |path: &&String| {
            let is_submodule = repository_root(root).is_some_and(|top| top.join(path).is_dir());
            let is_named = || path.split('/').any(|part| is_named_in(&files, part));
            let is_own = OWN_FILES.iter().any(|end| path.ends_with(end));
            is_submodule
                || path.split('/').any(|folder| folder == ".cargo")
                || !(is_own || (is_document(path) && !is_named()))
        };
        if let Some(path) = change.data_files.iter().chain(foreign).find(is_unplaced) {
            return Ok(Scope::All(path.clone()));
        }
        let data_files = BTreeSet::from_iter(
            change
                .data_files
                .iter()
                .chain(&changed)
                .map(|path| name(path)),
        );
        let functions = match changed_code(&files, &Vec::from_iter(data_files)) {
            Ok(functions) => functions,
            Err(file) => return Ok(Scope::All(file)),
        };
        Ok(Scope::Code(Box::new(ChangedCode {
            functions,
            texts,
            sources,
            settings,
        })))
    }
}

impl ChangedCode {
    /// Runs each test once, to see which execute the changed code.
    pub(super) fn reach(
        &self,
        tests: &[FoundModel],
        options: &RunOptions,
        quiet: bool,
    ) -> anyhow::Result<Reach> {
        let text = format!(
            "looking for the changed code in {}",
            counted(tests.len(), "test")
        );
        progress(quiet || self.functions.is_empty(), &text);
        Reach::of(tests, &self.functions, options)
            .context("failed to find the changed code in the test binaries")
    }

    /// Adds the tests that execute the nearest callers of the changed code that none has executed. That code may need
    /// another schedule. Returns the file of a function whose callers are all too far from a test.
    pub(super) fn add_tests_of_callers(
        &self,
        tests: &[FoundModel],
        options: &RunOptions,
        reach: &mut Reach,
    ) -> anyhow::Result<Option<String>> {
        let unexecuted = |code: &[SourceLines], reach: &Reach| {
            Vec::from_iter(reach.unexecuted.iter().map(|at| code[*at].clone()))
        };
        let (files, mut known) = (versions(&self.texts), self.functions.clone());
        let mut open = unexecuted(&self.functions, reach);
        for _ in 0..N_CALLERS_MAX {
            let mut callers = callers_of(&files, &open);
            callers.retain(|caller| !known.contains(caller));
            if callers.is_empty() || reach.tests.len() == tests.len() {
                return Ok(None);
            }
            let further = Reach::of(tests, &callers, options)
                .context("failed to find the callers of the changed code in the test binaries")?;
            open = unexecuted(&callers, &further);
            known.extend(callers);
            reach.add_tests_of(further);
        }
        let first = reach.unexecuted.first().filter(|_| !open.is_empty());
        Ok(first.map(|at| self.functions[*at].file.clone()))
    }

    /// Returns the edited concurrent functions that no test has executed.
    pub(super) fn unreached(self, reach: &Reach) -> Vec<UnreachedFunction> {
        let is_reached = |at: &usize| reach.tests.values().any(|test| test.functions.contains(at));
        let edited = edited_code(&versions(&self.texts));
        let code = Vec::from_iter(
            (0..self.functions.len())
                .filter(|at| !is_reached(at))
                .map(|at| &self.functions[at])
                .filter(|code| edited.contains(code)),
        );
        if code.is_empty() {
            return Vec::new();
        }
        let workspace = Workspace::analyse(self.settings.apply_to(self.sources));
        let mut unreached = Vec::from_iter(
            concurrent_functions(&workspace, &code)
                .into_iter()
                .map(|function| {
                    let SourceLines { file, lines } = function_lines(&workspace, function);
                    UnreachedFunction {
                        file,
                        line: *lines.start(),
                        path: function.path.to_string(),
                    }
                }),
        );
        unreached.sort();
        unreached.dedup();
        unreached
    }
}

fn versions(texts: &Texts) -> Vec<FileVersions<'_>> {
    Vec::from_iter(texts.iter().map(|(path, (old, text))| FileVersions {
        path,
        old_text: old.as_ref().unwrap_or(text),
        text,
    }))
}

/// Returns `true` for the path of a document that is unlikely to be data.
fn is_document(path: &str) -> bool {
    let path = path.to_lowercase();
    let (folders, name) = path.rsplit_once('/').unwrap_or(("", &path));
    let is_document = match Path::new(name).extension().and_then(|it| it.to_str()) {
        Some(extension) if extension != "txt" => DOCUMENTS.contains(&extension),
        _ => PLAIN_DOCUMENTS.iter().any(|start| name.starts_with(start)),
    };
    is_document
        && !folders
            .split('/')
            .any(|folder| DATA_FOLDERS.contains(&folder))
}

/// Returns the text of a file, which is empty if the change has deleted it.
fn read(file: &Path) -> anyhow::Result<String> {
    if !file.is_file() {
        return Ok(String::new());
    }
    let bytes =
        std::fs::read(file).with_context(|| format!("failed to read {}", file.display()))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}
