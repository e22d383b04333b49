//! Lists the types and public functions of a library or a library model, also inside macro calls.

use proc_macro2::{Delimiter, TokenStream, TokenTree};

use crate::{files, read, root, stem};

pub(crate) struct Declaration {
    /// The path of the type or trait, or of a free function's module.
    pub(crate) owner: String,
    /// The name of the function, or `None` for the type or trait itself.
    pub(crate) function: Option<String>,
    pub(crate) attributes: Vec<String>,
    /// The tokens before the body, without attributes, separated by spaces.
    pub(crate) signature: String,
}

pub(crate) fn of_models() -> Vec<Declaration> {
    let paths = files(root().join("source-model/models"), "rs").into_iter();
    paths
        .flat_map(|path| parse(stem(&path), &read(&path)))
        .collect()
}

pub(crate) fn parse(module: &str, text: &str) -> Vec<Declaration> {
    items(module, "pub ", &tokens(text))
}

pub(crate) fn tokens(text: &str) -> Vec<TokenTree> {
    Vec::from_iter(text.parse::<TokenStream>().expect(text))
}

pub(crate) fn words(text: &str) -> impl DoubleEndedIterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
        .filter(|word| !word.is_empty())
}

/// Returns the declarations of a block, whose public functions start with `visibility`.
fn items(owner: &str, visibility: &str, tokens: &[TokenTree]) -> Vec<Declaration> {
    let ends = |token: &TokenTree| match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        _ => token.to_string() == ";",
    };
    let mut found = Vec::new();
    for mut item in tokens.split_inclusive(ends) {
        let mut attributes = Vec::new();
        while let [TokenTree::Punct(_), TokenTree::Group(group), rest @ ..] = item {
            attributes.extend(group.stream().into_iter().next().map(|it| it.to_string()));
            item = rest;
        }
        let (header, body) = match item {
            [header @ .., TokenTree::Group(body)] => (header, Vec::from_iter(body.stream())),
            _ => (item, Vec::new()),
        };
        let header = Vec::from_iter(header.iter().map(ToString::to_string));
        let after = |word| header.iter().skip_while(|it| *it != word).nth(1);
        let inner = |name| format!("{owner}::{name}");
        let signature = header.join(" ");
        let is_public = signature.starts_with(visibility) && !signature.starts_with("pub (");

        let (owner, function) = if let Some(name) = after("fn").filter(|it| !it.starts_with('(')) {
            (owner.to_owned(), Some(name.clone()))
        } else if let Some(name) = after("struct").or(after("enum")).or(after("trait")) {
            found.extend(items(&inner(name), "", &body));
            (inner(name), None)
        } else if attributes.iter().any(|it| it == "signatures") {
            // A signature without attributes states only a type.
            let path = header[1..].concat();
            let all = items(&path, "", &body).into_iter();
            found.extend(all.filter(|it| !it.attributes.is_empty()));
            continue;
        } else {
            let name = after("mod").or(implemented(&header));
            found.extend(items(&name.map_or(owner.to_owned(), inner), "pub ", &body));
            continue;
        };
        found.extend(is_public.then_some(Declaration {
            owner,
            function,
            attributes,
            signature,
        }));
    }
    found
}

/// Returns the trait in the header of an impl, or else the type.
fn implemented(header: &[String]) -> Option<&String> {
    let (mut depth, mut name) = (0, None);
    for pair in header.windows(2).skip_while(|pair| pair[0] != "impl") {
        match pair[1].as_str() {
            "<" => depth += 1,
            ">" if pair[0] != "-" => depth -= 1,
            "for" | "where" if depth == 0 => break,
            _ if depth == 0 => name = Some(&pair[1]),
            _ => {}
        }
    }
    name
}
