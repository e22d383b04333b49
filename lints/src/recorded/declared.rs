//! The violations of a declared lock order that the run confirms.

use super::{Joined, Observed, has_all};
use crate::rules::lock_order_violation;
use crate::{Config, LintContext};

pub(super) fn findings(joined: &Joined<'_>, config: &Config) -> Vec<Observed> {
    let (workspace, mut violations) = (joined.workspace, Vec::new());
    if !workspace.lock_orders().is_empty() {
        let context = LintContext {
            workspace,
            graph: joined.graph,
            config,
        };
        lock_order_violation::check(&context, &mut violations);
    }
    let that_ran = violations.into_iter().filter_map(|finding| {
        let edge = joined
            .edges
            .iter()
            .find(|edge| has_all(&finding, &edge.spans()))?;
        let test = &edge.run.as_ref()?.samples.first()?.test;
        Some(Observed::of(finding, &[(edge, Some(test))]))
    });
    that_ran.collect()
}
