//! A baseline: the findings that were there before, one entry for each place, and its form as a file.
//!
//! Places are compared before they are joined by cause, so that mending one of them makes no other one new.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use interlock_source::{Function, Span, Workspace};

use crate::run::{fingerprint, identity};
use crate::{Finding, Level, Step, normalised_id};

const HEADER: &str = "# cargo-interlock baseline ";
const FORMAT: &str = "1";

/// Known findings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Baseline {
    /// The version of the tool that found them.
    pub version: String,
    /// One for each place.
    pub entries: Vec<BaselineEntry>,
}

/// One place of a finding, without a line number.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct BaselineEntry {
    /// The fingerprint that a finding with this one place has.
    pub fingerprint: String,
    /// The id of the lint.
    pub lint: String,
    /// Its level.
    pub level: Level,
    /// The functions that hold and acquire, without their modules.
    pub functions: BTreeSet<String>,
    /// The locks, without their modules.
    pub locks: BTreeSet<String>,
    /// The digests of the bodies of those functions; a file has none.
    bodies: BTreeSet<String>,
}

/// The reason why a text is no baseline.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum BaselineError {
    /// A merge was left unfinished, at this line.
    #[error("line {0} is a mark of a merge conflict: remove the marks and keep the lines of both sides")]
    Conflict(usize),
    /// The header is missing.
    #[error("it lacks the line `{HEADER}{FORMAT}`, so it is no baseline")]
    NoHeader,
    /// Another version of the tool wrote it in another form.
    #[error("it has format {0}, and this version reads format {FORMAT}: install the version that wrote it")]
    Format(String),
    /// This line is no entry.
    #[error("line {0} is not `FINGERPRINT LINT LEVEL FUNCTIONS LOCKS`")]
    Entry(usize),
}

impl Baseline {
    /// An entry for each finding of [`crate::run_by_place`], in their order.
    #[must_use]
    pub fn of(workspace: &Workspace, findings: &[Finding]) -> Baseline {
        let by_path: BTreeMap<&str, &Function> =
            workspace.functions().iter().map(|own| (own.path.as_str(), own)).collect();
        let digest = |item: &str| {
            let function = by_path.get(item)?;
            let tokens = workspace.digest_text(Span { range: function.body_range?, ..function.span });
            Some(fingerprint(&mut BTreeMap::new(), &tokens))
        };
        let all: BTreeSet<&str> = findings.iter().flat_map(functions).collect();
        let bodies: BTreeMap<&str, String> = all.into_iter().filter_map(|item| Some((item, digest(item)?))).collect();
        let mut seen = BTreeMap::new();
        let entry = |finding: &Finding| BaselineEntry {
            fingerprint: fingerprint(&mut seen, &identity(workspace, finding)),
            lint: finding.lint.id.to_owned(),
            level: finding.level,
            functions: functions(finding).into_iter().map(without_modules).collect(),
            locks: finding.locks.iter().map(|lock| without_modules(lock)).collect(),
            bodies: functions(finding).into_iter().filter_map(|item| bodies.get(item).cloned()).collect(),
        };
        Baseline { version: env!("CARGO_PKG_VERSION").to_owned(), entries: findings.iter().map(entry).collect() }
    }

    /// Reads the form that `Display` writes. Order, blanks and lines that stand twice do not matter.
    ///
    /// # Errors
    /// At the first line that is wrong.
    pub fn parse(text: &str) -> Result<Baseline, BaselineError> {
        let lines = || (1..).zip(text.lines().map(str::trim)).filter(|(_, line)| !line.is_empty());
        let is_mark =
            |line: &str| ["<<<<<<<", "=======", ">>>>>>>", "|||||||"].iter().any(|mark| line.starts_with(mark));
        if let Some((number, _)) = lines().find(|(_, line)| is_mark(line)) {
            return Err(BaselineError::Conflict(number));
        }
        let header = lines().find_map(|(_, line)| Some(line.to_lowercase().strip_prefix(HEADER)?.to_owned()));
        let header = header.ok_or(BaselineError::NoHeader)?;
        let (format, version) = header.split_once(", written by ").unwrap_or((&header, "an unknown version"));
        if format != FORMAT {
            return Err(BaselineError::Format(format.to_owned()));
        }
        let entries = lines().filter(|(_, line)| !line.starts_with('#'));
        let entries = entries.map(|(number, line)| BaselineEntry::parse(line).ok_or(BaselineError::Entry(number)));
        let entries: BTreeSet<BaselineEntry> = entries.collect::<Result<_, _>>()?;
        Ok(Baseline { version: version.to_owned(), entries: entries.into_iter().collect() })
    }

