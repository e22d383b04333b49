//! Collects the ranges of a file's statements, at every nesting depth.

use crate::base::span::TextRange;
use crate::syntax::ir::{Block, Item, ItemKind};
use crate::syntax::walk::{all_blocks, all_items};

/// Returns the ranges of all statements, including the tail expressions of blocks.
pub(super) fn all(items: &[Item]) -> Vec<TextRange> {
    let bodies = all_items(items)
        .into_iter()
        .filter_map(|item| match &item.kind {
            ItemKind::Fn(def) => Some(def.body.as_ref()?.decode()),
            ItemKind::Static(def) => {
                let init = def.init.as_ref()?.decode();
                Some(Block {
                    range: init.range,
                    stmts: Vec::new(),
                    tail: Some(Box::new(init)),
                    scope: None,
                })
            }
            _ => None,
        });
    let mut ranges = Vec::new();
    for body in bodies {
        for block in all_blocks(&body) {
            ranges.extend(block.stmts.iter().map(|stmt| stmt.range));
            ranges.extend(block.tail.as_ref().map(|tail| tail.range));
        }
    }
    ranges
}
