//! Handles closures and functions that are passed to external code whose behaviour is unknown. A
//! closure that borrows is assumed to run within the call. Any other may be stored and run on
//! another thread.

use std::sync::Arc;

use crate::base::ids::{FnId, TypeId, position};
use crate::base::locks::BodyId;
use crate::base::span::TextRange;
use crate::body::constructions::Construction;
use crate::body::facts::Dispatch;
use crate::body::flow::build::{Builder, Value};
use crate::body::flow::closures::{body_of_future, run_of};
use crate::body::flow::graph::{Op, RawCall, Runnable};
use crate::syntax::ir::{Expr, ExprKind, Name};
use crate::types::index::Index;
use crate::types::{CallableTy, Ty};

/// Words in the name of a function that keeps even a borrowing closure for later, or runs it on
/// another thread.
const DEFERRING_WORDS: &str = "add bind callback defer enqueue execute from guard handler hook \
    insert lazy new on post push register schedule send set spawn submit";

/// Words in the name of a lazy adapter of iterators, streams or futures.
const ADAPTER_WORDS: &str = "batching chunk coalesce filter fn format group inspect map repeat scan \
    then unfold while";

/// Words in the name of a method that is a lazy adapter in some libraries, and runs its closure at
/// once in others.
const AMBIGUOUS_WORDS: &str = "dedup duplicates merge kmerge positions unique update";

/// Words in the name of an iterator method that consumes the iterator.
const CONSUMING_WORDS: &str =
    "counts each find fold max min minmax partition position reduce sorted";

fn has_word(name: &str, words: &str) -> bool {
    name.split('_')
        .any(|word| words.split(' ').any(|known| known == word))
}

fn defers_closure(name: &str) -> bool {
    has_word(name, DEFERRING_WORDS) || has_word(name, ADAPTER_WORDS)
}

impl Builder<'_> {
    /// Returns `true` if the external method called at `range` is probably an adapter, and its
    /// result may carry the closure out of the statement.
    pub(super) fn is_kept_adapter(&self, receiver: &Value, name: &str, range: TextRange) -> bool {
        let is_adapter = if self.is_iterator(&receiver.ty) || !receiver.chain.is_empty() {
            !has_word(name, CONSUMING_WORDS) && !self.index.runs_at_once(name)
        } else {
            has_word(name, AMBIGUOUS_WORDS)
        };
        is_adapter && !self.short_lived.contains(&range)
    }

    /// Lowers an expression statement, in which the results of the chained method calls end.
    pub(super) fn expr_statement(&mut self, statement: &Expr) -> Value {
        let n_outer = self.short_lived.len();
        self.short_lived.push(statement.range);
        let mut link = statement;
        loop {
            link = match &link.kind {
                ExprKind::MethodCall {
                    receiver,
                    call_range,
                    ..
                } => {
                    self.short_lived.push(*call_range);
                    receiver
                }
                ExprKind::Try(base) | ExprKind::Await(base) => base,
                _ => break,
            };
        }

        let value = self.element(statement);
        self.short_lived.truncate(n_outer);
        value
    }

    /// Emits calls of the closure arguments that an external function probably runs before it
    /// returns. A closure qualifies if it borrows local variables, or if `name` suggests an
    /// immediate call, as `for_each` does. A method that a library model lacks is taken to run any.
    pub(super) fn run_borrowing_closures(
        &mut self,
        name: Name,
        path: Option<Name>,
        args: &[Value],
        range: TextRange,
        is_of_model: bool,
    ) {
        for value in args {
            let Some(closure) = self.callable(&value.ty) else {
                continue;
            };
            let Some(body) = closure
                .body
                .filter(|body| body.part != 0 && body_of_future(&closure.ret).is_none())
            else {
                continue;
            };
            let runs = is_of_model || self.bound.contains(&body) || self.index.runs_at_once(&name);
            if !runs || defers_closure(&name) {
                continue;
            }

            let call = RawCall {
                name,
                path,
                dispatch: Dispatch::Trait,
                ..run_of(body, self.span(range), Vec::new())
            };
            self.op(Op::Call {
                call: Box::new(call),
                result: None,
            });
        }
    }

    pub(super) fn name_function(&mut self, id: FnId) {
        self.record(|path| path.named = Some(id));
        self.note_used_as_value(id);
    }

    pub(super) fn note_used_as_value(&mut self, id: FnId) {
        match self.index.fn_data(id).is_model {
            true => self.note_outside_value(),
            false => self.state_mut().made.push(Construction::Named(id.0)),
        }
    }

    pub(super) fn note_outside_value(&mut self) {
        self.record(|path| path.is_outside_function = true);
        self.state_mut().made.push(Construction::NamedOutside);
    }

    pub(super) fn function_value(&self, id: FnId, self_ty: Option<&Ty>) -> Value {
        let data = self.index.fn_data(id);
        let scope = self.index.fn_scope(data, self_ty);
        let body = crate::base::locks::BodyId::of(id.0);
        let runs = data.def.body.is_some().then_some(body);
        let ret = self.index.result_type(data, &scope, runs);
        let own = data.def.self_param.as_ref().and(scope.self_ty.clone());
        let rest = data
            .def
            .params
            .iter()
            .map(|param| self.index.lower(&param.ty, &scope));
        let params = own.into_iter().chain(rest).collect();
        let body = runs.filter(|_| !data.is_model && !data.is_async);
        Value::of(Ty::Callable(Arc::new(CallableTy {
            params,
            ret,
            body,
            is_once: false,
        })))
    }

    /// Returns the arguments that an external function may store and run at any time, with their
    /// positions. These are the closures and functions that borrow nothing. The result is empty if
    /// `name` matches a standard method that runs its closure immediately, such as `map`.
    pub(super) fn escaping_args(&self, name: &str, args: &[Value]) -> Vec<(u32, Runnable)> {
        let keeps = |(_, value): &(usize, &Value)| self.callable(&value.ty).is_some();
        let mut given = args.iter().enumerate().filter(keeps).peekable();
        if given.peek().is_none() || self.index.runs_at_once(name) {
            return Vec::new();
        }
        let given = given.filter_map(|(at, value)| Some((position(at), self.runnable(value)?)));
        let is_free = |body: BodyId| body.part == 0 || !self.bound.contains(&body);
        given
            .filter(|(_, runnable)| runnable.bodies().into_iter().all(is_free))
            .collect()
    }

    /// Records that the current closure uses a variable declared in the enclosing function or
    /// closure `of`. Each nested closure that borrows the variable is marked as unable to outlive
    /// `of`.
    pub(super) fn note_borrow(&mut self, of: BodyId, ty: &Ty) {
        let between = self.states.iter().rev().take_while(|state| state.id != of);
        let borrowing: Vec<BodyId> = between
            .filter(|state| !state.takes || matches!(ty, Ty::Ref(_)))
            .map(|state| state.id)
            .collect();
        self.bound.extend(borrowing);
    }
}

impl Index {
    /// Returns `true` if `Iterator`, `Option` or `Result` has a method of this name. Such a method
    /// either runs its closure or keeps it in its own result.
    pub(crate) fn runs_at_once(&self, name: &str) -> bool {
        let known = &self.well_known;
        let has = |ty: TypeId| {
            self.impls_of_type(ty)
                .any(|data| data.fns.keys().any(|method| method == name))
        };
        self.trait_data(known.iterator)
            .fns
            .keys()
            .any(|method| method == name)
            || has(known.option)
            || has(known.result)
    }
}
