//! The parts of a manifest that [`Manifest`] has no field for: `strict`, `[fix]` and `[[undo]]`.

use std::collections::BTreeMap;

use super::table::Table;
use super::{Manifest, ManifestError};
use crate::{Diff, OldCode, Undo, UndoEdit};

/// The terms on which an audit is decided and presented.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Terms {
    /// `true` for `strict = false`: a new doubt, or a control that is no longer noticed, only lowers
    /// VERIFIED to GUARDED.
    pub is_lenient: bool,
    /// The fix that the audit is about.
    pub fix: Option<FixOutline>,
}

/// The code that a fix has changed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct FixOutline {
    /// The symbols of the functions whose synchronisation has changed.
    pub pieces: Vec<String>,
    /// The changed code that no check keeps in place.
    pub unguarded: Vec<Unguarded>,
    /// The warnings that the fix brings. A manifest does not keep them, since later commits mend them.
    pub new_warnings: Vec<String>,
}

/// Changed code that no check keeps in place.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Unguarded {
    /// The symbol of the function, or else the item or file.
    pub within: String,
    /// The changed line. It may be empty.
    pub code: String,
    /// The reason, as a lower-case fragment.
    pub why: String,
}

impl Unguarded {
    /// Creates an entry of `unguarded`.
    pub fn new(
        within: impl Into<String>,
        code: impl Into<String>,
        why: impl Into<String>,
    ) -> Unguarded {
        Unguarded {
            within: within.into(),
            code: code.into(),
            why: why.into(),
        }
    }
}

/// Parses a manifest like [`Manifest::parse`], and also returns its terms.
pub fn parse_with_terms(file: &str, text: &str) -> Result<(Manifest, Terms), ManifestError> {
    super::read::manifest(file, text)
}

pub(super) fn read_fix(root: &Table<'_>) -> Option<FixOutline> {
    let table = root.optional_table("fix", "`[fix]`")?;
    let unguarded = |entry: &Table<'_>| {
        let code = entry.optional("code").unwrap_or_default();
        let unguarded = Unguarded::new(
            entry.required("within").value,
            code,
            entry.required("why").value,
        );
        entry.reject_unknown_keys();
        unguarded
    };
    let outline = FixOutline {
        new_warnings: Vec::new(),
        pieces: table.texts("pieces"),
        unguarded: table
            .tables("unguarded", "an entry of `unguarded`")
            .iter()
            .map(unguarded)
            .collect(),
    };
    table.reject_unknown_keys();
    Some(outline)
}

/// Parses the `[[undo]]` tables, and joins those that have one id.
pub(super) fn read_undos(root: &Table<'_>) -> BTreeMap<String, Undo> {
    let mut undos = BTreeMap::new();
    for table in root.tables("undo", "`[[undo]]`") {
        let (function, file) = (table.optional("function"), table.optional("file"));
        let id = match &function {
            Some(symbol) if !table.has("id") => symbol.clone(),
            _ => table.required("id").value,
        };
        let commit = table.optional("from_commit");
        let undo = undos
            .entry(id)
            .or_insert_with_key(|id| Undo::new(id, commit.as_deref(), Vec::new()));
        let code = match ["diff", "code", "helper"].map(|key| table.optional(key)) {
            [Some(diff), None, None] if function.is_some() || file.is_some() => {
                Diff::parse(&diff).map(OldCode::Diff).map_err(|why| format!("the diff {why}"))
            }
            [None, Some(code), None] if function.is_some() => Ok(OldCode::Function(code.replace('\r', ""))),
            [None, None, Some(code)] if function.is_some() => Ok(OldCode::Helper(code.replace('\r', ""))),
            _ => Err("`[[undo]]` needs `function` and one of `diff`, `code` and `helper`, or `file` and `diff`".to_owned()),
        };
        match code {
            Ok(code) => undo.edits.push(UndoEdit {
                function,
                file,
                code,
            }),
            Err(why) => table.document.problem(table.line, why),
        }
        table.reject_unknown_keys();
    }
    undos
}

/// Parses a control that has the key `undo`.
pub(super) fn read_undo_control(table: &Table<'_>, undos: &BTreeMap<String, Undo>) -> Undo {
    let id = table.required("undo");
    let mut undo = undos.get(&id.value).cloned().unwrap_or_else(|| {
        table
            .document
            .problem(id.line, format!("no `[[undo]]` is called `{}`", id.value));
        Undo::new(&id.value, None, Vec::new())
    });
    undo.pieces = match table.has("pieces") || !undo.edits_functions() {
        true => table.texts("pieces"),
        false => vec![id.value],
    };
    undo
}
