//! A TOML table that tracks its line and the keys that were read, so that all other keys can be
//! reported as unknown.

use std::cell::{Cell, RefCell};
use std::ops::Range;
use std::rc::Rc;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::Problem;
use crate::base::nearest::nearest;

/// A manifest's line index and the problems found so far.
pub(super) struct Document {
    /// The byte offsets of the newlines.
    newlines: Rc<[usize]>,
    problems: RefCell<Vec<Problem>>,
    /// `true` if a key is unknown, or a value has the wrong type.
    is_malformed: Cell<bool>,
}

impl Document {
    pub(super) fn new(text: &str) -> Self {
        Document {
            newlines: text.match_indices('\n').map(|(at, _)| at).collect(),
            problems: RefCell::default(),
            is_malformed: Cell::default(),
        }
    }

    pub(super) fn line(&self, span: Range<usize>) -> usize {
        1 + self.newlines.partition_point(|at| *at < span.start)
    }

    pub(super) fn problem(&self, line: usize, message: impl Into<String>) {
        self.problems.borrow_mut().push(Problem {
            line,
            message: message.into(),
        });
    }

    /// Records an unknown key, or a value of the wrong type.
    pub(super) fn mistake(&self, line: usize, message: String) {
        self.is_malformed.set(true);
        self.problem(line, message);
    }

    pub(super) fn is_malformed(&self) -> bool {
        self.is_malformed.get()
    }

    pub(super) fn into_problems(self) -> Vec<Problem> {
        let mut problems = self.problems.into_inner();
        problems.sort();
        problems
    }
}

/// A value with its line in the manifest.
pub(super) struct Located<T> {
    pub(super) value: T,
    pub(super) line: usize,
}

/// A table of the manifest.
pub(super) struct Table<'a> {
    /// The table's name in error messages.
    what: &'static str,
    pub(super) line: usize,
    pub(super) document: &'a Document,
    entries: &'a DeTable<'a>,
    known: RefCell<Vec<&'static str>>,
}

impl<'a> Table<'a> {
    pub(super) fn new(
        what: &'static str,
        line: usize,
        document: &'a Document,
        entries: &'a DeTable<'a>,
    ) -> Self {
        Table {
            what,
            line,
            document,
            entries,
            known: RefCell::default(),
        }
    }

