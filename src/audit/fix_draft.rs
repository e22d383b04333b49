//! Drafts the claims of a fix from one analysis of it and one of its parent, which the audit reuses.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use anyhow::Context;
use interlock_claims::internal::{
    Build, DraftedFix, FixTests, FixedFile, SavedSchedules, TestFeatures, TestFile, TestRequest,
    TestTree, unguarded_in_dependencies, unguarded_in_file,
};
use interlock_claims::{TestCheck, shell_word};
use interlock_model_runner::can_instrument;
use interlock_reports::internal::{NextCommand, warning_lines};
use interlock_source::internal::{LineState, RealPath, TestFunction, discover, line_states};
use interlock_source::{LoadError, LoadOptions, Project, Workspace};

use super::change::{Change, ChangedFile};
use super::decide::{analyse, analysed, load};
use super::given_build::select_packages;
use super::kept_tests::differ_only_in_tests;
use super::later_tests::{LaterTest, files_naming, later_tests};
use super::needed_build::needed_build;
use super::reading::{Reading, adds_features};
use super::test_builds::checks;
use super::tree_copy::{Origin, Snapshot, TreeCopy};
use super::tree_files::{Extent, files_at, normalised, relative};
use crate::args::PackageArgs;
use crate::ci::account;
use crate::ending::{print_next, typed_with_value};
use crate::exit_code::{Outcome, UsageError};
use crate::explore::accepted::failing_tests;
use crate::explore::regressions::saved_schedules;
use crate::output::{print_stderr, progress};

/// The options of the command line that a draft depends on.
pub(super) struct Request<'a> {
    pub(super) manifest_path: Option<&'a Path>,
    /// The features and cfgs that the user asks for.
    pub(super) build: Build,
    pub(super) selection: &'a PackageArgs,
    /// The existing tests that are offered beside the added ones.
    pub(super) tests: &'a [String],
    pub(super) limit: usize,
    /// `true` if tests will be built and run.
    pub(super) runs: bool,
    /// `true` if faults are tried whatever the fix concerns.
    pub(super) asks_for_faults: bool,
    pub(super) quiet: bool,
}

/// The drafted claims of a change, with the tree in which they hold.
pub(super) struct FixDraft {
    pub(super) change: Change,
    /// The workspace's directory in the working tree.
    pub(super) root: PathBuf,
    /// `--manifest-path`.
    pub(super) given_manifest: Option<PathBuf>,
    /// The build that reads the changed code.
    pub(super) build: Build,
    pub(super) drafted: DraftedFix,
    /// The analysis of the fix.
    pub(super) after: Workspace,
    /// The analysis with the features whose code the checks would otherwise doubt.
    pub(super) second_build: Option<Workspace>,
    /// The analysis of the parent, unless no Rust code has changed.
    pub(super) before: Option<Rc<Workspace>>,
    /// The copy of the fix, unless it is checked out.
    pub(super) snapshot: Option<Snapshot>,
    /// `true` if there is such a copy only to keep build scripts and macros from the working tree.
    pub(super) spares_scripts: bool,
    /// The copies for controls, which have the analysis of the parent.
    pub(super) copies: TreeCopy,
    /// The tests that are worth a build.
    pub(super) tests: FixTests,
    /// `true` if the change is one of test code alone, so that there is no old code to run a test on.
    is_only_in_tests: bool,
    /// The schedules that once failed, in the working tree or else in the fix.
    pub(super) saved: SavedSchedules,
}

/// The tree of a fix, with its changed files sorted by package.
pub(super) struct Tree {
    pub(super) root: PathBuf,
    pub(super) snapshot: Option<Snapshot>,
    /// The project at the fix, with every feature.
    project: Project,
    /// The root of the checkout, or its counterpart in the snapshot.
    pub(super) top: PathBuf,
}

/// The files of a fix in which tests are sought.
struct FixFiles<'a> {
    tree: &'a Tree,
    change: &'a Change,
    build: &'a Build,
    after: &'a Workspace,
    later: &'a [LaterTest],
}

