//! The replay of a failure, which `model replay` and `test --explore --replay` share.

use std::path::Path;

use anyhow::Context;
use interlock_model_runner::internal::{
    Debugger, ModelRun, ReplaySteps, Replayed, Verdict, has_joint_build, has_optimised_build,
    replay, replay_test,
};
use interlock_model_runner::{FoundModel, ReplayToken, RunOptions, matching};

use crate::args::ModelBuildArgs;
use crate::exit_code::UsageError;
use crate::model::{Built, build, no_model};
use crate::model_failures::Failures;
use crate::model_overlay::is_instrumented;
use crate::output::write_report;

/// The command line of a replay.
pub(crate) struct ReplayRequest<'a> {
    /// The token, or the path of a file that contains it.
    pub(crate) token: &'a str,
    pub(crate) build: &'a ModelBuildArgs,
    pub(crate) gdb: bool,
    pub(crate) trace: Option<&'a Path>,
}

/// A replay whose test has been built.
pub(crate) struct Replay<'a> {
    request: ReplayRequest<'a>,
    pub(crate) token: ReplayToken,
    is_scheduled: bool,
    debugger: Option<Debugger>,
    /// The requested options, with those that the token implies.
    pub(crate) build: ModelBuildArgs,
    pub(crate) built: Built,
    pub(crate) test: FoundModel,
}

impl<'a> Replay<'a> {
    /// Checks the request, and builds the test that its token names.
    pub(crate) fn prepare(request: ReplayRequest<'a>) -> anyhow::Result<Replay<'a>> {
        let token = read_token(request.token)?;
        let mut args = request.build.clone();
        // A token of the scheduler can only come from an overlay.
        args.overlay |= token.token.starts_with("is1:");
        // A token of `interlock-models` can only come from an overlay of stand-ins.
        args.stand_ins |= args.overlay && !args.explores && token.token.starts_with("im1:");
        args.optimises_nothing = !has_optimised_build(&token.token);
        args.builds_together = has_joint_build(&token.token);
        let is_scheduled = is_instrumented(&args);
        if !is_scheduled && (request.gdb || request.trace.is_some()) {
            let text = "--gdb and --trace do not work in a replay that replaces std and tokio (--stand-ins)";
            return Err(UsageError(text.to_owned()).into());
        }
        let mut debugger = None;
        if request.gdb {
            let text = "--gdb needs gdb, which is not installed or not on the PATH";
            debugger = Some(Debugger::find().ok_or_else(|| UsageError(text.to_owned()))?);
        }

        let built = build(&args)?;
        let found = matching(&built.discovery.models, &token.name);
        let test = match found[..] {
            [test] => test.clone(),
            [] if args.program.is_some() => {
                let text = format!(
                    "this is a failure of `{}`; select that program, and give the same arguments after `--`",
                    token.name
                );
                return Err(UsageError(text).into());
            }
            [] => built
                .discovery
                .pair(&token.name)
                .ok_or_else(|| no_model(&built.discovery, &token.name))?,
            [..] => return Err(several_models(&found, &token.name).into()),
        };
        Ok(Replay {
            request,
            token,
            is_scheduled,
            debugger,
            build: args,
            built,
            test,
        })
    }

    pub(crate) fn run(&self, options: &RunOptions) -> anyhow::Result<Replayed> {
        let ReplayToken { token, bug, .. } = &self.token;
        let mut replayed = if self.is_scheduled {
            let steps = self
                .request
                .trace
                .map_or(ReplaySteps::Table, |_| ReplaySteps::All);
            replay_test(&self.test, token, steps, options)
        } else {
            Replayed {
                run: replay(&self.test, bug.as_deref(), token, options),
                trace: None,
            }
        };
        let mut failures = Failures::new(&self.built, self.request.build, true);
        failures.post_process(&mut replayed.run);
        failures.error.map_or(Ok(replayed), Err)
    }

    /// Writes the trace and starts gdb, once the report has been printed.
    pub(crate) fn finish(
        &self,
        run: &ModelRun,
        trace: Option<String>,
        options: &RunOptions,
    ) -> anyhow::Result<()> {
        if matches!(run.verdict, Verdict::Refused(_)) {
            return Ok(());
        }
        if let Some(path) = self.request.trace {
            let trace = trace.with_context(|| {
                format!(
                    "failed to write {}: the replay did not record every step",
                    path.display()
                )
            })?;
            write_report(path, &trace)?;
        }
        if let Some(debugger) = self.debugger {
            // The failure may have moved to another schedule.
            let token = run
                .failure
                .as_ref()
                .map_or(&self.token.token, |failure| &failure.token);
            debugger
                .run(&self.test, token, options)
                .context("failed to run gdb")?;
        }
        Ok(())
    }
}

fn read_token(argument: &str) -> anyhow::Result<ReplayToken> {
    let text = if Path::new(argument).is_file() {
        std::fs::read_to_string(argument).with_context(|| format!("failed to read {argument}"))?
    } else {
        argument.to_owned()
    };
    let refusal =
        "this is not a replay token: copy the NAME=.. or NAME+BUG=.. that the failure printed";
    ReplayToken::parse(&text).ok_or_else(|| UsageError(refusal.to_owned()).into())
}

fn several_models(found: &[&FoundModel], name: &str) -> UsageError {
    let names: Vec<&str> = found.iter().map(|model| model.name.as_str()).collect();
    UsageError(format!(
        "`{name}` means several models: {}; write NAME=TOKEN with one of them",
        names.join(", ")
    ))
}
