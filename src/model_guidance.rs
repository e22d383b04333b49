//! The guidance of an overlay's search, from the configuration and from the findings that `check`
//! reports, with those of the last recorded run.

use std::path::Path;

use interlock_lints::ProofGoal;
use interlock_lints::internal::{Joined, locking_lines, run_joined, waiting_lines};
use interlock_lockgraph::LockGraph;
use interlock_model_runner::FoundModel;
use interlock_model_runner::internal::{Guidance, StaticFacts};
use interlock_source::{LoadOptions, Workspace};

use crate::args::{ModelBuildArgs, RecordChoice};
use crate::record::store::Store;

/// Returns the guidance for the workspace at `root`, and the analysis behind it. The search works
/// without the analyser, so its failure only adds a note.
pub(crate) fn guidance(
    args: &ModelBuildArgs,
    root: &Path,
    models: &[FoundModel],
    notes: &mut Vec<String>,
) -> anyhow::Result<(Guidance, Option<StaticFacts>)> {
    let mut guidance = Guidance {
        aims: args.aim.clone(),
        only_aimed: args.only_aimed,
        // A proof is a hang at given lines, which no assumption of a test can fake.
        reorders: !args.aim.is_empty(),
        keeps_order: crate::config::load(root)?.keeps_task_order,
        ..Guidance::default()
    };
    let mut facts = None;
    if args.aim.is_empty() {
        match add_analysis(args, root, &mut guidance) {
            Ok(analysed) => facts = Some(analysed),
            Err(error) => notes.push(format!(
                "the source could not be analysed, so the search cannot favour lines that `check` \
             suspects: {error:#}"
            )),
        }
    }

    // A name may belong to a package or target that was not built.
    for name in &guidance.keeps_order {
        if args.has_all_tests() && !models.iter().any(|model| model.is_called(name)) {
            notes.push(format!(
                "`keep-task-order` names `{name}`, but this build has no such test"
            ));
        }
    }
    Ok((guidance, facts))
}

fn add_analysis(
    args: &ModelBuildArgs,
    root: &Path,
    guidance: &mut Guidance,
) -> anyhow::Result<StaticFacts> {
    let (sources, settings) = crate::run::read(&LoadOptions {
        features: args.cargo.feature_names(),
        all_features: args.cargo.all_features,
        all_targets: true,
        ..args.load_options(root)
    })?;
    let store = Store::of(&sources);
    let workspace = Workspace::analyse(settings.apply_to(sources));
    guidance.locks = locking_lines(&workspace);

    let graph = LockGraph::build(&workspace);
    let (record, _) = store.read(&RecordChoice::default())?;
    let joined = record
        .as_ref()
        .map(|record| Joined::new(&workspace, &graph, record));
    let findings = run_joined(&workspace, &graph, &settings.lints, joined.as_ref()).findings;
    let goals = findings
        .iter()
        .flat_map(|finding| ProofGoal::of_finding(&workspace, finding));
    guidance
        .aims
        .extend(goals.flat_map(|goal| waiting_lines(&workspace, &goal)));
    Ok(StaticFacts::new(&workspace, &findings))
}
