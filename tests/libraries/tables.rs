//! Expands the tables of calls into examples.

use std::collections::{BTreeMap, BTreeSet};

use crate::{files, fixture, read, stem};

/// The examples of each table, by the table's name.
pub(crate) type Tables = BTreeMap<String, Vec<Example>>;

pub(crate) struct Example {
    /// The types or modules whose functions `call` exercises.
    pub(crate) owners: Vec<String>,
    pub(crate) call: String,
    /// The lints of which one must fire if the run fails, and none otherwise.
    pub(crate) lints: String,
    pub(crate) items: String,
    pub(crate) given: String,
    pub(crate) code: String,
}

pub(crate) fn all() -> Tables {
    let paths = files(fixture("tables"), "txt").into_iter();
    paths
        .map(|path| (stem(&path).to_owned(), expand(&read(&path))))
        .collect()
}

pub(crate) fn expand(table: &str) -> Vec<Example> {
    let text = read(&fixture("forms.txt")) + table;
    let (mut variables, mut forms) = (BTreeMap::new(), Vec::new());
    let (mut heading, mut examples) = ("", Vec::new());
    for line in lines(&text) {
        if let Some(definition) = line.strip_prefix('$') {
            let (name, value) = definition.split_once(" =").expect(line);
            variables.insert(name, value.trim());
        } else if let Some(form) = line.strip_prefix("form ") {
            forms.push((form.split_once(": ").expect(line), variables["lints"]));
        } else if line.starts_with('[') {
            heading = line.trim_matches(['[', ']']);
        } else {
            let (kinds, call) = line.split_once(": ").expect(line);
            for kind in kinds.split(' ') {
                let n_before = examples.len();
                for ((_, form), lints) in forms.iter().filter(|((name, _), _)| *name == kind) {
                    let text = [heading, call, lints, "$use", "$given", form].join("\n");
                    let choices = alternatives(&substitute(text, &variables));
                    examples.extend(choices.iter().filter_map(|choice| example(choice)));
                }
                assert!(examples.len() > n_before, "no form fits `{line}`");
            }
        }
    }
    examples
}

pub(crate) fn lines(text: &str) -> impl Iterator<Item = &str> {
    text.lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// Returns one text for each combination of the choices in `«a/b»`.
pub(crate) fn alternatives(text: &str) -> BTreeSet<String> {
    let Some((start, after)) = text.split_once('»') else {
        return [text.to_owned()].into();
    };
    let (before, choices) = start.rsplit_once('«').expect(text);
    let with = |choice| alternatives(&format!("{before}{choice}{after}"));
    choices.split('/').flat_map(with).collect()
}

fn substitute(text: String, variables: &BTreeMap<&str, &str>) -> String {
    // In reverse order, a name comes before its prefixes.
    let mut next = text.clone();
    for (name, value) in variables.iter().rev() {
        next = next.replace(&format!("${name}"), value);
    }
    if next == text {
        text
    } else {
        substitute(next, variables)
    }
}

/// Puts a call into a form. Returns `None` if the form fills a hole and the call has none.
fn example(text: &str) -> Option<Example> {
    let text = text.replace("$T", text.split_whitespace().next().unwrap());
    let parts = Vec::from_iter(text.lines());
    let [heading, call, lints, items, given, form] = parts.try_into().unwrap();
    let (form, hole) = form.split_once(" @= ").unwrap_or((form, ""));
    (hole.is_empty() || call.contains('@')).then(|| Example {
        owners: heading.split(' ').map(String::from).collect(),
        call: call.to_owned(),
        lints: lints.to_owned(),
        items: items.to_owned(),
        given: given.to_owned(),
        code: form.replace("$call", &call.replace('@', hole)),
    })
}
