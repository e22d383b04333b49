//! The state of a running program, and the effect of each operation on it.

use super::{Access, MoveKind, Op, Policy, Program, Wait};

/// An operation, by the index of its task and its index in that task.
pub(super) type OpId = (usize, usize);

/// Everything that decides how a program can go on.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct State {
    tasks: Vec<TaskState>,
    /// The acquisitions whose guards are held, sorted.
    guards: Vec<OpId>,
    /// The tasks that wait where the order of arrival matters, first come first.
    queue: Vec<usize>,
    /// The number of messages in each channel.
    messages: Vec<usize>,
    /// The flags that are set, sorted.
    flags: Vec<usize>,
    /// The signals that store a notification, sorted.
    stored: Vec<usize>,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
struct TaskState {
    op_idx: usize,
    status: Status,
    has_worker: bool,
    is_paused: bool,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash)]
enum Status {
    Unborn,
    Ready,
    Waiting,
    Notified,
    Ended,
}

impl State {
    pub(super) fn initial(program: &Program) -> State {
        let task = |task_idx: usize| {
            let mut ops = program.tasks.iter().flat_map(|task| &task.ops);
            let is_spawned = ops.any(|op| *op == Op::Spawn(task_idx));
            TaskState {
                op_idx: 0,
                status: if is_spawned {
                    Status::Unborn
                } else {
                    Status::Ready
                },
                has_worker: false,
                is_paused: false,
            }
        };
        State {
            tasks: (0..program.tasks.len()).map(task).collect(),
            guards: Vec::new(),
            queue: Vec::new(),
            messages: program.channels.iter().map(|own| own.n_messages).collect(),
            flags: Vec::new(),
            stored: Vec::new(),
        }
    }

    /// Returns the index of the task's next operation.
    pub(super) fn op_idx(&self, task_idx: usize) -> usize {
        self.tasks[task_idx].op_idx
    }

    /// Returns the indices of the acquisitions whose guards the task holds.
    pub(super) fn guards_of(&self, task_idx: usize) -> impl Iterator<Item = usize> {
        let own = self.guards.iter().filter(move |(own, _)| *own == task_idx);
        own.map(|(_, op_idx)| *op_idx)
    }

    /// Returns `true` if the task has started, has not ended and is still polled.
    pub(super) fn is_live(&self, task_idx: usize) -> bool {
        let task = self.tasks[task_idx];
        !matches!(task.status, Status::Unborn | Status::Ended) && !task.is_paused
    }

    /// Returns `true` if the task has begun to wait, and its operation still cannot proceed.
    pub(super) fn is_blocked(&self, program: &Program, task_idx: usize) -> bool {
        self.tasks[task_idx].status == Status::Waiting && !self.can_proceed(program, task_idx)
    }

    /// Returns the other task that occupies the task's worker.
    pub(super) fn occupant(&self, program: &Program, task_idx: usize) -> Option<usize> {
        let worker = program.tasks[task_idx].worker?;
        (0..self.tasks.len()).find(|other| {
            *other != task_idx
                && self.tasks[*other].has_worker
                && program.tasks[*other].worker == Some(worker)
        })
    }

    /// Runs the task for one step. Returns `None` if it cannot move.
    pub(super) fn after(&self, program: &Program, task_idx: usize) -> Option<(MoveKind, State)> {
        if !self.is_live(task_idx)
            || self.is_blocked(program, task_idx)
            || self.occupant(program, task_idx).is_some()
        {
            return None;
        }

        let mut next = self.clone();
        let kind = match self.op(program, task_idx) {
            None => MoveKind::Ends,
            Some(Op::EndIfSet(flag)) if self.flags.contains(&flag) => MoveKind::GivesUp,
            Some(op) if self.can_proceed(program, task_idx) => {
                next.run(program, task_idx, op);
                MoveKind::Runs
            }
            Some(op) if op.wait() == Some(Wait::Never) => MoveKind::GivesUp,
            Some(op) => {
                next.begin_to_wait(program, task_idx, op);
                MoveKind::Waits
            }
        };
        if matches!(kind, MoveKind::Ends | MoveKind::GivesUp) {
            next.end(program, task_idx);
        }
        Some((kind, next))
    }

