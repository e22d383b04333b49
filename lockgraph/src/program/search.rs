//! The breadth-first search of a program's interleavings.

use std::collections::HashSet;
use std::rc::Rc;

use super::Program;
use super::state::{OpId, State};

/// The result of a search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Search {
    /// The outcome.
    pub outcome: Outcome,
    /// The number of different states that the search reached.
    pub n_states: usize,
}

/// The answer to the question whether a program can get stuck.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The shortest interleaving after which no task can move, although one has not ended.
    Stuck(Vec<Move>),
    /// All tasks end in every interleaving.
    Ends,
    /// The search reached its limit before it found an answer.
    CutOff,
}

/// One step of an interleaving.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Move {
    /// The index of the task.
    pub task_idx: usize,
    /// The index of the operation in its task. It is past the last operation if the task ends.
    pub op_idx: usize,
    /// The kind of step.
    pub kind: MoveKind,
    /// `true` if the task never gets past this step.
    pub is_stuck: bool,
    /// The indices of the moves that keep a stuck task waiting.
    pub held_by: Vec<usize>,
    /// The indices of the acquisitions whose guards the task holds after the step.
    pub guards: Vec<usize>,
}

/// The kind of a step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MoveKind {
    /// The operation completes.
    Runs,
    /// The operation cannot proceed, and the task begins to wait.
    Waits,
    /// The task ends early, because an attempt fails or a flag is set.
    GivesUp,
    /// The task ends after its last operation.
    Ends,
    /// The task could go on, but a blocked task occupies its worker.
    LacksWorker,
}

/// A state, and the step that first led to it: the earlier visit, the task and the kind of step.
struct Visit {
    state: Rc<State>,
    from: Option<(usize, usize, MoveKind)>,
}

impl Program {
    /// Searches at most `max_states` states for the shortest interleaving that gets stuck.
    ///
    /// # Panics
    /// Panics if an operation names a lock, channel or task that the program lacks.
    #[must_use]
    pub fn search(&self, max_states: usize) -> Search {
        let state = Rc::new(State::initial(self));
        let mut seen = HashSet::from([Rc::clone(&state)]);
        let mut visits = vec![Visit { state, from: None }];
        let tasks = || 0..self.tasks.len();

        let (mut at, mut is_cut_off) = (0, false);
        while let Some(state) = visits.get(at).map(|visit| Rc::clone(&visit.state)) {
            let mut can_move = false;
            for task_idx in tasks() {
                let Some((kind, next)) = state.after(self, task_idx) else {
                    continue;
                };
                can_move = true;
                if seen.contains(&next) {
                    continue;
                }
                if visits.len() >= max_states {
                    is_cut_off = true;
                    continue;
                }
                let (state, from) = (Rc::new(next), Some((at, task_idx, kind)));
                seen.insert(Rc::clone(&state));
                visits.push(Visit { state, from });
            }

            if !can_move && tasks().any(|task_idx| state.is_live(task_idx)) {
                return Search {
                    outcome: Outcome::Stuck(self.explain(moves_to(&visits, at), &state)),
                    n_states: visits.len(),
                };
            }
            at += 1;
        }

        Search {
            outcome: if is_cut_off {
                Outcome::CutOff
            } else {
                Outcome::Ends
            },
            n_states: visits.len(),
        }
    }

    /// Marks the last move of each stuck task, and names the moves that keep it waiting.
    fn explain(&self, mut moves: Vec<Move>, state: &State) -> Vec<Move> {
        let stuck = || (0..self.tasks.len()).filter(|task_idx| state.is_live(*task_idx));
        for task_idx in stuck().filter(|task_idx| !state.is_blocked(self, *task_idx)) {
            moves.push(Move::new(task_idx, MoveKind::LacksWorker, state, state));
        }

        let last = |moves: &[Move], id: OpId| {
            let is_it = |own: &Move| (own.task_idx, own.op_idx) == id;
            moves.iter().rposition(is_it)
        };
        let next_of = |task_idx: usize| (task_idx, state.op_idx(task_idx));
        for task_idx in stuck() {
            let at = last(&moves, next_of(task_idx)).expect("a stuck task has a last move");
            let blockers = match moves[at].kind {
                MoveKind::LacksWorker => {
                    Vec::from_iter(state.occupant(self, task_idx).map(next_of))
                }
                _ => state.blockers(self, task_idx),
            };
            let held_by = blockers.into_iter().filter_map(|id| last(&moves, id));
            moves[at].held_by = held_by.collect();
            moves[at].is_stuck = true;
        }
        moves
    }
}

impl Move {
    fn new(task_idx: usize, kind: MoveKind, before: &State, after: &State) -> Move {
        Move {
            task_idx,
            op_idx: before.op_idx(task_idx),
            kind,
            is_stuck: false,
            held_by: Vec::new(),
            guards: after.guards_of(task_idx).collect(),
        }
    }
}

/// Returns the moves from the initial state to the visit at `end`.
fn moves_to(visits: &[Visit], end: usize) -> Vec<Move> {
    let mut moves = Vec::new();
    let mut visit = &visits[end];
    while let Some((earlier, task_idx, kind)) = visit.from {
        let before = &visits[earlier];
        moves.push(Move::new(task_idx, kind, &before.state, &visit.state));
        visit = before;
    }
    moves.reverse();
    moves
}
