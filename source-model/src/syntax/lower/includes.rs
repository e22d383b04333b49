//! Lowers `include!` in item position to an item that names its file, like a module with `#[path]`.

use syn::punctuated::Punctuated;
use syn::{Expr, Lit, Token};

use crate::syntax::ir::{INCLUDE, Item, ItemKind};
use crate::syntax::lower::blocks::macro_name;
use crate::syntax::lower::items::Head;
use crate::syntax::lower::ranges::macro_range;

pub(super) fn include_item(call: &syn::Macro, written: &[syn::Attribute]) -> Item {
    let path = joined_arguments(call);
    Head::at(INCLUDE.into(), written, macro_range(call))
        .item(ItemKind::Module { items: None, path })
}

fn joined_arguments(call: &syn::Macro) -> Option<String> {
    let arguments = call.parse_body_with(Punctuated::<Expr, Token![,]>::parse_terminated);
    arguments.ok()?.iter().map(text_of).collect()
}

/// Evaluates a string literal, `concat!` or `env!`. `env!("X")` becomes the text `${X}`.
fn text_of(expr: &Expr) -> Option<String> {
    match expr {
        Expr::Lit(literal) => match &literal.lit {
            Lit::Str(text) => Some(text.value()),
            _ => None,
        },
        Expr::Group(group) => text_of(&group.expr),
        Expr::Macro(call) => match macro_name(&call.mac).as_str() {
            "concat" => joined_arguments(&call.mac),
            "env" => Some(format!("${{{}}}", joined_arguments(&call.mac)?)),
            _ => None,
        },
        _ => None,
    }
}
