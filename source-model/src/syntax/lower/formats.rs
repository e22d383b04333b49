//! Format strings: finds the macro arguments that are formatted, and whether with `Display` or
//! `Debug`.

use proc_macro2::{TokenStream, TokenTree};

use crate::syntax::ir::{Expr, ExprKind, Literal, Name, PathRef, Segment, UnaryOp};
use crate::syntax::lower::ranges::range_of;
use crate::syntax::lower::types::name_of;

/// Macros that take a format string.
const FORMATS: &[&str] = &[
    "anyhow",
    "assert",
    "assert_eq",
    "assert_ne",
    "bail",
    "debug",
    "debug_assert",
    "debug_assert_eq",
    "debug_assert_ne",
    "ensure",
    "eprint",
    "eprintln",
    "error",
    "event",
    "eyre",
    "format",
    "format_args",
    "format_err",
    "info",
    "log",
    "panic",
    "print",
    "println",
    "todo",
    "trace",
    "unimplemented",
    "unreachable",
    "warn",
    "write",
    "writeln",
];

/// Wraps each argument that the format string formats in a `Display` or `Debug` node. Also appends
/// the variables that the string captures inline, as in `{name}`.
pub(super) fn mark_formatted<'a>(
    name: &str,
    args: impl Iterator<Item = &'a syn::Expr> + Clone,
    exprs: &mut Vec<Expr>,
) {
    if !FORMATS.contains(&name) {
        return;
    }

    let text = |expr: &syn::Expr| match expr {
        syn::Expr::Lit(syn::ExprLit {
            lit: syn::Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    };
    let Some((at, text)) = args
        .clone()
        .enumerate()
        .find_map(|(at, arg)| Some((at, text(arg)?)))
    else {
        return;
    };

    let named = args.enumerate().filter_map(|(at, arg)| match arg {
        syn::Expr::Assign(assign) => match &*assign.left {
            syn::Expr::Path(path) => Some((name_of(path.path.get_ident()?), at)),
            _ => None,
        },
        _ => None,
    });
    mark(exprs, at, &text, &named.collect::<Vec<_>>());
}

/// Marks the formatted arguments of a macro whose arguments are not all expressions, such as
/// `info!(target: "x", key = %value, "text {}", other)`.
pub(super) fn mark_formatted_in_pieces(
    name: &str,
    pieces: &[Vec<TokenTree>],
    exprs: &mut Vec<Expr>,
) {
    let text = pieces.iter().find_map(|piece| match piece.as_slice() {
        [TokenTree::Literal(literal)] => {
            let text: syn::LitStr =
                syn::parse2(TokenStream::from(TokenTree::from(literal.clone()))).ok()?;
            Some((range_of(literal.span()), text.value()))
        }
        _ => None,
    });
    let Some((range, text)) = text.filter(|_| FORMATS.contains(&name)) else {
        return;
    };
    if let Some(at) = exprs.iter().position(|expr| expr.range == range) {
        mark(exprs, at, &text, &[]);
    }
}

/// Wraps an argument in a `Display` node if it follows `%`, or in a `Debug` node if it follows `?`,
/// as in tracing's `key = %value`.
pub(super) fn formatted_by_sigil(before: &[TokenTree], expr: Expr) -> Expr {
    match before.last() {
        Some(TokenTree::Punct(sigil)) if sigil.as_char() == '%' => {
            formatted(expr, UnaryOp::Display)
        }
        Some(TokenTree::Punct(sigil)) if sigil.as_char() == '?' => formatted(expr, UnaryOp::Debug),
        _ => expr,
    }
}

fn mark(exprs: &mut Vec<Expr>, format: usize, text: &str, named: &[(Name, usize)]) {
    let first = format + 1;
    let mut n_unnamed = 0;

    for (argument, op) in placeholders(text) {
        let at = match argument.parse::<usize>() {
            Ok(at) => Some(first + at),
            Err(_) if argument.is_empty() => {
                n_unnamed += 1;
                Some(first + n_unnamed - 1)
            }
            Err(_) => named
                .iter()
                .find(|(name, _)| name == argument)
                .map(|(_, at)| *at),
        };

        match at {
            Some(at) => {
                if let Some(expr) = exprs.get_mut(at) {
                    *expr = formatted(std::mem::take(expr), op);
                }
            }
            None => {
                let range = exprs[format].range;
                let segments = vec![Segment::plain(argument.into())];
                let variable = ExprKind::Path(PathRef {
                    segments,
                    ..PathRef::default()
                });
                exprs.push(formatted(
                    Expr {
                        range,
                        kind: variable,
                    },
                    op,
                ));
            }
        }
    }
}

/// Returns the argument and formatting trait of each placeholder, such as `{}`, `{0}` or
/// `{name:?}`.
fn placeholders(text: &str) -> Vec<(&str, UnaryOp)> {
    let mut found = Vec::new();
    let mut rest = text;

    while let Some(open) = rest.find('{') {
        rest = &rest[open + 1..];
        if let Some(after) = rest.strip_prefix('{') {
            rest = after;
            continue;
        }
        let Some((placeholder, after)) = rest.split_once('}') else {
            break;
        };
        let (argument, how) = placeholder.split_once(':').unwrap_or((placeholder, ""));
        found.push((
            argument.trim(),
            if how.trim_end().ends_with('?') {
                UnaryOp::Debug
            } else {
                UnaryOp::Display
            },
        ));
        rest = after;
    }

    found
}

/// Wraps an expression in a `Display` or `Debug` node, because formatting it may run a `fmt`
/// implementation of the workspace. Literals and already wrapped expressions are left unchanged.
fn formatted(expr: Expr, op: UnaryOp) -> Expr {
    let is_marked = matches!(
        expr.kind,
        ExprKind::Unary {
            op: UnaryOp::Display | UnaryOp::Debug,
            ..
        }
    );
    if is_marked
        || matches!(
            expr.kind,
            ExprKind::Literal(
                Literal::Str(_) | Literal::Scalar(_) | Literal::Integer(_) | Literal::Bool(_)
            )
        )
    {
        return expr;
    }
    Expr {
        range: expr.range,
        kind: ExprKind::Unary {
            op,
            base: Box::new(expr),
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_told_from_braces() {
        let found = placeholders("{{}} {} {0:>8} {name:#?} {{x}} {");
        assert_eq!(
            found,
            [
                ("", UnaryOp::Display),
                ("0", UnaryOp::Display),
                ("name", UnaryOp::Debug)
            ]
        );
    }
}
