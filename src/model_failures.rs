//! Post-processes a failed model as soon as its process exits. It looks up the names of the locks
//! involved, and writes output that is too long to print to files.

use std::path::{Path, PathBuf};

use interlock_model_runner::ModelKind;
use interlock_model_runner::internal::{Annotator, AnnotatorOptions, ModelRun, StaticFacts};
use interlock_reports::internal::{model_steps_text, visible_line};
use interlock_source::LoadOptions;

use crate::args::ModelBuildArgs;
use crate::model::Built;
use crate::output::write_file;

/// The maximum length of a printed replay token. A longer one is written to a file.
const TOKEN_CHARACTERS_MAX: usize = 160;
/// The same for `test --explore`. Its failures are often read in the log of a CI job whose files are gone.
const EXPLORED_TOKEN_CHARACTERS_MAX: usize = 4_000;

/// The post-processor for the failures of a run.
pub(crate) struct Failures<'a> {
    annotator: Annotator,
    /// The analysis that has guided an overlay's search.
    overlay_facts: Option<&'a StaticFacts>,
    root: PathBuf,
    /// The directory for replay token files and step tables.
    folder: PathBuf,
    token_characters_max: usize,
    /// The options that the models were built with.
    options: Vec<String>,
    /// `true` if expected failures are reported too. These come from twins, which rerun a model
    /// with a known bug put back.
    with_twins: bool,
    /// The error for the first file that could not be written.
    pub(crate) error: Option<anyhow::Error>,
}

impl<'a> Failures<'a> {
    pub(crate) fn new(built: &'a Built, args: &ModelBuildArgs, with_twins: bool) -> Self {
        let load = LoadOptions {
            target_directory: Some(built.workspace.target.clone()),
            ..args.load_options(&built.workspace.root)
        };

        let settings = built
            .settings
            .as_ref()
            .map(|settings| (settings.models.clone(), settings.lints.clone()));
        let (models, lints) = settings.unwrap_or_default();
        let annotator = Annotator::new(AnnotatorOptions {
            load,
            models,
            lints,
        });

        Failures {
            annotator,
            overlay_facts: built.facts.as_ref(),
            root: built.workspace.root.clone(),
            folder: built.workspace.target.join("replay"),
            token_characters_max: if args.explores {
                EXPLORED_TOKEN_CHARACTERS_MAX
            } else {
                TOKEN_CHARACTERS_MAX
            },
            options: args.to_shell_words(),
            with_twins,
            error: None,
        }
    }

    /// Post-processes a finished run. Looks up the names of the locks in its failure, and writes
    /// long output to files.
    pub(crate) fn post_process(&mut self, run: &mut ModelRun) {
        run.replay_options = self.options.clone();
        if run.kind == ModelKind::Overlaid {
            if let Some(failure) = &mut run.failure {
                // The scheduler has named the locks, from the same analysis.
                if let Some(facts) = self.overlay_facts {
                    facts.add_lints(failure);
                }
            }
        } else if self.with_twins || !run.is_fine() {
            self.annotator.annotate(run);
        }
        if (self.with_twins || !run.is_fine())
            && let Some(failure) = &mut run.failure
        {
            failure.add_story(&self.root);
        }
        if let Err(error) = keep_long_token(run, &self.folder, self.token_characters_max)
            .and_then(|()| keep_long_table(run, &self.folder))
        {
            self.error.get_or_insert(error);
        }
    }
}

/// Writes a long or unprintable replay token to a file, whose name is then printed instead.
fn keep_long_token(run: &mut ModelRun, folder: &Path, characters_max: usize) -> anyhow::Result<()> {
    let Some(token) = run
        .replay_token()
        .filter(|token| token.len() > characters_max || visible_line(token) != *token)
    else {
        return Ok(());
    };
    let path = folder.join(format!("{}.token", file_name(run)));
    write_file(&path, &token)?;
    run.replay_file = Some(path.display().to_string());
    Ok(())
}

/// Writes a long step table to a file, and keeps only the most relevant steps in the results.
fn keep_long_table(run: &mut ModelRun, folder: &Path) -> anyhow::Result<()> {
    let Some(table) = model_steps_text(run) else {
        return Ok(());
    };
    let path = folder.join(format!("{}.steps.txt", file_name(run)));
    write_file(&path, &table)?;
    if let Some(failure) = &mut run.failure {
        failure.steps_file = Some(path.display().to_string());
        failure.shorten();
    }
    Ok(())
}

/// Returns a file name for a run: the model's name, plus the bug that was put back, if any. Unsafe
/// characters are replaced.
fn file_name(run: &ModelRun) -> String {
    run.full_name().replace(
        |char: char| !char.is_ascii_alphanumeric() && !"+-_".contains(char),
        "_",
    )
}
