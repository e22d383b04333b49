//! `dropped-task-handle`: nothing joins or aborts a task, so that it leaks, fails unnoticed or is
//! cut off at shutdown.

mod listed;

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::{NodeFacts, creations, derivation};
use interlock_source::{Node, NodeKind, Operation, Primitive, Span, Trees, Workspace};

use super::task_outlives_owner::{self, Enders, enders, outliving};
use crate::findings::allow_comments::is_allowed;
use crate::findings::finding::{Finding, place_of};
use crate::findings::step::StepKind;
use crate::queries::calls::{calls_of, function_of, owner_and_name, run_by};
use crate::queries::handle_uses::HandleUse;
use crate::queries::looping_tasks::{LoopingTask, exits};
use crate::queries::polled::branch_polling;
use crate::queries::recurrence::{Recurrence, is_exported};
use crate::queries::spawned_tasks::{SpawnedTask, ends_process, spawned_tasks};
use crate::queries::stop_signals::is_join;
use crate::queries::task_failures::{
    ignores_result, only_fails, returned_error, unwatched_failure,
};
use crate::queries::task_owners::{
    constructed, ends_receiver, has_hidden_end, has_own_runtime, holds_self, last_write,
    later_session, outlasts_channels, own_receive, serves_static,
};
use crate::queries::task_sets::{
    distant_filling_loop, filling_loop, hides_failure, set_creation, set_spawns,
};
use crate::queries::words::{SHUTS_DOWN, TEST_WORDS, has_word};
use crate::{Certainty, Level, LintContext, Place, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A task or thread whose handle is dropped or never read, where that does harm:
    ///
    /// - a loop goes on after its owner is stopped or dropped, or is started again and again;
    /// - a `select!` or timeout gives up the handle of a task that would not end by itself;
    /// - `main` returns early, and its runtime then waits for a blocking task that never ends;
    /// - an error or panic ends a service, while its process lives on;
    /// - a join discards the error that its task returns;
    /// - a `JoinSet` or list of handles grows without bound, or hides its tasks' failures;
    /// - a `stop` does not wait for a task's last writes, or waits only for the other tasks.
    ///
    /// If you set a level for the lint, it also lists the other handles that are never used, as in
    /// audits. Those are notes, unless the task may lose an error, a panic or queued writes, or
    /// never ends although its owner keeps handles or its channel's sender. To find every handle that
    /// is not awaited, use `unawaited-task-handle`.
    ///
    /// ## Why it matters
    /// Dropping a handle does not stop its task, and discards the task's result.
    ///
    /// ## Fires
    /// ```rust,fires
    /// async fn beat() {}
    /// pub async fn serve(request: impl std::future::Future) {
    ///     let heartbeat = tokio::spawn(async { loop { beat().await } });
    ///                   //^^^ this task goes on when the wait for it is given up
    ///     tokio::select! {
    ///         _ = request => {}
    ///         _ = heartbeat => {}
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// ```rust,silent
    /// async fn beat() {}
    /// pub async fn serve(request: impl std::future::Future) {
    ///     let mut heartbeat = tokio::spawn(async { loop { beat().await } });
    ///     tokio::select! {
    ///         _ = request => heartbeat.abort(),
    ///         _ = &mut heartbeat => {}
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// An object that `main` creates once is usually taken to live as long as the process. A loop
    /// with an exit is not endless, unless it serves a socket until that fails.
    ///
    /// Methods like `stop`, `flush` and `tick`, and files like `test_utils.rs`, are known by their
    /// names. No panic is reported if the workspace sets a panic hook, or its manifest has
    /// `panic = "abort"` for releases.
    pub(crate) static LINT = {
        id: "dropped-task-handle",
        level: Level::Warn,
        summary: "a task leaks or fails unnoticed, because its handle is dropped or never read",
        subject: Subject::Tasks,
    }
}