/// Reads the manifests of the whole workspace around a manifest, or around the current directory.
pub(super) fn project_at(manifest_path: Option<&Path>) -> anyhow::Result<Project> {
    let options = LoadOptions {
        manifest_path: manifest_path.map(Path::to_owned),
        dir: std::env::current_dir().context("failed to find the current directory")?,
        all_features: true,
        ..LoadOptions::default()
    };
    discover(&options).context("failed to load the workspace")
}

impl Request<'_> {
    pub(super) fn change(&self, revision: &str) -> anyhow::Result<Change> {
        let given = self.manifest_path.unwrap_or(Path::new("."));
        let place = given
            .real_path()
            .with_context(|| format!("failed to find {}", given.display()))?;
        Change::of(&place, revision)
    }

    /// Returns the tree of the workspace that the user names. If none is named, and the one around
    /// the current directory has no changed file, it is the one that has most of them.
    fn tree(&self, change: &Change, later: &[LaterTest]) -> anyhow::Result<Tree> {
        let is_checked_out = later.is_empty() && change.is_checked_out()?;
        let tree_of = |manifest: Option<&Path>| {
            let today = project_at(manifest)?;
            match is_checked_out {
                true => Ok(Tree::checked_out(today, change)),
                false => Tree::copied(&today, change),
            }
        };
        let nearest = tree_of(self.manifest_path);
        let is_concerned = |tree: &Tree| {
            change
                .files
                .iter()
                .any(|own| tree.package_of(own).is_some())
        };
        let is_absent = |error: &anyhow::Error| error.is::<LoadError>() || error.is::<UsageError>();
        if self.manifest_path.is_some()
            || nearest
                .as_ref()
                .map_or_else(|own| !is_absent(own), is_concerned)
        {
            return nearest;
        }

        let mut counts: BTreeMap<PathBuf, usize> = BTreeMap::new();
        for manifest in change
            .files
            .iter()
            .filter_map(|own| manifest_above(&change.repository, &own.name))
        {
            *counts.entry(manifest).or_default() += 1;
        }
        let most = counts.into_iter().max_by_key(|(_, count)| *count);
        match most
            .and_then(|(manifest, _)| tree_of(Some(&manifest)).ok())
            .filter(is_concerned)
        {
            Some(other) => {
                let root = other.root.display();
                print_stderr(&format!("note: the change is in the workspace {root}"));
                Ok(other)
            }
            None => nearest,
        }
    }
}

impl Tree {
    fn checked_out(project: Project, change: &Change) -> Tree {
        Tree {
            root: project.root.clone(),
            snapshot: None,
            project,
            top: change.repository.clone(),
        }
    }

    fn copied(today: &Project, change: &Change) -> anyhow::Result<Tree> {
        let (root, id) = (&today.root, &change.id);
        let folders = today
            .packages
            .iter()
            .map(|own| own.manifest.with_file_name(""));
        let snapshot = Snapshot::of_commit(Origin::of(root, folders), id.clone(), Extent::Sources)?;
        let manifest = snapshot.root().join("Cargo.toml");
        if !manifest.is_file() {
            return Err(UsageError(format!(
                "commit {id} has no Cargo.toml in {}",
                root.display()
            ))
            .into());
        }
        Ok(Tree {
            root: root.clone(),
            project: project_at(Some(&manifest)).with_context(|| format!("in commit {id}"))?,
            top: normalised(&snapshot.root().join(relative(root, &change.repository))),
            snapshot: Some(snapshot),
        })
    }

    /// Returns the workspace's directory in the tree of the fix.
    pub(super) fn fixed_root(&self) -> PathBuf {
        self.snapshot
            .as_ref()
            .map_or_else(|| self.root.clone(), Snapshot::root)
    }

