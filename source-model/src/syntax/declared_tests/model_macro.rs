//! Parses the arguments of `interlock_models::model!`, if their values are written as literals.

use std::str::FromStr;

use proc_macro2::TokenStream;
use syn::parse::{ParseStream, Parser};
use syn::{Attribute, Expr, ExprStruct, Ident, Lit, Member, Meta, Token};

use super::path_text;

/// The values that a `model!` declaration states. `None` stands for a field that is left out.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeclaredModel {
    /// The name of the model's module.
    pub name: String,
    /// The text of the doc comment.
    pub question: String,
    /// The property that must hold.
    pub property: String,
    /// The default search.
    pub search: Option<DeclaredSearch>,
    /// The search at full scale.
    pub full: Option<DeclaredSearch>,
    /// The bugs that the model must find.
    pub twins: Vec<DeclaredTwin>,
    /// The expected number of executions.
    pub pinned: Option<u64>,
}

/// The search that a model declares.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DeclaredSearch {
    /// `Search::Bounded`, with its preemptions.
    Bounded(u32),
    /// `Search::Delays`, with its delays.
    Delays(u32),
    /// `Search::Portfolio`, with its schedules.
    Portfolio(u64),
    /// `Search::Loom`, with its preemptions.
    Loom(Option<u32>),
}

/// A known bug that a model declares.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DeclaredTwin {
    /// The bug's name.
    pub bug: String,
    /// Text that the failure message must contain.
    pub symptom: String,
    /// The search limit within which the bug must be found.
    pub found_within: u32,
}

/// Parses the tokens between the macro's braces.
pub(super) fn parse(tokens: TokenStream) -> syn::Result<DeclaredModel> {
    declaration.parse2(tokens)
}

fn declaration(input: ParseStream<'_>) -> syn::Result<DeclaredModel> {
    let docs = input.call(Attribute::parse_outer)?;
    input.parse::<Token![mod]>()?;
    let name: Ident = input.parse()?;
    input.parse::<Token![=]>()?;
    let fields: ExprStruct = input.parse()?;
    input.parse::<Token![;]>()?;
    input.parse::<Token![fn]>()?;
    input.parse::<TokenStream>()?;

    let computed = |what: &str| syn::Error::new(name.span(), format!("{what} is not a literal"));
    let question: Option<String> = docs.iter().map(doc).collect();
    let mut model = DeclaredModel {
        name: name.to_string(),
        question: question.ok_or_else(|| computed("the question"))?,
        ..DeclaredModel::default()
    };
    for field in &fields.fields {
        let Member::Named(key) = &field.member else {
            return Err(computed("a field"));
        };
        set(&mut model, &key.to_string(), &field.expr)
            .ok_or_else(|| computed(&format!("`{key}`")))?;
    }
    Ok(model)
}

/// Stores one field. Returns `None` if its value is computed or the field is unknown.
fn set(model: &mut DeclaredModel, key: &str, value: &Expr) -> Option<()> {
    match key {
        "property" => model.property = text(value)?,
        "search" => model.search = Some(search(value)?),
        "full" => model.full = optional(value, search)?,
        "twins" => model.twins = twins(value)?,
        "pinned" => model.pinned = optional(value, number)?,
        // A model's description contains neither.
        "arm" | "limits" => {}
        _ => return None,
    }
    Some(())
}

fn doc(attr: &Attribute) -> Option<String> {
    match &attr.meta {
        Meta::NameValue(pair) if pair.path.is_ident("doc") => text(&pair.value),
        _ => None,
    }
}

fn search(value: &Expr) -> Option<DeclaredSearch> {
    let Expr::Struct(value) = value else {
        return None;
    };
    Some(match path_text(&value.path).as_str() {
        "Search::Bounded" => DeclaredSearch::Bounded(number(field(value, "preemptions")?)?),
        "Search::Delays" => DeclaredSearch::Delays(number(field(value, "delays")?)?),
        "Search::Portfolio" => DeclaredSearch::Portfolio(number(field(value, "schedules")?)?),
        "Search::Loom" => DeclaredSearch::Loom(optional(field(value, "preemptions")?, number)?),
        _ => return None,
    })
}

fn twins(value: &Expr) -> Option<Vec<DeclaredTwin>> {
    let twin = |value: &Expr| match value {
        Expr::Struct(value) => Some(DeclaredTwin {
            bug: text(field(value, "bug")?)?,
            symptom: text(field(value, "symptom")?)?,
            found_within: number(field(value, "found_within")?)?,
        }),
        _ => None,
    };
    match value {
        Expr::Reference(reference) => twins(&reference.expr),
        // An element with an attribute may be compiled out.
        Expr::Array(array) if !array.elems.iter().any(has_attributes) => {
            array.elems.iter().map(twin).collect()
        }
        _ => None,
    }
}

fn has_attributes(value: &Expr) -> bool {
    matches!(value, Expr::Struct(value) if !value.attrs.is_empty())
}

fn field<'a>(value: &'a ExprStruct, name: &str) -> Option<&'a Expr> {
    let mut fields = value.fields.iter();
    let found = fields.find(|field| matches!(&field.member, Member::Named(key) if key == name))?;
    found.attrs.is_empty().then_some(&found.expr)
}

/// Reads `None` or `Some(..)`. The outer `None` means that the value is computed.
fn optional<T>(value: &Expr, inner: fn(&Expr) -> Option<T>) -> Option<Option<T>> {
    let is = |value: &Expr, name| matches!(value, Expr::Path(path) if path.path.is_ident(name));
    match value {
        Expr::Call(call) if is(&call.func, "Some") => inner(call.args.first()?).map(Some),
        _ => is(value, "None").then_some(None),
    }
}

fn literal(value: &Expr) -> Option<&Lit> {
    match value {
        Expr::Lit(literal) => Some(&literal.lit),
        _ => None,
    }
}

fn text(value: &Expr) -> Option<String> {
    match literal(value)? {
        Lit::Str(text) => Some(text.value()),
        _ => None,
    }
}

fn number<T: FromStr>(value: &Expr) -> Option<T> {
    match literal(value)? {
        Lit::Int(number) => number.base10_digits().parse().ok(),
        _ => None,
    }
}
