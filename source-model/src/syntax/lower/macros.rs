//! Lowers the arguments of macro calls as expressions, using the syntax of well-known macros.
//!
//! Workspace macros are expanded. For other macros, the name decides when an argument's
//! temporaries are dropped:
//!
//! - `write!`, `writeln!`, `format_args!`, `vec!`, `smallvec!`, `dbg!`, `assert_eq!`, `assert_ne!`,
//!   `tracing` spans: at the end of the enclosing statement.
//! - `format!`, the `println!` and `panic!` families, `anyhow!`, `eyre!`, `bail!`, `log` and
//!   `tracing` events: at the end of the macro.
//! - `select!`, `join!`, `try_join!`: before the first poll. A guard that a `select!` future
//!   borrows (`&mut *m.lock()`) lives until just before the handler.
//! - `json!`: after each field; a nested array is one expression.
//! - Any other macro: after each argument, because the expansion is unknown.
//!
//! The braces of a `cfg_if!` or `cfg_select!` branch are no block, so its variables live on after
//! it.
//!
//! `select!`, `join!`, `ready!` and `pin!` count as polling a future only if they come from an
//! async library. If their origin is unknown, they count only in async code. crossbeam's `select!`
//! blocks the thread instead.
//!
//! The body of `stream!` or `try_stream!` is read as an async block, unless it contains
//! `for await`.

use proc_macro2::{Spacing, TokenStream, TokenTree};
use syn::parse::{ParseStream, Parser};
use syn::punctuated::Punctuated;

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::ir::{Arm, Block, Expr, ExprKind, MacroArgs, MacroCall, Pat, SelectBranch};
use crate::syntax::lower::attrs::Predicate;
use crate::syntax::lower::expand::Position;
use crate::syntax::lower::formats::{formatted_by_sigil, mark_formatted, mark_formatted_in_pieces};
use crate::syntax::lower::generators::deferred;
use crate::syntax::lower::lists::exact;
use crate::syntax::lower::ranges::range_of;
use crate::syntax::lower::select::Branches;
use crate::syntax::lower::types::name_of;
use crate::syntax::lower::{Lowerer, cfg_if};

/// Macros whose arguments are not executed here, because they are text, predicates or quoted code.
const NOT_CODE: &[&str] = &[
    "asm",
    "cfg",
    "compile_error",
    "concat",
    "env",
    "file",
    "global_asm",
    "include",
    "include_bytes",
    "include_str",
    "line",
    "module_path",
    "option_env",
    "parse_quote",
    "quote",
    "quote_spanned",
    "stringify",
];

/// The maximum depth to which bracketed groups in macro arguments are searched for expressions.
const MAX_PIECE_DEPTH: u32 = 16;

impl Lowerer {
    pub(crate) fn macro_expr(&mut self, call: &syn::Macro, range: TextRange) -> Expr {
        if let Some(expr) = self.expanded(call, Position::Code, |lowerer, tokens| {
            lowerer.expansion(tokens, range)
        }) {
            return expr;
        }

        let path = exact(
            call.path
                .segments
                .iter()
                .map(|segment| name_of(&segment.ident)),
        );
        let name = path.last().cloned().unwrap_or_default();
        if name == "vec"
            && let Some(repeat) = self.repeat(&call.tokens)
        {
            return Expr {
                range,
                kind: repeat,
            };
        }
        if name == "cfg_select" {
            return self.selected(call, range);
        }

        let depth = self.generators.enter(&name);
        let args = self.macro_args(&name, call);
        let call = Expr {
            range,
            kind: ExprKind::Macro(MacroCall { path, args }),
        };
        if self.generators.leave(depth) {
            deferred(call)
        } else {
            call
        }
    }

