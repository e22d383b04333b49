//! Lists the code of a file that a `cfg` predicate can switch off.

use serde::{Deserialize, Serialize};

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::ir::{Block, COMPILE_ERROR, ExprKind, Item, ItemKind, MacroArgs};
use crate::syntax::walk;

/// Code behind a predicate, or a `compile_error!`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Conditional {
    pub(crate) range: TextRange,
    /// The code's own predicate and those of the items around it.
    pub(crate) predicate: CfgExpr,
    pub(crate) is_error: bool,
}

/// Returns the conditional items that can contain code, and the conditional statements and arms of
/// the functions that mention a feature.
pub(crate) fn in_items(items: &[Item], outer: &[CfgExpr]) -> Vec<Conditional> {
    let mut found = Vec::new();
    for item in items {
        let around = [outer, item.cfg.as_slice()].concat();
        let is_error = item.name == COMPILE_ERROR;
        let conditional = |range, own: &[CfgExpr]| Conditional {
            range,
            predicate: CfgExpr::All([&around, own].concat()),
            is_error,
        };

        let has_code = matches!(item.kind, ItemKind::Fn(_) | ItemKind::Module { .. })
            || !item.members().is_empty();
        if is_error || (has_code && item.cfg.is_some()) {
            found.push(conditional(item.range, &[]));
            // If a macro adds the attribute, the item's range starts in the macro's definition.
            if !item.range.has_one_origin() {
                let ranges = walk::all_items(std::slice::from_ref(item))
                    .into_iter()
                    .filter_map(code_range);
                found.extend(ranges.map(|range| conditional(range, &[])));
            }
        }
        if let ItemKind::Fn(def) = &item.kind
            && let Some(body) = def.body.as_ref().filter(|body| body.may_mention_feature())
        {
            let parts = in_block(&body.decode()).into_iter();
            found.extend(parts.map(|(range, own)| conditional(range, &[own])));
        }
        found.extend(in_items(item.members(), &around));
    }
    found
}

/// Returns the statements and arms within a block that have a predicate.
pub(crate) fn in_block(block: &Block) -> Vec<(TextRange, CfgExpr)> {
    let blocks = walk::all_blocks(block).into_iter();
    let stmts = blocks.flat_map(|block| &block.stmts);
    let mut found = Vec::from_iter(stmts.filter_map(|stmt| Some((stmt.range, stmt.cfg.clone()?))));
    for expr in walk::descendants(walk::in_block(block)) {
        if let ExprKind::Cfg(predicate, _) = &expr.kind {
            found.push((expr.range, CfgExpr::clone(predicate)));
        }
        if let ExprKind::Match { arms, .. } = &expr.kind {
            let arms = arms.iter();
            found.extend(arms.filter_map(|arm| Some((arm.body.range, arm.cfg.clone()?))));
        }
        if let ExprKind::Macro(call) = &expr.kind
            && let MacroArgs::Select(branches) = &call.args
        {
            found.extend(branches.iter().filter_map(|branch| {
                let start = branch.future.as_ref().unwrap_or(&branch.body).range;
                Some((start.to(branch.body.range), branch.cfg.clone()?))
            }));
        }
    }
    found
}

/// Returns the range of a function from its name on, or that of a `mod name;`.
fn code_range(item: &Item) -> Option<TextRange> {
    match &item.kind {
        ItemKind::Fn(def) => Some(def.name_range.to(item.range)),
        ItemKind::Module { items: None, .. } => Some(item.range),
        _ => None,
    }
}
