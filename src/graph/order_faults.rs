//! Refuses declared lock orders that do not fit the code, because they would check less than they
//! seem to.

use interlock_lockgraph::{DeclaredRanks, LockGraph, OrderFault, OrderFaultKind, Precedence};
use interlock_source::Workspace;

use crate::config::suggestion;
use crate::exit_code::UsageError;
use crate::output::print_stderr;

/// The maximum number of faults that an error lists. The rest are only counted.
const N_FAULTS_MAX: usize = 20;

/// Fails if a declared lock order has faults. A name without a lock is only a warning if part of
/// the workspace was not read, since the lock may be there.
pub(crate) fn refuse_order_faults(workspace: &Workspace) -> Result<(), UsageError> {
    if workspace.lock_orders().is_empty() || workspace.coverage().n_bodies == 0 {
        return Ok(());
    }
    let graph = LockGraph::build(workspace);
    let names: Vec<String> = graph.nodes.iter().map(|it| it.class.to_string()).collect();
    let names: Vec<&str> = names.iter().map(String::as_str).collect();
    let has_manifest =
        |(_, folder): &(String, String)| workspace.root().join(folder).join("Cargo.toml").is_file();
    let is_whole =
        workspace.coverage().unparsed.is_empty() && workspace.packages().iter().any(has_manifest);

    let faults = DeclaredRanks::of(workspace, &graph).faults.into_iter();
    let (errors, warnings): (Vec<_>, Vec<_>) =
        faults.partition(|fault| is_whole || fault.kind != OrderFaultKind::Unmatched);
    if !warnings.is_empty() {
        print_stderr(&format!("warning: {}", listed(&warnings, &names)));
    }
    if errors.is_empty() {
        return Ok(());
    }
    Err(UsageError(listed(&errors, &names)))
}

fn listed(faults: &[OrderFault<'_>], locks: &[&str]) -> String {
    let shown = faults.iter().take(N_FAULTS_MAX);
    let mut lines: Vec<String> = shown.map(|fault| described(fault, locks)).collect();
    let n_more = faults.len().saturating_sub(N_FAULTS_MAX);
    lines.extend((n_more > 0).then(|| format!("and {n_more} more")));
    if faults.iter().any(|it| it.kind == OrderFaultKind::Unmatched) {
        lines.push("end a name with `?` if only some builds acquire its lock".to_owned());
    }
    lines.join("\n")
}

fn described(fault: &OrderFault<'_>, locks: &[&str]) -> String {
    let name = &fault.name;
    let what = match &fault.kind {
        OrderFaultKind::Unmatched => format!(
            "`{name}` matches no lock that the code acquires{}",
            suggestion(name, locks)
        ),
        OrderFaultKind::Ambiguous(all) => {
            format!("`{name}` is ambiguous: write one of `{}`", all.join("`, `"))
        }
        OrderFaultKind::Repeated(line) => {
            format!("`{name}` is listed twice: line {line} names it too")
        }
        OrderFaultKind::Contradiction(steps) => {
            let steps: Vec<String> = steps.iter().map(Precedence::to_string).collect();
            format!(
                "the lock orders contradict each other: {}",
                steps.join(", and ")
            )
        }
    };
    format!("{}:{}: {what}", fault.file, fault.line)
}
