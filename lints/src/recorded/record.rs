//! Reads and merges the files that recorded processes write.
//!
//! Version 1 has the heading `cargo interlock record 1`, and then one fact a line, with tabs
//! between its fields. Numbers hold within one file. A last line without a line end was cut off,
//! and is ignored.
//!
//! | fact | fields |
//! | --- | --- |
//! | `source` | the digest and files of the source that the folder's programs were built from, if known |
//! | `site` | number, `FILE:LINE:COLUMN`, mode, kind of lock, whether it waits, guarded type |
//! | `same` | two sites that took one lock |
//! | `nest` | shape, test, `ACTOR:EPOCH` and those before it, the wanted `SITE:LOCK` and the held ones |
//! | `stack` | shape, and the positions of its callers, innermost first |
//! | `cut` | a shape whose samples are incomplete, or `clock` if an early spawn or join is forgotten |
//! | `moved` | a site whose guard another thread or task released |
//! | `suspend` | the site of a blocking guard that a suspended future held, test, whether it was a task |
//! | `stuck` | test, and for each party `guard WANTED:HELD`, `queue SITE`, `join POSITION` or `thread` |
//! | `hang` | none; the process was ended for making no progress |
//! | `note` | a remark for the user |

use std::collections::{BTreeMap, BTreeSet};

use interlock_source::LineCol;
use interlock_waits::internal::{LockKind, Mode};

const HEADING: &str = "cargo interlock record ";

/// The merged facts of many processes. Sites are referred to by their index.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Record {
    /// The digests of the sources that the processes were built from.
    pub sources: BTreeSet<String>,
    /// Remarks on failed tasks and long holds.
    pub notes: BTreeSet<String>,
    /// `true` if a process deadlocked, or was ended as hanging.
    pub has_hung: bool,
    pub(super) sites: Vec<Site>,
    pub(super) same: BTreeSet<(usize, usize)>,
    pub(super) nestings: BTreeMap<Shape, Vec<Sample>>,
    pub(super) moved: BTreeSet<usize>,
    /// For a site, whether a task held its guard while it was suspended, and the test.
    pub(super) suspended: BTreeMap<usize, (bool, String)>,
    pub(super) deadlocks: BTreeMap<Vec<Stuck>, String>,
    pub(super) n_cut: usize,
    indices: BTreeMap<Site, usize>,
    n_processes: usize,
    has_taken_stacks: bool,
}

/// An error while reading a record's file.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum RecordError {
    /// The heading is missing.
    #[error("the file is not a recorded run, or is not in UTF-8")]
    NoRecord,
    /// A later release wrote the file.
    #[error("it has version {0}, and this release reads version 1")]
    Version(String),
    /// A line cannot be read.
    #[error("line {0} is damaged")]
    Damaged(usize),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Position {
    pub(super) file: String,
    pub(super) at: LineCol,
}

/// A call that took a lock.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Site {
    pub(super) position: Position,
    pub(super) mode: Mode,
    pub(super) kind: LockKind,
    pub(super) waits: bool,
    pub(super) guarded: String,
}

/// The code of a nesting.
#[derive(Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Shape {
    /// The wanted site, followed by the held ones.
    pub(super) sites: Vec<usize>,
    pub(super) stack: Vec<Position>,
}

/// One run of a nesting.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Sample {
    pub(super) test: String,
    pub(super) process: usize,
    /// The object of each site of the shape.
    pub(super) locks: Vec<u32>,
    /// The thread or task and its epoch, followed by those that spawns and joins put before it.
    clock: Vec<(u32, u32)>,
}

/// The wait of one party of a deadlock.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Stuck {
    Guard { wanted: usize, held: usize },
    Queue(usize),
    Join(Position),
    Thread,
}

/// The numbered items of one file.
#[derive(Default)]
struct Process<'t> {
    sites: BTreeMap<u32, usize>,
    shapes: BTreeMap<&'t str, (Shape, Vec<Sample>)>,
}

