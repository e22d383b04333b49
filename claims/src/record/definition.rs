//! The digest of a claim's definition.
//!
//! The texts below are only hashed, and any change to one makes users' records STALE. They are
//! therefore apart from the statements that reports show, which may be reworded.

use interlock_source::{DeclaredOrder, Workspace};

use crate::base::digests::short;
use crate::internal::Build;
use crate::{
    Assumed, Bound, CheckKind, Claim, EventRule, Method, OrderRule, QualifierKey, Restoration,
    controls,
};

/// Returns the digest of everything in the manifest that decides a claim's verdict.
pub(crate) fn definition(claim: &Claim, builds: &[Build], workspace: &Workspace) -> String {
    let mut lines = vec![claim.title.clone()];
    lines.extend(builds.iter().map(encode_build));
    lines.extend(claim.scope.iter().map(|symbol| symbol.pattern.clone()));
    lines.extend(
        claim
            .assumes
            .iter()
            .map(|assumption| encode_assumed(&assumption.about)),
    );
    for method in &claim.methods {
        let matches = method.symbol().map(|symbol| symbol.matches);
        lines.push(format!("{} {matches:?}", encode_method(method)));
        if let Method::Guarded { doubts, .. } = method {
            lines.push(format!("{doubts:?}"));
        }
        match method.unguarded() {
            Method::Model(model) => lines.extend(model.package.clone()),
            Method::Test(test)
            | Method::OverlaidTest(test)
            | Method::RecordedTest(test)
            | Method::ExploredTest(test, _) => lines.extend(test.target.arguments()),
            Method::Order {
                order: OrderRule::Declared(id),
                ..
            } => {
                let declared = workspace.declared_orders().iter();
                lines.extend(
                    declared
                        .filter(|own| own.id == *id)
                        .map(encode_declared_order),
                );
            }
            _ => {}
        }
    }
    for (control, bug) in claim.controls.iter().zip(&claim.bugs) {
        lines.push(format!("{:?} {:?}", control.checks, bug.symptom));
        lines.push(match &bug.by {
            Restoration::Edits => controls::described(control),
            Restoration::Patch { text, .. } => text.clone().unwrap_or_default(),
            Restoration::Commit { revision, files } => format!("{revision} {files:?}"),
            Restoration::CommitWithTests { revision } => format!("{revision} with tests"),
            Restoration::Undo(undo) => undo.described(),
            Restoration::Switch { bug, variable } => format!("{bug} {variable:?}"),
        });
    }
    short(&lines.join("\0"))
}

fn encode_assumed(assumed: &Assumed) -> String {
    match assumed {
        Assumed::Call(call) => format!("call = \"{call}\""),
        Assumed::Cfg(predicate) => format!("cfg = '{predicate}'"),
    }
}

fn encode_build(build: &Build) -> String {
    let mut text = String::from(if build.all_features {
        "all features"
    } else if build.no_default_features {
        "no default features"
    } else {
        "default features"
    });
    for feature in &build.features {
        text += &format!(", feature `{feature}`");
    }
    if !build.packages.is_empty() {
        text += &format!(", only `{}` with dependencies", build.packages.join("`, `"));
    }
    if build.builds_workspace {
        text += ", tests built with all members";
    }
    if let Some(profile) = &build.profile {
        text += &format!(", profile `{profile}`");
    }
    for cfg in &build.cfgs {
        text += &format!(", cfg `{cfg}`");
    }
    text
}

