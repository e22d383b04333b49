//! Finds loops over keys whose order is chosen by the function's caller.

use rustc_hash::FxHashSet;

use crate::analysis::comparisons::{any, is_sort};
use crate::analysis::tasks::bind;
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::{LineCol, Span, TextRange};
use crate::body::facts::PointKind;
use crate::syntax::ir::{Block, Expr, ExprKind, FnDef, Name, Param, Pat, StmtKind, TypeRef};
use crate::syntax::walk::{blocks, in_block, parts};

/// Methods that yield their receiver, or its elements, in the receiver's order.
const IN_ORDER: [&str; 24] = [
    "as_ref",
    "as_slice",
    "borrow",
    "chain",
    "chunks",
    "clone",
    "cloned",
    "collect",
    "copied",
    "drain",
    "enumerate",
    "filter",
    "filter_map",
    "into_iter",
    "iter",
    "iter_mut",
    "keys",
    "map",
    "peekable",
    "rev",
    "skip",
    "take",
    "to_owned",
    "to_vec",
];

/// Types that do not sort their elements: the order is arbitrary, or is the insertion order.
const UNSORTED_TYPES: [&str; 9] = [
    "Arc", "Box", "Cow", "HashMap", "HashSet", "IndexMap", "IndexSet", "Vec", "VecDeque",
];

/// A parameter whose elements a loop iterates over.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Keys {
    /// The parameter.
    pub name: Name,
    /// The head of the loop.
    pub head: Span,
}

/// A loop around a call, or a closure that an iterator runs for each element.
struct KeyLoop<'a> {
    pat: &'a Pat,
    iter: &'a Expr,
    code: Vec<&'a Block>,
}

impl Workspace {
    /// Returns the function parameter that a loop around `call` iterates over, if the loop's
    /// element selects the object that `call` uses. Returns `None` if the iteration order is the
    /// same for all callers: the elements are sorted, come from a counter, or are stored in the
    /// object itself.
    #[must_use]
    pub fn keys_in_callers_order(&self, id: BodyId, call: Span) -> Option<Keys> {
        self.keys_of(id, call, |code| {
            let mut loops = Vec::new();
            let called = find_call(code, call.range, &mut loops)?;
            loops
                .into_iter()
                .rev()
                .find(|turns| Iteration::of(turns).chooses(called))
        })
    }

    /// Like [`Self::keys_in_callers_order`], for a call inside a closure whose results are
    /// collected.
    #[must_use]
    pub fn collected_in_callers_order(&self, id: BodyId, call: Span) -> Option<Keys> {
        self.keys_of(id, call, |code| {
            let (called, turns) = collected(code, call.range)?;
            Iteration::of(&turns).chooses(called).then_some(turns)
        })
    }

    fn keys_of(
        &self,
        id: BodyId,
        call: Span,
        find: impl Fn(&Expr) -> Option<KeyLoop<'_>>,
    ) -> Option<Keys> {
        let def = self.function_of(id)?;
        let block = def.body.as_ref()?.decode();
        let code = Expr {
            range: block.range,
            kind: ExprKind::Block { label: None, block },
        };
        let turns = find(&code)?;
        let name = source(&code, &def, turns.iter)?;
        (!self.callers_sort(id, &def, name)).then(|| Keys {
            name,
            head: Span {
                range: turns.iter.range.plain(),
                ..call
            },
        })
    }

    /// Returns `true` if every caller passes the parameter `name` in sorted order.
    fn callers_sort(&self, id: BodyId, def: &FnDef, name: Name) -> bool {
        let is_it =
            |param: &Param| matches!(&param.pat, Pat::Bind { name: own, .. } if *own == name);
        let Some(at) = def.params.iter().position(is_it) else {
            return false;
        };
        let callee = BodyId { part: 0, ..id };
        let mut callers = self.calls().callers(callee).peekable();
        callers.peek().is_some()
            && callers.all(|caller| {
                let sorted =
                    self.arguments(caller, callee, at, usize::from(def.self_param.is_some()));
                sorted.is_some_and(|sorted| sorted.into_iter().all(|is_sorted| is_sorted))
            })
    }