impl Record {
    /// Adds the file of one process.
    ///
    /// # Errors
    /// The text is no record of version 1.
    pub fn add(&mut self, text: &str) -> Result<(), RecordError> {
        let text = text.trim_start_matches('\u{feff}');
        if format!("{HEADING}1\r").starts_with(text) {
            return Ok(());
        }
        let mut lines = text[..text.rfind('\n').map_or(0, |at| at + 1)].lines();
        match lines.next().and_then(|line| line.strip_prefix(HEADING)) {
            Some("1") => {}
            Some(other) => return Err(RecordError::Version(other.to_owned())),
            None => return Err(RecordError::NoRecord),
        }

        self.n_processes += 1;
        let mut process = Process::default();
        for (line_idx, line) in lines.enumerate() {
            let fields = Vec::from_iter(line.split('\t'));
            self.add_fact(&mut process, &fields)
                .ok_or(RecordError::Damaged(line_idx + 2))?;
        }
        for (shape, samples) in process
            .shapes
            .into_values()
            .filter(|(_, samples)| !samples.is_empty())
        {
            self.nestings.entry(shape).or_default().extend(samples);
        }
        Ok(())
    }

    /// Returns a remark if call stacks were taken, and none has a line of the workspace.
    #[must_use]
    pub fn lost_stacks(&self) -> Option<String> {
        let remark = "the recorded call stacks have no lines, so locks that helpers and callbacks take may be missed; stacks need debug information, and `/proc` on Linux";
        let is_lost = self.has_taken_stacks && self.nestings.keys().all(|own| own.stack.is_empty());
        is_lost.then(|| remark.to_owned())
    }

    fn add_fact<'t>(&mut self, process: &mut Process<'t>, fields: &[&'t str]) -> Option<()> {
        match *fields {
            ["source", digest] => _ = self.sources.insert(digest.to_owned()),
            ["site", number, position, mode, kind, waits, guarded] => {
                let site = Site {
                    position: Position::parse(position)?,
                    mode: parse_mode(mode)?,
                    kind: parse_kind(kind)?,
                    waits: waits.parse().ok()?,
                    guarded: guarded.to_owned(),
                };
                let site_idx = self.indices.entry(site.clone()).or_insert_with(|| {
                    self.sites.push(site);
                    self.sites.len() - 1
                });
                process.sites.insert(number.parse().ok()?, *site_idx);
            }
            ["same", one, other] => {
                _ = self.same.insert((process.site(one)?, process.site(other)?))
            }
            ["nest", shape, test, clock, locks] => {
                let (sites, locks): (Vec<u32>, _) = pairs(locks)?.into_iter().unzip();
                let sites: Vec<usize> = sites
                    .iter()
                    .map(|site| process.sites.get(site).copied())
                    .collect::<Option<_>>()?;
                let (shape, samples) = process.shapes.entry(shape).or_default();
                shape.sites =
                    Some(sites).filter(|sites| samples.is_empty() || *sites == shape.sites)?;
                samples.push(Sample {
                    test: test.to_owned(),
                    process: self.n_processes,
                    locks,
                    clock: pairs(clock)?,
                });
            }
            ["stack", shape, ref frames @ ..] => {
                let stack = frames
                    .iter()
                    .filter_map(|frame| Position::parse(frame))
                    .collect();
                process.shapes.entry(shape).or_default().0.stack = stack;
                self.has_taken_stacks = true;
            }
            ["cut", _] => self.n_cut += 1,
            ["moved", site] => _ = self.moved.insert(process.site(site)?),
            ["suspend", site, test, is_task] => {
                let known = self.suspended.entry(process.site(site)?).or_default();
                *known = known.clone().max((is_task.parse().ok()?, test.to_owned()));
            }
            ["stuck", test, ref parties @ ..] => {
                let parties = parties
                    .iter()
                    .map(|party| process.stuck(party))
                    .collect::<Option<_>>()?;
                self.deadlocks.insert(parties, test.to_owned());
                self.has_hung = true;
            }
            ["hang"] => {
                self.has_hung = true;
                self.notes.insert(
                    "a test waited too long and was ended; its output lists the waits".to_owned(),
                );
            }
            ["note", text] => _ = self.notes.insert(text.to_owned()),
            _ => return None,
        }
        Some(())
    }
}

