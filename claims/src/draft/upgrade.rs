//! Converts a draft whose rules only keep edits in place into one that watches these edits.
//!
//! The text is edited, so that the author's words, comments and assumptions stay.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use interlock_source::{Workspace, in_pool};
use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::candidates::outcome;
use super::watches::watches;
use crate::base::analysis::Analysis;
use crate::checks::outcome::Status;
use crate::events::difference::differences;
use crate::manifest::diff::code_digest;
use crate::manifest::{Manifest, Watch};
use crate::{Claim, Method, OldCode, Undo};

type Value<'t> = Spanned<DeValue<'t>>;

/// A converted draft.
#[derive(Debug)]
#[non_exhaustive]
pub struct Upgrade {
    /// The manifest without its rules about edits.
    pub text: String,
    /// The watches that take their place.
    pub watches: Vec<Watch>,
    /// The ids of the claims that had no other check.
    pub removed: Vec<String>,
}

/// The edits of a manifest's text.
struct Editor<'t> {
    text: &'t str,
    /// The start of each table's header, and the end of the text.
    headers: BTreeSet<usize>,
    edits: Vec<(Range<usize>, String)>,
}

impl Upgrade {
    /// Converts the manifest that was parsed from `text`. Returns `None` if it has no drafted rule.
    ///
    /// # Errors
    /// The old code of such a rule is not stored or is back, or a table to remove was rewritten by hand.
    pub fn of(
        manifest: &Manifest,
        text: &str,
        today: &Workspace,
    ) -> Result<Option<Upgrade>, String> {
        let has_rule = |claim: &Claim| claim.methods.iter().any(is_drafted_rule);
        if !manifest.claims.iter().any(has_rule) {
            return Ok(None);
        }
        let root = DeTable::parse(text).map_err(|error| error.to_string())?;
        let root = Spanned::new(0..0, DeValue::Table(root.into_inner()));
        let mut editor = Editor::of(text, &root);

        let (mut removed, mut needed, mut undos) = (Vec::new(), BTreeSet::new(), BTreeMap::new());
        for (claim, table) in manifest.claims.iter().zip(elements(&root, "claim")) {
            let stored = Vec::from_iter(claim.bugs.iter().filter_map(|bug| bug.by.undo()));
            undos.extend(stored.iter().map(|undo| (&undo.id, *undo)));
            if !has_rule(claim) {
                needed.extend(stored.iter().map(|undo| undo.id.as_str()));
            } else if stored.is_empty() {
                return Err(format!("the claim `{}` keeps no old code", claim.id));
            } else if let Some(function) = undone_function(today, claim, &stored) {
                return Err(format!(
                    "`{function}` has its code from before the fix again"
                ));
            } else if claim.methods.iter().all(is_drafted_rule) {
                editor.keep_as_comment(table);
                editor.remove_table(table)?;
                removed.push(claim.id.clone());
            } else {
                needed.extend(editor.keep_witnesses(today, claim, table)?);
            }
        }

        for table in elements(&root, "undo") {
            let id = member(table, "id").or(member(table, "function"));
            if !id
                .and_then(|id| id.get_ref().as_str())
                .is_some_and(|id| needed.contains(id))
            {
                editor.remove_table(table)?;
            }
        }
        if let Some(fix) = member(&root, "fix") {
            editor.remove_key(fix, "pieces");
        }
        Ok(Some(Upgrade {
            text: editor.finish(),
            watches: in_pool(|| watches_of(today, undos.into_values().collect()))?,
            removed,
        }))
    }
}

