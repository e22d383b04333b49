//! Compares the locks and guards of the library models with the libraries' own source, so that a
//! new release shows which methods a library model lacks.
//!
//! The libraries are those in this workspace's `Cargo.lock`. Methods that are left out on purpose
//! are listed in `source-model/models/undeclared.txt`, which `INTERLOCK_BLESS=1` rewrites. With
//! `INTERLOCK_LIBRARIES=path/to/Cargo.toml`, the dependencies of that package are compared instead.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cargo_metadata::MetadataCommand;
use proc_macro2::{Delimiter, TokenStream, TokenTree};

/// The name of a type and of one of its inherent public functions.
type Method = (String, String);

fn root() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR"))
}

fn tokens(text: &str) -> Vec<TokenTree> {
    text.parse::<TokenStream>().into_iter().flatten().collect()
}

/// Collects the public functions of all inherent impls, also of those inside macro calls.
fn methods(tokens: &[TokenTree], found: &mut BTreeSet<Method>) {
    let mut start = 0;
    for (at, token) in tokens.iter().enumerate() {
        let TokenTree::Group(group) = token else {
            continue;
        };
        if group.delimiter() != Delimiter::Brace {
            continue;
        }

        let inner: Vec<TokenTree> = group.stream().into_iter().collect();
        match implemented_type(&tokens[start..at]) {
            Some(ty) => found.extend(public_functions(&inner).map(|name| (ty.clone(), name))),
            None => methods(&inner, found),
        }
        start = at + 1;
    }
}

/// Returns the type in the header of an inherent impl.
fn implemented_type(header: &[TokenTree]) -> Option<String> {
    let words: Vec<String> = header.iter().map(ToString::to_string).collect();
    let after = words.iter().position(|word| word == "impl")? + 1;
    let mut depth = 0;
    let mut outer = Vec::new();
    for pair in words[after - 1..]
        .windows(2)
        .take_while(|pair| pair[1] != "where")
    {
        match pair[1].as_str() {
            "<" => depth += 1,
            ">" if pair[0] != "-" => depth -= 1,
            word if depth == 0 => outer.push(word),
            _ => {}
        }
    }
    let last = outer.last().filter(|_| !outer.contains(&"for"))?;
    Some((*last).to_owned())
}

fn public_functions(items: &[TokenTree]) -> impl Iterator<Item = String> {
    let words = items.iter().map(ToString::to_string);
    let words: Vec<String> = words
        .filter(|word| !["async", "const"].contains(&word.as_str()))
        .collect();
    let named = words.windows(3).filter(|three| three[..2] == ["pub", "fn"]);
    named
        .map(|three| three[2].clone())
        .collect::<Vec<_>>()
        .into_iter()
}

fn methods_below(directory: &Path, found: &mut BTreeSet<Method>) {
    for path in std::fs::read_dir(directory)
        .unwrap()
        .map(|entry| entry.unwrap().path())
    {
        if path.is_dir() {
            methods_below(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            methods(&tokens(&std::fs::read_to_string(path).unwrap()), found);
        }
    }
}

/// Returns the library's methods on locks and guards that the library model does not declare.
fn undeclared(model: &str, library: &BTreeSet<Method>) -> Vec<String> {
    let mut declared = BTreeSet::new();
    methods(&tokens(model), &mut declared);

    let marked = model
        .split("#[")
        .filter(|rest| rest.starts_with("lock(") || rest.starts_with("guard("));
    let types: BTreeSet<&str> = marked
        .filter_map(|rest| {
            let words = rest
                .split(|c: char| !c.is_alphanumeric())
                .filter(|word| !word.is_empty());
            words
                .skip_while(|word| !["struct", "enum"].contains(word))
                .nth(1)
        })
        .collect();

    let missing = library
        .difference(&declared)
        .filter(|(ty, _)| types.contains(ty.as_str()));
    missing
        .map(|(ty, function)| format!("{ty}::{function}"))
        .collect()
}

#[test]
fn the_undeclared_methods_of_locks_and_guards_are_known() {
    let manifest =
        std::env::var_os("INTERLOCK_LIBRARIES").map_or(root().join("Cargo.toml"), PathBuf::from);
    let mut command = MetadataCommand::new();
    command
        .manifest_path(manifest)
        .other_options(["--filter-platform=host-tuple".to_owned()]);
    let metadata = command.exec().unwrap();

    let mut lines = BTreeSet::new();
    let mut n_compared = 0;
    for package in metadata
        .packages
        .iter()
        .filter(|package| package.source.is_some())
    {
        let name = package.name.replace('-', "_");
        let Ok(model) =
            std::fs::read_to_string(root().join(format!("source-model/models/{name}.rs")))
        else {
            continue;
        };
        let mut library = BTreeSet::new();
        methods_below(
            package.manifest_path.with_file_name("src").as_std_path(),
            &mut library,
        );
        lines.extend(
            undeclared(&model, &library)
                .iter()
                .map(|method| format!("{name}::{method}\n")),
        );
        n_compared += 1;
    }
    assert!(n_compared > 0, "no dependency has a library model");

    let list = root().join("source-model/models/undeclared.txt");
    if std::env::var_os("INTERLOCK_BLESS").is_some_and(|value| value == "1") {
        std::fs::write(&list, lines.iter().cloned().collect::<String>()).unwrap();
    }
    let known = std::fs::read_to_string(list).unwrap();
    lines.retain(|line| !known.lines().any(|known| known == line.trim_end()));
    assert!(
        lines.is_empty(),
        "declare these, or bless the list:\n{}",
        lines.into_iter().collect::<String>()
    );
}

#[test]
fn a_new_method_of_a_lock_is_noticed() {
    let source = "cfg_sync! { impl<T: Fn() -> u8> Mutex<T> where T: Send {
            pub async fn lock(&self) {} pub fn lock_twice(&self) {} fn private() {} pub(crate) fn inner() {}
        } }
        impl<T> Clone for Mutex<T> { fn clone(&self) {} }
        impl Builder { pub fn build(self) {} }";
    let mut library = BTreeSet::new();
    methods(&tokens(source), &mut library);

    let model = "#[lock(mutex)] pub struct Mutex<T>; pub struct Builder;
        impl<T> Mutex<T> { #[acquire(exclusive)] pub async fn lock(&self) {} }";
    assert_eq!(undeclared(model, &library), ["Mutex::lock_twice"]);
}