impl Process<'_> {
    fn site(&self, number: &str) -> Option<usize> {
        self.sites.get(&number.parse().ok()?).copied()
    }

    fn stuck(&self, text: &str) -> Option<Stuck> {
        match text.split_once(' ').unwrap_or((text, "")) {
            ("guard", sites) => {
                let (wanted, held) = sites.split_once(':')?;
                Some(Stuck::Guard {
                    wanted: self.site(wanted)?,
                    held: self.site(held)?,
                })
            }
            ("queue", site) => self.site(site).map(Stuck::Queue),
            ("join", position) => Position::parse(position).map(Stuck::Join),
            ("thread", "") => Some(Stuck::Thread),
            _ => None,
        }
    }
}

/// Parses `1:2 3:4`. The list is never empty.
fn pairs(text: &str) -> Option<Vec<(u32, u32)>> {
    let pair = |text: &str| {
        let (first, second) = text.split_once(':')?;
        first.parse().ok().zip(second.parse().ok())
    };
    text.split(' ').map(pair).collect()
}

impl Position {
    /// Parses `FILE:LINE:COLUMN`. Debug information may lack the column.
    fn parse(text: &str) -> Option<Position> {
        fn last_number(text: &str) -> Option<(&str, u32)> {
            let (rest, number) = text.rsplit_once(':')?;
            Some((rest, number.parse().ok()?))
        }
        let (rest, last) = last_number(text)?;
        let ((file, line), column) =
            last_number(rest).map_or(((rest, last), u32::MAX), |line| (line, last));

        let mut parts = Vec::new();
        for part in file.split(['/', '\\']).filter(|part| *part != ".") {
            if part != ".." || parts.pop_if(|parent| *parent != "..").is_none() {
                parts.push(part);
            }
        }
        Some(Position {
            file: parts.join("/"),
            at: LineCol { line, column },
        })
    }
}

fn parse_mode(text: &str) -> Option<Mode> {
    match text {
        "Write" => Some(Mode::Write),
        "Read" => Some(Mode::Read),
        "RecursiveRead" => Some(Mode::RecursiveRead),
        "Upgradable" => Some(Mode::Upgradable),
        "Upgrade" => Some(Mode::Upgrade),
        "Reentrant" => Some(Mode::Reentrant),
        "Permit" => Some(Mode::Permit),
        _ => None,
    }
}

fn parse_kind(text: &str) -> Option<LockKind> {
    match text {
        "Std" => Some(LockKind::Std),
        "Once" => Some(LockKind::Once),
        "Raw" => Some(LockKind::Raw),
        "Map" => Some(LockKind::Map),
        "Async" => Some(LockKind::Async),
        "Owned" => Some(LockKind::Owned),
        _ => None,
    }
}

impl Sample {
    pub(super) fn has_actor_of(&self, other: &Sample) -> bool {
        (self.process, self.clock[0].0) == (other.process, other.clock[0].0)
    }

    /// Returns `true` if spawns and joins keep the two from running at the same time. One thread's
    /// own order does not count, because a test's calls stand for those of many callers.
    pub(super) fn is_ordered_with(&self, other: &Sample) -> bool {
        let follows = |later: &Sample, (actor, epoch): (u32, u32)| {
            later
                .clock
                .iter()
                .any(|entry| entry.0 == actor && entry.1 >= epoch)
        };
        self.process == other.process
            && !self.has_actor_of(other)
            && (follows(self, other.clock[0]) || follows(other, self.clock[0]))
    }
}
