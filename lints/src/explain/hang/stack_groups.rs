//! Folds stacks that show the same, and checks their lines against the source.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{
    Acquisition, BodyKind, Dispatch, FileId, LockFamily, NodeKind, Point, PointKind, Wait,
};

use super::blocking::{Blocking, HangState};
use super::columns::{has_macro, in_chars, is_without_code, may_call_at};
use super::dump::{DumpError, Frame, Stack};
use super::placing::{Code, Line, OwnFrame, Placed, Position, is_call_of};

/// The most different stacks that a dump may have.
const MAX_KINDS: usize = 2_000;

/// Threads or tasks that wait in the same way at the same place.
pub(super) struct StackGroup<'d, 'w> {
    pub(super) stacks: Vec<&'d Stack>,
    pub(super) blocking: Blocking,
    /// The frames in the workspace, innermost first.
    pub(super) frames: Vec<Called<'d, 'w>>,
}

/// A frame in the workspace, and the function that it calls.
pub(super) struct Called<'d, 'w> {
    pub(super) own: OwnFrame<'w>,
    /// The name of the next inner frame.
    pub(super) callee: &'d str,
    /// `true` if the next inner frame is in the workspace.
    pub(super) calls_own: bool,
}

/// The signs that a dump is of another build.
#[derive(Default)]
pub(super) struct Mismatches {
    /// The lines that do not fit the source, each with the function that the dump has there.
    pub(super) moved: BTreeSet<(FileId, u32, String)>,
    /// The functions that the source lacks.
    pub(super) unknown: BTreeSet<String>,
}

/// Returns the different stacks in the order of the dump.
pub(super) fn group_stacks<'d, 'w>(
    code: &Code<'w>,
    stacks: &'d [Stack],
) -> Result<(Vec<StackGroup<'d, 'w>>, Mismatches), DumpError> {
    let mut places: BTreeMap<&Frame, Placed<'w>> = BTreeMap::new();
    let mut mismatches = Mismatches::default();
    let mut groups: Vec<StackGroup<'d, 'w>> = Vec::new();
    let mut known = BTreeMap::new();
    for stack in stacks {
        let (mut frames, mut written) = (Vec::new(), Vec::new());
        let (mut n_library, mut last_own) = (stack.frames.len(), None);
        let placed = place_frames(code, stack, &mut places);
        for (frame_idx, (frame, placed)) in stack.frames.iter().zip(&placed).enumerate() {
            match placed {
                Placed::Library => {}
                // tokio prints a method of a task's future as the name of its type.
                Placed::Unknown(_) if stack.is_task() && is_type(frame.symbol.name()) => {}
                Placed::Unknown(line) => {
                    mismatches.unknown.insert(frame.shown());
                    line.iter()
                        .for_each(|line| mismatches.add(*line, frame.shown()));
                }
                Placed::Own(own) => {
                    let inner = frame_idx.checked_sub(1);
                    frames.push(Called {
                        own: own.clone(),
                        callee: inner.map_or("", |inner| stack.frames[inner].symbol.name()),
                        calls_own: inner.is_some() && inner == last_own,
                    });
                    written.push(frame);
                    n_library = n_library.min(frame_idx);
                    last_own = Some(frame_idx);
                }
            }
        }

        let mut blocking = Blocking::of(&stack.frames[..n_library]);
        blocking.is_timed |= stack.is_branch;
        match blocking.state {
            HangState::Idle if !frames.is_empty() => blocking.state = HangState::Future,
            HangState::Running if stack.is_task() && n_library == 0 && frames.is_empty() => {
                blocking.state = HangState::Unknown;
            }
            HangState::Running if stack.is_task() => blocking.state = HangState::Future,
            _ => {}
        }
        let key = (stack.is_task(), blocking.clone(), written);
        let group_idx = *known.entry(key).or_insert(groups.len());
        match groups.get_mut(group_idx) {
            Some(group) => group.stacks.push(stack),
            None if group_idx == MAX_KINDS => return Err(DumpError::TooManyKinds(MAX_KINDS)),
            None => groups.push(StackGroup {
                stacks: vec![stack],
                blocking,
                frames,
            }),
        }
    }

    for group in &groups {
        group.check_lines(code, &mut mismatches);
    }
    for frame in groups.iter_mut().flat_map(|group| &mut group.frames) {
        if let Some(line) = frame.own.line().filter(|line| mismatches.has(line.file)) {
            frame.own.position = Position::Moved(line);
        }
    }
    Ok((groups, mismatches))
}

