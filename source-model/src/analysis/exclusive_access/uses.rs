//! Computes the regions of a function in which a variable's object is shared with other tasks or
//! threads.

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::exclusive_access::joins::end_of_task;
use crate::analysis::tasks::bind;
use crate::base::span::{LineCol, TextRange};
use crate::syntax::ir::{Expr, ExprKind, MacroArgs, MacroCall, Name, Pat, StmtKind};
use crate::syntax::walk::{blocks, parts};

/// The regions in which a variable's object is shared with other tasks or threads.
#[derive(Debug, Default)]
pub(crate) struct Uses {
    /// The position of the variable's declaration.
    pub(super) declared: LineCol,
    shared: Vec<SharedRegion>,
    /// The positions at which the declaring body itself uses the variable.
    own: Vec<LineCol>,
}

/// A region of the function in which other tasks or threads can access the object.
#[derive(Clone, Debug)]
struct SharedRegion {
    from: LineCol,
    /// The end of the region, or `None` if the function never waits for the tasks or threads that
    /// share the object.
    to: Option<LineCol>,
    /// The source range of the task that shares the object.
    task: Option<TextRange>,
    loops: Vec<TextRange>,
}

/// The information about a function's calls and tasks that is needed to find where an object is
/// shared.
pub(super) trait Facts {
    /// Returns `true` if a method call only borrows its receiver. `is_awaited` means that the
    /// call's future is awaited immediately.
    fn borrows(&self, call: TextRange, is_awaited: bool) -> bool;
    /// Returns `true` if a function call has completed by the end of its expression.
    fn runs(&self, call: TextRange, is_awaited: bool) -> bool;
    /// Returns `true` if a closure or block runs as a separate task or thread.
    fn is_task(&self, code: TextRange) -> bool;
    /// Returns `true` if the text of an unparsed macro call mentions one of `names`.
    fn mentions(&self, call: TextRange, names: &HashSet<Name>) -> bool;
}

/// Methods that run a closure during the call, possibly many times.
const REPEAT: [&str; 14] = [
    "all",
    "any",
    "filter",
    "filter_map",
    "find",
    "find_map",
    "flat_map",
    "fold",
    "for_each",
    "inspect",
    "map",
    "position",
    "retain",
    "try_for_each",
];

/// Functions that run a closure once, during the call.
const RUN: [&str; 14] = [
    "and_then",
    "block_in_place",
    "catch_unwind",
    "get_or_insert_with",
    "in_scope",
    "is_some_and",
    "map_err",
    "map_or",
    "map_or_else",
    "ok_or_else",
    "or_else",
    "or_insert_with",
    "scope",
    "unwrap_or_else",
];

/// Functions that wrap a future, so that awaiting their result polls that future.
const POLLERS: [&str; 4] = ["pin", "timeout", "timeout_at", "unconstrained"];

/// Functions that only wrap their argument.
const WRAPPERS: [&str; 6] = ["Arc::new", "Box::new", "Rc::new", "Some", "Ok", "Box::pin"];

/// The way in which a callee uses a closure, block or future that is passed to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ArgumentUse {
    /// The callee stores the argument, which may then run at any time.
    Kept,
    Run,
    Repeated,
    /// The argument is a future that is run to completion, as by `block_on`.
    Polled,
}

/// The way in which an expression refers to the object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Hold {
    Borrowed,
    Moved,
    /// The expression creates an additional owner of the object.
    Shared,
    /// The expression refers to a part of the object.
    Part,
}

/// A visitor that records where a body shares one object with other tasks or threads.
struct Walk<'a> {
    facts: &'a dyn Facts,
    code: &'a Expr,
    /// The variables that refer to the object.
    names: HashSet<Name>,
    /// `true` if the variable is a plain reference: using it only borrows the object, and a clone
    /// is a different object.
    is_reference: bool,
    loops: Vec<TextRange>,
    found: Uses,
}

impl Uses {
    /// Computes the regions in which the object in the variable `name` is shared. `code` is the
    /// declaring body.
    pub(super) fn of(
        facts: &dyn Facts,
        code: &Expr,
        name: Name,
        declared: LineCol,
        is_reference: bool,
    ) -> Uses {
        let found = Uses {
            declared,
            ..Uses::default()
        };
        let names = std::iter::once(name).collect();
        let mut walk = Walk {
            facts,
            code,
            names,
            is_reference,
            loops: Vec::new(),
            found,
        };
        walk.visit(code, false);
        walk.found
    }

