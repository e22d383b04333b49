//! Futures that `select!` only borrows. Such a future stays alive, unpolled, while the handler of
//! another branch runs. It keeps the guards it holds, and its place in the queue of an async lock.

use crate::facts::ChainStep;
use crate::flow::build::{Builder, Pending, Value};
use crate::flow::graph::{Op, RawCall, Resource};
use crate::flow::solve::{Flow, TrackedResource};
use crate::flow::tuples::Part;
use crate::index::position;
use crate::ir::{Expr, ExprKind, Name, SelectBranch};
use crate::substitution::{as_called, substitute};
use crate::walk::parts;

impl Builder<'_> {
    /// Records that the futures borrowed by the other `select!` branches keep their locks while the
    /// handler of branch `running` runs. A future that the handler mentions is skipped, because the
    /// handler may poll or drop it.
    pub(super) fn park_futures(
        &mut self,
        branches: &[SelectBranch],
        futures: &[Option<Value>],
        running: usize,
    ) {
        for (at, (branch, future)) in branches.iter().zip(futures).enumerate() {
            let (Some(name), Some(future)) = (branch.future.as_ref().and_then(borrowed), future)
            else {
                continue;
            };
            // The future may never have been polled if preconditions choose between the branches.
            let winner = &branches[running];
            let is_excluded =
                winner.future.is_none() || (winner.cond.is_some() && branch.cond.is_some());
            if at == running || is_excluded || mentions(&winner.body, name) {
                continue;
            }

            for pending in self.within(future) {
                let slot = self.new_slot(Some(name));
                match pending {
                    Pending::Call(call) if !call.is_bounded => {
                        let call = Box::new(call);
                        self.op(Op::Park { call, slot });
                    }
                    Pending::Call(_) => {}
                    Pending::Acquire { acquisition, .. } => {
                        let acquisition = acquisition.into();
                        let resource = self.new_resource(Resource::Queued { acquisition });
                        self.op(Op::Make { resource, slot });
                    }
                }
            }
        }
    }
}

impl Flow<'_> {
    /// Registers the locks that the suspended future of `call` may hold or be queued for, and
    /// returns their ids.
    pub(super) fn parked_by(&mut self, call: &RawCall, at: (u32, usize)) -> Vec<u32> {
        if let Some(known) = self.from_calls.get(&at) {
            return known.iter().map(|(resource, ..)| *resource).collect();
        }

        let mut resources = Vec::new();
        let summaries = self.summaries;
        for target in call
            .targets
            .iter()
            .filter_map(|target| summaries.run_by(*target))
        {
            let step = ChainStep {
                span: call.span,
                item: self.body.item,
                callee: summaries.item(target),
            };
            for (own, chain) in summaries.while_suspended(target) {
                resources.push((position(self.tracked.len()), false, Part::UNKNOWN));
                self.tracked.push(TrackedResource::Parked {
                    acquisition: substitute(&own, &call.args, as_called(self.body.id, target)),
                    chain: std::iter::once(step.clone()).chain(chain).collect(),
                });
            }
        }

        self.from_calls.insert(at, resources.clone());
        resources
            .into_iter()
            .map(|(resource, ..)| resource)
            .collect()
    }
}

/// Returns the variable in `&mut future` or `future.as_mut()`.
fn borrowed(future: &Expr) -> Option<Name> {
    let base = match &future.kind {
        ExprKind::Ref(base) => base,
        ExprKind::MethodCall {
            receiver, method, ..
        } if method == "as_mut" => receiver,
        _ => return None,
    };
    variable(base)
}

fn variable(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Path(path) if path.segments.len() == 1 => Some(path.segments[0].name),
        _ => None,
    }
}

fn mentions(expr: &Expr, name: Name) -> bool {
    variable(expr) == Some(name) || parts(expr).into_iter().any(|part| mentions(part, name))
}
