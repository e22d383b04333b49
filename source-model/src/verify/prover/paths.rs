//! The graph of a finished search, and the doubts that it gives for each call in the queried
//! functions.

use std::cell::LazyCell;
use std::collections::{BTreeSet, VecDeque};

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::syntax::ir::Name;
use crate::verify::prover::{Doubt, DoubtStep, Subject};

/// One reason to doubt a call in a queried function.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Cause {
    /// The path, which starts at that call.
    pub doubt: Doubt,
    /// The function that may run although no resolved call leads to it, if the path has one. Later
    /// steps are one of the ways from there to the goal.
    pub guessed: Option<DoubtStep>,
    /// `true` if the path rests on a guess, such as a function that may run or a possible caller.
    pub is_guess: bool,
    /// `true` if the last step is a wait for another task or thread.
    pub is_wait: bool,
    /// The code in which the bug could return without a further doubt.
    pub blind: Option<Blind>,
    /// The functions on all ways from the call to a doubt with [`Blind::Values`], if this is one.
    pub through: BTreeSet<Name>,
}

/// The code of which a doubt leaves the audit without any knowledge.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Blind {
    /// The text of the path's last step, which was not read.
    Text,
    /// The path's first and last function, where the extent of a guard is not known.
    Guard,
    /// The same functions, where an unknown call may give a guard.
    Acquisition,
    /// The functions of [`Cause::through`]. They lead to the lock without a guess, so only the flow of
    /// their values keeps the bug out.
    Values,
}

/// The code that a search has visited, and the ways between its pieces.
#[derive(Default)]
pub(super) struct Paths {
    vertices: Vec<Vertex>,
    n_edges: usize,
}

/// The part that a piece of code plays in a path.
#[derive(Clone)]
pub(super) enum Role {
    /// A body of a queried function, where paths start.
    Start,
    /// A function or closure that is only guessed to run.
    Guessed(DoubtStep),
    Other,
}

struct Vertex {
    role: Role,
    edges: Vec<Edge>,
}

struct Edge {
    step: Option<DoubtStep>,
    end: End,
}

/// The end of an edge.
pub(super) enum End {
    Vertex(usize),
    /// The edge's step prevents a proof.
    Doubt {
        reason: String,
        blind: Option<Blind>,
        is_guess: bool,
        is_wait: bool,
    },
}

impl Paths {
    pub(super) fn add_vertex(&mut self, role: Role) -> usize {
        let edges = Vec::new();
        self.vertices.push(Vertex { role, edges });
        self.vertices.len() - 1
    }

    pub(super) fn add_edge(&mut self, from: usize, step: Option<DoubtStep>, end: End) {
        self.vertices[from].edges.push(Edge { step, end });
        self.n_edges += 1;
    }

    pub(super) fn n_edges(&self) -> usize {
        self.n_edges
    }

    pub(super) fn is_start(&self, vertex: usize) -> bool {
        matches!(self.vertices[vertex].role, Role::Start)
    }

    /// Returns, for each vertex from which a doubt can be reached, the first edge of a shortest way.
    /// Ways do not pass through the vertices that `ends` accepts. With `only`, other doubts do not count.
    fn ways_to_doubts(
        &self,
        only: Option<Blind>,
        ends: impl Fn(usize) -> bool,
    ) -> Vec<Option<usize>> {
        let mut incoming = vec![Vec::new(); self.vertices.len()];
        let (mut next, mut open) = (vec![None; self.vertices.len()], VecDeque::new());
        for (from, vertex) in self.vertices.iter().enumerate() {
            for (idx, edge) in vertex.edges.iter().enumerate() {
                match edge.end {
                    End::Vertex(to) => incoming[to].push((from, idx)),
                    End::Doubt { blind, .. }
                        if next[from].is_none() && (only.is_none() || blind == only) =>
                    {
                        next[from] = Some(idx);
                        open.push_back(from);
                    }
                    End::Doubt { .. } => {}
                }
            }
        }
        while let Some(to) = open.pop_front() {
            for (from, idx) in incoming[to].iter().filter(|_| !ends(to)) {
                if next[*from].is_none() {
                    next[*from] = Some(*idx);
                    open.push_back(*from);
                }
            }
        }
        next
    }

    /// Returns, for each vertex, `true` if a doubt can be reached from it.
    pub(super) fn doubtful(&self) -> Vec<bool> {
        let ways = self.ways_to_doubts(None, |_| false);
        ways.iter().map(Option::is_some).collect()
    }

