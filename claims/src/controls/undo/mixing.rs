//! Mixes the old code with the parts of a fix that its tests need to compile.
//!
//! Items are matched by their names alone. The compiler decides whether a mixture is valid.

use std::collections::BTreeSet;
use std::path::Path;

use interlock_source::internal::{WrittenItem, with_items_of, written_items};

use crate::base::item_head::head;

/// The part of a fix that stays when its old code is put back.
#[derive(Clone, Copy)]
pub(crate) enum Kept<'a> {
    Nothing,
    /// The added items and imports that code with these words needs.
    Additions(&'a BTreeSet<String>),
    /// All types and signatures, and the functions whose old bodies do not fit them.
    Declarations,
}

/// A changed file. Both texts have the tests of the fix.
pub(super) struct FileVersions {
    pub(super) path: String,
    pub(super) new: String,
    pub(super) old: String,
}

/// The path without extension and the text of a file that the fix adds.
type NewModule<'a> = (&'a Path, &'a str);

/// Changes the old text of each file, so that it has the kept part of the fix.
pub(super) fn mix(files: &mut [FileVersions], new_modules: &[NewModule<'_>], kept: Kept<'_>) {
    let texts = match kept {
        Kept::Nothing => return,
        Kept::Additions(words) => {
            let pairs = Vec::from_iter(files.iter().map(|file| (&*file.old, &*file.new)));
            with_needed_items(
                &pairs,
                new_modules,
                words.iter().map(String::as_str).collect(),
            )
        }
        Kept::Declarations => {
            let (texts, words) = with_old_bodies(files);
            let pairs = Vec::from_iter(
                texts
                    .iter()
                    .zip(&*files)
                    .map(|(text, file)| (&**text, &*file.old)),
            );
            with_needed_items(&pairs, &[], words)
        }
    };
    for (file, text) in files.iter_mut().zip(texts) {
        file.old = text;
    }
}

/// Gives the first text of each pair the items of the second that `words` lead to.
fn with_needed_items<'t>(
    pairs: &[(&'t str, &'t str)],
    new_modules: &[NewModule<'t>],
    mut words: BTreeSet<&'t str>,
) -> Vec<String> {
    let mut open = Vec::new();
    for (file_idx, (text, other)) in pairs.iter().enumerate() {
        open.extend(
            missing_items(text, other)
                .into_iter()
                .map(|item| (file_idx, item)),
        );
    }
    let types = open
        .iter()
        .map(|(_, item)| head(item))
        .filter(|(keyword, _)| matches!(*keyword, "struct" | "enum" | "trait"));
    let types = BTreeSet::from_iter(types.map(|(_, name)| name));
    let items_of_module = |item: &WrittenItem<'t>| {
        let (keyword, name) = head(item);
        let files = new_modules
            .iter()
            .filter(|(path, _)| keyword == "mod" && path.iter().any(|part| part == name));
        Vec::from_iter(files.flat_map(|(_, text)| written_items(text)))
    };

    let mut starts = vec![Vec::new(); pairs.len()];
    loop {
        let is_needed = |item: &WrittenItem<'t>| {
            // The methods of a missing type come with it, and never for a namesake such as `new`.
            let owners = item.owners.iter().flat_map(|header| header.split(' '));
            let owners = Vec::from_iter(owners.filter(|word| types.contains(word)));
            if !owners.is_empty() {
                return owners.iter().all(|name| words.contains(name));
            }
            let is_named = |inner: &WrittenItem<'_>| {
                inner.owners.is_empty() && head(inner).0 != "use" && words.contains(head(inner).1)
            };
            // A new destructor is the fix itself, and `drop(x)` compiles without it.
            head(item) != ("fn", "drop")
                && (words.contains(head(item).1) || items_of_module(item).iter().any(is_named))
        };
        let needed = Vec::from_iter(open.extract_if(.., |(_, item)| is_needed(item)));
        if needed.is_empty() {
            break;
        }
        for (file_idx, item) in needed {
            starts[file_idx].push(item.bytes.start);
            words.extend(
                items_of_module(&item)
                    .into_iter()
                    .flat_map(|inner| inner.tokens),
            );
            words.extend(item.tokens);
        }
    }

    let left_out = BTreeSet::from_iter(
        open.iter()
            .filter(|(_, item)| item.owners.is_empty())
            .map(|(_, item)| head(item).1),
    );
    let mixed = |((text, other), starts): (&(&str, &str), Vec<usize>)| {
        let named = Vec::from_iter(
            written_items(other)
                .into_iter()
                .filter(|item| head(item).0 != "use")
                .flat_map(|item| item.tokens),
        );
        with_items_of(text, other, &starts, &|path| {
            // An import that its own file never names is a trait or a glob, which any code may need.
            let is_used = path.last().is_some_and(|name| {
                words.contains(name) || matches!(*name, "*" | "_") || !named.contains(name)
            });
            is_used && !path.iter().any(|name| left_out.contains(name))
        })
    };
    pairs.iter().zip(starts).map(mixed).collect()
}

