//! The numbers by which a file of accepted results knows a race.
//!
//! A race has one or two *call paths*, from the racing statement to its outermost caller in the workspace. The callers count,
//! because one helper may race for several objects. A path's fingerprint survives edits of other statements.

use std::collections::{BTreeMap, BTreeSet};

use crate::failure_text::bare_statement;
use crate::hash::{hash_of, mix};
use crate::search::base::places::Places;
use crate::search::explain::cause::Cause;
use crate::search::trace::frames::{Code, Frame};
use crate::search::trace::resolved::{Step, Trace};

/// The kinds of race, which give a path different fingerprints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Kind {
    /// The race interrupts an update, as between a `load` and a `store`.
    Update,
    /// Two steps use an object in the wrong order.
    Order,
    Unnamed,
}

/// The fingerprints of a failure's race.
pub(super) struct RaceFingerprints {
    pub(super) kind: Kind,
    /// Those that `--accept` writes for its paths.
    pub(super) entries: BTreeSet<u32>,
    /// Those that must be listed to accept it.
    paths: Vec<u32>,
    /// Those of the calls that the execution interrupts, as a race of each kind would have them.
    interrupted: BTreeSet<(Kind, u32)>,
}

/// The maker of fingerprints, which reads each frame's statement once.
#[derive(Default)]
pub(super) struct Fingerprinter {
    of_frames: BTreeMap<Frame, u32>,
}

impl RaceFingerprints {
    pub(super) fn is_among(&self, is_listed: impl Fn(&u32) -> bool) -> bool {
        self.kind != Kind::Unnamed && self.paths.iter().all(is_listed)
    }

    /// Returns `true` if the explanation may have missed a listed race of a more telling kind. It has not if nobody has
    /// interrupted that race's call.
    pub(super) fn may_be_among(&self, kind: Kind, is_listed: impl Fn(&u32) -> bool) -> bool {
        let mut interrupted = self.interrupted.iter();
        kind < self.kind && interrupted.any(|(own, path)| *own == kind && is_listed(path))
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
        let mut race = RaceFingerprints {
            kind: Kind::Unnamed,
            entries: BTreeSet::new(),
            paths: Vec::new(),
            interrupted: self.of_interrupted_calls(places, trace),
        };
        let Some(steps @ [early, late]) = cause.racing_steps() else {
            return Some(race);
        };
        if let Some(ends @ [_, second]) = cause.interrupted_update() {
            race.kind = Kind::Update;
            race.paths = vec![self.of_path(places, race.kind, second, callers_of(second, late)?)];
            // If both parties are in that function, they may swap roles.
            for callers in steps
                .into_iter()
                .filter_map(|step| callers_of(second, step))
            {
                (race.entries)
                    .extend(ends.map(|end| self.of_path(places, race.kind, end, callers)));
            }
            // Otherwise the statement that interrupts the update may be the new one.
            if callers_of(second, early).is_none()
                && let Some((frame, callers)) = path_in_workspace(early)
            {
                let path = self.of_path(places, Kind::Order, frame, callers);
                race.paths.push(path);
                race.entries.insert(path);
            }
        } else if let [Some(early), Some(late)] = steps.map(path_in_workspace) {
            race.kind = Kind::Order;
            race.paths = Vec::from(
                [early, late]
                    .map(|(frame, callers)| self.of_path(places, race.kind, frame, callers)),
            );
            race.entries.extend(&race.paths);
        }
        Some(race)
    }

    fn of_interrupted_calls(
        &mut self,
        places: &Places<'_>,
        trace: &Trace,
    ) -> BTreeSet<(Kind, u32)> {
        let switches = (trace.steps.windows(2)).filter(|it| it[0].participant != it[1].participant);
        let mut all = BTreeSet::new();
        for stack in BTreeSet::from_iter(switches.map(|pair| &pair[0].stack)) {
            for (depth, frame) in stack.iter().enumerate() {
                for kind in [Kind::Update, Kind::Order] {
                    all.insert((kind, self.of_path(places, kind, frame, &stack[depth + 1..])));
                }
            }
        }
        all
    }

    fn of_path(
        &mut self,
        places: &Places<'_>,
        kind: Kind,
        frame: &Frame,
        callers: &[Frame],
    ) -> u32 {
        let callers = callers.iter().filter(|it| it.code != Code::Dependency);
        let path = [frame]
            .into_iter()
            .chain(callers)
            .fold(kind as u64, |path, frame| {
                let own = self.of_frames.entry(frame.clone());
                mix(
                    path,
                    (*own.or_insert_with(|| of_statement(places, frame))).into(),
                )
            });
        path as u32
    }
}

/// Returns the callers of a function, if a step is within that.
fn callers_of<'a>(function: &Frame, step: &'a Step) -> Option<&'a [Frame]> {
    let depth = (step.stack.iter()).position(|it| it.is_in_function_of(function))?;
    Some(&step.stack[depth + 1..])
}

/// Returns a step's innermost frame in the workspace, and the callers of that.
fn path_in_workspace(step: &Step) -> Option<(&Frame, &[Frame])> {
    let depth = (step.stack.iter()).position(|it| it.code != Code::Dependency)?;
    step.stack[depth..].split_first()
}

/// A dependency's statement is known only by the name of its function.
fn of_statement(places: &Places<'_>, frame: &Frame) -> u32 {
    let source = places.source(&frame.file);
    let text = source.and_then(|source| bare_statement(&source, frame.line as usize));
    hash_of(
        0,
        &format!("{} {}", frame.function, text.unwrap_or_default()),
    )
}