const ABORT: &str = "keep the handle, and abort the task when its owner stops or is dropped";

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let is_accepted = |at: Span| is_allowed(context.workspace, &LINT, at);
    let mut listed = Vec::new();
    listed::list_all(context, &mut listed);
    // A listed warning keeps its fingerprint, and a harmful task replaces its note.
    let (warnings, notes): (Vec<_>, Vec<_>) =
        listed.into_iter().partition(|own| own.level > Level::Note);
    let mut taken = BTreeSet::from_iter(warnings.iter().map(|own| own.primary.span));
    findings.extend(warnings);

    // One edit usually fixes all the tasks that a function starts in the same way.
    let mut groups = BTreeMap::new();
    for finding in harmful(context) {
        let at = finding.primary.clone();
        if taken.contains(&at.span) {
            continue;
        }
        let key = (
            at.item.clone(),
            finding.message.clone(),
            is_accepted(at.span).then_some(at.span),
        );
        let group = match groups.remove(&key) {
            Some(first) => Finding::with_step(first, StepKind::Further, at, "also this task"),
            None => {
                taken.insert(at.span);
                finding
            }
        };
        groups.insert(key, group);
    }
    findings.extend(groups.into_values());
    findings.extend(
        notes
            .into_iter()
            .filter(|own| !taken.contains(&own.primary.span)),
    );
}

/// Returns `true` in code that only supports tests, or that no program runs.
pub(crate) fn is_spared(workspace: &Workspace, at: &Place) -> bool {
    let path = &workspace.file(at.span.file).path;
    // A file without a folder is one that the user has named.
    path.contains('/') && has_word(path, TEST_WORDS) || workspace.is_run_by_no_program(&at.item)
}

/// Returns a finding for each task whose unused handle does harm.
fn harmful(context: &LintContext<'_>) -> Vec<Finding> {
    let workspace = context.workspace;
    let (trees, enders) = (&workspace.trees(), &enders(workspace));
    let mut found = Vec::from_iter(
        set_spawns(context, trees)
            .into_iter()
            .filter_map(|spawn| unread(trees, spawn)),
    );
    for task in spawned_tasks(context, trees) {
        let of_loop = || {
            let looping = LoopingTask::of(trees, &task)?;
            raced(trees, &task, &looping)
                .or_else(|| endless(trees, enders, &task, &looping))
                .or_else(|| blocks_exit(trees, &task, &looping))
                .or_else(|| owned(trees, enders, &task, &looping))
                .or_else(|| replaced(trees, &task, &looping))
                .or_else(|| unguarded(trees, enders, &task, &looping))
                .or_else(|| unawaited(trees, enders, &task, &looping))
        };
        let finding = of_loop()
            .or_else(|| failing(trees, &task))
            .or_else(|| hoarded(&task))
            .or_else(|| ignored(trees, &task));
        let by_callers = task
            .uses
            .iter()
            .filter(|(kind, at)| *kind == HandleUse::Dropped && at.scope() != task.spawn.scope());
        found.extend(finding.map(|finding| {
            by_callers.fold(finding, |finding, (_, at)| {
                finding.because(place_of(*at), "the handle is dropped here")
            })
        }));
    }

    let (other, mut of_other) = (&task_outlives_owner::LINT, Vec::new());
    if context.config.level(other) >= Level::Warn {
        task_outlives_owner::check(context, &mut of_other);
    }
    found.retain(|Finding { primary, .. }| {
        let is_repeated = of_other.iter().any(|own| own.primary == *primary)
            && !is_allowed(workspace, &LINT, primary.span);
        !is_repeated && !is_spared(workspace, primary)
    });
    found
}

/// Starts a finding. A baseline knows it by the function of its first step.
fn report(spawn: Node<'_>, message: &str, help: &str) -> Finding {
    Finding::new(&LINT, Certainty::Derived, place_of(spawn), message)
        .because(place_of(spawn), "the task starts here")
        .with_help(help)
        .at_most(Level::Warn)
}

/// Reports a task in a `JoinSet` that grows with each event, or whose failures nobody reads.
fn unread<'t>(trees: &'t Trees<'_>, spawn: Node<'t>) -> Option<Finding> {
    let set = spawn.receiver()?;
    let made = set_creation(trees, set);
    let finding = match filling_loop(set, spawn).or_else(|| distant_filling_loop(trees, spawn)) {
        Some(repeat) => growing(spawn, repeat),
        None if hides_failure(trees, spawn) => report(
            spawn,
            "the set of this task is never read, so the task can fail unnoticed",
            "wait for `join_next` too, and handle its result",
        ),
        None => return None,
    };
    Some(made.into_iter().fold(finding, |finding, made| {
        finding.because(place_of(made), "the set is created here")
    }))
}

