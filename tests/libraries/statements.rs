//! Checks that each statement that matters to a finding has an example.

use std::collections::BTreeSet;

use crate::declarations::{self, Declaration, words};
use crate::tables::{self, Example};
use crate::{assert_excused, read, root};

/// The attributes that only guide inference and audits.
const NEUTRAL: &str = "by_key doc element ends passive same version yields";
/// Words in the signature of a function that waits, or takes a closure or future.
const ACTIVE: &str = "async Fn FnMut FnOnce AsyncFn AsyncFnMut AsyncFnOnce Future IntoFuture";
/// Parts of the name of a function that may block.
const WAITS: [&str; 5] = ["blocking", "join", "recv", "send", "wait"];
/// The types that pass on a guard without being one.
const CARRIERS: [&str; 3] = ["Iterator", "Option", "Result"];
/// The files with constant lists of library methods, and the lint that shows their effect.
const LISTS: [(&str, &str); 2] = [
    ("queries/waits", "guard-held-over-blocking-wait"),
    ("rules/reentrant_init", "reentrant-init"),
];

/// Returns the paths of the functions that need an example.
fn statements(models: &[Declaration]) -> BTreeSet<String> {
    let guards = models
        .iter()
        .filter(|it| it.attributes.iter().any(|it| it == "guard"));
    let guards = BTreeSet::from_iter(
        guards.map(|it| (words(&it.owner).next(), words(&it.owner).next_back())),
    );
    let statement = |it: &Declaration| {
        let (name, ty) = (it.function.as_ref()?, words(&it.owner).next_back()?);
        let is_guard = |word| guards.contains(&(words(&it.owner).next(), Some(word)));
        let carries = CARRIERS.contains(&ty) && it.attributes.iter().any(|it| it == "same");
        let matters = it
            .attributes
            .iter()
            .any(|it| words(NEUTRAL).all(|word| word != it))
            || words(&it.signature)
                .any(|word| is_guard(word) || words(ACTIVE).any(|it| it == word))
            || name.split('_').any(|part| WAITS.contains(&part))
            || it.signature.contains("(self") && (is_guard(ty) || carries);
        matters.then(|| format!("{}::{name}", it.owner))
    };
    models.iter().filter_map(statement).collect()
}

fn without_example(mut statements: BTreeSet<String>, examples: &[Example]) -> Vec<String> {
    for example in examples {
        let owners = example.owners.iter().map(String::as_str);
        for owner in owners.chain(example.lints.split(' ')) {
            for word in words(&example.call) {
                statements.remove(&format!("{owner}::{word}"));
            }
        }
    }
    Vec::from_iter(statements)
}

#[test]
fn each_statement_has_an_example() {
    let mut all = statements(&declarations::of_models());
    for (file, lint) in LISTS {
        let text = read(&root().join(format!("lints/src/{file}.rs")));
        let lists = text
            .split(": [&str;")
            .skip(1)
            .filter_map(|it| it.split_once("];"));
        let names = lists.flat_map(|(list, _)| list.split('"').skip(1).step_by(2));
        let n_before = all.len();
        all.extend(names.map(|name| format!("{lint}::{name}")));
        assert!(all.len() > n_before, "{file} has no list");
    }

    // The methods for one type of number, such as `read_u16*`, go by that type.
    let behaviours = read(&root().join("source-model/models/behaviours.txt"));
    let mut rows = behaviours.lines();
    let transfers = rows.find_map(|row| row.strip_prefix("TransfersInSteps: "));
    for name in transfers.unwrap().split(' ') {
        let number = name.strip_suffix('*').and_then(|it| it.rsplit('_').next());
        all.insert(format!(
            "cancel-unsafe-in-select::{}",
            number.unwrap_or(name)
        ));
    }

    let (n_statements, examples) = (all.len(), tables::all().into_values().flatten());
    let left = without_example(all, &Vec::from_iter(examples));
    assert_excused("exempt.txt", &left, n_statements);
}

#[test]
fn a_statement_without_an_example_is_caught() {
    let model = "impl A { #[spawn] pub fn go() {} #[same] pub fn get() {} }
        impl B { #[spawn] pub fn go() {} pub fn with(f: impl Fn()) {} }
        #[signatures] impl m::C { #[unlocks] fn free() {} async fn send() {} }";
    let all = statements(&declarations::parse("m", model));
    let left = without_example(all, &tables::expand("[m::A]\ncode: x.go();"));
    assert_eq!(left, ["m::B::go", "m::B::with", "m::C::free"]);
}
