//! The numbers by which a file of accepted results knows a race.
//!
//! A race has one or two *call paths*, from the racing function to its outermost caller in the workspace. The callers count,
//! because one helper may race for several objects. A path has two fingerprints. That of its statements survives edits
//! of other lines. But which statements race varies with the schedule, so that of its functions' text stands for all of
//! them, until one is edited.

use std::collections::{BTreeMap, BTreeSet};

use crate::failure_text::{bare_statement, function_name, without_comments};
use crate::hash::{hash_of, mix};
use crate::search::base::places::Places;
use crate::search::explain::cause::Cause;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Step, Trace};

/// The kinds of race, of which none has a fingerprint of another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The race interrupts an update, as between a `load` and a `store`.
    Update,
    /// Two steps use an object in the wrong order.
    Order,
    Unnamed,
}

/// The fingerprints of a frame or of a call path.
#[derive(Clone, Copy)]
struct Fingerprints {
    functions: u32,
    statements: u32,
}

/// The fingerprints of a failure's race.
pub(super) struct RaceFingerprints {
    pub(super) kind: Kind,
    /// Those that `--accept` writes for it.
    pub(super) entries: BTreeSet<u32>,
    paths: Vec<Fingerprints>,
    /// Those of the calls that the execution interrupts, as a race of each kind would have them.
    interrupted: BTreeSet<(Kind, u32)>,
}

/// The maker of fingerprints, which reads each frame's source once.
#[derive(Default)]
pub(super) struct Fingerprinter {
    of_frames: BTreeMap<Frame, Fingerprints>,
}

impl Fingerprints {
    fn both(self) -> [u32; 2] {
        [self.functions, self.statements]
    }
}

impl RaceFingerprints {
    pub(super) fn is_among(&self, is_listed: impl Fn(&u32) -> bool) -> bool {
        let has_entry = |path: &Fingerprints| path.both().iter().any(&is_listed);
        self.kind != Kind::Unnamed && self.paths.iter().all(has_entry)
    }

    /// Returns `true` if the explanation may have missed a listed update. It has not if nobody has interrupted that.
    pub(super) fn may_be_update_among(&self, is_listed: impl Fn(&u32) -> bool) -> bool {
        self.kind != Kind::Update && self.interrupts(Kind::Update, is_listed)
    }

    /// Returns `true` if it may have missed a listed race of the other kind.
    pub(super) fn may_be_order_among(&self, is_listed: impl Fn(&u32) -> bool) -> bool {
        self.kind == Kind::Unnamed && self.interrupts(Kind::Order, is_listed)
    }

    fn interrupts(&self, kind: Kind, is_listed: impl Fn(&u32) -> bool) -> bool {
        (self.interrupted.iter()).any(|(own, fingerprint)| *own == kind && is_listed(fingerprint))
    }
}

impl Fingerprinter {
    /// Returns `None` if the failure has no trace.
    pub(super) fn of_cause(
        &mut self,
        places: &Places<'_>,
        cause: &Cause,
    ) -> Option<RaceFingerprints> {
        let trace = cause.trace()?;
        // The paths that name the race, and those that name it if its parties swap roles.
        let (mut kind, mut paths, mut mirrored) = (Kind::Unnamed, Vec::new(), Vec::new());
        if let Some([early, late]) = cause.racing_steps() {
            if let Some([first, second]) = cause.interrupted_update() {
                let path = path_within(late, second)?;
                mirrored.push([std::slice::from_ref(first), &path[1..]].concat());
                mirrored.extend(path_within(early, second).map(<[Frame]>::to_vec));
                (kind, paths) = (Kind::Update, vec![path]);
            } else if let [Some(early), Some(late)] = [early, late].map(path_in_workspace) {
                (kind, paths) = (Kind::Order, vec![early, late]);
            }
        }

        let mut entries = BTreeSet::new();
        for path in paths
            .iter()
            .copied()
            .chain(mirrored.iter().map(Vec::as_slice))
        {
            entries.extend(self.of_path(places, kind, path).both());
        }
        // Another seed may find the same race below any caller that the function has today.
        let racing = paths.iter().map(|path| &path[0]);
        let others =
            racing.flat_map(|it| trace.steps.iter().filter_map(|step| path_within(step, it)));
        for path in BTreeSet::from_iter(others) {
            entries.insert(self.of_path(places, kind, path).functions);
        }
        Some(RaceFingerprints {
            kind,
            entries,
            paths: Vec::from_iter(paths.iter().map(|path| self.of_path(places, kind, path))),
            interrupted: self.of_interrupted_calls(places, trace),
        })
    }

