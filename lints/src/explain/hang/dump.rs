//! Reads the stacks of threads and tasks from the text of a dump.

use std::collections::BTreeSet;

use super::deloxide::{self, DetectedCycle};
use super::lines::{Location, Marker, Prefix, cleaned, digits, marker};
use super::symbol::Symbol;

/// The most frames that are read of one stack, from its innermost.
const MAX_FRAMES: usize = 1_000;

/// The most frames that are read of one branch of a task, from its root.
const MAX_TASK_FRAMES: usize = 200;

/// The most stacks that a dump may have.
const MAX_STACKS: usize = 50_000;

/// The most lines that one frame may be wrapped to.
const MAX_WRAPPED_LINES: usize = 200;

/// Functions at the outer end of a thread's stack.
const STARTS: [&str; 9] = [
    "__rust_begin_short_backtrace",
    "_start",
    "clone3",
    "main",
    "start",
    "start_thread",
    "thread_start",
    "__clone",
    "__libc_start_main",
];

/// The program that wrote a dump.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DumpFormat {
    /// gdb, or a tool that numbers frames as it does.
    Gdb,
    /// lldb, or macOS's `sample` or `spindump`.
    Lldb,
    /// Backtraces that the process printed, such as those of parking_lot's deadlock detector.
    Backtrace,
    /// tokio's task dump.
    TokioTasks,
    /// The report of deloxide's detector.
    Deloxide,
}

/// The reason why a text cannot be explained.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum DumpError {
    /// The text has no stack and no report of a detector.
    #[error("it has no backtrace of gdb or lldb, no tokio task dump and no report of a detector")]
    NoStacks,
    /// The text has too many stacks.
    #[error("it has more than {0} stacks")]
    TooManyStacks(usize),
    /// The text has too many stacks that differ.
    #[error("it has more than {0} different stacks")]
    TooManyKinds(usize),
}

/// The stacks of a process at one time.
#[derive(Debug, PartialEq, Eq)]
pub struct Dump {
    pub(super) stacks: Vec<Stack>,
    /// The stacks of the dump that was taken before this one, if the text has several.
    pub(super) earlier: Vec<Stack>,
    /// The number of dumps in the text that are not explained.
    pub(super) n_others: usize,
    pub(super) detected: Vec<DetectedCycle>,
}

/// The stack of a thread, or one branch of a task's tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Stack {
    pub(super) format: DumpFormat,
    /// The number in the heading. A stack without one gets its position, such as `#1`, at the end.
    pub(super) id: String,
    pub(super) name: Option<String>,
    /// The frames, innermost first.
    pub(super) frames: Vec<Frame>,
    /// `true` if frames are missing.
    pub(super) is_cut: bool,
    /// `true` if the task waits for other futures at the same time.
    pub(super) is_branch: bool,
}

/// A call on a stack, inlined or not.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Frame {
    pub(super) symbol: Symbol,
    pub(super) location: Option<Location>,
}

#[derive(Default)]
struct Reader {
    stacks: Vec<Stack>,
    prefix: Prefix,
    /// The heading that the next stack gets: an id and a name.
    heading: Option<(String, Option<String>)>,
    /// The id in the last line that mentioned one, for the formats whose headings users write.
    mentioned: Option<String>,
    /// The number of the last frame.
    number: usize,
    /// The text of the last frame and the number of its lines, while more lines may belong to it.
    open: Option<(String, usize)>,
    /// The last line without a marker, which may name an inlined function.
    previous: String,
    /// The frames from the root of the current task to the last line, with their indentation.
    branch: Vec<(usize, Frame)>,
    /// `true` if a blank line follows the last frame of a task. It ends the task before a root.
    is_after_blank: bool,
}

impl Dump {
    /// Reads a dump. Lines that belong to no stack are ignored.
    ///
    /// # Errors
    /// Fails if the text has no stacks, or too many.
    pub fn parse(text: &str) -> Result<Dump, DumpError> {
        let text = cleaned(text);
        let text = super::call_trees::as_lldb(&text).unwrap_or(text);
        // A cut before a column leaves its colon.
        let text = text
            .strip_suffix(':')
            .filter(|rest| Location::at_end(rest).is_some())
            .unwrap_or(&text);
        let mut reader = Reader::default();
        for line in text.lines() {
            reader.read(line);
            if reader.stacks.len() > MAX_STACKS {
                return Err(DumpError::TooManyStacks(MAX_STACKS));
            }
        }
        let mut stacks = reader.finish();
        // A log may have lines such as `starting task 7:`.
        if !stacks
            .iter()
            .any(|stack| stack.is_task() && !stack.frames.is_empty())
        {
            stacks.retain(|stack| !stack.is_task());
        }
        if let Some(stack) = stacks.last_mut() {
            stack.end_with(text.rsplit('\n').next().unwrap_or_default());
        }

        let mut dump = Dump {
            stacks: Vec::new(),
            earlier: Vec::new(),
            n_others: 0,
            detected: deloxide::cycles(text),
        };
        let (tasks, threads) = stacks.into_iter().partition(Stack::is_task);
        dump.add_latest(without_strays(threads));
        dump.add_latest(tasks);
        for (position, stack) in (1..).zip(&mut dump.stacks) {
            if stack.id.is_empty() {
                stack.id = format!("#{position}");
            }
        }
        if dump.stacks.is_empty() && dump.detected.is_empty() {
            return Err(DumpError::NoStacks);
        }
        Ok(dump)
    }