    /// Returns the operations of which the task's wait is the consequence: the holders and earlier
    /// waiters of a lock, the waits of the tasks that would end it, or a notification that is past.
    pub(super) fn blockers(&self, program: &Program, task_idx: usize) -> Vec<OpId> {
        let Some(op) = self.op(program, task_idx) else {
            return Vec::new();
        };
        if let Op::Acquire(lock, access, _) = op {
            return self.excluders(program, task_idx, lock, access);
        }

        let ends_wait = |other: &Op| match (op, *other) {
            (Op::Send(own, _), Op::Recv(other, _))
            | (Op::Recv(own, _), Op::Send(other, _))
            | (Op::Listen(own, _), Op::NotifyOne(other) | Op::NotifyAll(other)) => own == other,
            _ => false,
        };
        let blocker = |other: usize| {
            let (ops, op_idx) = (&program.tasks[other].ops, self.op_idx(other));
            let is_joined = matches!(op, Op::Join(joined, _) if joined == other);
            if self.is_live(other) && (is_joined || ops.iter().skip(op_idx).any(ends_wait)) {
                return Some((other, op_idx));
            }
            let past = ops.iter().take(op_idx).rposition(ends_wait);
            Some((other, past.filter(|_| matches!(op, Op::Listen(..)))?))
        };
        (0..self.tasks.len()).filter_map(blocker).collect()
    }

    fn op(&self, program: &Program, task_idx: usize) -> Option<Op> {
        let ops = &program.tasks[task_idx].ops;
        ops.get(self.op_idx(task_idx)).copied()
    }

    /// Returns the waiting tasks with their operations.
    fn waiting(&self, program: &Program) -> impl Iterator<Item = (usize, Op)> {
        let tasks = (0..self.tasks.len()).filter(|own| self.tasks[*own].status == Status::Waiting);
        tasks.filter_map(|own| Some((own, self.op(program, own)?)))
    }

    fn can_proceed(&self, program: &Program, task_idx: usize) -> bool {
        match self.op(program, task_idx) {
            Some(Op::Acquire(lock, access, _)) => {
                self.excluders(program, task_idx, lock, access).is_empty()
            }
            Some(Op::Send(channel, _)) => {
                let receives =
                    |(_, op): &(usize, Op)| matches!(op, Op::Recv(own, _) if *own == channel);
                let room = match program.channels[channel].capacity {
                    0 => self.waiting(program).filter(receives).count(),
                    capacity => capacity,
                };
                self.messages[channel] < room
            }
            Some(Op::Recv(channel, _)) => self.messages[channel] > 0,
            Some(Op::Join(task, _)) => self.tasks[task].status == Status::Ended,
            Some(Op::Listen(signal, _)) => match self.tasks[task_idx].status {
                Status::Notified => true,
                _ => self.stored.contains(&signal),
            },
            _ => true,
        }
    }

    /// Returns the acquisitions that keep the task from acquiring a lock now.
    fn excluders(
        &self,
        program: &Program,
        task_idx: usize,
        lock: usize,
        access: Access,
    ) -> Vec<OpId> {
        let of_lock = |id: OpId| match program.tasks[id.0].ops[id.1] {
            Op::Acquire(own, access, _) if own == lock => Some((id, access)),
            _ => None,
        };
        let next_of = |task: usize| (task, self.op_idx(task));
        let mut ahead: Vec<(OpId, Access)> =
            self.guards.iter().filter_map(|id| of_lock(*id)).collect();

        let policy = program.locks[lock];
        match policy {
            Policy::Unfair => {}
            Policy::Reentrant => ahead.retain(|((holder, _), _)| *holder != task_idx),
            Policy::Fifo | Policy::Permits(_) => {
                let earlier = self.queue.iter().take_while(|own| **own != task_idx);
                ahead.extend(earlier.filter_map(|own| of_lock(next_of(*own))));
            }
            Policy::WritersFirst => {
                let yields = matches!(access, Access::Shared | Access::Upgradable)
                    && ahead.iter().all(|(_, held)| *held != Access::Upgradable);
                let waiters = self.waiting(program).filter(|_| yields);
                let waiters = waiters.filter_map(|(own, _)| of_lock(next_of(own)));
                ahead.extend(waiters.filter(|(_, wanted)| *wanted == Access::Exclusive));
            }
        }

        match policy {
            Policy::Permits(n_permits) if ahead.len() < n_permits => ahead.clear(),
            Policy::Permits(_) => {}
            _ => ahead.retain(|(_, other)| access.excludes(*other)),
        }
        ahead.into_iter().map(|(id, _)| id).collect()
    }

