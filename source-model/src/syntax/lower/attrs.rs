//! Lowers attributes: `cfg` predicates, and the other attributes that the analysis reads.

use thin_vec::ThinVec;

use proc_macro2::{TokenStream, TokenTree};
use syn::parse::{Parse, ParseStream};
use syn::{Attribute, Meta};

use crate::base::cfg::CfgExpr;
use crate::syntax::ir::{Attr, Expr, ExprKind, Name};
use crate::syntax::lower::types::name_of;

/// Attributes that are irrelevant to the analysis.
const IGNORED: &[&str] = &[
    "doc", "cfg", "inline", "allow", "warn", "deny", "forbid", "expect",
];

/// The tools whose attributes, such as `#[rustfmt::skip]`, the compiler ignores.
const TOOLS: &[&str] = &["clippy", "diagnostic", "miri", "rust_analyzer", "rustfmt"];

/// Returns the conjunction of all `#[cfg(..)]` attributes.
pub(crate) fn predicate(attrs: &[Attribute]) -> Option<CfgExpr> {
    let mut parts: Vec<CfgExpr> = attrs
        .iter()
        .filter_map(|attr| predicate_of(&attr.meta))
        .collect();
    match parts.len() {
        0 => None,
        1 => parts.pop(),
        _ => Some(CfgExpr::All(parts)),
    }
}

fn predicate_of(meta: &Meta) -> Option<CfgExpr> {
    match meta {
        Meta::List(list) if list.path.is_ident("cfg") => {
            Some(list.parse_args::<Predicate>().ok()?.0)
        }
        Meta::List(list) if list.path.is_ident("cfg_attr") => {
            let (applies, metas) = list.parse_args_with(conditional_metas).ok()?;
            let inner = metas.iter().map(predicate_of).fold(None, both)?;
            Some(CfgExpr::Any(vec![CfgExpr::Not(Box::new(applies)), inner]))
        }
        _ => None,
    }
}

/// Puts an argument, element or field value under the predicate of its attributes.
pub(super) fn conditional(attrs: &[Attribute], expr: Expr) -> Expr {
    match predicate(attrs) {
        Some(predicate) => Expr {
            range: expr.range,
            kind: ExprKind::Cfg(Box::new(predicate), Box::new(expr)),
        },
        None => expr,
    }
}

/// Returns the conjunction of two optional predicates.
pub(crate) fn both(outer: Option<CfgExpr>, inner: Option<CfgExpr>) -> Option<CfgExpr> {
    match (outer, inner) {
        (Some(outer), Some(inner)) => Some(CfgExpr::All(vec![outer, inner])),
        (one, other) => one.or(other),
    }
}

/// Returns the value of `#[path = ".."]`.
pub(crate) fn path_attr(attrs: &[Attribute]) -> Option<String> {
    attrs.iter().find_map(|attr| path_of(&attr.meta))
}

pub(crate) fn path_of(meta: &Meta) -> Option<String> {
    match meta {
        Meta::NameValue(pair) if pair.path.is_ident("path") => string_of(&pair.value),
        _ => None,
    }
}

fn string_of(value: &syn::Expr) -> Option<String> {
    match value {
        syn::Expr::Lit(syn::ExprLit {
            lit: syn::Lit::Str(text),
            ..
        }) => Some(text.value()),
        _ => None,
    }
}

/// Returns the predicate and path of each `#[cfg_attr(.., path = "..")]`.
pub(crate) fn conditional_paths(attrs: &[Attribute]) -> Vec<(CfgExpr, String)> {
    let conditional = attrs.iter().filter(|attr| attr.path().is_ident("cfg_attr"));
    let parsed = conditional.filter_map(|attr| attr.parse_args_with(conditional_metas).ok());
    parsed
        .filter_map(|(predicate, metas)| Some((predicate, metas.iter().find_map(path_of)?)))
        .collect()
}

pub(crate) fn conditional_metas(input: ParseStream<'_>) -> syn::Result<(CfgExpr, Vec<Meta>)> {
    let predicate = parse_predicate(input)?;
    let _: syn::Token![,] = input.parse()?;
    Ok((
        predicate,
        input
            .parse_terminated(Meta::parse, syn::Token![,])?
            .into_iter()
            .collect(),
    ))
}

/// Returns the attributes that are not ignored, as names and arguments.
pub(crate) fn kept(attrs: &[Attribute]) -> Vec<Attr> {
    let mut all = Vec::new();
    attrs.iter().for_each(|attr| keep(&attr.meta, &mut all));
    all
}

fn keep(meta: &Meta, all: &mut Vec<Attr>) {
    let Meta::List(list) = meta else {
        return all.extend(kept_attr(meta));
    };
    if !list.path.is_ident("cfg_attr") {
        all.extend(kept_attr(meta));
    } else if let Ok((_, metas)) = list.parse_args_with(conditional_metas) {
        let mut inner = Vec::new();
        metas.iter().for_each(|meta| keep(meta, &mut inner));
        // These two only add code, so they are treated as unconditional.
        all.extend(
            inner
                .into_iter()
                .filter(|attr| attr.name == "derive" || attr.name == "instrument"),
        );
    }
}