/// Reports a task whose handle a server's loop puts into a list that it never empties.
fn hoarded(task: &SpawnedTask<'_>) -> Option<Finding> {
    let list = task.only(HandleUse::Stored)?;
    let add = list.parent().filter(|add| add.name() == "push")?;
    let finding = growing(task.spawn, filling_loop(list, add)?);
    Some(finding.because(place_of(list.definition()?), "the list is created here"))
}

fn growing(spawn: Node<'_>, repeat: Node<'_>) -> Finding {
    let message = "finished tasks pile up with their results unread, so memory grows with each one";
    report(
        spawn,
        message,
        "take finished tasks out in the loop, as with `JoinSet::try_join_next`",
    )
    .because(place_of(repeat), "this loop adds tasks and removes none")
}

/// Reports a task whose handle is only raced, if it would not end by itself.
fn raced<'t>(
    trees: &'t Trees<'_>,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    let race = task.only(HandleUse::Raced)?;
    let is_plain = !task.facts.function.ends_with("blocking") && task.uses.len() == 1;
    let is_left = looping.requests.is_empty()
        && (looping.is_endless || task.serves_until_error() || outlasts_channels(trees, looping));
    (is_plain && is_left && Recurrence::of(trees, race) != Recurrence::Once).then(|| {
        let message = "this task goes on when the wait for it is given up";
        report(
            task.spawn,
            message,
            "wait for `&mut handle`, and abort the task afterwards",
        )
        .because(
            place_of(race),
            "if this wait loses, the task is only detached",
        )
    })
}

/// Reports a blocking loop for which tokio's runtime waits after `main` has returned early.
fn blocks_exit<'t>(
    trees: &'t Trees<'_>,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    if task.facts.function != "tokio::task::spawn_blocking" || !only_fails(looping.main_loop) {
        return None;
    }
    let mut callers = calls_of(trees, task.spawn.body().id)
        .into_iter()
        .chain([task.spawn]);
    let main =
        callers.find(|call| call.body().id.part == 0 && owner_and_name(call.body()).1 == "main")?;
    let skips_wait = |call: Node<'_>| {
        ends_process(call) || matches!(call.name(), "shutdown_background" | "shutdown_timeout")
    };
    if main.scope().own_descendants().any(skips_wait) {
        return None;
    }

    let exit = exits(task.spawn.scope()).find(|exit| task.spawn.precedes(*exit))?;
    let is_joined = task
        .uses
        .iter()
        .any(|(kind, at)| *kind == HandleUse::Other && (at.precedes(exit) || exit.contains(*at)));
    (!is_joined).then(|| {
        let message = "this blocking task keeps the process alive after `main` has returned";
        report(task.spawn, message, "run the loop in a thread of its own")
            .with_subject("main")
            .because(place_of(exit), "the program may fail here")
            .because(
                place_of(looping.main_loop),
                "the runtime waits for this loop",
            )
    })
}

/// Reports an endless task without a handle, unless it is there for the life of the process.
fn endless<'t>(
    trees: &'t Trees<'_>,
    enders: &Enders,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    task.only(HandleUse::Dropped).filter(|_| {
        (looping.is_endless || task.serves_until_error())
            && task.captures().next().is_some()
            && !has_own_runtime(task)
    })?;
    let with_step = |message, at: Place, step| {
        report(task.spawn, message, ABORT)
            .because(
                place_of(looping.main_loop),
                "nothing can ask this loop to stop",
            )
            .because(at, step)
    };
    let (owner, _) = owner_and_name(task.spawn.body());
    let recurrence = Recurrence::of(trees, task.spawn);
    if let Recurrence::Often(call) = recurrence {
        let message = "this task never ends, and is started again and again";
        return Some(with_step(
            message,
            place_of(call),
            "each turn of this loop starts another task",
        ));
    }

    let mut methods = enders
        .get(owner)
        .into_iter()
        .flatten()
        .filter_map(|method| trees.of(*method));
    // An owner that only `main` creates is stopped just before its process ends.
    let matters = match recurrence {
        Recurrence::Once => holds_self(task) && is_exported(trees, task.spawn),
        _ => !serves_static(task),
    };
    if let Some(method) =
        methods.find(|method| matters && looping.requests.is_empty() && ends_receiver(*method))
    {
        let name = Some(owner_and_name(method.body()).1).filter(|name| *name != "drop");
        let message = "this task never ends, even when its owner does";
        return Some(
            with_step(message, place_of(method), "this leaves the task running")
                .by_name(name, SHUTS_DOWN),
        );
    }
    let holds_owner = |object: Node<'t>| {
        task.captures()
            .flat_map(derivation)
            .any(|source| source.contains(object))
    };
    if recurrence == Recurrence::Once
        && !(constructed(task.spawn).is_some_and(holds_owner) && is_exported(trees, task.spawn))
    {
        return None;
    }

    let callers = calls_of(trees, task.spawn.body().id).into_iter();
    let callers = callers.filter(|call| owner_and_name(call.body()).0 == owner);
    if let Some(object) = [task.spawn]
        .into_iter()
        .chain(callers)
        .find_map(constructed)
    {
        let message = "this task never ends, so each dropped owner leaves one behind";
        return Some(with_step(
            message,
            place_of(object),
            "the owner is built without the handle",
        ));
    }
    if let Some(session) = later_session(task.spawn) {
        let message = "this task never ends, even when the function that it serves does";
        return Some(with_step(
            message,
            place_of(session),
            "the task is left behind after this loop",
        ));
    }
    let read = own_receive(trees, looping).filter(|read| branch_polling(*read).is_some())?;
    Some(with_step(
        "this task never ends, even when its channel closes",
        place_of(read),
        "the loop goes on when this fails",
    ))
}