impl<'t> Editor<'t> {
    fn of(text: &'t str, root: &Value<'_>) -> Editor<'t> {
        let starts = tables_in(root).into_iter().map(|table| table.span().start);
        let headers = starts.filter(|start| text[*start..].starts_with('['));
        Editor {
            text,
            headers: headers.chain([text.len()]).collect(),
            edits: Vec::new(),
        }
    }

    /// Removes a claim's rules, and the controls that only they notice. Returns the ids of the old
    /// code that the other controls need.
    fn keep_witnesses<'c>(
        &mut self,
        today: &Workspace,
        claim: &'c Claim,
        table: &Value<'_>,
    ) -> Result<Vec<&'c str>, String> {
        let mut kept = Vec::new();
        for (idx, check) in elements(table, "check").enumerate() {
            match is_drafted_rule(&claim.methods[idx]) {
                true => self.remove_table(check)?,
                false => kept.push(idx),
            }
        }
        // The title was made of a rule, and so was the cause if no finding came first.
        self.set(table, "title", claim.methods[kept[0]].to_string().into());
        if kept[0] > 0 {
            self.remove_key(table, "root_cause");
        }

        let methods = Vec::from_iter(kept.iter().map(|idx| &claim.methods[*idx]));
        let mut needed = Vec::new();
        for (idx, control) in elements(table, "control").enumerate() {
            let (named, undo) = (&claim.controls[idx].checks, claim.bugs[idx].by.undo());
            let numbered = (1_u32..).zip(&kept).filter(|(_, old)| named.contains(old));
            let numbers = Vec::from_iter(numbered.map(|(number, _)| number));
            if let Some(first) = numbers.first() {
                self.set(control, "check", (*first).into());
                self.set(control, "checks", numbers.into());
            } else if !named.is_empty() || undo.is_some_and(|it| !may_notice(today, &methods, it)) {
                self.remove_table(control)?;
                continue;
            }
            needed.extend(undo.map(|undo| undo.id.as_str()));
        }
        Ok(needed)
    }

    /// Repeats a table's own keys and comments as comments, since its author may have written them.
    fn keep_as_comment(&mut self, table: &Value<'_>) {
        let header = table.span().start;
        let Some(end) = self.headers.range(header + 1..).next() else {
            return;
        };
        let start = self.with_comments(header);
        let lines = self.text[start..*end]
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with("[["));
        let comments = lines.map(|line| format!("# {}\n", line.trim_start_matches("# ")));
        self.edits
            .push((start..start, String::from_iter(comments) + "\n"));
    }

    /// Removes a table and those within it, each up to the comments of the next.
    fn remove_table(&mut self, table: &Value<'_>) -> Result<(), String> {
        if !self.headers.contains(&table.span().start) {
            return Err("its tables were rewritten by hand".to_owned());
        }
        for start in tables_in(table).into_iter().map(|it| it.span().start) {
            if let Some(end) = self.headers.range(start + 1..).next()
                && self.headers.contains(&start)
            {
                let range = self.with_comments(start)..self.with_comments(*end);
                self.edits.push((range, String::new()));
            }
        }
        Ok(())
    }

    /// Returns the start of the comment lines right above a line.
    fn with_comments(&self, line_start: usize) -> usize {
        let above = self.text[..line_start].split_inclusive('\n').rev();
        let comments = above.take_while(|line| line.starts_with("# "));
        line_start - comments.map(str::len).sum::<usize>()
    }

    fn remove_key(&mut self, table: &Value<'_>, key: &str) {
        if let Some(span) = member(table, key).map(Spanned::span) {
            let start = self.text[..span.start].rfind('\n').unwrap_or(0);
            self.edits.push((start..span.end, String::new()));
        }
    }

    /// Replaces the value of a key, if the table has it.
    fn set(&mut self, table: &Value<'_>, key: &str, value: toml::Value) {
        if let Some(old) = member(table, key) {
            self.edits.push((old.span(), value.to_string()));
        }
    }

    fn finish(mut self) -> String {
        self.edits.sort_by_key(|(range, _)| range.start);
        let (mut text, mut done) = (String::new(), 0);
        for (range, replacement) in &self.edits {
            text += self.text.get(done..range.start).unwrap_or_default();
            text += replacement;
            done = done.max(range.end);
        }
        text + &self.text[done..]
    }
}

/// Returns `true` for a rule about events with a list of doubts, which every drafted one has.
fn is_drafted_rule(method: &Method) -> bool {
    method.is_pin() && matches!(method, Method::Guarded { .. })
}

