//! The search that answers a reachability query. It first finds every location where the queried
//! lock is held, then follows all code that may run from there.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rustc_hash::{FxHashMap as HashMap, FxHashSet as HashSet};

use crate::ir::Name;
use crate::locks::{Acquisition, BodyId, LockFamily, Mode, Wait};
use crate::prover::identity::Lock;
use crate::prover::leads::{Event, Lead, Node, Use};
use crate::prover::unread::is_for_tests;
use crate::prover::values::{contains, is_opaque};
use crate::prover::{Answer, Doubt, DoubtStep, Goal, Prover, Question, Subject};
use crate::span::Span;
use crate::types::{FnId, Ty};
use crate::workspace::Function;

/// The state that the search carries along a call path, such as whether the queried lock is held.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
struct Context {
    /// The strongest mode in which callers hold the queried lock. If the query names no lock and
    /// covers all code that the functions run, this is `Exclusive` throughout.
    guard: Option<Mode>,
    /// `true` if the code may run repeatedly while the lock is held, which turns a `try_lock` into
    /// a wait.
    is_repeated: bool,
    /// `true` if some step of the path is not a resolved call.
    is_inferred: bool,
    /// `true` if the code was reached through a catch-all such as "all types" or "all closures",
    /// with no lock held. Such code is reported only if it acquires exactly the queried lock class.
    is_remote: bool,
}

/// A piece of code to be searched, with the call path by which it was reached.
#[derive(Clone, Copy)]
struct Visit {
    node: Node,
    context: Context,
    /// The index in `Search::steps` of the last step on the call path.
    way: Option<usize>,
}

/// Selects which step of a reported call path the user is advised to declare harmless.
#[derive(Clone, Copy)]
enum Vouch {
    First,
    Last,
}

struct Search<'a> {
    prover: &'a Prover<'a>,
    question: Question<'a>,
    under: Option<Lock<'a>>,
    wanted: Option<Lock<'a>>,
    roots: BTreeSet<FnId>,
    open: VecDeque<Visit>,
    seen: HashSet<(Node, Context)>,
    /// The steps of all paths, each with the index of its predecessor.
    steps: Vec<(DoubtStep, Option<usize>)>,
    /// The callers of each function that the search has found.
    callers: HashMap<FnId, BTreeSet<FnId>>,
    /// The functions that may receive any arguments. These are the queried functions, and those
    /// that acquire the lock after being reached through an unresolved call.
    open_to_all: BTreeSet<FnId>,
    /// The visits of `Node::Arguments`, each with the callers whose arguments have already been
    /// examined. `None` represents an arbitrary caller.
    arguments: Vec<(Visit, BTreeSet<Option<FnId>>)>,
    reported: HashSet<(Span, String)>,
    guards: Vec<Arc<Acquisition>>,
    answer: Answer,
}

pub(super) fn answer(prover: &Prover<'_>, question: Question<'_>) -> Answer {
    let mut answer = Search::run(prover, question).answer;
    answer.doubts.sort_by_key(|doubt| doubt.steps.len());
    answer
}

pub(super) fn guards_within(prover: &Prover<'_>, functions: &[&Function]) -> Vec<Arc<Acquisition>> {
    let question = Question {
        functions,
        under: None,
        goal: Goal::Unread,
        is_assumed: &|_| false,
    };
    let guards = Search::run(prover, question).guards.into_iter();
    let by_class: BTreeMap<_, _> = guards
        .map(|guard| ((guard.lock.class.clone(), guard.blocking_guard), guard))
        .collect();
    by_class.into_values().collect()
}