    /// Returns `true` if no other task or thread has the object while the code at `at` runs.
    pub(crate) fn has_exclusive_access(&self, at: TextRange) -> bool {
        let at = at.start;
        let mut tasks = self.shared.iter().filter(|one| {
            one.task
                .is_some_and(|code| code.start <= at && at < code.end)
        });
        let own = tasks.next();
        if tasks.next().is_some() {
            return false;
        }

        let (from, to) = own.map_or((at, Some(at)), |task| (task.from, task.to));
        let meets = |other: &SharedRegion| {
            let overlaps =
                to.is_none_or(|to| other.from <= to) && other.to.is_none_or(|end| from <= end);
            overlaps || self.overlaps_next_iteration(&other.loops, other.to, at)
        };
        let is_own = |other: &SharedRegion| own.is_some_and(|own| std::ptr::eq(own, other));
        let uses_meanwhile = |own: &SharedRegion| {
            let code = own.task.unwrap_or_default();
            self.own.iter().any(|mention| {
                let is_within = code.start <= *mention && *mention < code.end;
                let is_meanwhile = *mention >= own.from && own.to.is_none_or(|to| *mention < to);
                !is_within
                    && (is_meanwhile || self.overlaps_next_iteration(&own.loops, own.to, *mention))
            })
        };

        !self
            .shared
            .iter()
            .any(|other| !is_own(other) && meets(other))
            && !own.is_some_and(|own| {
                self.overlaps_next_iteration(&own.loops, own.to, at) || uses_meanwhile(own)
            })
    }

    /// Returns `true` if the object is still shared from an earlier iteration of one of `loops`
    /// when the code at `at` runs. `to` is the position at which the sharing ends, if it does.
    fn overlaps_next_iteration(
        &self,
        loops: &[TextRange],
        to: Option<LineCol>,
        at: LineCol,
    ) -> bool {
        loops.iter().any(|turn| {
            let has = |place: LineCol| turn.start <= place && place < turn.end;
            has(at) && !has(self.declared) && to.is_none_or(|to| to > turn.end)
        })
    }
}

impl ArgumentUse {
    /// Classifies, by the name of `function`, how it uses a closure or future argument.
    fn to(function: &str, is_awaited: bool) -> ArgumentUse {
        match function {
            "block_on" | "run_until" => ArgumentUse::Polled,
            _ if is_awaited && POLLERS.contains(&function) => ArgumentUse::Polled,
            _ if REPEAT.contains(&function) => ArgumentUse::Repeated,
            _ if RUN.contains(&function) => ArgumentUse::Run,
            _ => ArgumentUse::Kept,
        }
    }
}

