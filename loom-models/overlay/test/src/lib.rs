//! The replacement for `#[test]` in a crate that is built for the model checker. The checker runs
//! the test's body under every schedule that it explores.
//!
//! The replacement `std` exports this attribute through its prelude, as the real `std` does, so a
//! crate's tests are model-checked without being changed.

use proc_macro::{Delimiter, Group, Ident, Span, TokenStream, TokenTree};

/// Wraps a test function so that the checker runs it. A `should_panic` test is left unchanged,
/// because the checker also reports its findings by panicking.
#[proc_macro_attribute]
pub fn test(_: TokenStream, item: TokenStream) -> TokenStream {
    let (attributes, function) = split(item);
    let plain = stream("#[::core::prelude::v1::test]");
    let Some(name) = name(&function).filter(|_| !has_should_panic(&attributes)) else {
        return [plain, attributes, function].into_iter().collect();
    };
    let call = stream(&format!(
        "::std::interlock::overlaid(|| ::std::interlock::ended_well({name}()));"
    ));
    let body = [function, call].into_iter().collect();
    let head = [
        TokenTree::from(Ident::new("fn", Span::call_site())),
        name.into(),
    ];
    let head = head
        .into_iter()
        .chain([Group::new(Delimiter::Parenthesis, TokenStream::new()).into()]);
    let wrapped = head
        .chain([TokenTree::from(Group::new(Delimiter::Brace, body))])
        .collect();
    [plain, attributes, wrapped].into_iter().collect()
}

/// Returns `true` if one of the attributes is `should_panic`.
fn has_should_panic(attributes: &TokenStream) -> bool {
    let is_it = |token: TokenTree| match token {
        TokenTree::Group(brackets) => match brackets.stream().into_iter().next() {
            Some(TokenTree::Ident(word)) => word.to_string() == "should_panic",
            _ => false,
        },
        _ => false,
    };
    attributes.clone().into_iter().any(is_it)
}

/// Splits an item into its leading attributes and the rest.
fn split(item: TokenStream) -> (TokenStream, TokenStream) {
    let mut tokens = item.into_iter().peekable();
    let mut attributes = Vec::new();
    while tokens
        .peek()
        .is_some_and(|token| matches!(token, TokenTree::Punct(sign) if sign.as_char() == '#'))
    {
        // The `#` and the bracketed group after it.
        attributes.extend(tokens.next());
        attributes.extend(tokens.next());
    }
    (attributes.into_iter().collect(), tokens.collect())
}

/// Returns the name of a function item.
fn name(function: &TokenStream) -> Option<Ident> {
    let mut tokens = function.clone().into_iter();
    tokens.find(|token| matches!(token, TokenTree::Ident(word) if word.to_string() == "fn"))?;
    match tokens.next()? {
        TokenTree::Ident(name) => Some(name),
        _ => None,
    }
}

fn stream(text: &str) -> TokenStream {
    // Parsing cannot fail: this crate generates the text itself.
    text.parse().unwrap_or_default()
}