    /// Returns, for each call of `callee` in `caller`, whether the argument at position `at` is
    /// sorted.
    fn arguments(
        &self,
        caller: BodyId,
        callee: BodyId,
        at: usize,
        n_receivers: usize,
    ) -> Option<Vec<bool>> {
        let def = self.function_of(caller)?;
        let code = self.code_of(BodyId { part: 0, ..caller })?.code;
        let calls = self
            .body(caller)
            .points
            .iter()
            .filter(|point| match &point.kind {
                PointKind::Call(call) => call.targets.contains(&callee),
                _ => false,
            });

        calls
            .map(|point| {
                let argument = match &find_call(&code, point.span.range, &mut Vec::new())?.kind {
                    ExprKind::MethodCall { args, .. } => args.get(at),
                    ExprKind::Call { args, .. } => args.get(at + n_receivers),
                    _ => None,
                };
                Some(is_sorted(&code, &def, argument?))
            })
            .collect()
    }
}

/// Returns `true` if the elements of `expr` are sorted, either explicitly or by their collection
/// type.
fn is_sorted(code: &Expr, def: &FnDef, expr: &Expr) -> bool {
    let sorts_here = |part: &Expr| match &part.kind {
        ExprKind::MethodCall {
            method, turbofish, ..
        } => is_sort(method) || turbofish.iter().any(is_ordered),
        _ => false,
    };
    if any(expr, &sorts_here) {
        return true;
    }
    let Some(name) = followed(expr) else {
        return false;
    };
    if sorts(code, name) {
        return true;
    }
    match binding(code, name, expr.range.start) {
        Some((ty, init)) => is_ordered(ty) || is_sorted(code, def, init),
        None => def.params.iter().any(|param| {
            matches!(&param.pat, Pat::Bind { name: own, .. } if *own == name)
                && is_ordered(&param.ty)
        }),
    }
}

/// Finds the call at `at`, and pushes the enclosing loops onto `loops`, outermost first.
fn find_call<'a>(expr: &'a Expr, at: TextRange, loops: &mut Vec<KeyLoop<'a>>) -> Option<&'a Expr> {
    let is_it = match &expr.kind {
        ExprKind::MethodCall { call_range, .. } => call_range.plain() == at,
        ExprKind::Call { .. } => expr.range.plain() == at,
        _ => false,
    };
    if is_it {
        return Some(expr);
    }

    let n_loops = loops.len();
    if let ExprKind::For {
        pat, iter, body, ..
    } = &expr.kind
    {
        loops.push(KeyLoop {
            pat,
            iter,
            code: vec![body],
        });
    }
    let found = parts(expr)
        .into_iter()
        .find_map(|part| find_call(part, at, loops));
    if found.is_none() {
        loops.truncate(n_loops);
    }
    found
}

/// Finds the call at `at` inside a closure whose results are gathered by `collect`. The closure
/// must return the call's result.
fn collected(expr: &Expr, at: TextRange) -> Option<(&Expr, KeyLoop<'_>)> {
    let mut link = match &expr.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } if method == "collect" => Some(&**receiver),
        _ => None,
    };
    while let Some(ExprKind::MethodCall { receiver, args, .. }) = link.map(|link| &link.kind) {
        if let [
            Expr {
                kind: ExprKind::Closure(def),
                ..
            },
        ] = args.as_slice()
            && let [param] = def.params.as_slice()
            && let Some(called) = yielded(&def.body, at)
        {
            return Some((
                called,
                KeyLoop {
                    pat: &param.pat,
                    iter: receiver,
                    code: blocks(&def.body),
                },
            ));
        }
        link = Some(receiver);
    }

    parts(expr).into_iter().find_map(|part| collected(part, at))
}

