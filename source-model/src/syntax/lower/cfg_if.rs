//! Parses `cfg_if!` and `cfg_select!` into branches, each with the predicate that enables it.

use proc_macro2::{Delimiter, Spacing, TokenStream, TokenTree};

use crate::base::cfg::CfgExpr;
use crate::base::span::TextRange;
use crate::syntax::lower::attrs::Predicate;
use crate::syntax::lower::ranges::range_of;

/// A branch that is enabled if its own predicate holds and no earlier one does.
pub(crate) struct Branch {
    pub(crate) predicate: CfgExpr,
    pub(crate) tokens: TokenStream,
    pub(crate) range: TextRange,
}

/// Parses the branches of `cfg_if!`: `if #[cfg(a)] { .. } else if #[cfg(b)] { .. } else { .. }`.
pub(crate) fn branches(tokens: TokenStream) -> Vec<Branch> {
    let mut branches = Branches::default();
    let mut own: Option<CfgExpr> = None;
    for token in tokens {
        let TokenTree::Group(group) = token else {
            continue;
        };
        match group.delimiter() {
            Delimiter::Bracket => own = bracketed(group.stream()),
            Delimiter::Brace => branches.add(own.take(), group.stream(), range_of(group.span())),
            _ => {}
        }
    }
    branches.all
}

/// Parses the branches of `cfg_select!`: `a => { .. } any(b, c) => one(), _ => { .. }`.
pub(crate) fn selected(tokens: TokenStream) -> Vec<Branch> {
    let mut branches = Branches::default();
    let mut tokens = tokens.into_iter().peekable();
    let is_comma =
        |token: &TokenTree| matches!(token, TokenTree::Punct(punct) if punct.as_char() == ',');

    while tokens.peek().is_some() {
        let predicate: TokenStream = tokens
            .by_ref()
            .take_while(|token| !begins_arrow(token))
            .collect();
        // Skip the `>` of `=>`.
        tokens.next();
        let (stream, range) = match tokens.next() {
            Some(TokenTree::Group(group)) if group.delimiter() == Delimiter::Brace => {
                tokens.next_if(is_comma);
                (group.stream(), range_of(group.span()))
            }
            Some(first) => {
                let range = range_of(first.span());
                let rest = tokens.by_ref().take_while(|token| !is_comma(token));
                (std::iter::once(first).chain(rest).collect(), range)
            }
            None => break,
        };
        branches.add(
            syn::parse2::<Predicate>(predicate)
                .ok()
                .map(|predicate| predicate.0),
            stream,
            range,
        );
    }

    branches.all
}

/// Returns `true` for the `=` of `=>`. The `=` in `feature = "a"` is not joined to the next token.
fn begins_arrow(token: &TokenTree) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == '=' && punct.spacing() == Spacing::Joint)
}

/// Collects the branches of a `cfg_if!` or `cfg_select!`. Each branch's predicate excludes all
/// earlier branches.
#[derive(Default)]
struct Branches {
    all: Vec<Branch>,
    earlier: Vec<CfgExpr>,
}

impl Branches {
    fn add(&mut self, own: Option<CfgExpr>, tokens: TokenStream, range: TextRange) {
        let mut parts: Vec<CfgExpr> = self
            .earlier
            .iter()
            .map(|one| CfgExpr::Not(Box::new(one.clone())))
            .collect();
        parts.extend(own.clone());
        self.earlier.extend(own);
        self.all.push(Branch {
            predicate: CfgExpr::All(parts),
            tokens,
            range,
        });
    }
}

/// Parses the `cfg(..)` between the brackets of an attribute.
fn bracketed(tokens: TokenStream) -> Option<CfgExpr> {
    let group = tokens.into_iter().find_map(|token| match token {
        TokenTree::Group(group) => Some(group.stream()),
        _ => None,
    })?;
    syn::parse2::<Predicate>(group)
        .ok()
        .map(|predicate| predicate.0)
}