    /// Returns every cause of every doubtful call in the queried functions, shortest first.
    pub(super) fn causes(&self) -> Vec<Cause> {
        let ways = self.ways_to_doubts(None, |vertex| self.is_start(vertex));
        let to_lock = LazyCell::new(|| {
            self.ways_to_doubts(Some(Blind::Values), |vertex| self.is_start(vertex))
        });
        let (mut causes, mut seen) = (Vec::new(), HashSet::default());
        for vertex in self.vertices.iter() {
            let starts = vertex.edges.iter();
            for edge in starts.filter(|_| matches!(vertex.role, Role::Start)) {
                let mut own = self.causes_of(edge, &ways);
                for cause in own
                    .iter_mut()
                    .filter(|cause| cause.blind == Some(Blind::Values))
                {
                    cause.through = self.functions_on(edge, &to_lock);
                }
                // An expression and its point share their end.
                let end = |step: &DoubtStep| (step.span.file, step.span.range.end);
                causes.extend(own.into_iter().filter(|cause| {
                    let steps = &cause.doubt.steps;
                    let source = cause.guessed.as_ref().or(steps.last());
                    seen.insert((end(&steps[0]), source.map(end), cause.doubt.message.clone()))
                }));
            }
        }
        causes.sort_by_key(|cause| cause.doubt.steps.len());
        causes
    }

    /// Returns the functions on all of the `ways` that start with `first`.
    fn functions_on(&self, first: &Edge, ways: &[Option<usize>]) -> BTreeSet<Name> {
        let (mut open, mut seen, mut functions) =
            (vec![first], HashSet::default(), BTreeSet::new());
        while let Some(edge) = open.pop() {
            match edge.end {
                End::Vertex(to) if ways[to].is_some() => {
                    if !self.is_start(to) && seen.insert(to) {
                        open.extend(&self.vertices[to].edges);
                    }
                }
                End::Doubt {
                    blind: Some(Blind::Values),
                    ..
                } => {}
                _ => continue,
            }
            functions.extend(edge.step.as_ref().map(|step| step.item));
        }
        functions
    }

    /// Returns the doubts and the guessed functions that are nearest to `first`.
    fn causes_of<'p>(&'p self, first: &'p Edge, ways: &[Option<usize>]) -> Vec<Cause> {
        let mut arrivals: HashMap<usize, (Option<usize>, &Edge)> = HashMap::default();
        let (mut open, mut causes) = (VecDeque::from([(None, first)]), Vec::new());
        while let Some((from, edge)) = open.pop_front() {
            let guessed = match edge.end {
                End::Doubt { .. } => None,
                End::Vertex(to) if ways[to].is_none() || arrivals.contains_key(&to) => continue,
                End::Vertex(to) => {
                    arrivals.insert(to, (from, edge));
                    let vertex = &self.vertices[to];
                    match &vertex.role {
                        Role::Start => continue,
                        Role::Guessed(function) => Some(function.clone()),
                        Role::Other => {
                            open.extend(vertex.edges.iter().map(|edge| (Some(to), edge)));
                            continue;
                        }
                    }
                }
            };

            let back = std::iter::successors(Some((from, edge)), |(from, _)| {
                from.map(|from| arrivals[&from])
            });
            let mut path: Vec<&Edge> = back.map(|(_, edge)| edge).collect();
            path.reverse();
            while let Some(End::Vertex(to)) = path.last().map(|edge| &edge.end) {
                let idx = ways[*to].expect("the vertex leads to a doubt");
                path.push(&self.vertices[*to].edges[idx]);
            }
            causes.extend(cause(&path, guessed));
        }
        causes
    }
}

fn cause(path: &[&Edge], guessed: Option<DoubtStep>) -> Option<Cause> {
    let End::Doubt {
        reason,
        blind,
        is_guess,
        is_wait,
    } = &path.last()?.end
    else {
        return None;
    };
    let mut steps: Vec<DoubtStep> = path.iter().filter_map(|edge| edge.step.clone()).collect();
    steps.dedup_by_key(|step| step.span);
    let last = &steps.last()?.subject;
    let (message, to_vouch_for) = match last {
        Subject::Call { name, .. } => (format!("`{name}` {reason}"), &steps[0].subject),
        Subject::Cfg { predicate, .. } => {
            (format!("a build with `cfg({predicate})` {reason}"), last)
        }
    };
    Some(Cause {
        blind: blind.filter(|_| guessed.is_none()),
        is_wait: *is_wait,
        is_guess: *is_guess || guessed.is_some(),
        through: BTreeSet::new(),
        guessed,
        doubt: Doubt {
            message,
            to_vouch_for: to_vouch_for.clone(),
            steps,
        },
    })
}