    /// Returns the name and manifest of the package that a file belongs to, if the workspace has it.
    fn package_of(&self, file: &ChangedFile) -> Option<(String, PathBuf)> {
        let manifest = manifest_above(&self.top, &file.name)?;
        let mut packages = self.project.packages.iter();
        let package =
            packages.find(|own| own.manifest.real_path().is_ok_and(|own| own == manifest))?;
        Some((package.name.clone(), manifest))
    }

    fn text(&self, file: &ChangedFile) -> String {
        let bytes = std::fs::read(self.top.join(&file.name)).unwrap_or_default();
        String::from_utf8_lossy(&bytes).into_owned()
    }

    /// Lists the changes that no watch covers. `states` are those of each file's changed lines.
    pub(super) fn add_unguarded(
        &self,
        change: &Change,
        (after, states): (&Workspace, &[Vec<LineState>]),
        drafted: &mut DraftedFix,
    ) {
        let unguarded = &mut drafted.draft.fix.get_or_insert_default().unguarded;
        for (changed, states) in change.files.iter().zip(states) {
            let file = FixedFile {
                name_in_checkout: &changed.name,
                lines: &changed.lines,
                states,
                name: relative(&self.fixed_root(), &self.top.join(&changed.name)),
                old_text: change.text_at(&change.parent, &changed.name),
                text: self.text(changed),
            };
            unguarded.extend(unguarded_in_file(after, &file, &drafted.objects));
        }
        for name in &change.cargo_files {
            let texts = [&change.parent, &change.id].map(|commit| change.text_at(commit, name));
            unguarded.extend(unguarded_in_dependencies(name, texts));
        }
    }

    /// Describes the packages outside the workspace that the change touches.
    pub(super) fn outside(&self, change: &Change) -> Vec<String> {
        let mut folders = BTreeMap::new();
        for file in change
            .files
            .iter()
            .filter(|own| self.package_of(own).is_none())
        {
            let manifest = manifest_above(&self.top, &file.name);
            // A file right under a workspace without a root package may be any member's module.
            if let Some(manifest) =
                manifest.filter(|own| *own != self.fixed_root().join("Cargo.toml"))
            {
                folders
                    .entry(relative(&self.top, &manifest))
                    .or_insert(&file.name);
            }
        }
        let here = std::env::current_dir().unwrap_or_default();
        let remark = |(manifest, file): (String, &String)| {
            let manifest = shell_word(&relative(&here, &change.repository.join(manifest)));
            format!(
                "not read: {file} is in another workspace; audit it with `--manifest-path {manifest}`"
            )
        };
        folders.into_iter().map(remark).collect()
    }
}

impl FixDraft {
    pub(super) fn of(request: &Request<'_>, change: Change) -> anyhow::Result<FixDraft> {
        let later = later_tests(&change, request.tests);
        let mut tree = request.tree(&change, &later)?;
        progress(
            request.quiet,
            &format!("comparing {:.12} with {:.12}", change.id, change.parent),
        );
        let mut given = request.build.clone();
        select_packages(&mut given, request.selection, &tree.fixed_root())?;
        given.builds_workspace = request.selection.whole_workspace && !request.selection.narrows();
        let mut reading = Reading::of_all_paths(&tree, &change, &given, request.limit)?;
        // Features that nobody has asked for would run scripts and macros in the user's own build.
        let spares_scripts = request.runs && tree.snapshot.is_none() && reading.build != given;
        if spares_scripts {
            tree = Tree::copied(&tree.project, &change)?;
            reading = Reading::of_all_paths(&tree, &change, &given, request.limit)?;
        }
        crate::run::note_gaps(&reading.after);
        if reading.build != given {
            print_stderr(&format!(
                "note: the changed code is analysed with {}",
                reading.build
            ));
        }

        let mut fix = FixDraft {
            given_manifest: request.manifest_path.map(Path::to_owned),
            change,
            root: tree.root.clone(),
            build: reading.build,
            drafted: reading.drafted,
            after: reading.after,
            second_build: None,
            before: reading.before,
            snapshot: None,
            spares_scripts,
            copies: reading.copies,
            tests: FixTests::default(),
            is_only_in_tests: false,
            saved: SavedSchedules::new(),
        };
        fix.add_later_tests(&mut tree, &later)?;
        fix.read_doubted_features()?;
        fix.note_unread_uses(&tree)?;
        fix.is_only_in_tests = request.runs && fix.changes_only_tests()?;
        if !reading.is_widened && !fix.is_only_in_tests {
            fix.find_tests(&tree, request, &later)?;
        }
        if let Some(outline) = fix.drafted.draft.fix.as_mut().filter(|_| !request.runs) {
            (outline.n_skipped_tests, outline.n_untried_older_tests) = (0, 0);
        }
        fix.snapshot = tree.snapshot;
        Ok(fix)
    }

