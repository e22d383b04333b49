//! `lock-order-violation`: a lock is acquired against the order that the configuration declares.

use std::collections::BTreeMap;

use interlock_lockgraph::{DeclaredRanks, Nesting, Precedence};

use crate::findings::finding::Finding;
use crate::queries::lock_order::edge_finding;
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A place that waits for a lock while it holds one that comes later in a `[[lock-order]]` of
    /// `interlock.toml`. No cycle is needed. Without such a table, the lint does nothing.
    ///
    /// ## Why it matters
    /// The first acquisition in the wrong order is harmless until someone adds one in the right
    /// order. The deadlock is then blamed on the code that keeps the rule.
    ///
    /// ## Fires
    /// ```rust,fires
    /// // [[lock-order]]
    /// // locks = ["Store::index", "Store::log"]
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8> }
    /// impl Store {
    ///     fn compact(&self) {
    ///         let log = self.log.lock();
    ///                          //^^^^^^ `example::Store::log` is locked here
    ///         let index = self.index.lock();
    ///                              //^^^^^^ `example::Store::index` is acquired while `example::Store::log` is held, against the order at interlock.toml:2
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// A `try_` acquisition never waits, so it may go against the order.
    ///
    /// ```rust,silent
    /// // [[lock-order]]
    /// // locks = ["Store::index", "Store::log"]
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8> }
    /// impl Store {
    ///     fn append(&self) {
    ///         let index = self.index.lock();
    ///         let log = self.log.lock();
    ///     }
    ///     fn compact(&self) {
    ///         let log = self.log.lock();
    ///         let index = self.index.try_lock();
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Locks are compared by declaration, and reads count like writes. Two locks of one declaration
    /// have no order. Test code is not checked.
    pub(crate) static LINT = {
        id: "lock-order-violation",
        level: Level::Deny,
        summary: "a lock is acquired against the order that the configuration declares",
        subject: Subject::ANY_LOCK,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (workspace, graph) = (context.workspace, context.graph);
    if workspace.lock_orders().is_empty() {
        return;
    }

    let ranks = DeclaredRanks::of(workspace, graph);
    let pairs = graph.pairs().into_iter();
    let against: BTreeMap<_, _> = pairs
        .filter_map(|(held, acquired)| Some(((held, acquired), ranks.precedence(acquired, held)?)))
        .collect();
    for nesting in graph.nestings(workspace, &against.keys().copied().collect()) {
        let Nesting { held, acquired, .. } = &nesting;
        let declared = &against[&nesting.nodes];
        let lines = declared
            .iter()
            .map(|step| format!("{}:{}", step.outer.file, step.outer.line));
        let message = format!(
            "`{acquired}` is acquired while `{held}` is held, against the order at {}",
            lines.collect::<Vec<_>>().join(" and ")
        );
        let steps = declared.iter().map(Precedence::to_string);
        let help = format!(
            "{}: acquire them in that order, or release the guard first",
            steps.collect::<Vec<_>>().join(", and ")
        );
        let note = (nesting.n_more > 0).then(|| {
            format!(
                "`{}` leaves out {} more ways in which `{acquired}` is acquired under `{held}`",
                LINT.id, nesting.n_more
            )
        });

        for witness in &nesting.places {
            let found = edge_finding(workspace, &LINT, witness, message.clone());
            findings.push(found.with_help(&help).with_coverage_note(note.clone()));
        }
    }
}
