//! Callbacks: closures and futures that a caller passes to a callee, which calls or polls them
//! while holding its own guards.
//!
//! The callee's summary records each call or poll of a parameter, with the guards held there. Where
//! a caller passes a closure or future, each record becomes a call in the caller. The guards of
//! both functions are held during that call.

use crate::analysis::guards::solve::Solved;
use crate::analysis::substitution::{substitute, substitute_place};
use crate::analysis::summaries::Summaries;
use crate::base::locks::BodyId;
use crate::body::facts::{Call, ChainStep, Dispatch, Held, Point, PointKind};
use crate::body::flow::closures::run_of;
use crate::body::flow::graph::{ParamCall, Place, RawBody, RawCall, Runnable};

/// The maximum number of callbacks stored per body. Only generated code has more.
const MAX_CALLBACKS: usize = 64;
/// The maximum number of calls through which a forwarded callback is followed.
const MAX_CHAIN: usize = 8;

/// A call or poll of a parameter, with the guards held at that point.
#[derive(Clone, Debug)]
pub(crate) struct Callback {
    through: ParamCall,
    args: Vec<Place>,
    held: Vec<Held>,
    n_calls: usize,
    is_bounded: bool,
    /// `true` if the parameter runs inside a `block_on`.
    blocks_thread: bool,
}

/// Handles the callbacks of one call. If `call` invokes a parameter, records that for this
/// function's callers. If `call` passes closures or futures, adds the calls that the callee makes
/// to them.
pub(super) fn run(
    body: &RawBody,
    summaries: &Summaries,
    call: &RawCall,
    held: impl Fn() -> Vec<Held>,
    in_loop: bool,
    solved: &mut Solved,
) {
    if let Some(through) = call.through {
        let (args, is_bounded) = (call.args.clone(), call.is_bounded);
        add(
            solved,
            Callback {
                through,
                args,
                held: held(),
                n_calls: 0,
                is_bounded,
                blocks_thread: body.blocked_on.contains(&call.span),
            },
        );
    }

    for target in &call.targets {
        for callback in summaries.callbacks(*target) {
            let inner = callback_in_caller(body, summaries, call, *target, callback, held());
            let param = callback.through.param;
            // The callee is a closure that calls a parameter of its enclosing function.
            if param.body != *target {
                add(solved, inner);
                continue;
            }
            // One argument may run several closures, as an iterator chain does.
            for (_, runnable) in call.passed.iter().filter(|(at, _)| *at == param.index) {
                apply_callback((body, summaries), solved, runnable, &inner, call, in_loop);
            }
        }
    }
}

/// Handles a callee's call or poll of the argument `runnable`. If the argument is a parameter of
/// the caller, it is recorded as a callback for the next caller up. Otherwise the call is added to
/// the caller's own calls.
fn apply_callback(
    (body, summaries): (&RawBody, &Summaries),
    solved: &mut Solved,
    runnable: &Runnable,
    callback: &Callback,
    call: &RawCall,
    in_loop: bool,
) {
    if let Runnable::Param(param) = runnable {
        let through = ParamCall {
            param: *param,
            ..callback.through
        };
        add(
            solved,
            Callback {
                through,
                ..callback.clone()
            },
        );
    } else if let Some(run) = runnable.run(callback, call) {
        push(solved, summaries, &run, callback.held.clone(), in_loop);
        if callback.blocks_thread {
            solved.blocked_on.push(run.span);
        }
        // The closure may call a parameter of this function in turn.
        for target in run
            .targets
            .iter()
            .filter(|target| target.function == body.id.function)
        {
            for inner in summaries
                .callbacks(*target)
                .iter()
                .filter(|inner| inner.through.param.body != *target)
            {
                let inner = callback_in_caller(
                    body,
                    summaries,
                    &run,
                    *target,
                    inner,
                    callback.held.clone(),
                );
                let (n_calls, is_bounded) = (
                    inner.n_calls + callback.n_calls,
                    inner.is_bounded || run.is_bounded,
                );
                add(
                    solved,
                    Callback {
                        n_calls,
                        is_bounded,
                        ..inner
                    },
                );
            }
        }
    }
}

