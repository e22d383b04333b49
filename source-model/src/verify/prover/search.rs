//! The search that answers a reachability query. It first finds every location where the queried
//! lock is held, then follows all code that may run from there.

mod arguments;
mod guesses;
mod reasons;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::workspace::Function;
use crate::base::ids::FnId;
use crate::base::locks::{Acquisition, BodyId, Mode};
use crate::syntax::ir::Name;
use crate::types::CallableTy;
use crate::verify::prover::effects::{Effect, Event, Gap, Node};
use crate::verify::prover::identity::Lock;
use crate::verify::prover::paths::{Blind, Cause, End, Paths, Role};
use crate::verify::prover::reaching::Reaching;
use crate::verify::prover::unread::is_for_tests;
use crate::verify::prover::{Answer, DoubtStep, Goal, Prover, Question, Subject};
use arguments::Arguments;
use guesses::{Basis, Context, Stage};

/// The number of edges after which a search stops. Each way that is still open is then a doubt.
const N_STEPS_MAX: usize = 1_000_000;

/// The result of a query whose assumptions name places.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Explanation {
    /// The answer, without its doubts.
    pub answer: Answer,
    /// The doubts.
    pub causes: Vec<Cause>,
    /// The assumed steps behind which there is a doubt.
    pub relied_on: Vec<DoubtStep>,
}

/// A piece of code to be searched.
#[derive(Clone, Copy)]
struct Visit {
    node: Node,
    context: Context,
    /// The visit's vertex in `Search::paths`.
    vertex: usize,
}

/// An event of a visit, with the guards of the event added to the visit's context.
#[derive(Clone, Copy)]
struct Here<'e> {
    visit: Visit,
    event: &'e Event,
}

struct Search<'a> {
    prover: &'a Prover<'a>,
    question: Question<'a>,
    /// The user's assumptions, or `None` once the search has gone on behind them.
    is_assumed: Option<&'a dyn Fn(&DoubtStep) -> bool>,
    under: Option<Lock<'a>>,
    wanted: Option<Lock<'a>>,
    reaching: OnceCell<Reaching>,
    /// `true` if the call of any stored function may be the goal.
    is_stored_wanted: bool,
    roots: BTreeSet<FnId>,
    /// For each crate that was met, `true` if it can be in one program with the roots.
    linked: HashMap<Name, bool>,
    /// The visits to make: those without a guess, and then the others, which a cut hits first.
    open: [VecDeque<Visit>; 2],
    seen: HashMap<(Node, Context), usize>,
    paths: Paths,
    /// The vertices at which the search has stopped for lack of steps.
    cut: BTreeSet<usize>,
    /// The node of each vertex, and the vertex from which it was first reached.
    origins: Vec<(Node, Option<usize>)>,
    /// The callers of each function that the search has found, each with the basis of its call.
    callers: HashMap<FnId, Vec<(Basis, FnId)>>,
    /// The functions that a resolved call has reached.
    resolved: BTreeSet<FnId>,
    /// The functions that any of their callers may have called: the queried ones, and theirs.
    open_to_all: BTreeSet<FnId>,
    arguments: Vec<Arguments>,
    /// The types of the stored functions that are called, indexed by `Node::Stored`.
    signatures: Vec<Option<Arc<CallableTy>>>,
    /// The assumed steps, each with the events that it keeps out of the search.
    assumed: Vec<(DoubtStep, Visit, Vec<Event>)>,
    guards: Vec<Arc<Acquisition>>,
    result: Explanation,
}

/// Answers a query. `is_assumed` replaces the question's own predicate, and sees each step's place.
#[must_use]
pub fn explain(
    prover: &Prover<'_>,
    question: Question<'_>,
    is_assumed: &dyn Fn(&DoubtStep) -> bool,
) -> Explanation {
    let mut search = Search::run(prover, question, is_assumed);
    let mut result = std::mem::take(&mut search.result);
    result.causes = search.paths.causes();
    result.relied_on.extend(search.needed_assumptions());
    result
}

pub(super) fn guards_within(prover: &Prover<'_>, functions: &[&Function]) -> Vec<Arc<Acquisition>> {
    let question = Question {
        functions,
        under: None,
        goal: Goal::Unread,
        is_assumed: &|_| false,
    };
    let guards = Search::run(prover, question, &|_| false).guards.into_iter();
    let by_class: BTreeMap<_, _> = guards
        .map(|guard| ((guard.lock.class.clone(), guard.blocking_guard), guard))
        .collect();
    by_class.into_values().collect()
}

