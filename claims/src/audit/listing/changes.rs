//! Compares two versions of a workspace by line, and ranks the changes by their relevance on a claim.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use interlock_source::{Function, Name, SourceFile, Workspace};
use similar::{Algorithm, DiffOp, DiffTag, capture_diff_slices};

use super::{Line, file_id, innermost};
use crate::Place;
use crate::base::traversal::callees;

/// The functions in which a change may be the fix.
pub(super) enum Relevance<'a> {
    /// Only these functions.
    Only(BTreeSet<&'a str>),
    /// These functions and their callees. If none of them has changed, any other code.
    Around(&'a BTreeSet<String>),
}

/// The differences between the code with a bug and the audited code.
#[derive(Default)]
pub(super) struct Changes {
    /// The lines that only the code with the bug has, and those that only the audited code has.
    pub(super) sides: [Side; 2],
    /// The functions with relevant changes.
    items: BTreeSet<String>,
    /// The comparison of each file that differs.
    files: BTreeMap<String, Vec<DiffOp>>,
}

/// The lines of one version that the other lacks.
#[derive(Default)]
pub(super) struct Side {
    pub(super) all: BTreeSet<Line>,
    /// The lines that may be the fix, the most likely first.
    pub(super) relevant: Vec<Line>,
    /// The lines between which the other version has relevant lines.
    pub(super) seams: Vec<Line>,
}

/// The place of a changed line, the most relevant first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Tier {
    Named,
    Callee,
    OtherFunction,
    NoFunction,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct ChangedLine {
    tier: Tier,
    /// `false` for a line that has the offending call, which the fix may only have moved.
    lacks_call: bool,
    /// The number of lines to the counterexample's main step in the function, or else in the file.
    distance: usize,
    line: Line,
    side: usize,
    item: Option<Name>,
    /// The line of the other version after which this one is inserted, if it replaces none.
    seam: Option<u32>,
}

impl Changes {
    pub(super) fn between(
        versions: [&Workspace; 2],
        relevance: &Relevance<'_>,
        steps: &[&Place],
    ) -> Changes {
        let callees: BTreeSet<Name> = match relevance {
            Relevance::Only(_) => BTreeSet::new(),
            Relevance::Around(items) => versions
                .iter()
                .flat_map(|own| callees(own, items.iter().map(String::as_str)))
                .collect(),
        };
        let tier = |function: Option<&Function>| match (relevance, function) {
            (Relevance::Only(items), _) => function
                .filter(|own| items.contains(&*own.path))
                .map(|_| Tier::Named),
            (_, None) => Some(Tier::NoFunction),
            (Relevance::Around(items), Some(own)) if items.contains(&*own.path) => {
                Some(Tier::Named)
            }
            (_, Some(own)) if callees.contains(&own.path) => Some(Tier::Callee),
            (_, Some(own)) => (!own.is_test).then_some(Tier::OtherFunction),
        };

        let texts = versions.map(|own| {
            let files = own.files().iter();
            BTreeMap::from_iter(files.map(|file| (file.path.as_str(), file)))
        });
        let paths: BTreeSet<&str> = texts.iter().flat_map(|own| own.keys().copied()).collect();
        let (mut changes, mut found) = (Changes::default(), Vec::new());
        for path in paths {
            let files = texts.each_ref().map(|own| own.get(path).copied());
            let texts = files.map(|own| own.map_or("", SourceFile::text));
            if texts[0] != texts[1] {
                found.extend(changes.add_file(versions, (path, texts), steps, &tier));
            }
        }

        found.sort();
        let worst = found.first().map(|own| own.tier.max(Tier::Callee));
        for own in found.into_iter().filter(|own| Some(own.tier) <= worst) {
            let seam = own.seam.into_iter().flat_map(|number| [number + 1, number]);
            let seam = seam.map(|number| (own.line.0.clone(), number));
            changes.sides[1 - own.side].seams.extend(seam);
            changes.items.extend(own.item.map(|item| item.to_string()));
            changes.sides[own.side].relevant.push(own.line);
        }
        changes
    }

    /// Compares the versions of a file, apart from indentation. Returns the changed lines that have
    /// code and a tier.
    fn add_file(
        &mut self,
        versions: [&Workspace; 2],
        (path, texts): (&str, [&str; 2]),
        steps: &[&Place],
        tier: &dyn Fn(Option<&Function>) -> Option<Tier>,
    ) -> Vec<ChangedLine> {
        let lines = texts.map(|text| Vec::from_iter(text.lines().map(str::trim)));
        let ops = capture_diff_slices(Algorithm::Patience, &lines[0], &lines[1]);
        let steps = Vec::from_iter(steps.iter().filter(|step| step.file == path));

        let mut found = Vec::new();
        for (side, workspace) in versions.into_iter().enumerate() {
            let (file, functions) = (file_id(workspace, path), workspace.functions().iter());
            let functions = Vec::from_iter(functions.filter(|own| Some(own.span.file) == file));
            for op in ops.iter().filter(|op| op.tag() != DiffTag::Equal) {
                let ranges: [Range<usize>; 2] = [op.old_range(), op.new_range()];
                let (old, other) = (&ranges[0], &ranges[1 - side]);
                for (offset, idx) in ranges[side].clone().enumerate() {
                    let line = (path.to_owned(), number(idx + 1));
                    self.sides[side].all.insert(line.clone());
                    let function = innermost(functions.iter().copied(), line.1);
                    let at = old.start + offset.min(old.len().saturating_sub(1)) + 1;
                    let is_within =
                        |step: &&&&Place| function.is_some_and(|it| *it.path == step.item);
                    let step = steps.iter().find(is_within).or(steps.first());
                    let distance = step.map(|it| at.abs_diff(it.range.start.line as usize));
                    let call = step.and_then(|step| call_at(step));
                    let tier = tier(function).filter(|_| is_code(lines[side][idx]));
                    found.extend(tier.map(|tier| ChangedLine {
                        tier,
                        lacks_call: call.is_none_or(|call| !lines[side][idx].contains(call)),
                        distance: distance.unwrap_or(usize::MAX),
                        line,
                        side,
                        item: function.map(|own| own.path),
                        seam: other.is_empty().then(|| number(other.start)),
                    }));
                }
            }
        }
        self.files.insert(path.to_owned(), ops);
        found
    }

    /// Returns `true` if the function has a relevant change.
    pub(super) fn touches(&self, item: &str) -> bool {
        self.items.contains(item)
    }

    /// Returns the place in the audited code of a line of the code with the bug, if it is unchanged.
    pub(super) fn kept(&self, line: &Line) -> Option<Line> {
        let Some(ops) = self.files.get(&line.0) else {
            return Some(line.clone());
        };
        let idx = (line.1 as usize).checked_sub(1)?;
        let mut same = ops.iter().filter(|op| op.tag() == DiffTag::Equal);
        let op = same.find(|op| op.old_range().contains(&idx))?;
        let idx = op.new_range().start + idx - op.old_range().start;
        Some((line.0.clone(), number(idx + 1)))
    }
}

/// Returns the receiver and name of the call at a step, such as `self.seen.remove(`.
fn call_at(step: &Place) -> Option<&str> {
    let end = step.line_text.find('(')?;
    step.line_text[..=end]
        .rsplit(' ')
        .next()
        .filter(|call| call.contains('.'))
}

/// Returns `false` for an empty line, a comment and an import. A lone brace can end a guard's scope.
fn is_code(line: &str) -> bool {
    let is_attribute = line.starts_with("#[") && line.ends_with(']');
    !(line.is_empty() || line.starts_with("//") || line.starts_with("use ") || is_attribute)
}

fn number(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}