/// Places the frames of a stack, innermost first. `places` has the results for single frames.
fn place_frames<'d, 'w>(
    code: &Code<'w>,
    stack: &'d Stack,
    places: &mut BTreeMap<&'d Frame, Placed<'w>>,
) -> Vec<Placed<'w>> {
    let mut all: Vec<Placed<'w>> = Vec::new();
    for (frame_idx, frame) in stack.frames.iter().enumerate().rev() {
        let alone = places.entry(frame).or_insert_with(|| code.place(frame));
        let in_context = match (&*alone, all.last()) {
            _ if is_lineless_rust(stack, frame_idx) => code.place_by_name(&frame.symbol),
            (Placed::Library, Some(Placed::Own(caller))) => code.place_by_caller(frame, caller),
            _ => None,
        };
        all.push(in_context.unwrap_or_else(|| alone.clone()));
    }
    all.reverse();
    all
}

/// Returns `true` if a frame has only a name, although the frames around it have lines of Rust.
fn is_lineless_rust(stack: &Stack, frame_idx: usize) -> bool {
    let is_rust = |frame_idx: usize| {
        let location = stack
            .frames
            .get(frame_idx)
            .and_then(|frame| frame.location.as_ref());
        location.is_some_and(|location| location.file.ends_with(".rs"))
    };
    let frame = &stack.frames[frame_idx];
    frame.location.is_none()
        && frame.symbol.krate().is_none()
        && frame_idx.checked_sub(1).is_some_and(is_rust)
        && is_rust(frame_idx + 1)
}

fn is_type(name: &str) -> bool {
    name.starts_with(char::is_uppercase)
}

impl Mismatches {
    fn add(&mut self, line: Line, function: String) {
        self.moved.insert((line.file, line.number, function));
    }

    fn has(&self, file: FileId) -> bool {
        self.moved.iter().any(|(moved, ..)| *moved == file)
    }
}

impl StackGroup<'_, '_> {
    pub(super) fn is_task(&self) -> bool {
        self.stacks[0].is_task()
    }

    /// Records each frame whose line does not do what the next inner frame shows.
    fn check_lines(&self, code: &Code<'_>, mismatches: &mut Mismatches) {
        for (frame_idx, frame) in self.frames.iter().enumerate() {
            let (line, is_moved) = match frame.own.position {
                Position::Moved(line) => (line, true),
                Position::At(line) if self.is_beside_code(code, frame_idx, line) => (line, true),
                Position::At(line) if has_macro(code.text(line)) => continue,
                Position::At(line) if self.lacks_await(code, frame_idx, line) => (line, true),
                Position::At(line) if frame_idx == 0 => (
                    line,
                    self.locks_elsewhere(code, line) || self.waits_elsewhere(code, line),
                ),
                Position::At(line) => {
                    let inner = &self.frames[frame_idx - 1].own;
                    (line, frame.calls_own && calls_elsewhere(code, frame, inner))
                }
                Position::Missing | Position::Unusable | Position::Cut => continue,
            };
            if is_moved {
                mismatches.add(line, frame.own.bodies[0].item.to_string());
            }
        }
    }

    /// Returns `true` if no call can be at the frame's line and column.
    fn is_beside_code(&self, code: &Code<'_>, frame_idx: usize, line: Line) -> bool {
        let (text, callee) = (code.text(line), self.frames[frame_idx].callee);
        // A frame that calls nothing may be at any instruction, such as the return after a brace.
        let column = line.column.filter(|_| !callee.is_empty());
        is_without_code(text) || column.is_some_and(|column| !may_call_at(text, column, callee))
    }

    /// Returns `true` if an async function of a suspended task is not at an `await`.
    fn lacks_await(&self, code: &Code<'_>, frame_idx: usize, line: Line) -> bool {
        let bodies = &self.frames[frame_idx].own.bodies;
        let mut kinds = bodies.iter().map(|body| body.kind);
        // An attribute may wrap the function in an async block, and await that at any of its
        // tokens.
        let inner = frame_idx.checked_sub(1).map(|idx| &self.frames[idx].own);
        let is_wrapper = inner.is_some_and(|inner| inner.bodies[0].item == bodies[0].item);
        self.is_task()
            && !is_wrapper
            && kinds.all(|kind| matches!(kind, BodyKind::AsyncFunction | BodyKind::AsyncBlock))
            && code
                .awaits_on(line)
                .is_some_and(|keywords| match line.column {
                    // A frame shows the keyword or the dot before it.
                    Some(column) => !in_chars(code.text(line), column)
                        .any(|shown| keywords.contains(&shown) || keywords.contains(&(shown + 1))),
                    None => keywords.is_empty(),
                })
    }