/// Returns the names that an argument list follows.
fn called_names(tokens: TokenStream) -> Vec<Name> {
    let (mut names, mut previous) = (Vec::new(), None);
    for token in tokens {
        if let TokenTree::Group(group) = &token {
            if let Some(TokenTree::Ident(name)) = &previous {
                names.push(name_of(name));
            }
            names.extend(called_names(group.stream()));
        }
        previous = Some(token);
    }
    names
}

/// Returns the arguments of each attribute that may name a function for a derive to call.
pub(crate) fn helper_args<'a>(attrs: impl Iterator<Item = &'a Attribute>) -> ThinVec<Name> {
    let helpers = attrs.filter(|attr| {
        !IGNORED
            .iter()
            .chain(&["derive"])
            .any(|name| attr.path().is_ident(name))
    });
    let args = helpers.filter_map(|attr| match &attr.meta {
        Meta::List(list) => Some(list.tokens.to_string()),
        Meta::NameValue(pair) if let syn::Expr::Path(value) = &pair.value => {
            Some(format!("=::{}", value.path.segments.last()?.ident))
        }
        Meta::NameValue(pair) => Some(format!("={}", string_of(&pair.value)?)),
        Meta::Path(_) => None,
    });
    args.filter(|args| args.contains(['=', ',']))
        .map(|args| args.replace([' ', '"'], "").into())
        .collect()
}

/// Returns the lints that `allow` and `expect` name, without their tool.
pub(crate) fn allowed_lints(attrs: &[Attribute]) -> impl Iterator<Item = Name> {
    let allows = attrs
        .iter()
        .filter(|attr| attr.path().is_ident("allow") || attr.path().is_ident("expect"));
    let args = allows
        .filter_map(|attr| attr.meta.require_list().ok())
        .flat_map(|list| arguments(&list.tokens));
    args.filter_map(|path| path.rsplit("::").next().map(Name::new))
}

fn kept_attr(meta: &Meta) -> Option<Attr> {
    let name = meta.path().segments.last()?.ident.to_string();
    let first = meta.path().segments.first()?.ident.to_string();
    if IGNORED.contains(&name.as_str()) || TOOLS.contains(&first.as_str()) {
        return None;
    }
    let args = match meta {
        Meta::List(list) if name == "instrument" => called_names(list.tokens.clone()),
        Meta::List(list) => arguments(&list.tokens),
        _ => Vec::new(),
    };
    Some(Attr {
        name: name.into(),
        args,
    })
}

/// Splits the tokens at commas into strings. Whitespace is removed, except inside literals.
fn arguments(tokens: &TokenStream) -> Vec<Name> {
    let mut args = vec![String::new()];
    for token in tokens.clone() {
        match (&token, args.last_mut()) {
            (TokenTree::Punct(punct), _) if punct.as_char() == ',' => args.push(String::new()),
            (TokenTree::Literal(literal), Some(arg)) => arg.push_str(&literal.to_string()),
            (_, Some(arg)) => arg.extend(token.to_string().chars().filter(|c| !c.is_whitespace())),
            (_, None) => {}
        }
    }
    args.into_iter()
        .filter(|arg| !arg.is_empty())
        .map(Name::from)
        .collect()
}

/// A predicate in the syntax of `#[cfg(..)]`.
pub(crate) struct Predicate(pub(crate) CfgExpr);

impl Parse for Predicate {
    fn parse(input: ParseStream<'_>) -> syn::Result<Predicate> {
        let parsed = parse_predicate(input)?;
        let _: Option<syn::Token![,]> = input.parse()?;
        Ok(Predicate(parsed))
    }
}

fn parse_predicate(input: ParseStream<'_>) -> syn::Result<CfgExpr> {
    if input.peek(syn::LitBool) {
        let literal: syn::LitBool = input.parse()?;
        return Ok(if literal.value {
            CfgExpr::All(Vec::new())
        } else {
            CfgExpr::Any(Vec::new())
        });
    }

    let path = syn::Path::parse_mod_style(input)?;
    let name = path
        .segments
        .iter()
        .map(|segment| segment.ident.to_string())
        .collect::<Vec<_>>()
        .join("::");
    if input.peek(syn::token::Paren) {
        let content;
        syn::parenthesized!(content in input);
        let parts = content
            .parse_terminated(parse_predicate, syn::Token![,])?
            .into_iter()
            .collect::<Vec<_>>();
        return Ok(match name.as_str() {
            "any" => CfgExpr::Any(parts),
            "not" => CfgExpr::Not(Box::new(CfgExpr::All(parts))),
            _ => CfgExpr::All(parts),
        });
    }

    if input.peek(syn::Token![=]) {
        let _: syn::Token![=] = input.parse()?;
        let value: syn::LitStr = input.parse()?;
        return Ok(CfgExpr::KeyValue(name, value.value()));
    }
    Ok(CfgExpr::Flag(name))
}