    /// Puts the later tests into the copy of the fix. The draft is made by then, so they are no part of the change.
    fn add_later_tests(&mut self, tree: &mut Tree, later: &[LaterTest]) -> anyhow::Result<()> {
        let check = |test: &LaterTest| {
            Some(test.in_package(tree.package_of(&unchanged(test.file.clone()))?.0))
        };
        let checks = Vec::from_iter(later.iter().filter_map(check));
        if let Some(snapshot) = tree.snapshot.as_mut().filter(|_| !checks.is_empty()) {
            snapshot.add_tests(checks)?;
            self.after = analyse(&self.build, &snapshot.root())?;
        }
        Ok(())
    }

    /// Adds a second build to the draft, if features would let its checks read code that they doubt.
    fn read_doubted_features(&mut self) -> anyhow::Result<()> {
        let root = self.after.root();
        let wanted = Vec::from_iter(
            self.drafted
                .unread
                .iter()
                .map(|(file, line)| (root.join(file), vec![*line])),
        );
        if wanted.is_empty() {
            return Ok(());
        }
        let needed = needed_build(&self.build, &wanted, adds_features, |own| load(own, root))?;
        if needed.build != self.build {
            self.second_build = Some(analysed(needed.sources)?);
            self.drafted.draft.fix.get_or_insert_default().second_build = Some(needed.build);
        }
        Ok(())
    }

    /// Notes the code of the changed files that names a claimed lock, and that no feature lets the checks read.
    fn note_unread_uses(&mut self, tree: &Tree) -> anyhow::Result<()> {
        let fields = self
            .drafted
            .objects
            .iter()
            .filter_map(|lock| lock.rsplit("::").next());
        let (fields, mut sources) = (Vec::from_iter(fields), None);
        for file in &self.change.files {
            let text = tree.text(file);
            let is_separator = |sign: char| !sign.is_alphanumeric() && sign != '_';
            let named = |line: &str| {
                fields
                    .iter()
                    .find(|it| line.split(is_separator).any(|word| word == **it))
            };
            let uses = Vec::from_iter(
                (1..)
                    .zip(text.lines())
                    .filter_map(|(n, line)| Some((n, named(line)?))),
            );
            if uses.is_empty() {
                continue;
            }
            let sources = match &mut sources {
                Some(sources) => sources,
                None => sources.insert(load(&self.build, self.after.root())?),
            };
            let lines = Vec::from_iter(uses.iter().map(|(number, _)| *number));
            let states = line_states(sources, &tree.top.join(&file.name), &lines);
            let unread = uses.iter().zip(states).find_map(|((number, field), state)| match state {
                LineState::Off(predicate, switches) if !switches.as_ref().is_some_and(adds_features) => Some(format!(
                    "`{field}` is also used at {}:{number}, which is behind `cfg({predicate})` and was not read",
                    file.name
                )),
                _ => None,
            });
            self.drafted
                .draft
                .fix
                .get_or_insert_default()
                .unsettled_bugs
                .extend(unread);
        }
        Ok(())
    }