/// Returns the call at `at` if `expr` evaluates to that call's result, possibly unwrapped.
fn yielded(expr: &Expr, at: TextRange) -> Option<&Expr> {
    match &expr.kind {
        ExprKind::MethodCall { call_range, .. } if call_range.plain() == at => Some(expr),
        ExprKind::MethodCall {
            receiver, method, ..
        } => matches!(method.as_str(), "unwrap" | "expect" | "unwrap_or_else")
            .then(|| yielded(receiver, at))?,
        ExprKind::Try(base) => yielded(base, at),
        ExprKind::Block { block, .. } => yielded(block.tail.as_deref()?, at),
        _ => None,
    }
}

/// The variables of one loop iteration.
#[derive(Default)]
struct Iteration {
    /// The variables that hold the loop's current element (the key), or a value derived from it.
    keys: FxHashSet<Name>,
    /// The variables that hold a value that was looked up with the loop's current element.
    chosen: FxHashSet<Name>,
}

impl Iteration {
    fn of(turns: &KeyLoop<'_>) -> Iteration {
        let mut turn = Iteration::default();
        match turns.pat {
            // The index that `enumerate` adds is not a key.
            Pat::Tuple(parts) if calls(turns.iter, "enumerate") => {
                parts
                    .iter()
                    .skip(1)
                    .for_each(|pat| bind(pat, &mut turn.keys));
            }
            pat => bind(pat, &mut turn.keys),
        }
        turns.code.iter().for_each(|block| turn.follow(block));
        turn
    }

    /// Records the variables that `block` binds.
    fn follow(&mut self, block: &Block) {
        for stmt in &block.stmts {
            if let StmtKind::Let(binding) = &stmt.kind
                && let Some(init) = &binding.init
            {
                self.enter(&binding.pat, init);
            }
        }
        in_block(block)
            .into_iter()
            .for_each(|expr| self.follow_expr(expr));
    }

    fn follow_expr(&mut self, expr: &Expr) {
        match &expr.kind {
            ExprKind::Let { pat, expr } => self.enter(pat, expr),
            ExprKind::Match { scrutinee, arms } => {
                arms.iter().for_each(|arm| self.enter(&arm.pat, scrutinee))
            }
            _ => {}
        }
        blocks(expr)
            .into_iter()
            .for_each(|block| self.follow(block));
        parts(expr)
            .into_iter()
            .for_each(|part| self.follow_expr(part));
    }

    fn enter(&mut self, pat: &Pat, init: &Expr) {
        if self.chooses(init) {
            bind(pat, &mut self.chosen);
        } else if self.uses(init) {
            bind(pat, &mut self.keys);
        }
    }

    fn uses(&self, expr: &Expr) -> bool {
        variable(expr).is_some_and(|name| self.keys.contains(&name) || self.chosen.contains(&name))
            || parts(expr).into_iter().any(|part| self.uses(part))
    }

    /// Returns `true` if the loop's current element determines which object `expr` refers to, as in
    /// `map[key]`.
    fn chooses(&self, expr: &Expr) -> bool {
        match &expr.kind {
            ExprKind::Index { index, .. } if self.uses(index) => true,
            ExprKind::MethodCall { args, .. } | ExprKind::Call { args, .. }
                if args.iter().any(|arg| self.uses(arg)) =>
            {
                true
            }
            _ => {
                variable(expr).is_some_and(|name| self.chosen.contains(&name))
                    || parts(expr).into_iter().any(|part| self.chooses(part))
            }
        }
    }
}

fn calls(expr: &Expr, name: &str) -> bool {
    matches!(&expr.kind, ExprKind::MethodCall { receiver, method, .. } if method == name || calls(receiver, name))
}

fn variable(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Path(path) if path.segments.len() == 1 && path.qself.is_none() => {
            Some(path.segments[0].name)
        }
        _ => None,
    }
}