/// Reports a case of `task-outlives-owner` whose owner may be gone before the process is.
fn owned<'t>(
    trees: &'t Trees<'_>,
    enders: &Enders,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    let found = outliving(trees, enders, looping)?;
    let is_dropped = task.only(HandleUse::Dropped).is_some();
    // The handles of one helper's tasks have one origin, so they seem to share their fields.
    let is_confused = is_dropped && !looping.fields(trees).is_empty();

    if is_confused
        || has_hidden_end(trees, looping)
        || serves_static(task)
        || has_own_runtime(task)
        || Recurrence::of(trees, task.spawn) == Recurrence::Once
    {
        return None;
    }

    let mut finding = report(task.spawn, &found.message, &found.help.text()?);
    // A baseline's entry for a dropped handle has no subject. The released `Finding` shows that by
    // quoting no name.
    if is_dropped {
        finding.message.retain(|char| char != '`');
    } else {
        finding.subject = found.subject;
    }
    finding.steps.extend(found.steps);
    finding.certainty = found.certainty;
    Some(finding)
}

/// Reports an endless task whose handle is overwritten by that of its successor.
fn replaced<'t>(
    trees: &'t Trees<'_>,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    let target = task
        .only(HandleUse::Stored)
        .filter(|_| looping.is_endless)?;
    let field = target.stored_in().filter(|_| {
        target
            .parent()
            .is_some_and(|user| user.kind() == NodeKind::Assign)
    })?;
    let Recurrence::Often(call) = Recurrence::of(trees, target) else {
        return None;
    };
    let is_checked =
        |node: Node<'t>| !target.contains(node) && node.stored_in().as_ref() == Some(&field);
    let in_turn = run_by(trees.workspace(), call.body().id);
    let is_same_owner = [call, target]
        .iter()
        .all(|end| derivation(*end).any(|source| source.name() == "self"));
    if !is_same_owner
        || target.scope().descendants().any(is_checked)
        || looping.aborts().any(|abort| in_turn.contains(&abort.body))
    {
        return None;
    }
    let finding = report(
        task.spawn,
        "this task never ends once its handle is overwritten",
        "abort the old task first",
    );
    Some(
        finding
            .because(place_of(target), "the old handle is dropped here")
            .because(place_of(call), "a loop repeats this"),
    )
}

