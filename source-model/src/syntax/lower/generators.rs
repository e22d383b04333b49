//! Generator macros such as `stream!`, whose code only runs when the resulting value is polled.

use std::sync::Arc;

use crate::syntax::ir::{Block, Expr, ExprKind};

/// Tracks the generator macro calls that enclose the code being lowered.
#[derive(Debug, Default)]
pub(crate) struct Generators {
    depth: u32,
    has_yielded: bool,
}

impl Generators {
    /// Enters the arguments of a macro call, and returns the previous depth.
    pub(super) fn enter(&mut self, name: &str) -> u32 {
        let outer = self.depth;
        // Only known generator macros count. In `json!({ "id": tri!(id) })`, a `yield` from the
        // inner macro may belong to the enclosing function.
        self.depth += u32::from(matches!(
            name,
            "gen" | "generate" | "generator" | "stream" | "try_stream"
        ));
        outer
    }

    /// Leaves a macro call. Returns `true` if it is the outermost generator macro and its code
    /// yields.
    pub(super) fn leave(&mut self, outer: u32) -> bool {
        let is_outermost = self.depth == 1 && outer == 0;
        self.depth = outer;
        is_outermost && std::mem::take(&mut self.has_yielded)
    }

    pub(super) fn yields(&mut self) {
        self.has_yielded |= self.depth > 0;
    }
}

/// Wraps a macro call in an async block, so that it becomes a separate future.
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