impl<'a> Search<'a> {
    fn run(
        prover: &'a Prover<'a>,
        question: Question<'a>,
        is_assumed: &'a dyn Fn(&DoubtStep) -> bool,
    ) -> Search<'a> {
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
            is_assumed: Some(is_assumed),
            under: question.under.map(|lock| Lock::of(prover, lock)),
            wanted,
            reaching: OnceCell::new(),
            roots: bodies().map(|body| FnId(body.function)).collect(),
            linked: HashMap::default(),
            open: Default::default(),
            seen: HashMap::default(),
            paths: Paths::default(),
            cut: BTreeSet::new(),
            origins: Vec::new(),
            callers: HashMap::default(),
            resolved: BTreeSet::new(),
            is_stored_wanted: match question.goal {
                // Where every lock counts, there is none to reason from.
                Goal::HiddenOrder => true,
                Goal::Call(fits) | Goal::CallInAnyTask(fits) | Goal::CallUnderOwnGuard(fits) => {
                    prover.code_fields().iter().any(|name| {
                        fits(&Subject::Call {
                            name: *name,
                            path: None,
                        })
                    })
                }
                _ => false,
            },
            open_to_all: bodies().map(|body| FnId(body.function)).collect(),
            arguments: Vec::new(),
            signatures: Vec::new(),
            assumed: Vec::new(),
            guards: Vec::new(),
            result: Explanation::default(),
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
            search.add_visit(Node::Body(body), context, Role::Start, None);
        }
        search.finish();
        search
    }

    fn finish(&mut self) {
        while let Some(idx) = self.open.iter().position(|queue| !queue.is_empty()) {
            while let Some(visit) = self.open[idx].pop_front() {
                if !self.cuts(visit) {
                    self.visit(visit);
                }
            }
            self.carry_arguments();
        }
    }

    /// Returns `true`, and makes `visit` a doubt, if the search has used up its steps.
    fn cuts(&mut self, visit: Visit) -> bool {
        let is_spent = self.paths.n_edges() >= N_STEPS_MAX;
        if is_spent && self.cut.insert(visit.vertex) {
            let step = match visit.node {
                Node::Body(body) => Some(self.prover.body_step(body)),
                _ => None,
            };
            let end = End::Doubt {
                reason: format!(
                    "was not followed, because the search stops after {N_STEPS_MAX} steps"
                ),
                blind: None,
                is_guess: true,
                is_wait: false,
            };
            self.paths.add_edge(visit.vertex, step, end);
        }
        is_spent
    }

    /// Continues the search behind the assumed steps, and returns those that hide a doubt.
    fn needed_assumptions(mut self) -> Vec<DoubtStep> {
        self.is_assumed = None;
        let mut starts = Vec::new();
        for (step, visit, events) in std::mem::take(&mut self.assumed) {
            let vertex = self.add_vertex(visit.node, Role::Other, Some(visit.vertex));
            for event in &events {
                self.event(Visit { vertex, ..visit }, event);
            }
            starts.push((step, vertex));
        }
        if starts.is_empty() {
            return Vec::new();
        }

        self.finish();
        self.carry_arguments();
        self.finish();
        let doubtful = self.paths.doubtful();
        starts.retain(|(_, vertex)| doubtful[*vertex]);
        starts.into_iter().map(|(step, _)| step).collect()
    }

    fn reaching(&self) -> &Reaching {
        self.reaching.get_or_init(|| {
            let locks: Vec<&Lock<'_>> = self.under.iter().chain(&self.wanted).collect();
            Reaching::of(self.prover, self.question.goal, &locks)
        })
    }

    fn add_vertex(&mut self, node: Node, role: Role, from: Option<usize>) -> usize {
        self.origins.push((node, from));
        self.paths.add_vertex(role)
    }

    fn add_visit(
        &mut self,
        node: Node,
        context: Context,
        role: Role,
        from: Option<usize>,
    ) -> usize {
        let vertex = self.add_vertex(node, role, from);
        self.seen.insert((node, context), vertex);
        self.open[usize::from(context.basis >= Basis::Named)].push_back(Visit {
            node,
            context,
            vertex,
        });
        vertex
    }

    /// Notes that the event at `here` may run `node`, and visits the node unless that was done.
    fn reach(&mut self, here: Here<'_>, node: Node, mut context: Context) {
        if let (Node::Body(body), Basis::Named | Basis::Any, Stage::First) =
            (node, context.basis, context.stage)
            && !self.reaching().may_include(body)
        {
            context.stage = Stage::Aside;
        }
        let from = here.visit;
        let role = || match (from.node, node) {
            (Node::Body(outer), Node::Body(body))
                if body.part > 0
                    && body.function == outer.function
                    && self.paths.is_start(from.vertex) =>
            {
                Role::Start
            }
            (_, Node::Body(body)) if context.basis >= Basis::Stored => {
                Role::Guessed(self.prover.body_step(body))
            }
            _ => Role::Other,
        };
        let end = match self.seen.get(&(node, context)) {
            Some(vertex) => End::Vertex(*vertex),
            None => End::Vertex(self.add_visit(node, context, role(), Some(from.vertex))),
        };
        self.paths
            .add_edge(from.vertex, here.event.step.clone(), end);
    }

    fn visit(&mut self, visit: Visit) {
        let prover = self.prover;
        let events = match visit.node {
            Node::Arguments(..) => return self.arguments.push(Arguments::of(visit)),
            Node::Stored(idx) => {
                let matters = |body| self.is_worth_a_visit(body, visit.context);
                let signature = self.signatures[idx].as_deref();
                let others = signature
                    .into_iter()
                    .flat_map(|ty| prover.stored_library_code(ty));
                std::iter::once(prover.stored_code(signature, matters))
                    .chain(others)
                    .collect()
            }
            node => prover.events(node),
        };
        if let Node::Body(body) = visit.node
            && !prover.index.fn_data(FnId(body.function)).is_model
        {
            // A stored closure may have captured what any caller passed to its function.
            if body.part > 0 && visit.context.basis >= Basis::Stored {
                self.open_to_all.insert(FnId(body.function));
            }
            let step = prover.function_step(FnId(body.function));
            if !self.is_root(visit) && self.assumes(&step) {
                return self.assumed.push((step, visit, events.to_vec()));
            }
            if visit.context.basis < Basis::Stored || self.reaching().may_include(body) {
                self.result.answer.followed.insert(step.item);
            }
        }
        events.iter().for_each(|event| self.event(visit, event));
    }

    fn assumes(&self, step: &DoubtStep) -> bool {
        self.is_assumed.is_some_and(|is_assumed| is_assumed(step))
    }

    /// Returns the strongest mode among the `held` guards that may belong to the queried lock.
    fn strongest(&self, held: &[Arc<Acquisition>]) -> Option<Mode> {
        let lock = self.under.as_ref()?;
        held.iter()
            .filter(|guard| lock.may_be(guard))
            // Only a re-entry depends on the mode, and each mode is searched separately.
            .map(|guard| match self.question.goal {
                Goal::Reentry(_) => guard.mode,
                _ => Mode::Exclusive,
            })
            .max()
    }

    /// Returns `true` if the search leaves an event out: it is test code, or it is assumed.
    fn leaves_out(&mut self, visit: Visit, event: &Event) -> bool {
        let Some(step) = &event.step else {
            return false;
        };
        if let Subject::Cfg { predicate, .. } = &step.subject {
            return is_for_tests(predicate);
        }
        // An assumption does not apply to an acquisition in a callee. Declaring `Mutex::lock`
        // harmless would otherwise dismiss every path to the lock.
        let acquires = |effect: &Effect| matches!(effect, Effect::Acquires(_));
        let is_goal = !self.is_root(visit) && event.effects.iter().any(acquires);
        let is_assumed = !is_goal && self.assumes(step);
        if is_assumed {
            self.assumed
                .push((step.clone(), visit, vec![event.clone()]));
        }
        is_assumed
    }

    fn event(&mut self, visit: Visit, event: &Event) {
        if self.leaves_out(visit, event) {
            return;
        }

        let counts =
            self.is_root(visit) || !matches!(self.question.goal, Goal::CallUnderOwnGuard(_));
        let is_named = |guard: &Arc<Acquisition>| {
            self.question
                .under
                .is_some_and(|under| under.lock.class == guard.lock.class)
        };
        let own = self.strongest(&event.held).filter(|_| {
            counts && (visit.context.basis < Basis::Any || event.held.iter().any(is_named))
        });
        if let (Node::Body(body), None, Basis::Typed | Basis::Stored | Basis::Named) =
            (visit.node, visit.context.guard, visit.context.basis)
        {
            self.open_to_all.extend(own.map(|_| FnId(body.function)));
        }

        let is_in_loop = |held: &Vec<_>| visit.context.guard.or(self.strongest(held)).is_some();
        let context = Context {
            guard: visit.context.guard.max(own),
            is_repeated: visit.context.is_repeated
                || event.in_loop.as_ref().is_some_and(is_in_loop),
            ..visit.context
        };
        let here = Here {
            visit: Visit { context, ..visit },
            event,
        };
        if matches!(self.question.goal, Goal::Unread) {
            self.guards.extend(event.held.iter().cloned());
        }

        for effect in &event.effects {
            let effect = match (effect, self.question.goal) {
                (Effect::InTask(inner), Goal::CallInAnyTask(_)) => inner,
                _ => effect,
            };
            match effect {
                Effect::Calls(body) => self.follow_call(here, *body),
                Effect::May(node) => self.follow(here, *node, Basis::Typed),
                Effect::Named(function) => self.follow(here, Node::Body(*function), Basis::Named),
                Effect::Converts(method) => self.follow_conversion(here, *method),
                Effect::OnArgument(used) if context.basis >= Basis::Stored => {
                    self.follow(here, Node::AnyType(*used), Basis::Any);
                }
                Effect::Stored(signature) if !self.is_stored_wanted => {
                    let known = self.signatures.iter().position(|other| other == signature);
                    let idx = known.unwrap_or(self.signatures.len());
                    self.signatures
                        .extend(known.is_none().then(|| signature.clone()));
                    let basis = signature.as_ref().map_or(Basis::Any, |_| Basis::Stored);
                    self.follow(here, Node::Stored(idx), basis);
                }
                // The caller has already reported which lock it passed.
                Effect::Acquires(wanted)
                    if own.is_none()
                        && !self.is_root(visit)
                        && self.is_resolved(visit)
                        && self.prover.is_generic(wanted) => {}
                _ => self.judge(here, effect),
            }
        }
    }

    /// Adds the doubt that `effect` causes, if any.
    fn judge(&mut self, here: Here<'_>, effect: &Effect) {
        let Some(reason) = self.reason(here, effect) else {
            return;
        };
        let step = here.event.step.as_ref();
        let disabled = step.filter(|step| matches!(step.subject, Subject::Cfg { .. }));
        self.result.answer.left_out.extend(disabled.cloned());
        if !self.may_matter(here, effect) {
            return;
        }
        if let Some(step) = disabled.filter(|step| self.assumes(step)) {
            return self.result.relied_on.push(step.clone());
        }
        self.result.answer.reaches_lock |= self.is_wanted(effect);
        let blind = match effect {
            Effect::Unread(_, Gap::Text(_) | Gap::Generated) => Some(Blind::Text),
            Effect::Escapes(_) | Effect::Returns(_) => Some(Blind::Guard),
            Effect::Operation(_) | Effect::Exposes(..) => here
                .visit
                .context
                .guard
                .is_none()
                .then_some(Blind::Acquisition),
            _ if self.is_wanted(effect) && here.visit.context.basis < Basis::Stored => {
                Some(Blind::Values)
            }
            _ => None,
        };
        self.paths.add_edge(
            here.visit.vertex,
            step.cloned(),
            End::Doubt {
                reason,
                blind,
                is_guess: here.visit.context.basis >= Basis::Named,
                is_wait: step.is_some() && matches!(effect, Effect::Waits | Effect::Polls(_)),
            },
        );
    }

    fn is_wanted(&self, effect: &Effect) -> bool {
        matches!((effect, &self.wanted), (Effect::Acquires(own), Some(lock)) if own.lock.class == lock.acquisition.lock.class)
    }

    fn follow_call(&mut self, here: Here<'_>, body: BodyId) {
        let (from, mut context) = (here.visit, here.visit.context);
        if !self.is_worth_a_visit(body, context) {
            return;
        }
        if let Node::Body(caller) = from.node {
            self.add_caller(body, (context.basis, FnId(caller.function)));
            self.resolved.insert(FnId(body.function));
            let mut way = std::iter::successors(Some(from.vertex), |at| self.origins[*at].1);
            let is_callee = |at: usize| matches!(self.origins[at].0, Node::Body(own) if own.function == body.function);
            context.is_repeated |= context.guard.is_some() && body.part == 0 && way.any(is_callee);
        }
        self.reach(here, Node::Body(body), context);
    }

    fn is_root(&self, visit: Visit) -> bool {
        matches!(visit.node, Node::Body(body) if self.roots.contains(&FnId(body.function)))
    }

    fn is_resolved(&self, visit: Visit) -> bool {
        matches!(visit.node, Node::Body(body) if self.resolved.contains(&FnId(body.function)))
    }
}