    /// Reads the table with `read`, and returns its problems instead of recording them.
    pub(super) fn tentatively<T>(&self, read: impl FnOnce(&Table<'_>) -> T) -> (T, Document) {
        let document = Document {
            newlines: self.document.newlines.clone(),
            problems: RefCell::default(),
            is_malformed: Cell::default(),
        };
        let value = read(&Table::new(self.what, self.line, &document, self.entries));
        (value, document)
    }

    /// Returns the value of `key`, and marks the key as known.
    fn get(&self, key: &'static str) -> Option<&'a Spanned<DeValue<'a>>> {
        self.known.borrow_mut().push(key);
        self.entries.get(key)
    }

    /// Returns `true` if the table has `key`, and marks the key as known.
    pub(super) fn has(&self, key: &'static str) -> bool {
        self.get(key).is_some()
    }

    pub(super) fn flag(&self, key: &'static str) -> Option<bool> {
        let value = self.get(key)?;
        let flag = value.get_ref().as_bool();
        if flag.is_none() {
            self.wrong_type(key, value, "`true` or `false`");
        }
        flag
    }

    fn wrong_type(&self, key: &str, value: &Spanned<DeValue<'_>>, expected: &str) {
        let found = value.get_ref().type_str();
        self.document.mistake(
            self.document.line(value.span()),
            format!("`{key}` of {} must be {expected}, not {found}", self.what),
        );
    }

    pub(super) fn missing(&self, key: &str) {
        self.document
            .problem(self.line, format!("{} has no `{key}`", self.what));
    }

    /// Reads an optional string, which may be empty.
    pub(super) fn any_text(&self, key: &'static str) -> Option<Located<String>> {
        let value = self.get(key)?;
        let Some(text) = value.get_ref().as_str() else {
            self.wrong_type(key, value, "a string");
            return None;
        };
        Some(Located {
            value: text.to_owned(),
            line: self.document.line(value.span()),
        })
    }

    /// Reads an optional string, and records a problem if it is blank.
    pub(super) fn text(&self, key: &'static str) -> Option<Located<String>> {
        let text = self.any_text(key)?;
        if text.value.trim().is_empty() {
            self.document
                .problem(text.line, format!("`{key}` of {} is empty", self.what));
        }
        Some(text)
    }

    /// Reads an optional string without its line.
    pub(super) fn optional(&self, key: &'static str) -> Option<String> {
        self.text(key).map(|text| text.value)
    }

    /// Reads a required day, written as a TOML date or as a string, and returns it as `YYYY-MM-DD`.
    pub(super) fn day(&self, key: &'static str) -> String {
        let Some(value) = self.get(key) else {
            self.missing(key);
            return String::new();
        };
        let parsed = value.get_ref().as_str().and_then(|text| text.parse().ok());
        let moment = value.get_ref().as_datetime().copied().or(parsed);
        let day = moment.and_then(|moment| moment.date);
        if day.is_none() {
            let message = format!("`{key}` of {} must be a day, such as 2027-03-31", self.what);
            self.document
                .mistake(self.document.line(value.span()), message);
        }
        day.map(|day| day.to_string()).unwrap_or_default()
    }

    /// Reads a required string. If it is missing, records a problem and returns an empty string.
    pub(super) fn required(&self, key: &'static str) -> Located<String> {
        if !self.has(key) {
            self.missing(key);
        }
        self.text(key).unwrap_or(Located {
            value: String::new(),
            line: self.line,
        })
    }

    pub(super) fn count(&self, key: &'static str) -> Option<usize> {
        let value = self.get(key)?;
        let count = count_of(value.get_ref());
        if count.is_none() {
            self.wrong_type(key, value, "a whole number from 1");
        }
        count
    }

    pub(super) fn array(&self, key: &'static str, expected: &str) -> Vec<&'a Spanned<DeValue<'a>>> {
        let Some(value) = self.get(key) else {
            return Vec::new();
        };
        match value.get_ref() {
            DeValue::Array(elements) => elements.iter().collect(),
            _ => {
                self.wrong_type(key, value, expected);
                Vec::new()
            }
        }
    }

    pub(super) fn texts(&self, key: &'static str) -> Vec<String> {
        let mut texts = Vec::new();
        for value in self.array(key, "an array of strings") {
            match value.get_ref().as_str() {
                Some(text) => texts.push(text.to_owned()),
                None => self.wrong_type(key, value, "an array of strings"),
            }
        }
        texts
    }

    pub(super) fn counts(&self, key: &'static str) -> Vec<usize> {
        let mut counts = Vec::new();
        for value in self.array(key, "an array of whole numbers from 1") {
            match count_of(value.get_ref()) {
                Some(count) => counts.push(count),
                None => self.wrong_type(key, value, "an array of whole numbers from 1"),
            }
        }
        counts
    }

    /// Reads an array of tables.
    pub(super) fn tables(&self, key: &'static str, what: &'static str) -> Vec<Table<'a>> {
        let expected = "an array of tables";
        let mut tables = Vec::new();
        for value in self.array(key, expected) {
            match self.nested(what, value) {
                Some(table) => tables.push(table),
                None => self.wrong_type(key, value, expected),
            }
        }
        tables
    }

    /// Reads an optional table.
    pub(super) fn optional_table(
        &self,
        key: &'static str,
        what: &'static str,
    ) -> Option<Table<'a>> {
        self.has(key).then(|| self.table(key, what)).flatten()
    }

    /// Reads a required table.
    pub(super) fn table(&self, key: &'static str, what: &'static str) -> Option<Table<'a>> {
        let Some(value) = self.get(key) else {
            self.missing(key);
            return None;
        };
        let table = self.nested(what, value);
        if table.is_none() {
            self.wrong_type(key, value, "a table");
        }
        table
    }

    pub(super) fn nested(
        &self,
        what: &'static str,
        value: &'a Spanned<DeValue<'a>>,
    ) -> Option<Table<'a>> {
        let DeValue::Table(entries) = value.get_ref() else {
            return None;
        };
        Some(Table::new(
            what,
            self.document.line(value.span()),
            self.document,
            entries,
        ))
    }

    /// Records a problem for each key that was never read.
    pub(super) fn reject_unknown_keys(&self) {
        let known = self.known.borrow();
        for key in self.entries.keys() {
            let name: &str = key.get_ref();
            if known.contains(&name) {
                continue;
            }
            let suggestion = nearest(name, known.iter().copied(), 1)
                .first()
                .map_or(String::new(), |near| format!("; did you mean `{near}`?"));
            let line = self.document.line(key.span());
            self.document.mistake(
                line,
                format!("unknown key `{name}` in {}{suggestion}", self.what),
            );
        }
    }
}

fn count_of(value: &DeValue<'_>) -> Option<usize> {
    let integer = value.as_integer()?;
    let count = usize::from_str_radix(integer.as_str(), integer.radix()).ok()?;
    (count > 0).then_some(count)
}
