//! Recognises code that may suspend a task. Also uses a macro's path to decide whether a `select!`
//! or `join!` polls futures, or only shares the name.

use rustc_hash::FxHashMap as HashMap;

use crate::base::locks::BodyId;
use crate::base::span::TextRange;
use crate::body::facts::BodyKind;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::graph::Op;
use crate::syntax::ir::{
    Block, Expr, ExprKind, Literal, MacroCall, Name, Pat, SelectBranch, Stmt, StmtKind,
};
use crate::types::index::FnData;
use crate::types::segment_names;

/// Names of macros that poll or pin futures. Unrelated crates use the same names for other macros.
const NAMES: [&str; 7] = [
    "join",
    "try_join",
    "join_biased",
    "pin",
    "ready",
    "select",
    "select_biased",
];

/// Crates in which the macros in `NAMES` operate on futures.
const FUTURES_CRATES: [&str; 8] = [
    "std",
    "core",
    "futures",
    "futures_util",
    "futures_lite",
    "monoio",
    "tokio",
    "futures_concurrency",
];

/// Crates whose `select!` blocks the thread on channels.
const CHANNEL_CRATES: [&str; 3] = ["crossbeam", "crossbeam_channel", "chan"];

/// Returns all async functions and blocks that polling `value` runs. The result is empty unless the
/// list is certain, which requires the future to be created inside `range`.
pub(super) fn exact_poll_targets(value: &Value, range: TextRange) -> Box<[BodyId]> {
    match value.pending.as_deref() {
        Some(Pending::Call(call))
            if value.within.is_empty()
                && call.through.is_none()
                && !call.is_open
                && range.contains(call.span.range) =>
        {
            call.targets.clone().into()
        }
        _ => Box::default(),
    }
}

/// Name suffixes of logging and formatting macros.
const FORMAT_MACRO_SUFFIXES: [&str; 12] = [
    "debug", "error", "event", "format", "info", "ln", "log", "print", "trace", "warn", "warning",
    "write",
];

/// Returns `true` if the macro's name and a string literal argument suggest that it logs or formats
/// text.
pub(super) fn is_format_call(name: &str, exprs: &[Expr]) -> bool {
    is_format_macro_name(name)
        && exprs
            .iter()
            .any(|expr| matches!(expr.kind, ExprKind::Literal(Literal::Str(_))))
}

/// Returns `true` if the name is that of a logging or formatting macro.
pub(crate) fn is_format_macro_name(name: &str) -> bool {
    FORMAT_MACRO_SUFFIXES.iter().any(|end| name.ends_with(end))
}

/// Returns `true` if a function body does nothing, because it is unimplemented or a placeholder for
/// another platform.
fn is_stub(body: &Block) -> bool {
    let is_nothing = |expr: &Expr| matches!(&expr.kind, ExprKind::Tuple(parts) if parts.is_empty());
    let is_named = |path: &[Name], names: &[&str]| {
        path.last()
            .is_some_and(|last| names.contains(&last.as_str()))
    };
    let says_nothing = |expr: &Expr| match &expr.kind {
        ExprKind::Call { callee, args } => match &callee.kind {
            ExprKind::Path(path) => {
                is_named(&segment_names(path), &["Ok"]) && args.iter().all(is_nothing)
            }
            _ => false,
        },
        ExprKind::Macro(call) => is_named(&call.path, &["todo", "unimplemented"]),
        _ => is_nothing(expr),
    };

    let is_idle = |stmt: &Stmt| match &stmt.kind {
        // `let _ = param;` only silences an unused parameter.
        StmtKind::Let(stmt) => {
            matches!(
                (&stmt.pat, &stmt.init),
                (
                    Pat::Wild,
                    Some(Expr {
                        kind: ExprKind::Path(_),
                        ..
                    })
                )
            )
        }
        StmtKind::Expr(expr) => says_nothing(expr),
    };

    body.stmts.iter().all(is_idle) && body.tail.as_deref().is_none_or(says_nothing)
}

impl Builder<'_> {
    /// Marks the function as possibly suspending if its body may be misleading. That is the case
    /// for a stub, a free function with one statement, and a function that an attribute macro may
    /// rewrite.
    pub(super) fn note_if_may_suspend(&mut self, data: &FnData, body: &Block) {
        // A free function with one statement is probably `async` for future use, or to match
        // another platform's version.
        let is_short = data.def.self_param.is_none()
            && body.stmts.len() + usize::from(body.tail.is_some()) <= 1;
        if data.is_rewritten || is_short || is_stub(body) {
            self.note_unread();
        }
    }

    /// Records unanalysed code, which may contain an await point.
    pub(super) fn note_unread(&mut self) {
        if matches!(
            self.state().kind,
            BodyKind::AsyncFunction | BodyKind::AsyncBlock
        ) {
            self.op(Op::Unread);
        }
    }

    /// Returns `true` if a macro with a name such as `select!` or `join!` really operates on
    /// futures. If the macro's crate is unknown, this is assumed in async code only.
    pub(super) fn is_futures_macro(&self, call: &MacroCall) -> bool {
        let is_in_async = matches!(
            self.state().kind,
            BodyKind::AsyncFunction | BodyKind::AsyncBlock
        );
        let is_known = |home: &&Name| {
            CHANNEL_CRATES.contains(&home.as_str()) || FUTURES_CRATES.contains(&home.as_str())
        };
        let used_whole = || {
            self.index
                .crate_of(self.types.module)
                .macro_crates
                .iter()
                .find(is_known)
                .copied()
        };

        match self
            .index
            .crate_of_macro(self.types.module, &call.path)
            .or_else(used_whole)
        {
            Some(home) if CHANNEL_CRATES.contains(&home.as_str()) => false,
            Some(home) => is_in_async || FUTURES_CRATES.contains(&home.as_str()),
            None => is_in_async,
        }
    }

    /// Returns `true` if the macro has a name such as `select!` or `join!` but does not operate on
    /// futures.
    pub(super) fn is_futures_macro_lookalike(&self, call: &MacroCall) -> bool {
        let has_name = call
            .path
            .last()
            .is_some_and(|last| NAMES.contains(&last.as_str()));
        has_name && !self.is_futures_macro(call)
    }

    /// Lowers a `select!` over channels. The thread blocks until one operation can proceed, then
    /// runs its handler.
    pub(super) fn select_channels(&mut self, branches: &[&SelectBranch]) -> Value {
        for operation in branches.iter().filter_map(|branch| branch.future.as_ref()) {
            // `recv` and `send` are macro syntax, not real calls.
            let operands = match &operation.kind {
                ExprKind::Call { args, .. } => args.as_slice(),
                _ => std::slice::from_ref(operation),
            };
            for operand in operands {
                let value = self.expr(operand);
                self.consume(&value);
            }
        }

        let mut joined = self.start_join();
        let outer = self.state().scopes.len() - 1;
        let after = self.new_block();
        let entry = self.state().current;
        for branch in branches {
            self.switch_to(entry);
            self.continue_in_new();
            let value = self.handler(branch, outer);
            self.join(&mut joined, value);
            self.edge(after);
        }

        self.switch_to(after);
        Self::finish_join(joined)
    }

    fn handler(&mut self, branch: &SelectBranch, outer: usize) -> Value {
        self.env.push(HashMap::default());
        self.push_scope(true);
        if let Some(pat) = &branch.pat {
            self.bind(pat, Value::unknown("what a channel yields"));
        }
        let value = self.in_scope(|builder| builder.expr(&branch.body));
        let value = self.lift(value, outer);
        self.pop_scope();
        self.env.pop();
        value
    }
}