impl<'a> Search<'a> {
    fn run(prover: &'a Prover<'a>, question: Question<'a>) -> Search<'a> {
        let bodies = || {
            question
                .functions
                .iter()
                .flat_map(|function| function.bodies.iter().copied())
        };
        let wanted = match question.goal {
            Goal::Lock(lock) | Goal::Reentry(lock) => Some(Lock::of(prover, lock)),
            _ => None,
        };
        let mut search = Search {
            prover,
            question,
            under: question.under.map(|lock| Lock::of(prover, lock)),
            wanted,
            roots: bodies().map(|body| FnId(body.function)).collect(),
            open: VecDeque::new(),
            seen: HashSet::default(),
            steps: Vec::new(),
            callers: HashMap::default(),
            open_to_all: bodies().map(|body| FnId(body.function)).collect(),
            arguments: Vec::new(),
            reported: HashSet::default(),
            guards: Vec::new(),
            answer: Answer::default(),
        };

        // For a query about all code that the functions run, start only at their main bodies, which
        // excludes spawned tasks. Other queries also start at closures and async blocks, since a
        // spawned task may hold the lock.
        let counts_all = question.under.is_none()
            && matches!(
                question.goal,
                Goal::Lock(_) | Goal::Call(_) | Goal::CallInAnyTask(_)
            );
        let context = Context {
            guard: counts_all.then_some(Mode::Exclusive),
            ..Context::default()
        };
        for body in bodies().filter(|body| !counts_all || body.part == 0) {
            search.reach(Visit {
                node: Node::Body(body),
                context,
                way: None,
            });
        }

        while !search.open.is_empty() {
            while let Some(visit) = search.open.pop_front() {
                search.visit(visit);
            }
            search.carry_arguments();
        }
        search
    }

    fn reach(&mut self, visit: Visit) {
        if self.seen.insert((visit.node, visit.context)) {
            self.open.push_back(visit);
        }
    }

    fn visit(&mut self, visit: Visit) {
        let prover = self.prover;
        match visit.node {
            Node::Body(body) if visit.context.is_remote && !self.acquires_wanted(body) => return,
            Node::Arguments(..) => self.arguments.push((visit, BTreeSet::new())),
            Node::Body(body) if !prover.index.fn_data(FnId(body.function)).is_model => {
                let step = prover.function_step(FnId(body.function));
                if !self.roots.contains(&FnId(body.function))
                    && (self.question.is_assumed)(&step.subject)
                {
                    return;
                }
                self.answer.followed.insert(step.item);
            }
            _ => {}
        }
        prover
            .events(visit.node)
            .iter()
            .for_each(|event| self.event(visit, event));
    }

    /// Follows the code that may run when the operation `used` (drop, clone, ..) is applied to any
    /// value that an arbitrary caller may pass to `function`.
    fn use_any_arguments(&mut self, visit: Visit, function: FnId, used: Use) {
        let (index, data) = (&self.prover.index, self.prover.index.fn_data(function));
        let scope = index.fn_scope(data, None);

        let is_code = |ty: &Ty| {
            matches!(ty, Ty::Callable(_) | Ty::Future(_))
                || (used == Use::Run && matches!(ty, Ty::Dyn(_) | Ty::Param(..)))
        };
        let is_open = !scope.generics.is_empty()
            || data
                .def
                .params
                .iter()
                .map(|param| index.lower(&param.ty, &scope))
                .chain(scope.self_ty.clone())
                .any(|ty| is_opaque(&ty));
        let takes_code = data
            .def
            .params
            .iter()
            .any(|param| contains(&index.lower(&param.ty, &scope), &is_code));

        let lead = if takes_code && matches!(used, Use::Run | Use::Any) {
            Lead::Stored
        } else {
            Lead::May(Node::AnyType(used))
        };
        if takes_code || is_open {
            self.event(
                visit,
                &Event {
                    leads: vec![lead],
                    ..Event::default()
                },
            );
        }
    }

    /// For each function that drops, clones or otherwise uses its arguments, examines the arguments
    /// of the callers found since the last round.
    fn carry_arguments(&mut self) {
        let prover = self.prover;
        for at in 0..self.arguments.len() {
            let visit = self.arguments[at].0;
            let Node::Arguments(function, used) = visit.node else {
                continue;
            };
            if self.open_to_all.contains(&function) && self.arguments[at].1.insert(None) {
                self.use_any_arguments(visit, function, used);
            }

            for caller in self.callers.get(&function).cloned().unwrap_or_default() {
                if !self.arguments[at].1.insert(Some(caller)) {
                    continue;
                }
                let lowered = prover.lowered(caller);
                for call in prover
                    .exprs(&lowered)
                    .filter(|call| call.targets().contains(&function))
                {
                    let mut leads = Vec::new();
                    call.arguments_used(used, &mut leads);
                    self.event(
                        visit,
                        &Event {
                            step: Some(call.step()),
                            leads,
                            ..Event::default()
                        },
                    );
                }
            }
        }
    }

    /// Returns the strongest mode among the `held` guards that may belong to the queried lock.
    fn strongest(&self, held: &[Arc<Acquisition>]) -> Option<Mode> {
        let lock = self.under.as_ref()?;
        held.iter()
            .filter(|guard| lock.may_be(guard))
            .map(|guard| guard.mode)
            .max()
    }

    fn event(&mut self, visit: Visit, event: &Event) {
        // Ignore the user's assumptions at an acquisition in a callee. Declaring `Mutex::lock`
        // harmless would otherwise dismiss every path to the lock.
        let is_goal = !self.is_root(visit)
            && event
                .leads
                .iter()
                .any(|lead| matches!(lead, Lead::Acquires(_)));
        if !is_goal
            && event
                .step
                .as_ref()
                .is_some_and(|step| self.is_left_out(step))
        {
            return;
        }

        let counts =
            self.is_root(visit) || !matches!(self.question.goal, Goal::CallUnderOwnGuard(_));
        let is_named = |guard: &Arc<Acquisition>| {
            self.question
                .under
                .is_some_and(|own| own.lock.class == guard.lock.class)
        };
        let own = self
            .strongest(&event.held)
            .filter(|_| counts && (!visit.context.is_remote || event.held.iter().any(is_named)));
        if let (
            Node::Body(body),
            Context {
                guard: None,
                is_inferred: true,
                is_remote: false,
                ..
            },
        ) = (visit.node, visit.context)
        {
            self.open_to_all.extend(own.map(|_| FnId(body.function)));
        }

        let is_in_loop = |held: &Vec<_>| visit.context.guard.or(self.strongest(held)).is_some();
        let is_repeated =
            visit.context.is_repeated || event.in_loop.as_ref().is_some_and(is_in_loop);
        let mut here = Visit {
            context: Context {
                guard: visit.context.guard.max(own),
                is_repeated,
                ..visit.context
            },
            ..visit
        };
        if let Some(step) = &event.step {
            here.way = Some(self.steps.len());
            self.steps.push((step.clone(), visit.way));
        }
        if matches!(self.question.goal, Goal::Unread) {
            self.guards.extend(event.held.iter().cloned());
        }

        for lead in &event.leads {
            let lead = match (lead, self.question.goal) {
                (Lead::InTask(inner), Goal::CallInAnyTask(_)) => inner,
                _ => lead,
            };
            match lead {
                Lead::Calls(body) => self.follow_call(here, *body),
                Lead::May(node) => self.follow(here, *node),
                Lead::Stored if here.context.guard.is_none() => self.follow(here, Node::AnyStored),
                _ if here.context.is_remote && !self.is_wanted(lead) => {}
                // The caller has already reported which lock it passed.
                Lead::Acquires(wanted)
                    if own.is_none()
                        && !self.is_root(visit)
                        && self.is_resolved(visit)
                        && self.prover.is_generic(wanted) => {}
                _ => {
                    let guarded = here
                        .context
                        .guard
                        .and_then(|guard| self.under_guard(here, guard, event, lead));
                    if let Some(reason) = guarded.or_else(|| self.anywhere(here, lead)) {
                        self.answer.reaches_lock |= self.is_wanted(lead);
                        self.doubt(
                            here.way,
                            reason,
                            if is_goal { Vouch::First } else { Vouch::Last },
                        );
                    }
                }
            }
        }
    }

    fn is_wanted(&self, lead: &Lead) -> bool {
        matches!((lead, &self.wanted), (Lead::Acquires(own), Some(lock)) if own.lock.class == lock.acquisition.lock.class)
    }

    /// Returns `true` if `body` acquires the lock that the query searches for, directly or through
    /// resolved calls.
    fn acquires_wanted(&self, body: BodyId) -> bool {
        let (workspace, Some(lock)) = (self.prover.workspace, &self.wanted) else {
            return false;
        };
        let found = workspace
            .starts
            .get(&body.function)
            .and_then(|start| workspace.bodies().get(start + body.part as usize));
        let mut effects = found.iter().flat_map(|body| {
            body.points
                .iter()
                .flat_map(|point| workspace.effects(body, point))
        });
        effects.any(|effect| effect.acquisition.lock.class == lock.acquisition.lock.class)
    }

    fn is_left_out(&self, step: &DoubtStep) -> bool {
        match &step.subject {
            Subject::Cfg { predicate, .. } => is_for_tests(predicate),
            call => (self.question.is_assumed)(call),
        }
    }

    fn follow_call(&mut self, from: Visit, body: BodyId) {
        let mut context = from.context;
        if let Node::Body(caller) = from.node {
            self.callers
                .entry(FnId(body.function))
                .or_default()
                .insert(FnId(caller.function));
            let callee = self.prover.index.fn_data(FnId(body.function)).path;
            let mut way = std::iter::successors(from.way, |at| self.steps[*at].1);
            context.is_repeated |= context.guard.is_some()
                && body.part == 0
                && way.any(|at| self.steps[at].0.item == callee);
        }
        self.reach(Visit {
            node: Node::Body(body),
            context,
            ..from
        });
    }

    fn follow(&mut self, from: Visit, node: Node) {
        let (index, processes) = (&self.prover.index, &self.prover.processes);
        let item = match node {
            Node::Body(body) => Some(index.fn_data(FnId(body.function)).path),
            Node::Type(ty, _) => Some(index.type_data(ty).path),
            _ => None,
        };
        // Code that belongs to another program cannot run here.
        let meets = |item: Name| {
            self.roots.iter().any(|root| {
                processes
                    .of_item(&index.fn_data(*root).path)
                    .meets(processes.of_item(&item))
            })
        };
        if !item.is_none_or(meets) {
            return;
        }

        let is_closure = matches!(node, Node::Body(body) if body.part > 0);
        let is_any = matches!(node, Node::AnyType(_) | Node::AnyStored | Node::KeptBy(_));
        let is_remote = from.context.is_remote || is_any;
        match from.context.guard {
            Some(_) if from.context.is_remote && is_any => {}
            Some(guard) => {
                let context = Context {
                    guard: Some(guard),
                    is_repeated: true,
                    is_inferred: true,
                    ..from.context
                };
                self.reach(Visit {
                    node,
                    context,
                    ..from
                });
            }
            None if is_closure => self.reach(Visit { node, ..from }),
            // The node may acquire the lock itself, and then try to acquire it again.
            None if self.under.is_some() => {
                self.reach(Visit {
                    node,
                    context: Context {
                        is_inferred: true,
                        is_remote,
                        ..from.context
                    },
                    ..from
                });
            }
            None => {}
        }
    }

    fn is_root(&self, visit: Visit) -> bool {
        matches!(visit.node, Node::Body(body) if self.roots.contains(&FnId(body.function)))
    }

    fn is_resolved(&self, visit: Visit) -> bool {
        matches!(visit.node, Node::Body(body) if self.callers.contains_key(&FnId(body.function)))
    }

    /// Returns the reason why `lead` prevents a proof even if no guard is known to be held, or
    /// `None` if it does not.
    fn anywhere(&self, here: Visit, lead: &Lead) -> Option<String> {
        let lock = self.under.as_ref();
        let is_own = self.is_root(here) || (lock.is_some() && !here.context.is_inferred);

        match (lead, self.question.goal) {
            (Lead::Unread(reason), _) if is_own => Some(reason.to_string()),
            (Lead::LosesFuture, Goal::LostFuture) => {
                Some("may make a future that nobody polls".to_owned())
            }
            (Lead::LosesGuard, Goal::LostGuard) if is_own => {
                Some("acquires a guard under which nothing runs".to_owned())
            }
            (Lead::Operation(_), Goal::LostGuard | Goal::Unread) if is_own => {
                Some("is not known and may acquire a lock".to_owned())
            }
            (Lead::Escapes(guard), _) if lock?.may_have(guard) => Some(format!(
                "may keep a guard of `{}` for longer than is followed",
                lock?.acquisition.lock.class
            )),
            (Lead::Returns(guard), _)
                if lock?.may_be(guard) && !self.is_root(here) && !self.is_resolved(here) =>
            {
                Some(format!(
                    "gives a guard of `{}` to a caller that is not known",
                    guard.lock.class
                ))
            }
            (Lead::Operation(_) | Lead::Exposes(..), _) => may_acquire(lock?, lead),
            _ => None,
        }
    }

    /// Returns the reason why `lead` prevents a proof when it happens while a guard is held, or
    /// `None` if it does not.
    fn under_guard(&self, here: Visit, guard: Mode, event: &Event, lead: &Lead) -> Option<String> {
        let goal = self.question.goal;
        let waits = |wanted: &Acquisition| wanted.wait != Wait::Never || here.context.is_repeated;

        let reason = match (lead, goal) {
            (Lead::Unread(reason), _) => reason.as_str(),
            (Lead::Stored, _) => {
                "runs a closure, function pointer or future that was made elsewhere"
            }
            // The outermost loop of a task that holds no lock is its main loop, not a wait.
            (Lead::Polls(true), _) if self.under.is_none() && self.is_root(here) => return None,
            (Lead::Waits | Lead::Polls(_), _) => {
                "may wait for another task or thread, whose work is not followed"
            }
            (Lead::Suspends, Goal::Suspension) => {
                "may park its task while a blocking guard is held"
            }
            (
                Lead::Callee,
                Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits),
            ) if fits(&event.step.as_ref()?.subject) => "has the name of the check's callee",
            (Lead::Acquires(wanted), Goal::HiddenOrder)
                if here.context.is_inferred && waits(wanted) =>
            {
                "may wait for a lock in an order that the lock graph lacks"
            }
            (Lead::Exposes(..) | Lead::Operation(_), Goal::HiddenOrder) => {
                "may acquire a lock that is not known"
            }
            (Lead::Acquires(wanted), _) => {
                let is_read = guard == Mode::Shared && wanted.mode == Mode::Shared;
                let passes = (is_read && (wanted.family == LockFamily::Map || wanted.reentrant))
                    || (wanted.reentrant && wanted.family == LockFamily::Mutex);
                let counts = waits(wanted) && !(passes && matches!(goal, Goal::Reentry(_)));
                return may_acquire(self.wanted.as_ref().filter(|_| counts)?, lead);
            }
            _ => return may_acquire(self.wanted.as_ref()?, lead),
        };
        Some(reason.to_owned())
    }