    fn changes_only_tests(&self) -> anyhow::Result<bool> {
        let (change, drafted) = (&self.change, &self.drafted);
        // A package below `tests/` may be a library too.
        let has_watch = drafted.draft.fix.iter().any(|it| !it.watches.is_empty());
        if change.has_other_input || has_watch || drafted.whole.is_some() {
            return Ok(false);
        }
        let sources_at = |commit| files_at(&change.repository, commit, Extent::Sources);
        let (old, new) = (sources_at(&change.parent)?, sources_at(&change.id)?);
        let names = change.files.iter().map(|file| Path::new(&file.name));
        Ok(differ_only_in_tests((&old.files, &new.files), names))
    }

    fn find_tests(
        &mut self,
        tree: &Tree,
        request: &Request<'_>,
        later: &[LaterTest],
    ) -> anyhow::Result<()> {
        let explores = request.runs && can_instrument(&self.root);
        if explores {
            if let Some(snapshot) = &tree.snapshot {
                self.saved = saved_schedules(&snapshot.root());
            }
            self.saved.extend(saved_schedules(&self.root));
        } else if request.asks_for_faults {
            return Err(UsageError("--faults needs x86-64 or aarch64 Linux".to_owned()).into());
        }
        let wanted = TestRequest {
            names: request.tests.to_vec(),
            has_later_tests: !later.is_empty(),
            limit: request.limit,
            explores,
            asks_for_faults: request.asks_for_faults,
            saved: self.saved.clone(),
            accepted: failing_tests(&self.root),
            // The job has explored the working tree.
            unfixed: match tree.snapshot {
                None => account::unfixed_tests(),
                Some(_) => Vec::new(),
            },
            tolerating: crate::config::load(&tree.fixed_root())?.tolerates_faults,
        };
        let files = FixFiles {
            tree,
            change: &self.change,
            build: &self.build,
            after: &self.after,
            later,
        };
        self.tests =
            FixTests::find(&self.after, &files, &mut self.drafted, wanted).map_err(UsageError)?;
        Ok(())
    }

    /// Puts the added tests into the draft without running them.
    pub(super) fn claim_untried_tests(&mut self) {
        let command = format!("`cargo interlock audit --from-fix {}`", self.change.range());
        if self
            .drafted
            .offer_tests(&self.tests, &self.change.parent, &command)
            == 0
        {
            return;
        }
        let state = match self.drafted.draft.tests.is_empty() {
            true => "claimed",
            false => "commented out",
        };
        print_stderr(&format!(
            "note: the added tests are {state} in the draft, but were not run; {command} runs \
             them and keeps those that catch the bug"
        ));
    }

    /// Returns `true` if a bug is claimed, or synchronisation changes as it might in a fix.
    pub(super) fn looks_like_fix(&self) -> bool {
        !self.drafted.draft.claims.is_empty() || self.drafted.changes_synchronisation
    }

    /// Returns `true` if a function that both versions have is edited, so that its old code can be watched for.
    pub(super) fn edits_function(&self) -> bool {
        let mut watches = self.drafted.draft.fix.iter().flat_map(|fix| &fix.watches);
        watches.any(|watch| watch.old_digest.is_some() && watch.new_digest.is_some())
    }

    pub(super) fn print_remarks(&self) {
        for remark in &self.drafted.draft.remarks {
            print_stderr(&format!("note: {remark}"));
        }
    }

    /// Says why there is no audit to write, and returns the command's outcome.
    pub(super) fn give_up(&self) -> Outcome {
        if self.after.coverage().n_bodies == 0 {
            print_stderr(&format!(
                "the workspace has no function to read with {}",
                self.build
            ));
            return Outcome::NothingAnalysed;
        }
        for warning in self.drafted.draft.fix.iter().flat_map(warning_lines) {
            print_stderr(&warning);
        }
        print_stderr(&self.why_empty());
        print_next(&if self.change.files.is_empty() || self.is_only_in_tests {
            NextCommand::new("to find the commit", "git log --oneline -- '*.rs'")
        } else {
            let range = format!("{:.12}..HEAD", self.change.parent);
            NextCommand::new(
                "once you have committed such a test",
                typed_with_value("--from-fix", &range, &["--no-run"]),
            )
        });
        Outcome::Undecided
    }

