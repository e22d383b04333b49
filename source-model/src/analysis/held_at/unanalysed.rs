//! Explains why the code at a position was not analysed.

use super::HeldAtError;
use crate::base::cfg::CfgExpr;
use crate::base::span::{LineCol, Span, TextRange};
use crate::project::sources::Sources;
use crate::syntax::ir::Item;

/// Returns the cause if the position is in a part of the file that was not parsed, or in an item
/// that no crate enables.
pub(super) fn cause(sources: &Sources, at: Span) -> Option<HeldAtError> {
    let (file, at_start) = (sources.file(at.file), at.range.start);
    let mut gaps = file.outline.gaps.iter();
    if let Some(gap) = gaps.find(|gap| has(gap.range, at_start)) {
        return Some(HeldAtError::Unparsed(gap.reason.clone()));
    }

    let mut predicates: Vec<CfgExpr> = file.outline.cfg.iter().cloned().collect();
    add_predicates(&file.items(), at_start, &mut predicates);
    let crates = sources
        .crates
        .iter()
        .filter(|krate| krate.has_file(at.file));
    let causes = crates.map(|krate| {
        let off = predicates.iter().find(|it| !krate.cfg.matches(it))?;
        Some(disabled(sources, at, off))
    });
    causes.collect::<Option<Vec<_>>>()?.into_iter().next()
}

/// Returns the error for the code at `at`, whose `predicate` is false.
pub(super) fn disabled(sources: &Sources, at: Span, predicate: &CfgExpr) -> HeldAtError {
    let mut crates = sources
        .crates
        .iter()
        .filter(|krate| krate.has_file(at.file));
    if crates.any(|krate| krate.cfg.clone().with_flag("test").matches(predicate)) {
        HeldAtError::TestCode
    } else {
        HeldAtError::Disabled(predicate.clone())
    }
}

/// Adds the `cfg` predicates of the items around a position, outermost first.
fn add_predicates(items: &[Item], at: LineCol, predicates: &mut Vec<CfgExpr>) {
    for item in items.iter().filter(|item| has(item.range, at)) {
        predicates.extend(item.cfg.clone());
        add_predicates(item.members(), at, predicates);
    }
}

fn has(range: TextRange, at: LineCol) -> bool {
    range.has_one_origin() && (range.start..range.end).contains(&at)
}