/// Returns a function whose stored old code is back, if a rule of the claim fails. A watch would take
/// that code for the fix.
fn undone_function<'u>(today: &Workspace, claim: &Claim, stored: &[&'u Undo]) -> Option<&'u str> {
    let undone = stored
        .iter()
        .flat_map(|undo| &undo.edits)
        .find_map(|edit| {
            let symbol = edit.function.as_deref()?;
            let mut texts = today
                .find_functions(symbol)
                .into_iter()
                .map(|it| today.text(it.span));
            let is_back = texts.any(|text| match &edit.code {
                OldCode::Diff(diff) => diff.is_applied_in(text),
                OldCode::Function(old) => code_digest(old) == code_digest(text),
                OldCode::Helper(_) => false,
            });
            is_back.then_some(symbol)
        })?;
    let analysis = Analysis::of(today, None);
    let mut rules = claim
        .methods
        .iter()
        .filter(|method| is_drafted_rule(method));
    rules
        .any(|rule| outcome(&analysis, rule).status == Status::Fail)
        .then_some(undone)
}

/// Returns `false` if the static checks among `methods` are known to pass with the old code.
fn may_notice(today: &Workspace, methods: &[&Method], undo: &Undo) -> bool {
    let Ok(old) = undo.applied_to(today) else {
        return !methods.iter().all(|method| method.is_executed());
    };
    let undone = Analysis::of(&old, Some(today));
    methods
        .iter()
        .any(|method| outcome(&undone, method).status == Status::Fail)
}

/// Returns a watch for each function that the stored code sets back.
fn watches_of(today: &Workspace, mut undos: Vec<&Undo>) -> Result<Vec<Watch>, String> {
    undos.sort_by_key(|undo| !undo.edits_functions());
    let mut all = Vec::<Watch>::new();
    for undo in undos {
        let mut found = match undo.applied_to(today) {
            Ok(old) => watches((&old, today), &differences(&old, today), &[]),
            Err(why) => {
                vec![of_stored_diff(undo).ok_or(format!("its old code does not fit: {why}"))?]
            }
        };
        // A function that the fix added was stored with an empty body.
        if matches!(&undo.edits[0].code, OldCode::Function(code) if code.ends_with("{\n}\n")) {
            for watch in &mut found {
                watch.old_digest = None;
                watch.n_old_functions = watch.neighbours(today).count().saturating_sub(1);
                watch.fails = crate::base::callee::bare_name(&watch.function) == "drop";
            }
        }
        found.retain(|watch| all.iter().all(|known| known.function != watch.function));
        all.extend(found);
    }
    Ok(all)
}

/// Returns the watch of a function that has changed too much to be set back.
fn of_stored_diff(undo: &Undo) -> Option<Watch> {
    let edit = undo.edits.first()?;
    let OldCode::Diff(diff) = &edit.code else {
        return None;
    };
    Some(Watch {
        removed_lines: Vec::new(),
        objects: Vec::new(),
        function: edit.function.clone()?,
        file: edit.file.clone()?,
        change: "is edited".to_owned(),
        code: String::new(),
        fails: true,
        old_digest: None,
        new_digest: None,
        old_shape: None,
        n_fields: 0,
        bugs: Vec::new(),
        diff: Some(diff.clone()),
        lookalikes: Vec::new(),
        n_old_calls: 0,
        n_old_functions: 0,
    })
}

fn member<'a, 't>(table: &'a Value<'t>, key: &str) -> Option<&'a Value<'t>> {
    table.get_ref().as_table()?.get(key)
}

fn elements<'a, 't>(table: &'a Value<'t>, key: &str) -> impl Iterator<Item = &'a Value<'t>> {
    let array = member(table, key).and_then(|value| value.get_ref().as_array());
    array.into_iter().flatten()
}

/// Returns the tables of a value at any depth, with the value itself if it is one.
fn tables_in<'a, 't>(value: &'a Value<'t>) -> Vec<&'a Value<'t>> {
    match value.get_ref() {
        DeValue::Table(table) => table.values().flat_map(tables_in).chain([value]).collect(),
        DeValue::Array(array) => array.iter().flat_map(tables_in).collect(),
        _ => Vec::new(),
    }
}
