//! Lists the public methods of each modelled type that its library model does not declare.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

use crate::declarations::{self, Declaration, parse, words};
use crate::{cargo, files, fixture, read, root, stdout};

/// Reads a library, and its parts such as `rayon-core`. The path of a file stands for its module.
fn library(packages: &[Value], name: &str) -> Vec<Declaration> {
    let parts = ["", "_channel", "_core", "_executor", "_util", "_utils"];
    let mut found = Vec::new();
    for package in packages {
        let own = package["name"].as_str().unwrap().replace('-', "_");
        if own
            .strip_prefix(name)
            .is_some_and(|part| parts.contains(&part))
        {
            let dir = Path::new(package["manifest_path"].as_str().unwrap()).with_file_name("src");
            for path in files(dir.clone(), "rs") {
                let module = format!("{own}/{}", path.strip_prefix(&dir).unwrap().display());
                found.extend(parse(&module, &read(&path)));
            }
        }
    }
    found
}

/// Returns the methods of a type. Of several with one name, those with the closest path count.
fn methods(library: &[Declaration], ty: &str) -> BTreeSet<String> {
    let name = &ty[ty.rfind("::").unwrap()..];
    let named = library.iter().filter(|it| it.owner.ends_with(name));
    let closeness = |it: &Declaration| {
        words(&it.owner)
            .filter(|word| words(ty).any(|it| it == *word))
            .collect::<BTreeSet<_>>()
            .len()
    };
    let best = named.clone().map(closeness).max();
    named
        .filter(|it| Some(closeness(it)) == best)
        .filter_map(|it| it.function.clone())
        .collect()
}

/// Returns the stable methods of a type of `std`, from its page in the documentation.
fn documented(docs: &Path, ty: &str) -> BTreeSet<String> {
    let (module, name) = ty.rsplit_once("::").unwrap();
    let pages = ["struct", "enum", "trait"]
        .map(|kind| format!("{}/{kind}.{name}.html", module.replace("::", "/")));
    let mut pages = pages
        .into_iter()
        .chain([format!("std/primitive.{}.html", name.to_lowercase())]);
    let mut page = pages
        .find_map(|it| std::fs::read_to_string(docs.join(it)).ok())
        .unwrap_or_default();
    for end in ["deref-", "trait-", "synthetic-", "foreign-", "implementors"] {
        page.truncate(page.find(&format!("<h2 id=\"{end}")).unwrap_or(page.len()));
    }
    let stable = page
        .split("id=\"method.")
        .skip(1)
        .filter(|it| !it.contains("stab unstable"));
    stable
        .filter_map(|it| words(it).next())
        .map(String::from)
        .collect()
}

fn line(models: &[Declaration], ty: &str, mut methods: BTreeSet<String>) -> Option<String> {
    let own = models.iter().filter(|it| it.owner == ty);
    for declared in own.flat_map(|it| &it.function) {
        methods.remove(declared);
    }
    (!methods.is_empty()).then(|| format!("{ty}: {}\n", Vec::from_iter(methods).join(" ")))
}

#[test]
fn the_undeclared_methods_are_listed() {
    let args = ["metadata", "--locked", "--filter-platform=host-tuple"];
    let metadata: Value = serde_json::from_str(&cargo(&fixture(""), &args)).unwrap();
    let sysroot = stdout(Command::new("rustc").arg("--print=sysroot"));
    let docs = Path::new(sysroot.trim()).join("share/doc/rust/html");
    let path = root().join("source-model/models/undeclared.txt");
    let listed = BTreeSet::from_iter(read(&path).split_inclusive('\n').map(String::from));

    // Without the component `rust-docs`, the lines of `std` stay as they are.
    let mut lines = listed.clone();
    lines.retain(|line| line.starts_with("std::") && !docs.exists());
    for model in
        declarations::of_models().chunk_by(|a, b| words(&a.owner).next() == words(&b.owner).next())
    {
        let name = words(&model[0].owner).next().unwrap();
        let library = library(metadata["packages"].as_array().unwrap(), name);
        for Declaration { owner, .. } in model.iter().filter(|it| it.function.is_none()) {
            let public = match name {
                "std" => documented(&docs, owner),
                _ => methods(&library, owner),
            };
            lines.extend(line(model, owner, public));
        }
    }

    if std::env::var("INTERLOCK_BLESS").as_deref() == Ok("1") {
        return std::fs::write(path, String::from_iter(lines)).unwrap();
    }
    let changed = String::from_iter(lines.symmetric_difference(&listed).cloned());
    assert!(
        changed.is_empty(),
        "declare the methods, or bless the list:\n{changed}"
    );
}

#[test]
fn a_new_method_is_noticed() {
    let source = "mod a { cfg_sync! { impl<T: Fn() -> u8> Lock<T> where T: Send {
            pub async fn lock() {} pub fn twice() {} fn private() {} pub(crate) fn inner() {}
        } } impl Clone for Lock { fn clone() {} } } mod b { impl Lock { pub fn other() {} } }";
    let model = parse("m::a", "impl Lock { pub fn lock() {} }");
    let public = methods(&parse("m", source), "m::a::Lock");
    assert_eq!(
        line(&model, "m::a::Lock", public).unwrap(),
        "m::a::Lock: twice\n"
    );
}