impl Walk<'_> {
    /// Visits an expression. Any use of the object counts as sharing unless the use is known not to
    /// let the object escape.
    fn visit(&mut self, expr: &Expr, is_awaited: bool) {
        match (self.hold(expr), &expr.kind) {
            (Some(Hold::Part), ExprKind::Field { .. }) => return self.mention(expr.range),
            (Some(hold), ExprKind::Path(_) | ExprKind::Ref(_)) => {
                return if hold == Hold::Part {
                    self.mention(expr.range)
                } else {
                    self.share(expr.range, None)
                };
            }
            (Some(Hold::Shared | Hold::Moved), _) => return self.share(expr.range, None),
            _ => {}
        }

        match &expr.kind {
            ExprKind::MethodCall {
                receiver,
                method,
                call_range,
                args,
                ..
            } => {
                match self.hold(receiver) {
                    Some(Hold::Part) => self.mention(receiver.range),
                    Some(Hold::Shared) => self.share(receiver.range, None),
                    Some(_) if self.facts.borrows(*call_range, is_awaited) => {
                        self.mention(receiver.range)
                    }
                    Some(_) => self.share(receiver.range, None),
                    None => self.visit(receiver, is_awaited),
                }
                let given = if is_parallel(receiver) {
                    ArgumentUse::Kept
                } else {
                    ArgumentUse::to(method, false)
                };
                args.iter().for_each(|arg| self.argument(arg, given));
            }
            ExprKind::Call { callee, args } => {
                let given = ArgumentUse::to(last_of(callee), is_awaited);
                let lends = self.facts.runs(expr.range, is_awaited);
                for arg in args {
                    let is_lent = matches!(self.hold(arg), Some(Hold::Borrowed | Hold::Part));
                    if is_lent && !lends {
                        self.share(arg.range, None)
                    } else {
                        self.argument(arg, given)
                    }
                }
            }
            ExprKind::Await(inner) => match &inner.kind {
                ExprKind::Async { .. } => self.argument(inner, ArgumentUse::Polled),
                _ => self.visit(inner, true),
            },
            ExprKind::Closure(_) | ExprKind::Async { .. } => self.argument(expr, ArgumentUse::Kept),
            ExprKind::Macro(call) => self.in_macro(expr.range, call),
            ExprKind::Match { scrutinee, arms } if self.hold(scrutinee).is_some() => {
                arms.iter().for_each(|arm| bind(&arm.pat, &mut self.names));
                self.mention(scrutinee.range);
                arms.iter()
                    .flat_map(|arm| arm.guard.iter().chain([&arm.body]))
                    .for_each(|part| self.visit(part, false));
            }
            ExprKind::Let { pat, expr: from } if self.hold(from).is_some() => {
                bind(pat, &mut self.names);
                self.mention(from.range);
            }
            ExprKind::Binary { .. }
            | ExprKind::Deref(_)
            | ExprKind::Index { .. }
            | ExprKind::Unary { .. } => {
                for part in parts(expr) {
                    if self.hold(part).is_some() {
                        self.mention(part.range)
                    } else {
                        self.visit(part, false)
                    }
                }
            }
            ExprKind::While { .. } | ExprKind::For { .. } | ExprKind::Loop { .. } => {
                self.loops.push(expr.range);
                self.within(expr);
                self.loops.pop();
            }
            _ => self.within(expr),
        }
    }

    /// Visits the statements of a block, or the subexpressions of any other expression.
    fn within(&mut self, expr: &Expr) {
        if let ExprKind::Block { block, .. } = &expr.kind {
            for stmt in &block.stmts {
                match &stmt.kind {
                    StmtKind::Let(binding) => {
                        let init = binding.init.as_ref();
                        let hold = init.and_then(|init| self.hold(init));
                        match (init, hold) {
                            (Some(_), Some(_)) if !matches!(binding.pat, Pat::Wild) => {
                                bind(&binding.pat, &mut self.names)
                            }
                            (Some(init), None) => self.visit(init, false),
                            _ => {}
                        }
                        binding.otherwise.iter().for_each(|block| {
                            crate::syntax::walk::in_block(block)
                                .into_iter()
                                .for_each(|part| self.visit(part, false));
                        });
                    }
                    StmtKind::Expr(expr) => self.visit(expr, false),
                }
            }
            block.tail.iter().for_each(|tail| self.visit(tail, false));
            return;
        }

        let own = blocks(expr);
        if own.is_empty() {
            return parts(expr)
                .into_iter()
                .for_each(|part| self.visit(part, false));
        }

        // The head of an `if` or a loop, then its blocks.
        for part in heads(expr) {
            if self.hold(part).is_some() {
                self.mention(part.range)
            } else {
                self.visit(part, false)
            }
        }
        for block in own {
            let block = Expr {
                range: block.range,
                kind: ExprKind::Block {
                    label: None,
                    block: block.clone(),
                },
            };
            self.within(&block);
        }
        if let ExprKind::If {
            otherwise: Some(otherwise),
            ..
        } = &expr.kind
        {
            self.visit(otherwise, false);
        }
    }

    /// Visits an argument of a call.
    fn argument(&mut self, arg: &Expr, given: ArgumentUse) {
        let code = match &arg.kind {
            ExprKind::Closure(def) => Some(&def.body),
            ExprKind::Async { .. } => None,
            _ => {
                return match self.hold(arg) {
                    Some(Hold::Borrowed | Hold::Part) => self.mention(arg.range),
                    Some(Hold::Moved) if self.is_reference => self.mention(arg.range),
                    Some(_) => self.share(arg.range, None),
                    None => self.visit(arg, given == ArgumentUse::Polled),
                };
            }
        };

        if !self.is_mentioned(arg) {
            return;
        }
        if self.facts.is_task(arg.range.plain()) {
            let (from, to) = (arg.range.start, end_of_task(self.code, arg.range));
            self.found.shared.push(SharedRegion {
                from,
                to,
                task: Some(arg.range),
                loops: self.loops.clone(),
            });
        } else if given == ArgumentUse::Kept {
            return self.share(arg.range, None);
        }

        let n_loops = self.loops.len();
        self.loops
            .extend((given == ArgumentUse::Repeated).then_some(arg.range));
        match (code, &arg.kind) {
            (Some(code), _) => self.visit(code, false),
            (None, ExprKind::Async { block, .. }) => {
                let block = Expr {
                    range: block.range,
                    kind: ExprKind::Block {
                        label: None,
                        block: (**block).clone(),
                    },
                };
                self.within(&block);
            }
            _ => {}
        }
        self.loops.truncate(n_loops);
    }

    fn in_macro(&mut self, range: TextRange, call: &MacroCall) {
        let name = call.path.last().map(Name::as_str).unwrap_or_default();
        match &call.args {
            MacroArgs::Exprs(exprs) if matches!(name, "join" | "try_join" | "join_biased") => {
                if exprs.iter().any(|expr| self.is_mentioned(expr)) {
                    self.share(range, Some(range.end));
                }
            }
            MacroArgs::Select(branches) => {
                let futures = branches.iter().filter_map(|branch| branch.future.as_ref());
                if futures.filter(|future| self.is_mentioned(future)).count() > 1 {
                    self.share(range, Some(range.end));
                }
                branches.iter().for_each(|branch| {
                    branch
                        .future
                        .iter()
                        .for_each(|future| self.visit(future, true));
                    branch
                        .cond
                        .iter()
                        .chain([&branch.body])
                        .for_each(|part| self.visit(part, false));
                });
            }
            MacroArgs::Exprs(exprs) if name != "vec" => exprs
                .iter()
                .for_each(|expr| self.argument(expr, ArgumentUse::Kept)),
            MacroArgs::Block(block) => {
                let block = Expr {
                    range: block.range,
                    kind: ExprKind::Block {
                        label: None,
                        block: block.clone(),
                    },
                };
                self.within(&block);
            }
            MacroArgs::Unread if self.facts.mentions(range, &self.names) => self.share(range, None),
            MacroArgs::Unread => {}
            _ => self.within(&Expr {
                range,
                kind: ExprKind::Macro(call.clone()),
            }),
        }
    }

    fn mention(&mut self, range: TextRange) {
        self.found.own.push(range.start);
    }

    fn share(&mut self, range: TextRange, to: Option<LineCol>) {
        self.found.shared.push(SharedRegion {
            from: range.start,
            to,
            task: None,
            loops: self.loops.clone(),
        });
    }

    /// Returns how `expr` refers to the object, if it does.
    fn hold(&self, expr: &Expr) -> Option<Hold> {
        match &expr.kind {
            ExprKind::Path(path) => {
                let [only] = path.segments.as_slice() else {
                    return None;
                };
                let hold = if self.is_reference {
                    Hold::Borrowed
                } else {
                    Hold::Moved
                };
                self.names.contains(&only.name).then_some(hold)
            }
            ExprKind::Ref(base) => self.hold(base).map(|hold| {
                if hold == Hold::Moved {
                    Hold::Borrowed
                } else {
                    hold
                }
            }),
            ExprKind::Field { base, .. } => self.hold(base).map(|_| Hold::Part),
            ExprKind::MethodCall {
                receiver, method, ..
            } if method == "clone" => match self.hold(receiver)? {
                Hold::Part => None,
                _ => (!self.is_reference).then_some(Hold::Shared),
            },
            ExprKind::Call { callee, args } => {
                let [arg] = args.as_slice() else { return None };
                let name = path_of(callee)?;
                match self.hold(arg)? {
                    Hold::Part => None,
                    _ if matches!(
                        name.as_str(),
                        "Arc::clone" | "Rc::clone" | "Arc::downgrade" | "Rc::downgrade"
                    ) =>
                    {
                        Some(Hold::Shared)
                    }
                    hold => WRAPPERS.contains(&name.as_str()).then_some(hold),
                }
            }
            _ => None,
        }
    }

    fn is_mentioned(&self, expr: &Expr) -> bool {
        let is_it = match &expr.kind {
            ExprKind::Path(path) => {
                path.segments.len() == 1 && self.names.contains(&path.segments[0].name)
            }
            ExprKind::Macro(MacroCall {
                args: MacroArgs::Unread,
                ..
            }) => self.facts.mentions(expr.range, &self.names),
            _ => false,
        };
        is_it || parts(expr).into_iter().any(|part| self.is_mentioned(part))
    }
}