    fn doubt(&mut self, way: Option<usize>, reason: String, vouch: Vouch) {
        let back = std::iter::successors(way, |at| self.steps[*at].1);
        let mut steps: Vec<DoubtStep> = back.map(|at| self.steps[at].0.clone()).collect();
        steps.reverse();
        steps.dedup_by_key(|step| step.span);

        let last = steps
            .last()
            .expect("each event of a body has a step, and a search begins at bodies");
        if matches!(last.subject, Subject::Cfg { .. }) {
            self.answer.left_out.push(last.clone());
            if (self.question.is_assumed)(&last.subject) {
                return;
            }
        }

        let message = match &last.subject {
            Subject::Call { name, .. } => format!("`{name}` {reason}"),
            Subject::Cfg { predicate, .. } => format!("a build with `cfg({predicate})` {reason}"),
        };
        // Deduplicate by the end position, which an expression shares with its point.
        let end = Span {
            range: crate::span::TextRange {
                start: last.span.range.end,
                ..last.span.range
            },
            ..last.span
        };
        if self.reported.insert((end, reason)) {
            let to_vouch_for = match vouch {
                Vouch::First => steps[0].subject.clone(),
                Vouch::Last => last.subject.clone(),
            };
            self.answer.doubts.push(Doubt {
                message,
                steps,
                to_vouch_for,
            });
        }
    }
}

/// Returns a message for the report if `lead` may acquire `lock`.
fn may_acquire(lock: &Lock<'_>, lead: &Lead) -> Option<String> {
    let class = &lock.acquisition.lock.class;
    match lead {
        Lead::Acquires(wanted) if wanted.lock.class == *class => {
            Some(format!("may wait for `{class}`"))
        }
        Lead::Acquires(wanted) if lock.may_be(wanted) => Some(format!(
            "acquires `{}`, which may be `{class}`",
            wanted.lock.class
        )),
        Lead::Exposes(at, ty) | Lead::Passes(at, ty) if lock.may_be_at(at.as_ref(), ty) => Some(
            format!("is given what may be `{class}`, and may acquire it"),
        ),
        Lead::Operation(name) if lock.has_operation(*name) => {
            Some(format!("is not known and may acquire `{class}`"))
        }
        _ => None,
    }
}