    /// Adds the last of the dumps that `stacks` belong to, or the one before if the last is cut
    /// off.
    fn add_latest(&mut self, stacks: Vec<Stack>) {
        let mut dumps = split_into_dumps(stacks);
        // A debugger shows the innermost frames when it attaches.
        let is_full = |dump: &Vec<Stack>| dump.iter().any(|stack| stack.frames.len() > 1);
        if dumps.iter().any(is_full) {
            dumps.retain(is_full);
        }
        self.n_others += dumps.len().saturating_sub(1);
        if let [.., before, last] = &dumps[..]
            && last.len() < before.len()
            && (last.len() == 1 || last.iter().any(|stack| stack.is_cut))
        {
            dumps.pop();
        }
        self.stacks.extend(dumps.pop().unwrap_or_default());
        self.earlier.extend(dumps.pop().unwrap_or_default());
    }
}

/// Removes the backtraces of panics and errors, which a log has besides the dump.
fn without_strays(mut stacks: Vec<Stack>) -> Vec<Stack> {
    let is_meant = |stack: &Stack| match stack.format {
        DumpFormat::Backtrace => stack.calls("on_unpark") || !stack.id.is_empty(),
        _ => !stack.id.is_empty(),
    };
    stacks.retain(|stack| {
        let is_code = |frame: &Frame| {
            frame.location.is_some() || frame.symbol.krate().is_some() || frame.symbol.is_missing()
        };
        stack.format != DumpFormat::Backtrace
            || (stack.frames.iter().any(is_code) && !stack.calls("panic_fmt"))
    });
    if stacks.iter().any(is_meant) {
        stacks.retain(is_meant);
    }
    stacks
}

/// Starts a new dump wherever the format changes or an id is repeated.
fn split_into_dumps(stacks: Vec<Stack>) -> Vec<Vec<Stack>> {
    let mut dumps: Vec<Vec<Stack>> = Vec::new();
    let mut seen = BTreeSet::new();
    for stack in stacks {
        let last = dumps.last().and_then(|dump| dump.last());
        let is_same_task = stack.is_branch && last.is_some_and(|last| last.id == stack.id);
        let is_repeated = !stack.id.is_empty() && !is_same_task && seen.contains(&stack.id);
        if is_repeated || last.is_none_or(|last| last.format != stack.format) {
            seen.clear();
            dumps.push(Vec::new());
        }
        seen.insert(stack.id.clone());
        if let Some(dump) = dumps.last_mut() {
            dump.push(stack);
        }
    }
    dumps
}

impl Stack {
    fn new(format: DumpFormat, id: String) -> Stack {
        Stack {
            format,
            id,
            name: None,
            frames: Vec::new(),
            is_cut: false,
            is_branch: false,
        }
    }

    pub(super) fn is_task(&self) -> bool {
        self.format == DumpFormat::TokioTasks
    }

    fn calls(&self, name: &str) -> bool {
        self.frames.iter().any(|frame| frame.symbol.name() == name)
    }

    /// Discards what a cut may have damaged in the last stack of a text. `rest` follows the last
    /// line break.
    fn end_with(&mut self, rest: &str) {
        let n_frames = self.frames.len();
        let last_idx = match self.is_task() {
            true => 0,
            false => n_frames.saturating_sub(1),
        };
        let has_lines = self.frames.iter().any(|frame| frame.location.is_some());
        let is_task = self.is_task();
        let Some(last) = self.frames.get_mut(last_idx) else {
            return;
        };
        // The trace of a task ends in a function of tokio.
        let is_leaf = last.krate().is_none_or(|krate| krate == "tokio");
        self.is_cut |= is_task && has_lines && !is_leaf;

        let Some(location) = &mut last.location else {
            let is_unfinished = marker(rest).is_some();
            let lacks_second_line = self.format == DumpFormat::Backtrace && has_lines;
            self.is_cut |= (is_unfinished || lacks_second_line) && rest.contains(" at ");
            self.is_cut |= is_unfinished && is_task && has_lines;
            if self.is_cut && (is_unfinished || lacks_second_line) {
                self.frames.remove(last_idx);
            }
            return;
        };
        let rest = Location::parse(rest);
        if rest.is_some_and(|rest| (rest.line, rest.column) == (location.line, location.column)) {
            location.is_open = location.column.take().is_none();
        }
    }