/// Returns the named items of `other` that `text` lacks.
fn missing_items<'t>(text: &str, other: &'t str) -> Vec<WrittenItem<'t>> {
    let (present, others) = (written_items(text), written_items(other));
    let is_missing = |item: &&WrittenItem<'_>| {
        // A method is not missing if only the header of its `impl` has changed.
        let is_same = |own: &WrittenItem<'_>| {
            head(own) == head(item)
                && (own.owners == item.owners
                    || others.iter().all(|other| other.owners != own.owners))
        };
        !item.is_for_tests
            && !matches!(head(item).0, "use" | "impl" | "!" | "")
            && !present.iter().any(is_same)
    };
    others.iter().filter(is_missing).cloned().collect()
}

/// Returns the new texts with the old functions that still fit in, and the words of those functions.
fn with_old_bodies(files: &[FileVersions]) -> (Vec<String>, BTreeSet<&str>) {
    let edited = Vec::from_iter(files.iter().map(edited_items));
    let redeclared = edited
        .iter()
        .flatten()
        .filter(|(old, new)| head(new).0 == "struct" || signature(old) != signature(new));
    let redeclared = BTreeSet::from_iter(redeclared.map(|(_, new)| head(new)));
    let fits = |old: &WrittenItem<'_>| {
        let is_struct = |name: &str| redeclared.contains(&("struct", name));
        !old.tokens.windows(2).any(|pair| match *pair {
            ["Self", "{" | "("] => old
                .owners
                .iter()
                .flat_map(|header| header.split(' '))
                .any(is_struct),
            [name, "{"] => is_struct(name),
            [name, "("] => is_struct(name) || redeclared.contains(&("fn", name)),
            _ => false,
        })
    };

    let (mut texts, mut words) = (Vec::new(), BTreeSet::new());
    for (file, items) in files.iter().zip(&edited) {
        let mut text = file.new.clone();
        for (old, new) in items.iter().rev() {
            if head(new).0 == "fn" && signature(old) == signature(new) && fits(old) {
                // The fix may have made the function public for its test.
                let start = |text: &str, item: &WrittenItem<'_>| {
                    let offset = text[item.bytes.clone()].find(&format!("fn {}", head(item).1));
                    item.bytes.start + offset.unwrap_or(0)
                };
                let code = &file.old[start(&file.old, old)..old.bytes.end];
                text.replace_range(start(&file.new, new)..new.bytes.end, code);
                words.extend(&old.tokens);
            }
        }
        texts.push(text);
    }
    (texts, words)
}

/// Returns the old and new version of each edited item, in the order of the new text.
fn edited_items(file: &FileVersions) -> Vec<(WrittenItem<'_>, WrittenItem<'_>)> {
    let (mut old_items, mut edited) = (written_items(&file.old), Vec::new());
    for new in written_items(&file.new) {
        if let Some(idx) = old_items
            .iter()
            .position(|old| old.owners == new.owners && head(old) == head(&new))
        {
            let old = old_items.remove(idx);
            if old.tokens != new.tokens {
                edited.push((old, new));
            }
        }
    }
    edited
}

/// Returns the tokens of a function's signature, without its visibility. A parameter that is no
/// longer unused counts as the same.
fn signature<'t>(item: &WrittenItem<'t>) -> Vec<&'t str> {
    let words = item
        .tokens
        .iter()
        .skip_while(|word| !matches!(**word, "async" | "fn"));
    words
        .take_while(|word| **word != "{")
        .map(|word| word.trim_start_matches('_'))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(kept: Kept<'_>, [old, new, expected]: [&str; 3]) {
        let mut files = [FileVersions {
            path: String::new(),
            new: new.to_owned(),
            old: old.to_owned(),
        }];
        mix(&mut files, &[], kept);
        assert_eq!(
            Vec::from_iter(files[0].old.split_whitespace()).join(" "),
            expected
        );
    }

    #[test]
    fn only_the_additions_that_a_test_needs_stay() {
        let words = ["len", "new", "drop"].map(str::to_owned).into();
        check(
            Kept::Additions(&words),
            [
                "use a::B; impl Q { fn pop() {} }",
                "use a::{B, c::{self, D}, E as _}; struct G; impl G { fn new() -> D {} } \
             impl Q { fn pop() { G::new() } fn len() { count() } } fn count() { c::n() } \
             impl Drop for Q { fn drop() {} }",
                "use a::c; use a::E as _; use a::B; impl Q { fn pop() {} fn len() { count() } } fn count() { c::n() }",
            ],
        );
    }

    #[test]
    fn a_new_field_keeps_its_constructor() {
        check(
            Kept::Declarations,
            [
                "struct Q {} impl Q { fn new() -> Self { Self {} } fn pop() { lost() } } fn lost() {}",
                "struct Q { n: u8 } impl Q { fn new() -> Self { Self { n: 0 } } pub fn pop() {} }",
                "struct Q { n: u8 } impl Q { fn new() -> Self { Self { n: 0 } } pub fn pop() { lost() } } fn lost() {}",
            ],
        );
    }
}
