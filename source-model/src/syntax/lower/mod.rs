//! Lowers Rust source to the IR. Each file is parsed and lowered at once, and no syntax tree is
//! kept. This is the only module that uses `syn`.

mod abridge;
pub(crate) mod attrs;
pub(crate) mod blocks;
mod cfg_if;
mod comments;
pub(crate) mod expand;
mod exprs;
mod formats;
mod generators;
mod guard_methods;
mod imports;
mod includes;
mod item_macros;
mod items;
mod lists;
pub(crate) mod literals;
mod macros;
pub(crate) mod nesting;
mod patterns;
mod ranges;
mod recovery;
mod retry;
mod rewrite;
mod select;
mod statics;
mod types;

use std::borrow::Cow;
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::base::cfg::CfgExpr;
use crate::base::names::Name;
use crate::base::span::{LineCol, TextRange};
use crate::syntax::encoding::{EncodedFile, in_file};
use crate::syntax::ir::{FileIr, Gap, Item};
use crate::syntax::lower::expand::Expander;
use crate::syntax::macros::FileMacros;

/// Lowering state of one file.
#[derive(Default)]
pub(crate) struct Lowerer {
    n_scopes: u32,
    /// The items declared inside the function bodies lowered so far, grouped by block. Each group
    /// is later added next to its function.
    scopes: Vec<Item>,
    n_macros_unread: u32,
    /// The lints that are allowed within the functions being lowered.
    allowed_lints: Vec<Name>,
    gaps: Vec<Gap>,
    expander: Expander,
    generators: generators::Generators,
}

/// Parses and lowers a file. This never fails: code that cannot be parsed is listed in
/// `FileIr::gaps`.
#[must_use]
pub(crate) fn parse_file(text: &str) -> FileIr {
    in_file(|| parse(text, FileMacros::of_text(text)))
}

/// Parses and lowers a file with the given macro definitions in scope, and returns the encoded IR.
#[must_use]
pub(crate) fn encode_file(text: &str, macros: FileMacros) -> EncodedFile {
    in_file(|| EncodedFile::of(&parse(text, macros)))
}

fn parse(text: &str, macros: FileMacros) -> FileIr {
    ranges::forget_origins();
    let lowered = catch_unwind(AssertUnwindSafe(|| lower_text(text, macros)));
    let mut ir = lowered.unwrap_or_else(|_| whole_gap(text, 1, "the parser panicked".to_owned()));
    ir.n_lines = n_lines(text);
    ir.directives = comments::directives(text, &ir.items);
    // Spans index a thread-local source map, which would otherwise grow with every file.
    proc_macro2::extra::invalidate_current_thread_spans();
    ir
}

/// Parses the text between the parentheses of `cfg(..)`.
pub(crate) fn parse_predicate(text: &str) -> Option<CfgExpr> {
    if nesting::too_deep(text).is_some() {
        return None;
    }
    let parsed = syn::parse_str::<attrs::Predicate>(text).ok();
    parsed.map(|predicate| predicate.0)
}

/// Returns the line and message of the syntax error, if the text is not a valid Rust file.
pub(crate) fn syntax_error(text: &str) -> Option<(usize, String)> {
    let error = syntax_tree(text).err();
    proc_macro2::extra::invalidate_current_thread_spans();
    error
}

/// Parses a file without recovery. The error is the line and message of the first syntax error.
pub(crate) fn syntax_tree(text: &str) -> Result<syn::File, (usize, String)> {
    let text = without_preamble(text);
    if let Some(reason) = nesting::too_deep(&text) {
        return Err((1, reason));
    }
    syn::parse_file(&text).map_err(|error| (error.span().start().line, error.to_string()))
}

fn lower_text(text: &str, macros: FileMacros) -> FileIr {
    let mut text = without_preamble(text);
    if !macros.may_match_docs() {
        text = abridge::abridged(&text).into();
    }
    let text = &*text;
    let (shallow, removed) = nesting::without_deep_code(text).unzip();
    match lower_shallow(shallow.as_deref().unwrap_or(text), macros) {
        Ok(mut ir) => {
            nesting::add_gaps(&mut ir.gaps, removed.unwrap_or_default());
            ir
        }
        Err(error) => {
            let line = u32::try_from(error.span().start().line).unwrap_or(1).max(1);
            whole_gap(
                text,
                line,
                "a bracket, string or comment does not match here, or a character is not \
                 valid in Rust; the whole file is left out"
                    .to_owned(),
            )
        }
    }
}