fn encode_method(method: &Method) -> String {
    let within = method.symbol().map_or("", |symbol| &symbol.pattern);
    match method {
        Method::Function(kind) => encode_function_check(kind, within),
        Method::Order { order, .. } => {
            format!("on every path through `{within}`, {}", encode_order(order))
        }
        Method::Events { rules, .. } => {
            let rules = Vec::from_iter(rules.iter().map(encode_event_rule));
            format!("`{within}` has {}", rules.join("; "))
        }
        Method::GraphAcyclic { module: None } => "the lock-order graph has no cycle".to_owned(),
        Method::GraphAcyclic { module: Some(path) } => {
            format!("no lock held in `{path}` is on a cycle of the lock-order graph")
        }
        Method::AcquiredBefore { first, second, .. } => {
            format!("`{within}` does not acquire `{first}` while it holds `{second}`")
        }
        Method::LintAbsentFor { lint, lock, .. } => {
            format!("no finding of `{lint}` for `{lock}` within `{within}`")
        }
        Method::Guarded { check, .. } => encode_method(check),
        Method::Model(model) => format!("the model `{}` finds no failure", model.name),
        Method::Test(test) => format!("the test `{}` passes", test.name),
        Method::OverlaidTest(test) => format!("the test `{}` passes under the overlay", test.name),
        Method::RecordedTest(test) => {
            format!("a recorded run of the test `{}` has no finding", test.name)
        }
        Method::ExploredTest(test, options) => {
            let mut text = format!(
                "the test `{}` with faults {} {} {:?} {:?}",
                test.name, options.kinds, options.is_tolerated, options.executions, options.steps
            );
            text.extend(
                options
                    .schedule
                    .iter()
                    .map(|token| format!(" from {token}")),
            );
            text.extend(options.min_executions.map(|n| format!(" at least {n}")));
            text
        }
        Method::Watches => "watches".to_owned(),
        Method::Incomplete { kind, .. } | Method::Malformed { kind, .. } => {
            format!("a check of kind `{kind}`")
        }
    }
}

fn encode_function_check(kind: &CheckKind, within: &str) -> String {
    match kind {
        CheckKind::LintAbsent { lint, .. } => format!("no finding of `{lint}` within `{within}`"),
        CheckKind::LockNotAcquiredWhile { lock, .. } => {
            format!("`{within}` does not acquire `{lock}` while it holds it")
        }
        CheckKind::LockNotReachable { lock, .. } => {
            format!("no call chain from `{within}` acquires `{lock}`")
        }
        CheckKind::CallAbsentUnderLock { call, lock, .. } => {
            format!("`{within}` does not run `{call}` while it holds `{lock}`")
        }
        CheckKind::CallPresent { call, .. } => format!("`{within}` calls `{call}`"),
        CheckKind::Unsupported(kind) => format!("a check of kind `{kind}`"),
    }
}

fn encode_order(order: &OrderRule) -> String {
    match order {
        OrderRule::Declared(id) => format!("the declared order `{id}` is kept"),
        OrderRule::Stated {
            after,
            require,
            before,
        } => {
            let require = require.join("` and then `");
            let end = encode_end(before.as_deref());
            match after {
                Some(after) => format!("`{after}` is followed by `{require}` {end}"),
                None => format!("`{require}` happens {end}"),
            }
        }
    }
}

fn encode_declared_order(order: &DeclaredOrder) -> String {
    let mut text = String::new();
    if let Some(within) = &order.within {
        text += &format!("in `{within}`, ");
    }
    if let Some(after) = &order.after {
        text += &format!("after `{after}`, ");
    }
    let require = order.require.join("` and then `");
    let verb = if order.require.len() == 1 {
        "comes"
    } else {
        "come"
    };
    let end = encode_end(order.before.as_deref());
    format!("{text}`{require}` {verb} {end}")
}

fn encode_end(before: Option<&str>) -> String {
    match before {
        Some(before) => format!("before `{before}`"),
        None => "before the function returns".to_owned(),
    }
}

fn encode_event_rule(rule: &EventRule) -> String {
    let mut subject = encode_event(&rule.event);
    for qualifier in &rule.qualifiers {
        let value = &qualifier.value;
        subject += &match qualifier.key {
            QualifierKey::Result => format!(" with its result {value}"),
            QualifierKey::After => format!(" after {}", encode_event(value)),
            QualifierKey::OnlyWhen => format!(" only when `{value}`"),
            QualifierKey::By => format!(" in `{value}` itself"),
            key => format!(" {} `{value}`", key.word()),
        };
    }
    match rule.bound {
        Bound::AtLeast(1) | Bound::Kept(1) => subject,
        Bound::AtLeast(n_places) | Bound::Kept(n_places) => {
            format!("{subject} in {n_places} places")
        }
        Bound::AtMost(0) => format!("no {subject}"),
        Bound::AtMost(1) => format!("{subject} in at most one place"),
        Bound::AtMost(n_places) => format!("{subject} in at most {n_places} places"),
    }
}

fn encode_event(written: &str) -> String {
    format!("`{}`", written.replacen(" on ", "` on `", 1))
}
