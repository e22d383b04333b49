//! `undeclared-lock-order`: two locks are nested, and no declared order relates them.

use interlock_lockgraph::{DeclaredRanks, Nesting};

use crate::findings::finding::Finding;
use crate::queries::lock_order::edge_finding;
use crate::{Level, LintContext, Subject, declare_lint};

declare_lint! {
    /// ## What it finds
    /// A lock that is acquired while another is held, if the `[[lock-order]]` tables of
    /// `interlock.toml` put neither before the other. Without such a table, the lint does nothing.
    ///
    /// ## Why it matters
    /// `lock-order-violation` checks only the locks that are listed. This lint keeps the list
    /// complete as locks are added.
    ///
    /// ## Fires
    /// ```rust,fires
    /// // [[lock-order]]
    /// // locks = ["Store::index", "Store::log"]
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8>, stats: Mutex<u8> }
    /// impl Store {
    ///     fn append(&self) {
    ///         drop(self.index.lock());
    ///         let log = self.log.lock();
    ///         let stats = self.stats.lock();
    ///                              //^^^^^^ `example::Store::stats` is acquired while `example::Store::log` is held, and no declared order relates them
    ///     }
    /// }
    /// ```
    ///
    /// ## Silent
    /// Lists combine: here `index` comes before `stats`.
    ///
    /// ```rust,silent
    /// // [[lock-order]]
    /// // locks = ["Store::index", "Store::log"]
    /// // [[lock-order]]
    /// // locks = ["Store::log", "Store::stats"]
    /// use std::sync::Mutex;
    /// struct Store { index: Mutex<u8>, log: Mutex<u8>, stats: Mutex<u8> }
    /// impl Store {
    ///     fn append(&self) {
    ///         let index = self.index.lock();
    ///         let log = self.log.lock();
    ///         let stats = self.stats.lock();
    ///     }
    /// }
    /// ```
    ///
    /// ## Limits
    /// Each pair of locks is reported once, at its most certain place. Test code is not checked.
    pub(crate) static LINT = {
        id: "undeclared-lock-order",
        level: Level::Allow,
        summary: "two locks are nested, and no declared order relates them",
        subject: Subject::ANY_LOCK,
    }
}

pub(crate) fn check(context: &LintContext<'_>, findings: &mut Vec<Finding>) {
    let (workspace, graph) = (context.workspace, context.graph);
    if workspace.lock_orders().is_empty() {
        return;
    }

    let ranks = DeclaredRanks::of(workspace, graph);
    let mut pairs = graph.pairs();
    pairs.retain(|&(held, acquired)| {
        !ranks.are_one_lock(held, acquired)
            && ranks.precedence(held, acquired).is_none()
            && ranks.precedence(acquired, held).is_none()
    });
    for nesting in graph.nestings(workspace, &pairs) {
        let Nesting { held, acquired, .. } = &nesting;
        let message = format!(
            "`{acquired}` is acquired while `{held}` is held, and no declared order relates them"
        );
        let (from, to) = nesting.nodes;
        let help = match (ranks.is_listed(from), ranks.is_listed(to)) {
            (true, false) => format!("add `{acquired}` to a lock order, after `{held}`"),
            (false, true) => format!("add `{held}` to a lock order, before `{acquired}`"),
            _ => format!("list `{held}` before `{acquired}` in one lock order"),
        };
        if let Some(witness) = nesting.places.first() {
            findings.push(edge_finding(workspace, &LINT, witness, message).with_help(help));
        }
    }
}