    /// Lowers `cfg_select!` in expression position to a `match` with one arm per branch, each under
    /// its predicate. The scrutinee is `#[cfg(all())] ()`, which no written `match` can have.
    fn selected(&mut self, call: &syn::Macro, range: TextRange) -> Expr {
        let mut arms = Vec::new();
        for branch in cfg_if::selected(call.tokens.clone()) {
            let Ok(stmts) = syn::Block::parse_within.parse2(branch.tokens) else {
                self.n_macros_unread += 1;
                continue;
            };
            let block = self.statements(&stmts, branch.range);
            // The braces of a branch are no block.
            let body = match block {
                Block {
                    tail: Some(tail),
                    scope: None,
                    ref stmts,
                    ..
                } if stmts.is_empty() => *tail,
                block => Expr {
                    range: branch.range,
                    kind: ExprKind::Block { label: None, block },
                },
            };
            arms.push(Arm {
                pat: Pat::Wild,
                guard: None,
                body,
                cfg: Some(branch.predicate),
            });
        }

        let boxed = |kind| Box::new(Expr { range, kind });
        let scrutinee = boxed(ExprKind::Cfg(
            CfgExpr::All(Vec::new()).into(),
            boxed(ExprKind::Tuple(Vec::new())),
        ));
        Expr {
            range,
            kind: ExprKind::Match { scrutinee, arms },
        }
    }