/// Reports a task that is made with its owner, and that only a call by the owner's user stops.
fn unguarded<'t>(
    trees: &'t Trees<'_>,
    enders: &Enders,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    let workspace = trees.workspace();
    let field = task
        .only(HandleUse::Stored)
        .filter(|field| field.kind() == NodeKind::FieldValue && constructed(*field).is_some())?;
    let (owner, _) = looping
        .fields(trees)
        .into_iter()
        .find(|own| own.1 == field.name())?;
    let mut methods = enders.get(owner).into_iter().flatten();
    let has_drop = methods.any(|method| owner_and_name(workspace.body(*method)).1 == "drop");
    let is_called = |end: &Operation| workspace.is_called(function_of(end.body));
    let is_weak = looping
        .main_loop
        .descendants()
        .any(|node| node.name() == "upgrade");
    let may_close = own_receive(trees, looping).is_some()
        || !looping.requests.is_empty() && !looping.needs_request();
    if has_drop
        || !looping.is_endless && (is_weak || may_close)
        || looping.stops().chain(looping.joins()).any(is_called)
    {
        return None;
    }
    let stop = looping
        .stops()
        .find(|stop| trees.node(stop.node).is_in_public_function())?;
    if Recurrence::of(trees, task.spawn) == Recurrence::Once {
        return None;
    }

    let name = owner.rsplit("::").next()?;
    let message = format!("dropping `{name}` only detaches this task");
    let finding = report(task.spawn, &message, "stop the task in `Drop`")
        .with_subject(name)
        .because(
            place_of(field),
            "the handle is kept here, by a type without `Drop`",
        );
    Some(
        finding
            .because(
                place_of(trees.node(stop.node)),
                "the task is stopped only if this is called",
            )
            .of_signal(trees, stop),
    )
}

/// Reports a task that its owner asks to stop, and should then wait for.
fn unawaited<'t>(
    trees: &'t Trees<'_>,
    enders: &Enders,
    task: &SpawnedTask<'t>,
    looping: &LoopingTask<'t>,
) -> Option<Finding> {
    if !task.is_unread(trees) || task.only(HandleUse::Other).is_some() {
        return None;
    }
    let methods = enders.get(owner_and_name(task.spawn.body()).0)?;
    let request = looping
        .requests
        .iter()
        .find(|request| methods.contains(&request.body))?;
    let in_method = trees.operations_in(request.body);
    let is_answered = |wait: &Operation| {
        wait.primitive == Primitive::Receiver
            && trees
                .related(wait)
                .iter()
                .any(|other| looping.bodies.contains(&other.body))
    };
    let can_wait = owner_and_name(trees.workspace().body(request.body)).1 != "drop"
        || task.facts.function.contains("thread");
    if !can_wait || in_method.iter().any(is_answered) {
        return None;
    }

    let last_write = last_write(trees, looping, request);
    let joins_sibling = |other: &&Operation| {
        is_join(other)
            && creations(trees, &other.origins).any(|spawn| spawn.scope() == task.spawn.scope())
    };
    let (at, step) = match last_write {
        Some(write) => (write, "this may be cut off"),
        None => (
            trees.node(in_method.iter().find(joins_sibling)?.node),
            "only other tasks are waited for",
        ),
    };
    let message = "shutdown does not wait for this task, which may still be at work afterwards";
    let finding = report(
        task.spawn,
        message,
        "keep the handle, and join the task after asking it to stop",
    )
    .because(
        place_of(trees.node(request.node)),
        "the task is asked to stop here",
    )
    .because(place_of(at), step);
    Some(
        finding
            .of_signal(trees, request)
            .by_name(last_write.map(Node::name), "stores data"),
    )
}

/// Reports an unwatched service, which an error or panic ends while the process goes on.
fn failing<'t>(trees: &'t Trees<'_>, task: &SpawnedTask<'t>) -> Option<Finding> {
    let (failure, cause) = unwatched_failure(trees, task).ok()?;
    let message = format!("{cause} ends this task, and the program goes on without it");
    let help = "watch the handle, and restart the task or end the program";
    Some(report(task.spawn, &message, help).because(place_of(failure), "the task fails here"))
}

/// Reports a task that its spawner joins without reading the error that it returns.
fn ignored<'t>(trees: &'t Trees<'_>, task: &SpawnedTask<'t>) -> Option<Finding> {
    let mut uses = trees.operations_on(&trees.origins(task.spawn));
    uses.retain(|operation| !operation.name.starts_with("spawn"));
    let join = trees.node(uses.first()?.node);
    let is_blind = |own: &&Operation| {
        own.body == task.spawn.body().id
            && is_join(own)
            && own.name != "shutdown"
            && ignores_result(trees.node(own.node))
    };
    if !uses.iter().all(is_blind) {
        return None;
    }
    let error = returned_error(trees, task)?;
    let finding = report(
        task.spawn,
        "this task is joined, but the error that it returns is never read",
        "handle the inner `Result` too",
    );
    Some(
        finding
            .because(place_of(error), "the task fails here")
            .because(place_of(join), "its result is discarded here"),
    )
}