    fn why_empty(&self) -> String {
        let range = self.change.range();
        if self.change.files.is_empty() {
            return format!(
                "{range} changes no Rust file, so no audit was written\n\
                 help: name the commit that has the fix, or the whole pull request as BASE..HEAD"
            );
        }
        if self.is_only_in_tests {
            return format!(
                "{range} changes only tests, so there is no bug to put back, and no audit was written\n\
                 help: name the commit that has the fix too, as BASE..HEAD"
            );
        }
        let tests = match self.tests.is_empty() {
            true => "it adds or changes none that is about concurrency and can run",
            false => "none was shown to reproduce a concurrency bug",
        };
        let outline = self.drafted.draft.fix.as_ref();
        let first = outline.and_then(|outline| outline.watches.first());
        let subject = first.map_or("the changed code".to_owned(), |it| {
            format!("`{}`", it.function)
        });
        format!(
            "found no check or test that fails before this change and passes after it, so no audit was written\n\
             tried, for {range} with {build}:\n  \
             - findings that the change removes, and locks whose order it changes\n  \
             - joins, signals, guards and atomic accesses: no change of them looks like a fix\n  \
             - tests: {tests}\n\
             you can:\n  \
             - commit a test that fails or hangs without the fix: one that runs {subject} beside the thread or task \
             that it meets, and waits for both\n  \
             - name an existing test with `--test NAME`; `cargo interlock test --explore` before the fix may find one\n  \
             - if the fix takes several commits, name them all as BASE..HEAD\n  \
             - on the code before the fix, `cargo interlock why FILE:LINE` says why no lint sees the bug\n  \
             - write the claim yourself, and put the bug back with `commit = \"{parent:.12}\"`",
            build = self.build,
            parent = self.change.parent,
        )
    }
}

impl FixFiles<'_> {
    /// Reads the files that belong to a selected package.
    fn read(&self, files: &[ChangedFile]) -> Vec<TestFile> {
        let FixFiles {
            tree,
            change,
            build,
            ..
        } = self;
        let is_selected =
            |name: &String| build.packages.is_empty() || build.packages.contains(name);
        let read = |file: &ChangedFile| {
            let is_changed = change.files.iter().any(|other| other.name == file.name);
            Some(TestFile {
                package: tree
                    .package_of(file)
                    .filter(|(name, _)| is_selected(name))?,
                path: tree.top.join(&file.name),
                name: file.name.clone(),
                old_text: if is_changed {
                    change.text_at(&change.parent, &file.name)
                } else {
                    tree.text(file)
                },
                text: tree.text(file),
            })
        };
        files.iter().filter_map(read).collect()
    }
}

impl TestTree for FixFiles<'_> {
    fn changed_files(&self) -> Vec<TestFile> {
        self.read(&self.change.files)
    }

    fn files_naming(&self, word: &str) -> Vec<TestFile> {
        let mut names = files_naming(&self.change.repository, Some(&self.change.id), word);
        names.extend(
            self.later
                .iter()
                .filter(|test| test.name == word)
                .map(|test| test.file.clone()),
        );
        self.read(&Vec::from_iter(names.into_iter().map(unchanged)))
    }

    fn checks(
        &self,
        tests: &[(&TestFile, TestFunction)],
        features: TestFeatures,
    ) -> Vec<Result<TestCheck, String>> {
        checks(self.after, self.build, tests, features).unwrap_or_else(|error| {
            vec![Err(format!("its package could not be loaded: {error:#}")); tests.len()]
        })
    }
}

fn unchanged(name: String) -> ChangedFile {
    ChangedFile {
        name,
        lines: Vec::new(),
    }
}

/// Returns the manifest nearest above the file `name` in the tree at `top`.
fn manifest_above(top: &Path, name: &str) -> Option<PathBuf> {
    let folders = Path::new(name).ancestors().skip(1);
    folders
        .map(|own| top.join(own).join("Cargo.toml"))
        .find(|own| own.is_file())
}
