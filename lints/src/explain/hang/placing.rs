//! Finds the function of the workspace that a frame runs, and the points that it may be at.

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::internal::node_around;
use interlock_source::{
    Body, BodyKind, FileId, Node, NodeKind, Point, PointKind, Span, Trees, Wait, Workspace,
};

use super::blocking::is_known;
use super::columns::{defines_macro, generates_code, lines_of};
use super::dump::Frame;
use super::lines::Location;
use super::symbol::Symbol;

/// The bodies and files of a workspace, by the names that frames have for them.
pub(super) struct Code<'w> {
    pub(super) workspace: &'w Workspace,
    pub(super) trees: Trees<'w>,
    crates: BTreeSet<&'w str>,
    by_name: BTreeMap<&'w str, Vec<&'w Body>>,
    by_file: BTreeMap<FileId, Vec<&'w Body>>,
    /// The files by the last component of their path.
    files: BTreeMap<&'w str, Vec<FileId>>,
}

/// The relation of a frame to the workspace.
#[derive(Clone)]
pub(super) enum Placed<'w> {
    Library,
    /// The function belongs to the workspace, but was not analysed. The line is given if the source
    /// has another function there.
    Unknown(Option<Line>),
    Own(OwnFrame<'w>),
}

/// A frame that runs a function of the workspace.
#[derive(Clone)]
pub(super) struct OwnFrame<'w> {
    /// The bodies that the frame may run. There is at least one.
    pub(super) bodies: Vec<&'w Body>,
    pub(super) position: Position,
}

/// The knowledge about a frame's line.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Position {
    At(Line),
    /// The dump has no line, so the frame may also stand for functions inlined into it.
    Missing,
    /// The line says nothing about the place in the function: it is in a macro or an attribute, its
    /// file is not identified, or the optimiser has removed it.
    Unusable,
    /// The text ends in the line's number, and a longer number is in the function.
    Cut,
    /// The line is not in the function.
    Moved(Line),
}

/// A line of the workspace.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) file: FileId,
    pub(super) number: u32,
    pub(super) column: Option<u32>,
}

/// A point with the body that it is in.
pub(super) type At<'w> = (&'w Body, &'w Point);

impl<'w> Code<'w> {
    pub(super) fn of(workspace: &'w Workspace) -> Code<'w> {
        let mut code = Code {
            workspace,
            trees: workspace.trees(),
            crates: BTreeSet::new(),
            by_name: BTreeMap::new(),
            by_file: BTreeMap::new(),
            files: BTreeMap::new(),
        };
        for body in workspace.bodies() {
            code.by_name.entry(name_of(body)).or_default().push(body);
            code.by_file.entry(body.span.file).or_default().push(body);
            code.crates.extend(body.item.split("::").next());
        }
        for (id, file) in (0..).zip(workspace.files()) {
            let name = file.path.rsplit('/').next().unwrap_or_default();
            code.files.entry(name).or_default().push(FileId(id));
        }
        code
    }

    /// Returns the point of the function `item` that has the given span.
    pub(super) fn point(&self, item: &str, span: Span) -> Option<At<'w>> {
        let bodies = self.by_name.get(item.rsplit("::").next()?)?.iter();
        bodies
            .flat_map(|body| body.points.iter().map(move |point| (*body, point)))
            .find(|(_, point)| point.span == span)
    }