    /// Lowers the expansion of a macro in expression position: one expression, or statements that
    /// are wrapped in a block.
    fn expansion(&mut self, tokens: TokenStream, range: TextRange) -> Option<Expr> {
        let value = |input: ParseStream<'_>| {
            let value: syn::Expr = input.parse()?;
            let _: Option<syn::Token![;]> = input.parse()?;
            Ok(value)
        };
        if let Ok(value) = value.parse2(tokens.clone()) {
            return Some(self.expr(&value));
        }
        let stmts = syn::Block::parse_within.parse2(tokens).ok()?;
        let block = self.statements(&stmts, range);
        Some(Expr {
            range,
            kind: ExprKind::Block { label: None, block },
        })
    }

    fn macro_args(&mut self, name: &str, call: &syn::Macro) -> MacroArgs {
        let tokens = &call.tokens;
        let special = match name {
            // The included file is only read among items.
            "include" => {
                self.n_macros_unread += 1;
                Some(MacroArgs::Unread)
            }
            "cfg" if let Ok(Predicate(predicate)) = call.parse_body() => {
                Some(MacroArgs::Cfg(Box::new(predicate)))
            }
            _ if NOT_CODE.contains(&name) => Some(MacroArgs::Exprs(Vec::new())),
            "select" | "select_biased" => self.select(name, tokens),
            "matches" | "assert_matches" | "debug_assert_matches" => self.matches(tokens),
            _ => None,
        };
        special
            .or_else(|| self.expressions(name, tokens))
            .or_else(|| self.statements_in(call))
            .unwrap_or_else(|| self.pieces(name, tokens))
    }

    /// Lowers comma-separated expressions, as in `format!`, `assert!`, `vec!` and `join!`.
    fn expressions(&mut self, name: &str, tokens: &TokenStream) -> Option<MacroArgs> {
        let parsed = Punctuated::<syn::Expr, syn::Token![,]>::parse_terminated
            .parse2(tokens.clone())
            .ok()?;
        // The `name = value` arguments of `format!` parse as assignments.
        let values = parsed.iter().map(|expr| match expr {
            syn::Expr::Assign(assign) => &*assign.right,
            other => other,
        });
        let mut exprs = self.exprs(values);
        mark_formatted(name, parsed.iter(), &mut exprs);
        Some(MacroArgs::Exprs(exprs))
    }

    fn statements_in(&mut self, call: &syn::Macro) -> Option<MacroArgs> {
        let stmts = syn::Block::parse_within.parse2(call.tokens.clone()).ok()?;
        if let Some(arguments) = separated_arguments(&stmts) {
            return Some(MacroArgs::Exprs(self.exprs(arguments)));
        }
        let range = range_of(call.delimiter.span().join());
        Some(MacroArgs::Block(self.statements(&stmts, range)))
    }

    /// Lowers the arguments of `vec![value; count]`.
    fn repeat(&mut self, tokens: &TokenStream) -> Option<ExprKind> {
        let parse = |input: ParseStream<'_>| {
            let value: syn::Expr = input.parse()?;
            let _: syn::Token![;] = input.parse()?;
            let count: syn::Expr = input.parse()?;
            Ok((value, count))
        };
        let (value, count) = parse.parse2(tokens.clone()).ok()?;
        Some(ExprKind::Repeat {
            value: Box::new(self.expr(&value)),
            count: Box::new(self.expr(&count)),
        })
    }

    fn matches(&mut self, tokens: &TokenStream) -> Option<MacroArgs> {
        let parse = |input: ParseStream<'_>| {
            let scrutinee: syn::Expr = input.parse()?;
            let _: syn::Token![,] = input.parse()?;
            let pat = syn::Pat::parse_multi_with_leading_vert(input)?;
            let guard = if input.peek(syn::Token![if]) {
                let _: syn::Token![if] = input.parse()?;
                Some(input.parse::<syn::Expr>()?)
            } else {
                None
            };
            let _: TokenStream = input.parse()?;
            Ok((scrutinee, pat, guard))
        };

        let (scrutinee, pat, guard) = parse.parse2(tokens.clone()).ok()?;
        let scrutinee = Box::new(self.expr(&scrutinee));
        let body = Expr {
            range: scrutinee.range,
            kind: ExprKind::Literal(crate::syntax::ir::Literal::Bool(true)),
        };
        let guard = guard.map(|guard| self.expr(&guard));
        let arm = crate::syntax::ir::Arm {
            pat: self.pat(&pat),
            guard,
            body,
            cfg: None,
        };
        Some(MacroArgs::Matches(Box::new(arm), scrutinee))
    }

    fn select(&mut self, name: &str, tokens: &TokenStream) -> Option<MacroArgs> {
        let parsed = syn::parse2::<Branches>(tokens.clone()).ok()?;
        let lowered = parsed
            .branches
            .iter()
            .map(|branch| SelectBranch {
                pat: branch.pat.as_ref().map(|pat| self.pat(pat)),
                future: branch.future.as_ref().map(|future| self.expr(future)),
                cond: branch.cond.as_ref().map(|cond| self.expr(cond)),
                body: self.expr(&branch.body),
                is_biased: parsed.is_biased || name == "select_biased",
                is_default: branch.is_default,
                cfg: super::attrs::predicate(&branch.attrs),
            })
            .collect();
        Some(MacroArgs::Select(lowered))
    }

    /// Lowers arguments with custom syntax piece by piece, as in tracing's `key = %value`, slog's
    /// `"key" => value; ..` and `json!({..})`.
    ///
    /// Pieces that are not expressions are skipped. The call then counts as not analysed in the
    /// coverage statistics.
    fn pieces(&mut self, name: &str, tokens: &TokenStream) -> MacroArgs {
        let mut exprs = Vec::new();
        let is_whole = self.pieces_in(tokens.clone(), 0, &mut exprs);
        mark_formatted_in_pieces(name, &split(tokens.clone()), &mut exprs);
        if is_whole {
            return MacroArgs::Exprs(exprs);
        }
        self.n_macros_unread += 1;
        if exprs.is_empty() {
            MacroArgs::Unread
        } else {
            MacroArgs::Exprs(exprs)
        }
    }

    fn pieces_in(&mut self, tokens: TokenStream, depth: u32, exprs: &mut Vec<Expr>) -> bool {
        let mut pieces = split(tokens.clone());
        // slog's pairs, `"text"; "key" => value, ..`, are evaluated from the last to the first.
        if tokens
            .into_iter()
            .any(|token| matches!(token, TokenTree::Punct(punct) if punct.as_char() == ';'))
        {
            let first = pieces
                .iter()
                .position(|piece| arrow_in(piece).is_some())
                .unwrap_or(pieces.len());
            pieces[first..].reverse();
        }
        let sides = pieces.into_iter().flat_map(split_arrow);
        // Do not short-circuit: every piece that parses must be lowered.
        sides.filter(|side| !self.piece(side, depth, exprs)).count() == 0
    }

    fn piece(&mut self, tokens: &[TokenTree], depth: u32, exprs: &mut Vec<Expr>) -> bool {
        let value = without_prefix(tokens);
        if value.is_empty() {
            return true;
        }
        if let Ok(expr) = syn::parse2::<syn::Expr>(value.iter().cloned().collect()) {
            // In a macro's own syntax, `_ = value` does not drop the value.
            let expr = match expr {
                syn::Expr::Assign(assign) if matches!(*assign.left, syn::Expr::Infer(_)) => {
                    *assign.right
                }
                other => other,
            };
            exprs.push(formatted_by_sigil(
                &tokens[..tokens.len() - value.len()],
                self.expr(&expr),
            ));
            return true;
        }
        match value {
            [TokenTree::Group(group)] if depth < MAX_PIECE_DEPTH => {
                self.pieces_in(group.stream(), depth + 1, exprs)
            }
            // A type contains no code to lower.
            _ => syn::parse2::<syn::Type>(value.iter().cloned().collect()).is_ok(),
        }
    }
}