    fn run(&mut self, program: &Program, task_idx: usize, op: Op) {
        let before = self.tasks[task_idx];
        self.queue.retain(|own| *own != task_idx);
        self.tasks[task_idx] = TaskState {
            op_idx: before.op_idx + 1,
            status: Status::Ready,
            has_worker: op != Op::Await && program.tasks[task_idx].worker.is_some(),
            ..before
        };

        match op {
            Op::Acquire(..) => insert(&mut self.guards, (task_idx, before.op_idx)),
            Op::Release(lock) => {
                let is_it = |(task, op_idx): &OpId| {
                    let op = program.tasks[*task].ops[*op_idx];
                    *task == task_idx && matches!(op, Op::Acquire(own, ..) if own == lock)
                };
                if let Some(at) = self.guards.iter().rposition(is_it) {
                    self.guards.remove(at);
                }
            }
            Op::Send(channel, _) => self.messages[channel] += 1,
            Op::Recv(channel, _) => self.messages[channel] -= 1,
            Op::Spawn(task) if self.tasks[task].status == Status::Unborn => {
                self.tasks[task].status = Status::Ready;
            }
            Op::Pause(task) => self.tasks[task].is_paused = true,
            Op::Set(flag) => insert(&mut self.flags, flag),
            Op::Listen(signal, _) if before.status != Status::Notified => {
                self.stored.retain(|own| *own != signal);
            }
            Op::NotifyOne(signal) => {
                if !self.wake_first(program, signal) {
                    insert(&mut self.stored, signal);
                }
            }
            Op::NotifyAll(signal) => while self.wake_first(program, signal) {},
            Op::Await | Op::Spawn(_) | Op::Join(..) | Op::EndIfSet(_) | Op::Listen(..) => {}
        }
    }

    /// Wakes the first listener of a signal. Returns `false` if there is none.
    fn wake_first(&mut self, program: &Program, signal: usize) -> bool {
        let listens = |task: &usize| matches!(self.op(program, *task), Some(Op::Listen(own, _)) if own == signal);
        let Some(at) = self.queue.iter().position(listens) else {
            return false;
        };
        let task_idx = self.queue.remove(at);
        self.tasks[task_idx].status = Status::Notified;
        true
    }

    fn begin_to_wait(&mut self, program: &Program, task_idx: usize, op: Op) {
        let task = &mut self.tasks[task_idx];
        task.status = Status::Waiting;
        task.has_worker =
            op.wait() == Some(Wait::Thread) && program.tasks[task_idx].worker.is_some();

        let is_ordered = match op {
            Op::Acquire(lock, ..) => {
                matches!(program.locks[lock], Policy::Fifo | Policy::Permits(_))
            }
            _ => matches!(op, Op::Listen(..)),
        };
        self.queue.extend(is_ordered.then_some(task_idx));
    }

    /// Ends the task and the futures that it has paused.
    fn end(&mut self, program: &Program, task_idx: usize) {
        let done = program.tasks[task_idx].ops.iter();
        let paused = done.take(self.op_idx(task_idx)).filter_map(|op| match op {
            Op::Pause(task) => Some(*task),
            _ => None,
        });
        for task in paused.chain([task_idx]) {
            self.tasks[task].status = Status::Ended;
            self.tasks[task].has_worker = false;
            self.guards.retain(|(own, _)| *own != task);
            self.queue.retain(|own| *own != task);
        }
    }
}

/// Adds a value to a sorted list, unless it is there.
fn insert<T: Ord>(sorted: &mut Vec<T>, value: T) {
    if let Err(at) = sorted.binary_search(&value) {
        sorted.insert(at, value);
    }
}