    fn of_interrupted_calls(
        &mut self,
        places: &Places<'_>,
        trace: &Trace,
    ) -> BTreeSet<(Kind, u32)> {
        let switches = (trace.steps.windows(2)).filter(|it| it[0].participant != it[1].participant);
        let mut all = BTreeSet::new();
        for stack in BTreeSet::from_iter(switches.map(|pair| &pair[0].stack)) {
            for (depth, kind) in
                (0..stack.len()).flat_map(|it| [(it, Kind::Update), (it, Kind::Order)])
            {
                all.extend(
                    self.of_path(places, kind, &stack[depth..])
                        .both()
                        .map(|it| (kind, it)),
                );
            }
        }
        all
    }

    fn of_path(&mut self, places: &Places<'_>, kind: Kind, path: &[Frame]) -> Fingerprints {
        let callers = path[1..].iter().filter(|it| it.code != Code::Dependency);
        let (mut functions, mut statements) = (kind as u64, kind as u64);
        for frame in path[..1].iter().chain(callers) {
            let own =
                (self.of_frames.entry(frame.clone())).or_insert_with(|| of_frame(places, frame));
            functions = mix(functions, own.functions.into());
            statements = mix(statements, own.statements.into());
        }
        Fingerprints {
            functions: functions as u32,
            statements: statements as u32,
        }
    }
}

/// Returns the part of a step's stack from a function outwards, if the step is within that.
fn path_within<'a>(step: &'a Step, function: &Frame) -> Option<&'a [Frame]> {
    let depth = (step.stack.iter()).position(|it| it.is_in_function_of(function))?;
    Some(&step.stack[depth..])
}

fn path_in_workspace(step: &Step) -> Option<&[Frame]> {
    let depth = (step.stack.iter()).position(|it| it.code != Code::Dependency)?;
    Some(&step.stack[depth..])
}

/// A dependency's function is known only by its name.
fn of_frame(places: &Places<'_>, frame: &Frame) -> Fingerprints {
    let source = places.source(&frame.file);
    let [functions, statements] = [bare_function, bare_statement].map(|text_at| {
        let text = (source.as_ref()).and_then(|source| text_at(source, frame.line as usize));
        hash_of(
            0,
            &format!("{} {}", frame.function, text.unwrap_or_default()),
        )
    });
    Fingerprints {
        functions,
        statements,
    }
}

/// Returns the code from the start of the function at a line to that of the next one, without comments and spaces.
fn bare_function(source: &str, line: usize) -> Option<String> {
    let (code, line) = without_comments(source, line);
    let begins_function = |text: &&str| function_name(text).is_some();
    let start = code[..line].iter().rposition(begins_function)?;
    let rest = code[line..]
        .iter()
        .take_while(|text| !begins_function(text));
    let lines = code[start..line].iter().chain(rest);
    Some(lines.flat_map(|text| text.split_whitespace()).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_has_none_of_the_code_of_its_neighbours() {
        let source = "fn one() { a() }\nfn two() {\n  // Why.\n  b( );\n}\nfn three() { c() }";
        assert_eq!(
            [1, 4, 6].map(|line| bare_function(source, line).unwrap()),
            ["fnone(){a()}", "fntwo(){b();}", "fnthree(){c()}"]
        );
    }
}