    /// Returns `true` if the innermost function calls the library's wait, but only on other lines.
    fn waits_elsewhere(&self, code: &Code<'_>, line: Line) -> bool {
        use HangState::{Channel, Join, Signal, Sleep};
        let frame = &self.frames[0];
        let is_wait = |point: &Point| is_call_of(point, frame.callee);
        let mut starting = code
            .nodes_on(line)
            .filter(|node| node.span().range.start.line == line.number);
        let is_implicit = self.is_task() || begins_chain(code, line);
        matches!(self.blocking.state, Channel | Join | Signal | Sleep)
            && !is_implicit
            && !starting
                .any(|node| node.kind() == NodeKind::For || node.name().contains(frame.callee))
            && frame.own.points().any(|(_, point)| is_wait(point))
    }

    /// Returns `true` if the innermost line takes no such lock, although another line of the
    /// function does, or although it takes another kind of lock of the same library.
    fn locks_elsewhere(&self, code: &Code<'_>, line: Line) -> bool {
        let (frame, blocking) = (&self.frames[0], &self.blocking);
        let on_line = frame.own.points_on_line();
        let taken: Vec<&Acquisition> = on_line
            .iter()
            .filter_map(|(_, point)| acquisition(point))
            .collect();
        let n_awaited = taken
            .iter()
            .filter(|acquisition| acquisition.wait == Wait::Task)
            .count();
        let mut all = frame
            .own
            .points()
            .filter_map(|(_, point)| acquisition(point));
        // An iterator or a future may wait far from the line that creates it.
        let is_lazy = match blocking.family {
            Some(LockFamily::Map) => !all.any(|acquisition| acquisition.operation == frame.callee),
            _ => code.awaits_on(line).unwrap_or_default().len() > n_awaited,
        };
        if blocking.state != HangState::Lock || blocking.inside.is_some() || is_lazy {
            return false;
        }
        let locks = |point: &Point| {
            matches!(&point.kind, PointKind::Acquire(acquisition)
                if blocking.fits(acquisition) && (acquisition.wait == Wait::Task) == self.is_task())
        };
        let may_lock = |point: &Point| match &point.kind {
            PointKind::Call(call) => {
                is_call_of(point, frame.callee) || call.dispatch == Dispatch::Unknown
            }
            _ => locks(point),
        };
        let is_other_kind = |acquisition: &&Acquisition| {
            acquisition.lock_type.split("::").next() == blocking.library
                && acquisition.operation != frame.callee
        };
        (frame.own.points().any(|(_, point)| locks(point)) || taken.iter().any(is_other_kind))
            && !on_line.iter().any(|(_, point)| may_lock(point))
            && !begins_chain(code, line)
    }
}

fn acquisition(point: &Point) -> Option<&Acquisition> {
    match &point.kind {
        PointKind::Acquire(acquisition) => Some(acquisition),
        _ => None,
    }
}

/// Returns `true` if the next line continues a chain of methods. Older compilers give every call
/// of a chain the line on which the chain begins.
fn begins_chain(code: &Code<'_>, line: Line) -> bool {
    code.nodes_on(line).any(|link| {
        let name_line = match link.kind() {
            NodeKind::MethodCall => link.span().range.start.line,
            NodeKind::Await | NodeKind::Field => link.extent().range.end.line,
            _ => return false,
        };
        link.extent().range.start.line == line.number && name_line == line.number.saturating_add(1)
    })
}

/// Returns `true` if a function calls the inner frame's function, but only on other lines.
fn calls_elsewhere(code: &Code<'_>, frame: &Called<'_, '_>, inner: &OwnFrame<'_>) -> bool {
    let is_written_call = |point: &Point| {
        matches!(&point.kind, PointKind::Call(call)
            if call.dispatch == Dispatch::Direct && call.name == frame.callee)
            && inner.is_called_at(point)
    };
    // A tail call leaves no frame.
    let may_lead_there = |point: &Point| match &point.kind {
        PointKind::Call(call) if call.dispatch == Dispatch::Unknown => true,
        PointKind::Call(call) if !inner.is_called_at(point) => {
            let bodies = code.workspace.bodies();
            let callees = bodies.iter().filter(|body| call.targets.contains(&body.id));
            let mut last = callees.filter_map(|body| body.points.last());
            last.any(|point| inner.is_called_at(point))
        }
        PointKind::Await { .. } => true,
        _ => inner.is_called_at(point),
    };
    let on_line = frame.own.points_on_line();
    !on_line.iter().any(|(_, point)| may_lead_there(point))
        && frame.own.points().any(|(_, point)| is_written_call(point))
        && !frame
            .own
            .line()
            .is_some_and(|line| begins_chain(code, line))
}