/// Lowers a text that is within the nesting limits. Fails if it cannot be split into tokens.
fn lower_shallow(text: &str, macros: FileMacros) -> syn::Result<FileIr> {
    if macros.is_empty()
        && let Ok(ir) = syn::parse::Parser::parse_str(item_by_item, text)
    {
        return Ok(ir);
    }

    let mut lowerer = Lowerer {
        expander: Expander::of(macros),
        ..Lowerer::default()
    };
    let (items, cfg) = match syn::parse_file(text) {
        Ok(file) => (
            lowerer.items_of_file(&file.items),
            attrs::predicate(&file.attrs),
        ),
        Err(error) => {
            let retried = retry::items(text, &mut lowerer).ok_or(error)?;
            (retried.items, retried.cfg)
        }
    };

    Ok(lowerer.finish(items, cfg))
}

/// Lowers a file with only one item's syntax tree in memory at a time. This mode cannot expand
/// workspace macros, because resolving a macro needs all of the file's imports.
fn item_by_item(input: syn::parse::ParseStream<'_>) -> syn::Result<FileIr> {
    let cfg = attrs::predicate(&input.call(syn::Attribute::parse_inner)?);
    let mut lowerer = Lowerer {
        expander: Expander::of(FileMacros::default()),
        ..Lowerer::default()
    };
    let mut items = Vec::new();
    while !input.is_empty() {
        lowerer.item(&input.parse()?, &mut items);
    }
    items.append(&mut lowerer.scopes);
    Ok(lowerer.finish(items, cfg))
}

/// Strips the byte order mark, and replaces a shebang with spaces so that source locations are
/// unchanged.
pub(crate) fn without_preamble(text: &str) -> Cow<'_, str> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text);
    let is_shebang = text
        .strip_prefix("#!")
        .is_some_and(|rest| !rest.trim_start().starts_with('['));
    if !is_shebang {
        return Cow::Borrowed(text);
    }
    let (first, rest) = text.split_at(text.find('\n').unwrap_or(text.len()));
    Cow::Owned(" ".repeat(first.chars().count()) + rest)
}

fn n_lines(text: &str) -> u32 {
    u32::try_from(text.lines().count()).unwrap_or(u32::MAX)
}

/// Returns the IR of a file that was skipped entirely. It has no items, and reports the text from
/// `line` on as not analysed.
fn whole_gap(text: &str, line: u32, reason: String) -> FileIr {
    let end = LineCol {
        line: n_lines(text).saturating_add(1),
        column: 1,
    };
    let range = TextRange {
        start: LineCol { line, column: 1 },
        end,
    };
    FileIr {
        gaps: vec![Gap { range, reason }],
        ..FileIr::default()
    }
}

impl Lowerer {
    fn finish(self, items: Vec<Item>, cfg: Option<CfgExpr>) -> FileIr {
        let Lowerer {
            gaps,
            n_macros_unread,
            expander,
            ..
        } = self;
        FileIr {
            items,
            cfg,
            gaps,
            n_macros_unread,
            origins: expander.origins,
            calls: expander.calls,
            ..FileIr::default()
        }
    }

    pub(crate) fn items_of_file(&mut self, all: &[syn::Item]) -> Vec<Item> {
        if self.expander.has_macros() {
            self.expander.set_imports(imports::all_leaves(all));
        }
        self.items(all)
    }

    /// Lowers items. The result also has one `BlockScope` entry for each function block that
    /// declares items.
    pub(crate) fn items(&mut self, items: &[syn::Item]) -> Vec<Item> {
        let outer = std::mem::take(&mut self.scopes);
        let mut lowered = Vec::with_capacity(items.len());
        for item in items {
            self.item(item, &mut lowered);
        }
        lowered.append(&mut self.scopes);
        self.scopes = outer;
        lowered
    }
}

#[cfg(test)]
mod tests {
    use super::parse_file;

    #[test]
    fn a_broken_item_costs_only_itself() {
        let ir = parse_file("fn a() {}\nfn b() -> {}\nfn c() {}\n");
        let names: Vec<_> = ir.items.iter().map(|item| item.name.as_str()).collect();
        assert_eq!(names, ["a", "c"]);
        assert_eq!(ir.gaps.len(), 1);
        assert_eq!(ir.gaps[0].range.start.line, 2);
    }

    #[test]
    fn an_unclosed_file_is_one_gap() {
        let ir = parse_file("fn a() {\n");
        assert!(ir.items.is_empty());
        assert_eq!(ir.gaps.len(), 1);
    }

    #[test]
    fn deep_nesting_is_a_gap_and_no_overflow() {
        let text = format!("fn a() {{ {}{} }}", "(".repeat(10_000), ")".repeat(10_000));
        assert_eq!(parse_file(&text).gaps.len(), 1);
    }

    #[test]
    fn a_shebang_and_a_byte_order_mark_are_skipped() {
        assert_eq!(parse_file("#!/usr/bin/env run\nfn a() {}\n").items.len(), 1);
        assert_eq!(parse_file("\u{feff}fn a() {}\n").items.len(), 1);
    }
}