/// Rewrites a callee's callback record in the caller's terms. The caller's arguments replace the
/// callee's parameters, and the caller's guards join the held ones.
fn callback_in_caller(
    body: &RawBody,
    summaries: &Summaries,
    call: &RawCall,
    target: BodyId,
    callback: &Callback,
    mut held: Vec<Held>,
) -> Callback {
    let step = ChainStep {
        span: call.span,
        item: body.item.clone(),
        callee: summaries.item(target),
    };

    for inner in &callback.held {
        let acquisition = substitute(&inner.acquisition, &call.args, target);
        let chain = std::iter::once(step.clone())
            .chain(inner.chain.iter().cloned())
            .collect();
        let must = inner.must && call.targets.len() == 1;
        held.push(Held {
            acquisition,
            must,
            variable: None,
            chain,
            extended_by: None,
            kept_by: None,
            argument: None,
            is_parked: false,
        });
    }

    let args = callback
        .args
        .iter()
        .map(|place| substitute_place(place, &call.args, target))
        .collect();
    Callback {
        through: callback.through,
        args,
        held,
        n_calls: callback.n_calls + 1,
        blocks_thread: callback.blocks_thread || body.blocked_on.contains(&call.span),
        ..callback.clone()
    }
}

pub(super) fn push(
    solved: &mut Solved,
    summaries: &Summaries,
    run: &RawCall,
    held: Vec<Held>,
    in_loop: bool,
) {
    let at = crate::base::ids::position(solved.points.len());
    let call = public_call(run, summaries);
    let known = solved.points.iter().any(|point| {
        let same = matches!(&point.kind, PointKind::Call(known) if known.targets == call.targets);
        same && point.span == run.span && point.held == held
    });
    if !known {
        solved.args.insert(at, run.args.clone());
        solved.points.push(Point {
            span: run.span,
            kind: PointKind::Call(call),
            held,
            in_loop,
        });
    }
}

fn add(solved: &mut Solved, callback: Callback) {
    let same = |known: &Callback| known.through == callback.through && known.held == callback.held;
    if callback.n_calls > MAX_CHAIN
        || solved.callbacks.len() >= MAX_CALLBACKS
        || solved.callbacks.iter().any(same)
    {
        return;
    }
    solved.callbacks.push(callback);
}

pub(super) fn public_call(call: &RawCall, summaries: &Summaries) -> Call {
    let targets: Vec<BodyId> = call
        .targets
        .iter()
        .filter_map(|target| summaries.run_by(*target))
        .collect();
    // A library function that is passed by name has no body in the workspace.
    let known: Vec<BodyId> = targets
        .iter()
        .copied()
        .filter(|target| summaries.knows(*target))
        .collect();
    let is_outside = known.is_empty() && !targets.is_empty();
    Call {
        name: call.name.clone(),
        path: call.path.clone(),
        targets: known,
        dispatch: if is_outside {
            Dispatch::Outside
        } else {
            call.dispatch
        },
        is_bounded: call.is_bounded,
        branch: call.branch,
        handed: match call.dispatch {
            Dispatch::Outside | Dispatch::Unknown if call.through.is_none() => call
                .passed
                .iter()
                .flat_map(|(_, runnable)| runnable.bodies())
                .collect(),
            _ => Box::default(),
        },
    }
}

impl Runnable {
    /// Returns the call that happens when a callee invokes or polls this value in the way that
    /// `callback` describes.
    fn run(&self, callback: &Callback, call: &RawCall) -> Option<RawCall> {
        let polls = callback.through.polls;
        let mut run = match self {
            Runnable::Field(name, body) if callback.through.field == Some(*name) => {
                run_of(*body, call.span, callback.args.clone())
            }
            _ if callback.through.field.is_some() => return None,
            Runnable::Body {
                call: Some(body), ..
            } if !polls => run_of(*body, call.span, callback.args.clone()),
            Runnable::Body {
                poll: Some(body), ..
            } if polls => run_of(*body, call.span, callback.args.clone()),
            Runnable::Future(future) if polls => RawCall {
                span: call.span,
                ..(**future).clone()
            },
            _ => return None,
        };
        run.is_bounded |= callback.is_bounded || call.is_bounded && !callback.blocks_thread;
        Some(run)
    }
}
