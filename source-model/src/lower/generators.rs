//! Macros that make generators, as `stream!`: the code in them runs when somebody polls what they yield.

use std::sync::Arc;

use crate::ir::{Block, Expr, ExprKind};

/// The macro calls around the code that is being lowered, as far as they may make a generator.
#[derive(Debug, Default)]
pub(crate) struct Generators {
    depth: u32,
    has_yielded: bool,
}

impl Generators {
    /// Begins the arguments of a macro call; yields the depth outside of it.
    pub(super) fn enter(&mut self, name: &str) -> u32 {
        let outer = self.depth;
        // `json!({ "id": tri!(id) })` may yield from the function around it.
        self.depth += u32::from(matches!(
            name,
            "gen" | "generate" | "generator" | "stream" | "try_stream"
        ));
        outer
    }

    /// Ends a macro call; whether it is the outermost one around code that yields.
    pub(super) fn leave(&mut self, outer: u32) -> bool {
        let is_outermost = self.depth == 1 && outer == 0;
        self.depth = outer;
        is_outermost && std::mem::take(&mut self.has_yielded)
    }

    pub(super) fn yields(&mut self) {
        self.has_yielded |= self.depth > 0;
    }
}

/// The macro call as a future of its own.
pub(super) fn deferred(call: Expr) -> Expr {
    let range = call.range;
    let block = Block {
        range,
        tail: Some(Box::new(call)),
        ..Block::default()
    };
    Expr {
        range,
        kind: ExprKind::Async {
            is_move: false,
            block: Arc::new(block),
        },
    }
}