/// Returns the condition or iterator expression of an `if` or a loop.
fn heads(expr: &Expr) -> Vec<&Expr> {
    match &expr.kind {
        ExprKind::If { cond: head, .. }
        | ExprKind::While { cond: head, .. }
        | ExprKind::For { iter: head, .. } => {
            vec![head]
        }
        _ => Vec::new(),
    }
}

/// Returns the last two segments of the callee's path.
pub(super) fn path_of(callee: &Expr) -> Option<String> {
    let ExprKind::Path(path) = &callee.kind else {
        return None;
    };
    let names: Vec<&str> = path
        .segments
        .iter()
        .map(|segment| segment.name.as_str())
        .collect();
    Some(names[names.len().saturating_sub(2)..].join("::"))
}

fn last_of(callee: &Expr) -> &'static str {
    match &callee.kind {
        ExprKind::Path(path) => path
            .segments
            .last()
            .map(|last| last.name.as_str())
            .unwrap_or_default(),
        _ => "",
    }
}

/// Returns `true` if `receiver` is a parallel iterator or buffered stream, which runs closures
/// concurrently.
fn is_parallel(receiver: &Expr) -> bool {
    match &receiver.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } => {
            method.starts_with("par_")
                || method == "into_par_iter"
                || method.contains("buffer")
                || is_parallel(receiver)
        }
        _ => false,
    }
}