    fn push(&mut self, frame: Frame) {
        if self.frames.len() < MAX_FRAMES {
            self.frames.push(frame);
        } else {
            self.is_cut = true;
        }
    }
}

impl Reader {
    fn read(&mut self, line: &str) {
        let Some((before, marker)) = marker(line) else {
            return self.read_plain(line);
        };
        self.close_frame();
        self.prefix = Prefix::of(before);
        match marker {
            Marker::Thread { id, name } => {
                self.heading = Some((id.to_owned(), name.map(str::to_owned)));
            }
            Marker::GdbFrame { number, text } => self.open(DumpFormat::Gdb, number, text),
            Marker::LldbFrame { number, text } => self.open(DumpFormat::Lldb, number, text),
            Marker::RustFrame { number, text } => self.open(DumpFormat::Backtrace, number, text),
            Marker::TaskFrame { indent, text } => self.read_task_frame(indent, text),
        }
    }

    fn open(&mut self, format: DumpFormat, number: usize, text: &str) {
        self.close_task();
        let heading = match format {
            DumpFormat::Backtrace if number == 0 => self.mentioned.take().map(|id| (id, None)),
            DumpFormat::Backtrace => None,
            _ => self.heading.take(),
        };
        let last = self.stacks.last_mut().filter(|last| last.format == format);
        match last.filter(|_| heading.is_none()) {
            Some(last) if number > self.number => {
                if number - 1 != self.number {
                    last.is_cut = true;
                    last.push(Frame::parse(format, ""));
                }
            }
            // `thread 2` shows the innermost frame, and `bt` repeats it.
            Some(last) if last.frames.len() == 1 && number == 0 => last.frames.clear(),
            _ => {
                let (id, name) = heading.unwrap_or_default();
                self.stacks.push(Stack {
                    name,
                    is_cut: number > 0,
                    ..Stack::new(format, id)
                });
            }
        }
        self.number = number;
        self.open = Some((text.to_owned(), 1));
    }

    fn read_plain(&mut self, line: &str) {
        let own = self.prefix.strip(line);
        if own.trim().is_empty() && !self.branch.is_empty() {
            self.is_after_blank = true;
            return;
        }
        let format = self.stacks.last().map(|stack| stack.format);
        if format == Some(DumpFormat::Backtrace) {
            self.close_frame();
            if let Some(location) = own.trim().strip_prefix("at ").and_then(Location::parse) {
                return self.locate_last_frame(location);
            }
            if !own.trim().is_empty() {
                own.trim().clone_into(&mut self.previous);
            }
        } else if let Some((text, n_lines)) = &mut self.open
            && *n_lines < MAX_WRAPPED_LINES
            && let Some(rest) = continuation(text, own)
        {
            text.push_str(&rest);
            *n_lines += 1;
            return;
        }
        self.close_frame();
        self.close_task();
        self.note_mention(line);
    }

    /// Gives the location to the last frame of a backtrace, or to the inlined function after it.
    fn locate_last_frame(&mut self, location: Location) {
        let inlined = std::mem::take(&mut self.previous);
        let Some(stack) = self.stacks.last_mut() else {
            return;
        };
        match stack.frames.last_mut() {
            Some(frame) if frame.location.is_none() => frame.location = Some(location),
            _ => stack.push(Frame {
                symbol: Symbol::parse(&inlined),
                location: Some(location),
            }),
        }
    }

    /// Remembers the id in a line such as `Thread Id 7` or `TASK 7:`.
    fn note_mention(&mut self, line: &str) {
        let lower = line.trim_end().to_ascii_lowercase();
        let last_word = lower.rsplit(' ').next().unwrap_or_default();
        if let Some(id) = self.mentioned.as_mut().filter(|id| id.is_empty())
            && let Some((number, ",")) = digits(last_word)
        {
            // `{:#?}` prints a `ThreadId` on three lines.
            number.clone_into(id);
        } else if let Some((_, rest)) = lower.split_once("thread id") {
            let rest = rest.trim_start_matches(|char: char| !char.is_ascii_digit());
            self.mentioned = Some(digits(rest).map_or("", |(id, _)| id).to_owned());
        } else if let Some((_, rest)) = lower.rsplit_once("task ")
            && let Some((id, ":" | " trace:")) = digits(rest)
        {
            let task = Stack::new(DumpFormat::TokioTasks, id.to_owned());
            self.stacks.push(task);
        }
    }