/// Returns the expressions if the statements are really semicolon-separated arguments, as in
/// `"label"; future`.
fn separated_arguments(stmts: &[syn::Stmt]) -> Option<Vec<&syn::Expr>> {
    let exprs: Option<Vec<&syn::Expr>> = stmts
        .iter()
        .map(|stmt| {
            if let syn::Stmt::Expr(expr, _) = stmt {
                Some(expr)
            } else {
                None
            }
        })
        .collect();
    let exprs = exprs?;
    exprs
        .iter()
        .any(|expr| matches!(expr, syn::Expr::Lit(_) | syn::Expr::Path(_)))
        .then_some(exprs)
}

/// Splits the tokens at top-level commas and semicolons.
fn split(tokens: TokenStream) -> Vec<Vec<TokenTree>> {
    let mut pieces = vec![Vec::new()];
    for token in tokens {
        let is_separator =
            matches!(&token, TokenTree::Punct(punct) if matches!(punct.as_char(), ',' | ';'));
        match pieces.last_mut() {
            Some(piece) if !is_separator => piece.push(token),
            _ => pieces.push(Vec::new()),
        }
    }
    pieces.retain(|piece| !piece.is_empty());
    pieces
}

/// Returns the index of the arrow in `"key" => value`.
fn arrow_in(piece: &[TokenTree]) -> Option<usize> {
    let is_arrow = |pair: &[TokenTree]| {
        matches!(pair, [TokenTree::Punct(a), TokenTree::Punct(b)]
            if a.as_char() == '=' && a.spacing() == Spacing::Joint && b.as_char() == '>')
    };
    piece.windows(2).position(is_arrow)
}

/// Splits `"key" => value` into its two sides.
fn split_arrow(piece: Vec<TokenTree>) -> Vec<Vec<TokenTree>> {
    match arrow_in(&piece) {
        Some(at) => vec![piece[..at].to_vec(), piece[at + 2..].to_vec()],
        None => vec![piece],
    }
}

/// Strips a leading `name =`, `"name":` or `name.part =`, and the sigils `%` and `?`.
fn without_prefix(tokens: &[TokenTree]) -> &[TokenTree] {
    let is_name = |token: &TokenTree| match token {
        TokenTree::Ident(_) | TokenTree::Literal(_) => true,
        TokenTree::Punct(punct) => matches!(punct.as_char(), '.' | '-'),
        TokenTree::Group(_) => false,
    };
    let assigns = |token: &TokenTree| {
        matches!(token, TokenTree::Punct(punct)
            if matches!(punct.as_char(), '=' | ':') && punct.spacing() == Spacing::Alone)
    };
    let start = match tokens.iter().position(assigns) {
        Some(at) if tokens[..at].iter().all(is_name) => at + 1,
        _ => 0,
    };
    let sigils = tokens[start..]
        .iter()
        .take_while(|token| matches!(token, TokenTree::Punct(punct) if matches!(punct.as_char(), '%' | '?')))
        .count();
    &tokens[start + sigils..]
}

#[cfg(test)]
mod tests {
    use crate::syntax::lower::parse_file;

    fn unread(body: &str) -> u32 {
        parse_file(&format!("fn f() {{ {body} }}")).n_macros_unread
    }

    #[test]
    fn well_known_shapes_are_read() {
        assert_eq!(
            unread("info!(target: \"x\", key = %value, other = ?a.lock(), \"text {}\", b);"),
            0
        );
        assert_eq!(
            unread("slog!(log, \"text\"; \"key\" => a.lock(), \"other\" => %b);"),
            0
        );
        assert_eq!(unread("json!({\"a\": m.lock(), \"b\": [1, 2]});"), 0);
        assert_eq!(
            unread(
                "tokio::select! { biased; x = f(), if c => {} Some(y) = g() => y.run(), else => {} }"
            ),
            0
        );
        assert_eq!(
            unread("assert!(matches!(m.lock().x, Some(y) if y > 1));"),
            0
        );
        assert_eq!(unread("unknown! { let a = 1; a.lock(); }"), 0);
    }

    #[test]
    fn other_grammars_are_counted() {
        assert_eq!(unread("grammar!(a -> b | c);"), 1);
    }
}
