//! Post-processes a failed model as soon as its process exits. It looks up the names of the locks
//! involved, and writes output that is too long to print to files.

use std::path::{Path, PathBuf};

use interlock_model_runner::{ConcernOptions, Concerns, ModelKind, ModelRun};
use interlock_reports::model_steps_text;
use interlock_source::LoadOptions;

use crate::args::ModelBuildArgs;
use crate::model::Built;
use crate::output::write_file;

/// The maximum length of a printed replay token. A longer one is written to a file.
const TOKEN_CHARACTERS_MAX: usize = 160;

/// The post-processor for the failures of a run.
pub(crate) struct Failures {
    concerns: Concerns,
    /// The directory for replay token files and step tables.
    folder: PathBuf,
    /// The options that the models were built with.
    options: Vec<String>,
    /// `true` if expected failures are reported too. These come from twins, which rerun a model
    /// with a known bug put back.
    with_twins: bool,
    /// The error for the first file that could not be written.
    pub(crate) error: Option<anyhow::Error>,
}

impl Failures {
    pub(crate) fn new(built: &Built, args: &ModelBuildArgs, with_twins: bool) -> Failures {
        let load = LoadOptions {
            manifest_path: Some(built.workspace.root.join("Cargo.toml")),
            dir: built.workspace.root.clone(),
            no_default_features: args.no_default_features,
            locked: args.locked,
            offline: args.offline,
            use_cache: true,
            target_directory: Some(built.workspace.target.clone()),
            ..LoadOptions::default()
        };

        let settings = built
            .settings
            .as_ref()
            .map(|settings| (settings.models.clone(), settings.lints.clone()));
        let (models, lints) = settings.unwrap_or_default();
        let concerns = Concerns::new(ConcernOptions {
            load,
            models,
            lints,
        });

        Failures {
            concerns,
            folder: built.workspace.target.join("replay"),
            options: args.to_shell_words(),
            with_twins,
            error: None,
        }
    }

    /// Post-processes a finished run. Looks up the names of the locks in its failure, and writes
    /// long output to files.
    pub(crate) fn post_process(&mut self, run: &mut ModelRun) {
        run.replay_options = self.options.clone();
        // With `--overlay`, the recorded steps cannot be matched to the locks that the static
        // analysis knows.
        if run.kind != ModelKind::Overlaid && (self.with_twins || !run.is_fine()) {
            self.concerns.name(run);
        }
        if let Err(error) =
            keep_long_token(run, &self.folder).and_then(|()| keep_long_table(run, &self.folder))
        {
            self.error.get_or_insert(error);
        }
    }
}

/// Writes a long replay token to a file, whose name is then printed instead.
fn keep_long_token(run: &mut ModelRun, folder: &Path) -> anyhow::Result<()> {
    let Some(token) = run
        .replay_token()
        .filter(|token| token.len() > TOKEN_CHARACTERS_MAX)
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
    let bug = run
        .twin
        .as_ref()
        .map(|twin| format!("+{}", twin.bug))
        .unwrap_or_default();
    format!("{}{bug}", run.name).replace(
        |char: char| !char.is_ascii_alphanumeric() && !"+-_".contains(char),
        "_",
    )
}