    /// Returns the text of a line, for the checks in `columns`.
    pub(super) fn text(&self, line: Line) -> &'w str {
        let mut lines = lines_of(self.workspace.file(line.file));
        lines
            .nth((line.number as usize).wrapping_sub(1))
            .unwrap_or_default()
    }

    /// Returns the nodes that extend over a line.
    pub(super) fn nodes_on(&self, line: Line) -> impl Iterator<Item = Node<'_>> {
        let functions = self
            .by_file
            .get(&line.file)
            .into_iter()
            .flatten()
            .filter(move |body| body.id.part == 0 && covers(body.span, line));
        let roots = functions.filter_map(|function| {
            // The span of a function starts before its block, and both end together.
            let mut end = function.span;
            end.range.start = end.range.end;
            node_around(&self.trees, function.id, end)?
                .ancestors()
                .last()
        });
        roots
            .flat_map(Node::descendants)
            .filter(move |node| covers(node.extent(), line))
    }

    /// Returns the columns of the `await` keywords on a line, or `None` if its code has no tree.
    pub(super) fn awaits_on(&self, line: Line) -> Option<Vec<usize>> {
        self.nodes_on(line)
            .last()
            .filter(|node| node.kind() != NodeKind::Other)?;
        let ends = self
            .nodes_on(line)
            .filter(|node| node.kind() == NodeKind::Await)
            .map(|node| node.extent().range.end);
        Some(
            ends.filter(|end| end.line == line.number)
                .map(|end| (end.column as usize).saturating_sub("await".len()))
                .collect(),
        )
    }

    pub(super) fn place(&self, frame: &Frame) -> Placed<'w> {
        let symbol = &frame.symbol;
        let krate = frame.krate();
        let mut crates = krate.iter().chain(&symbol.trait_crate);
        let is_own_crate = crates.any(|name| self.crates.contains(name.as_str()));
        if symbol.is_missing() || frame.is_library_macro() || (krate.is_some() && !is_own_crate) {
            return Placed::Library;
        }

        let mut named = self.named(symbol);
        // Some debuggers pair a function's name with the line of a library that is inlined into it.
        let is_foreign =
            |(package, _): (&str, &str)| !self.crates.contains(&*package.replace('-', "_"));
        let location = frame.location.as_ref();
        let Some(location) = location.filter(|_| !frame.in_library().is_some_and(is_foreign))
        else {
            if named.iter().any(|body| is_in_modules(body, symbol)) {
                named.retain(|body| is_in_modules(body, symbol));
            }
            // A name without a path is that of a C function.
            return match (is_own_crate, own(named, Position::Missing)) {
                (false, _) => Placed::Library,
                (true, placed) => placed.unwrap_or(Placed::Unknown(None)),
            };
        };
        let files = self.files_for(location);
        if location.is_open
            && let Some(placed) = self.place_cut(symbol, &named, &files, location.line)
        {
            return placed;
        }
        let lines = files.iter().map(|file| Line {
            file: *file,
            number: location.line,
            column: location.column,
        });
        let mut placed: Vec<OwnFrame<'w>> = lines
            .clone()
            .filter_map(|line| self.place_at(symbol, &named, line))
            .collect();
        placed.sort_by_key(|candidate| !matches!(candidate.position, Position::At(_)));

        // Libraries have files and functions of the same names as the workspace.
        let is_common = ["mod.rs", "lib.rs"].contains(&location.file.as_str());
        let may_be_library = !is_own_crate
            && (is_common
                || is_known(frame)
                || (symbol.is_closure && !location.file.contains('/')));
        let is_at = |candidate: &OwnFrame<'_>| matches!(candidate.position, Position::At(_));
        match &placed[..] {
            [first, ..] if may_be_library && first.points_on_line().is_empty() => Placed::Library,
            [_, second, ..] if is_at(second) => Placed::Own(OwnFrame {
                bodies: placed
                    .iter()
                    .flat_map(|candidate| &candidate.bodies)
                    .copied()
                    .collect(),
                position: Position::Unusable,
            }),
            [first, ..] => Placed::Own(first.clone()),
            [] if is_own_crate => own(named, Position::Unusable).unwrap_or_else(|| {
                Placed::Unknown(lines.clone().find(|line| self.is_written_code(*line)))
            }),
            [] if files.is_empty() || may_be_library => Placed::Library,
            [] => Placed::Unknown(None),
        }
    }

    /// Places a frame that may be a library's, if the caller's line calls a function of its name in
    /// its file.
    pub(super) fn place_by_caller(
        &self,
        frame: &Frame,
        caller: &OwnFrame<'w>,
    ) -> Option<Placed<'w>> {
        let location = frame
            .location
            .as_ref()
            .filter(|_| frame.krate().is_none())?;
        let named = self.named(&frame.symbol);
        let files = self.files_for(location).into_iter();
        let mut placed = files.filter_map(|file| {
            let (number, column) = (location.line, location.column);
            self.place_at(
                &frame.symbol,
                &named,
                Line {
                    file,
                    number,
                    column,
                },
            )
        });
        let is_called = |candidate: &OwnFrame<'w>| {
            let mut points = caller.points_on_line().into_iter();
            points.any(|(_, point)| {
                is_call_of(point, frame.symbol.name()) && candidate.is_called_at(point)
            })
        };
        placed.find(is_called).map(Placed::Own)
    }

    /// Places a frame that has neither a path nor a line, and is known to be Rust. The optimiser
    /// gives no line to code that it has merged from several.
    pub(super) fn place_by_name(&self, symbol: &Symbol) -> Option<Placed<'w>> {
        own(self.named(symbol), Position::Unusable)
    }

    /// Places a frame whose function has a line that begins with the digits of `number`.
    fn place_cut(
        &self,
        symbol: &Symbol,
        named: &[&'w Body],
        files: &[FileId],
        number: u32,
    ) -> Option<Placed<'w>> {
        let has_longer = |body: &&Body| {
            let lines = body.span.range.start.line..=body.span.range.end.line;
            let mut shortened = lines.flat_map(|line| [line / 10, line / 100, line / 1_000]);
            files.contains(&body.span.file) && shortened.any(|prefix| prefix == number)
        };
        let all = files
            .iter()
            .flat_map(|file| self.candidates(symbol, named, *file));
        own(all.filter(has_longer).collect(), Position::Cut)
    }

    /// Returns the bodies that a frame in the file may run. A closure may have no name.
    fn candidates(&self, symbol: &Symbol, named: &[&'w Body], file: FileId) -> Vec<&'w Body> {
        let in_file = self.by_file.get(&file).into_iter().flatten().copied();
        match symbol.name() {
            "" => in_file.filter(|body| has_kind(body, symbol)).collect(),
            _ => named.to_vec(),
        }
    }

    fn place_at(&self, symbol: &Symbol, named: &[&'w Body], line: Line) -> Option<OwnFrame<'w>> {
        let in_file = self.by_file.get(&line.file).map_or(&[][..], Vec::as_slice);
        let candidates = self.candidates(symbol, named, line.file);
        let frame = |position, is_wanted: &dyn Fn(&Body) -> bool| {
            let bodies = candidates.iter().copied().filter(|body| is_wanted(body));
            let bodies: Vec<&Body> = bodies.collect();
            (!bodies.is_empty()).then_some(OwnFrame { bodies, position })
        };

        let is_expanded = |body: &Body| body.points.iter().any(|point| in_macro(point, line));
        frame(Position::At(line), &|body| {
            covers(body.span, line) || is_expanded(body)
        })
        .or_else(|| match self.is_generated(in_file, line) {
            true => frame(Position::Unusable, &|_| !symbol.name().is_empty()),
            false => frame(Position::Moved(line), &|body| body.span.file == line.file),
        })
    }

    /// Returns the bodies whose function has the symbol's name and the most of its other segments.
    fn named(&self, symbol: &Symbol) -> Vec<&'w Body> {
        let all = self.by_name.get(symbol.name()).into_iter().flatten();
        let has = |word: &str| symbol.segments.iter().any(|segment| segment == word);
        let has_owner = |body: &Body| {
            let is_hidden = symbol.hides_type || symbol.trait_crate.is_some();
            is_hidden || symbol.krate().is_none() || body.item.rsplit("::").nth(1).is_some_and(has)
        };
        let mut bodies: Vec<&Body> = all.copied().filter(|body| has_owner(body)).collect();
        // A method is named after the module of its `impl`, which may not be that of its type.
        if !symbol.hides_type {
            let score = |body: &Body| body.item.split("::").filter(|word| has(word)).count();
            let best = bodies.iter().map(|body| score(body)).max();
            bodies.retain(|body| Some(score(body)) == best);
        }
        // An attribute may have wrapped the whole function in a closure.
        if bodies.iter().any(|body| has_kind(body, symbol)) {
            bodies.retain(|body| has_kind(body, symbol));
        }
        bodies
    }

    /// Returns the files that share the longest end of their path with the location's.
    fn files_for(&self, location: &Location) -> Vec<FileId> {
        let theirs = || location.file.rsplit('/').filter(|part| *part != ".");
        let n_shared = |file: &FileId| {
            let ours = self.workspace.file(*file).path.rsplit('/');
            ours.zip(theirs()).take_while(|(a, b)| a == b).count()
        };
        let name = theirs().next().unwrap_or_default();
        let mut files = self.files.get(name).cloned().unwrap_or_default();
        let best = files.iter().map(n_shared).max();
        files.retain(|file| Some(n_shared(file)) == best);
        files
    }

    fn is_written_code(&self, line: Line) -> bool {
        let in_file = self.by_file.get(&line.file).map_or(&[][..], Vec::as_slice);
        in_file.iter().any(|body| covers(body.span, line)) && !self.is_generated(in_file, line)
    }

    /// Returns `true` if the line is an attribute, a macro call or in a macro's definition.
    fn is_generated(&self, in_file: &[&Body], line: Line) -> bool {
        let ends = in_file.iter().map(|body| body.span.range.end.line);
        let after = ends.filter(|end| *end < line.number).max().unwrap_or(0);
        let lines = lines_of(self.workspace.file(line.file));
        let mut between = lines.take(line.number as usize).skip(after as usize);
        let is_outside = !in_file.iter().any(|body| covers(body.span, line));
        generates_code(self.text(line)) || is_outside && between.any(defines_macro)
    }
}

impl<'w> OwnFrame<'w> {
    pub(super) fn line(&self) -> Option<Line> {
        match self.position {
            Position::At(line) => Some(line),
            _ => None,
        }
    }

    pub(super) fn points(&self) -> impl Iterator<Item = At<'w>> {
        let bodies = self.bodies.iter().copied();
        bodies.flat_map(|body| body.points.iter().map(move |point| (body, point)))
    }

    /// Returns the points that the compiler attributes to the frame's line.
    pub(super) fn points_on_line(&self) -> Vec<At<'w>> {
        let Some(line) = self.line() else {
            return Vec::new();
        };
        let starts_on = |span: Span| span.file == line.file && span.range.start.line == line.number;
        let is_on = |(body, point): &At<'_>| {
            let is_call = matches!(point.kind, PointKind::Call(_));
            in_macro(point, line)
                || starts_on(shown_at(body, point))
                || (is_call && awaited_at(body, point).is_some_and(starts_on))
        };
        self.points().filter(is_on).collect()
    }

    /// Returns `true` if the point calls one of this frame's bodies.
    pub(super) fn is_called_at(&self, point: &Point) -> bool {
        match &point.kind {
            PointKind::Call(call) => call.targets.iter().any(|target| {
                let mut bodies = self.bodies.iter();
                bodies.any(|body| body.id.function == target.function)
            }),
            // A method of the workspace's own lock or wrapper counts as an acquisition.
            PointKind::Acquire(acquisition) => acquisition.operation == name_of(self.bodies[0]),
            _ => false,
        }
    }
}