/// Returns the parameter that determines the element order of `expr`.
fn source(code: &Expr, def: &FnDef, expr: &Expr) -> Option<Name> {
    let (mut name, mut before) = (followed(expr)?, expr.range.start);
    // The loop terminates because each binding precedes the previous one in the source.
    while let Some((ty, init)) = binding(code, name, before) {
        if (!matches!(ty, TypeRef::Infer) && !keeps_order(ty, def)) || sorts(code, name) {
            return None;
        }
        (name, before) = (followed(init)?, init.range.start);
    }
    let param = def
        .params
        .iter()
        .find(|param| matches!(&param.pat, Pat::Bind { name: own, .. } if *own == name))?;
    (keeps_order(&param.ty, def) && !sorts(code, name)).then_some(name)
}

/// Returns the variable that determines the element order of `expr`.
fn followed(expr: &Expr) -> Option<Name> {
    match &expr.kind {
        ExprKind::Ref(base) | ExprKind::Deref(base) => followed(base),
        ExprKind::MethodCall {
            receiver,
            method,
            turbofish,
            ..
        } => {
            let is_kept = IN_ORDER.contains(&method.as_str()) && !turbofish.iter().any(is_ordered);
            if is_kept { followed(receiver) } else { None }
        }
        _ => variable(expr),
    }
}

/// Returns `true` if `ty` is a sorted collection.
fn is_ordered(ty: &TypeRef) -> bool {
    match ty {
        TypeRef::Ref(inner) => is_ordered(inner),
        TypeRef::Path(path) => path
            .segments
            .last()
            .is_some_and(|last| matches!(last.name.as_str(), "BTreeMap" | "BTreeSet")),
        _ => false,
    }
}

/// Returns the type and initializer of the last `let` that binds `name` before the position
/// `before`.
fn binding(code: &Expr, name: Name, before: LineCol) -> Option<(&TypeRef, &Expr)> {
    let own = blocks(code)
        .into_iter()
        .flat_map(|block| &block.stmts)
        .filter_map(|stmt| match &stmt.kind {
            StmtKind::Let(binding) => match (&binding.pat, &binding.init) {
                (Pat::Bind { name: bound, .. }, Some(init)) if *bound == name => {
                    Some((&binding.ty, init))
                }
                _ => None,
            },
            StmtKind::Expr(_) => None,
        });
    let within = parts(code)
        .into_iter()
        .filter_map(|part| binding(part, name, before));
    own.chain(within)
        .filter(|(_, init)| init.range.end < before)
        .max_by_key(|(_, init)| init.range.start)
}

/// Returns `true` if `ty` does not sort its elements, so that the code that filled it decides their
/// order.
fn keeps_order(ty: &TypeRef, def: &FnDef) -> bool {
    match ty {
        TypeRef::Ref(inner) => keeps_order(inner, def),
        TypeRef::Slice(_) => true,
        TypeRef::ImplTrait(bounds) => bounds.iter().any(iterates),
        TypeRef::Path(path) => path.segments.last().is_some_and(|last| {
            let is_param = || {
                def.generics
                    .params
                    .iter()
                    .any(|param| param.name == last.name)
            };
            UNSORTED_TYPES.contains(&last.name.as_str()) && !last.args.iter().any(is_ordered)
                || is_param()
        }),
        _ => false,
    }
}

fn iterates(bound: &TypeRef) -> bool {
    matches!(bound, TypeRef::Path(path) if path.segments.last().is_some_and(|last| last.name.ends_with("Iterator")))
}

/// Returns `true` if `code` sorts the variable `name`, or checks that it is sorted.
fn sorts(code: &Expr, name: Name) -> bool {
    let is_sort = |expr: &Expr| match &expr.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } => is_sort(method) && followed(receiver) == Some(name),
        _ => false,
    };
    is_sort(code) || parts(code).into_iter().any(|part| sorts(part, name))
}