    /// For each entry of a later run, the position of the entry that it was here.
    ///
    /// An entry is known by its fingerprint; else by its functions and locks, where a statement was edited or a file
    /// moved; else by the code of its functions, where these were renamed. It stands for one place only, but for a ring,
    /// which falls into several when a part of it is mended.
    #[must_use]
    pub fn positions_of(&self, later: &Baseline) -> Vec<Option<usize>> {
        let mut exact: BTreeMap<&str, usize> =
            self.entries.iter().map(|own| own.fingerprint.as_str()).zip(0..).collect();
        let mut found: Vec<_> = later.entries.iter().map(|entry| exact.remove(entry.fingerprint.as_str())).collect();
        let mut free: BTreeSet<usize> = exact.into_values().collect();
        for is_same in [BaselineEntry::has_names_of, BaselineEntry::has_code_of] {
            for (entry, position) in later.entries.iter().zip(&mut found).filter(|(_, position)| position.is_none()) {
                *position = free
                    .iter()
                    .copied()
                    .find(|at| self.entries[*at].lint == entry.lint && is_same(&self.entries[*at], entry));
                if let Some(at) = position.filter(|_| !entry.is_ring()) {
                    free.remove(&at);
                }
            }
        }
        found
    }
}

impl BaselineEntry {
    fn parse(line: &str) -> Option<BaselineEntry> {
        let [fingerprint, lint, level, functions, locks] = line.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        let names = |list: &str| list.split(',').filter(|name| !matches!(*name, "" | "-")).map(str::to_owned).collect();
        (fingerprint.len() == 32 && fingerprint.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some(BaselineEntry {
            fingerprint: fingerprint.to_lowercase(),
            lint: normalised_id(lint),
            level: Level::of_name(level)?,
            functions: names(functions),
            locks: names(locks),
            bodies: BTreeSet::new(),
        })
    }

    fn is_ring(&self) -> bool {
        self.lint == crate::rules::lock_order_inversion::LINT.id
    }

    fn has_names_of(&self, later: &BaselineEntry) -> bool {
        match self.is_ring() {
            true => later.locks.is_subset(&self.locks) && later.functions.is_subset(&self.functions),
            false => !self.functions.is_empty() && later.locks == self.locks && later.functions == self.functions,
        }
    }

    fn has_code_of(&self, later: &BaselineEntry) -> bool {
        !self.bodies.is_empty() && later.bodies == self.bodies
    }
}

impl fmt::Display for Baseline {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{HEADER}{FORMAT}, written by {}", self.version)?;
        let list = |names: &BTreeSet<String>| {
            names.iter().cloned().reduce(|all, name| all + "," + &name).unwrap_or("-".to_owned())
        };
        for BaselineEntry { fingerprint, lint, level, functions, locks, .. } in
            self.entries.iter().collect::<BTreeSet<_>>()
        {
            writeln!(f, "{fingerprint} {lint} {level} {} {}", list(functions), list(locks))?;
        }
        Ok(())
    }
}

/// The functions that a finding is about: not those on the way, nor the opponent, which other changes replace.
fn functions(finding: &Finding) -> Vec<&str> {
    let holders = finding.steps.iter().filter(|step| step.holds() || step.is_further_holder());
    let mut items: Vec<&str> = holders.map(Step::item).collect();
    if items.is_empty() {
        items.extend(finding.steps.first().map(Step::item).into_iter().chain([finding.primary.item.as_str()]));
    }
    items.retain(|item| !item.is_empty());
    items
}

/// A path from its first type on, or its last segment, as one word.
fn without_modules(path: &str) -> String {
    let segments: Vec<&str> = path.split("::").collect();
    let first =
        segments.iter().position(|segment| segment.starts_with(char::is_uppercase)).unwrap_or(segments.len() - 1);
    segments[first..].join("::").replace(|c: char| !c.is_alphanumeric() && !"_:[]()<>#".contains(c), "_")
}

#[cfg(test)]
mod tests {
    use rand::rngs::SmallRng;
    use rand::{Rng, SeedableRng};

    use super::*;

    #[test]
    fn a_damaged_text_is_refused_or_reads_back_as_it_is_written() {
        let whole = format!(
            "{HEADER}1, written by 0.1.0\n{} reentrant-lock deny A::f,g A::m\n{} a note - -\n",
            "0".repeat(32),
            "f".repeat(32)
        );
        assert_eq!(Baseline::parse(&whole).unwrap().to_string(), whole);
        let (mut random, mut n_read) = (SmallRng::seed_from_u64(1), 0);
        for _ in 0..2000 {
            let (mut text, at) = (whole.clone(), random.gen_range(0..whole.len() - 2));
            let piece = ["", " ", "\n", "\r\n", ",", "#", "é", "F", "-", "\n=======\n"][random.gen_range(0..10)];
            text.replace_range(at..at + random.gen_range(0..3), piece);
            if let Ok(read) = Baseline::parse(&text) {
                assert_eq!(Baseline::parse(&read.to_string()), Ok(read), "{text}");
                n_read += 1;
            }
        }
        assert!((200..1800).contains(&n_read), "{n_read}");
    }
}