/// Returns `true` if the point calls a function of this name.
pub(super) fn is_call_of(point: &Point, name: &str) -> bool {
    matches!(&point.kind, PointKind::Call(call) if call.name.rsplit("::").next() == Some(name))
}

/// Returns the span whose start a frame shows while it waits at the point.
pub(super) fn shown_at(body: &Body, point: &Point) -> Span {
    match &point.kind {
        PointKind::Await { at } => *at,
        PointKind::Acquire(acquisition) if acquisition.wait == Wait::Task => {
            awaited_at(body, point).unwrap_or(point.span)
        }
        _ => point.span,
    }
}

/// Returns the first `await` after the point in the expression around it.
fn awaited_at(body: &Body, point: &Point) -> Option<Span> {
    let awaits = body.points.iter().filter_map(|other| match other.kind {
        PointKind::Await { at } if other.span.range.contains(point.span.range) => Some(at),
        _ => None,
    });
    awaits
        .filter(|at| at.range.end >= point.span.range.end)
        .min()
}

fn own(bodies: Vec<&Body>, position: Position) -> Option<Placed<'_>> {
    (!bodies.is_empty()).then_some(Placed::Own(OwnFrame { bodies, position }))
}

fn name_of(body: &Body) -> &str {
    body.item.rsplit("::").next().unwrap_or_default()
}

fn has_kind(body: &Body, symbol: &Symbol) -> bool {
    match body.kind {
        BodyKind::Function => !symbol.is_closure,
        BodyKind::AsyncFunction => true,
        BodyKind::Closure | BodyKind::AsyncBlock => symbol.is_closure,
    }
}

fn is_in_modules(body: &Body, symbol: &Symbol) -> bool {
    let mut segments = symbol.segments.iter();
    segments.all(|segment| body.item.split("::").any(|word| word == segment))
}

fn covers(span: Span, line: Line) -> bool {
    span.file == line.file && (span.range.start.line..=span.range.end.line).contains(&line.number)
}

fn in_macro(point: &Point, line: Line) -> bool {
    matches!(&point.kind, PointKind::Acquire(acquisition)
        if acquisition.in_macro.is_some_and(|span| covers(span, line)))
}