    fn close_frame(&mut self) {
        if let Some((text, _)) = self.open.take()
            && let Some(stack) = self.stacks.last_mut()
        {
            stack.push(Frame::parse(stack.format, &text));
        }
    }

    fn read_task_frame(&mut self, indent: usize, text: &str) {
        if std::mem::take(&mut self.is_after_blank) && indent == 0 {
            self.close_task();
        }
        let last = self.stacks.last();
        let has_heading = last.is_some_and(|last| last.is_task() && last.frames.is_empty());
        if self.branch.is_empty() && !has_heading {
            let task = Stack::new(DumpFormat::TokioTasks, String::new());
            self.stacks.push(task);
        }
        if self.branch.last().is_some_and(|(last, _)| indent <= *last) {
            self.close_branch();
            self.branch.retain(|(outer, _)| *outer < indent);
            if let Some(closed) = self.stacks.last_mut() {
                closed.is_branch = true;
                let next = Stack {
                    is_branch: true,
                    ..Stack::new(closed.format, closed.id.clone())
                };
                self.stacks.push(next);
            }
        }
        if self.branch.len() < MAX_TASK_FRAMES {
            let frame = Frame::parse(DumpFormat::TokioTasks, text);
            self.branch.push((indent, frame));
        }
    }

    fn close_branch(&mut self) {
        if let Some(stack) = self.stacks.last_mut() {
            let frames = self.branch.iter().rev().map(|(_, frame)| frame.clone());
            stack.frames.extend(frames);
            stack.is_cut |= self.branch.len() == MAX_TASK_FRAMES;
        }
    }

    fn close_task(&mut self) {
        self.close_branch();
        self.branch.clear();
    }

    fn finish(mut self) -> Vec<Stack> {
        self.close_frame();
        self.close_task();
        for stack in self.stacks.iter_mut().filter(|stack| !stack.is_task()) {
            let last = stack.frames.last();
            let is_stripped = last.is_some_and(|frame| frame.symbol.is_missing());
            stack.is_cut |= !is_stripped && !STARTS.iter().any(|name| stack.calls(name));
        }
        self.stacks
    }
}

/// Returns the text that `line` adds to a debugger's frame, if gdb or a terminal has wrapped it.
fn continuation(frame: &str, line: &str) -> Option<String> {
    let trimmed = line.trim();
    if Location::at_end(frame).is_some() {
        let is_number = trimmed
            .bytes()
            .all(|byte| matches!(byte, b'0'..=b'9' | b':'));
        return (is_number && !line.is_empty() && line == trimmed).then(|| line.to_owned());
    }
    if line.starts_with(char::is_whitespace) {
        let is_unfinished = frame.matches('(').count() > frame.matches(')').count();
        return match trimmed {
            _ if is_unfinished || !frame.contains('(') => Some(format!(" {trimmed}")),
            _ if trimmed.starts_with("at ") => Some(format!(" {trimmed}")),
            _ if frame.ends_with(" at") => Some(format!(" {trimmed}")),
            _ => None,
        };
    }
    let is_other = ["No ", "(gdb)", "(lldb)", "Backtrace ", "[Inferior", "TASK "]
        .iter()
        .any(|start| line.starts_with(start));
    (!line.is_empty() && !is_other).then(|| line.to_owned())
}

impl Frame {
    fn parse(format: DumpFormat, text: &str) -> Frame {
        let mut text = text.trim();
        while let Some(rest) = [" [opt]", " [inlined]", " [artificial]"]
            .iter()
            .find_map(|mark| text.strip_suffix(mark))
        {
            text = rest;
        }
        // `eu-stack` puts no `at` before the location.
        let last_word = text.rsplit(' ').next().filter(|word| word.contains(".rs:"));
        let location = Location::at_end(text).or_else(|| Location::parse(last_word?));

        let mut name = text;
        if name.starts_with("0x") {
            name = name.split_once(' ').map_or("", |(_, rest)| rest.trim());
            name = name.trim_start_matches("in ").trim_start_matches("- ");
        }
        if format == DumpFormat::Lldb {
            name = name.split_once('`').map_or("", |(_, rest)| rest);
            name = name.rsplit(" [inlined] ").next().unwrap_or(name);
        }
        let mut symbol = Symbol::parse(name);
        // tokio removes the last segment of a path.
        if format == DumpFormat::TokioTasks && symbol.krate().is_some() {
            if name.contains("::Future>") && !symbol.is_closure && symbol.name() != "poll" {
                symbol.segments.push("poll".to_owned());
            } else {
                symbol.is_closure = true;
            }
        }
        Frame {
            symbol,
            location: location.filter(|location| location.line > 0),
        }
    }
}
