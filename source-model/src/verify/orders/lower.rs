//! Reduces the control flow of a function to an outline.

use std::collections::{BTreeMap, VecDeque};

use super::code::{Arm, Code, Kind, Output, Part, Pattern, Routine, Site, Var};
use crate::analysis::workspace::Workspace;
use crate::base::ids::{FnId, TypeId};
use crate::base::span::{FileId, Span, TextRange};
use crate::body::flow::polling::is_format_macro_name;
use crate::body::flow::trace::{Form, Trace, Traced, trace_function};
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{
    self, BinaryOp, Block, Expr, ExprKind, LetStmt, Literal, MacroArgs, MacroCall, Name, Pat,
    SelectBranch, StmtKind, UnaryOp,
};
use crate::syntax::walk::operands;
use crate::types::index::{ImplData, Index, ModuleId};

/// The macros that evaluate each argument once, in every build.
const EVALUATING: [&str; 15] = [
    "anyhow",
    "assert_eq",
    "assert_ne",
    "eprint",
    "eprintln",
    "eyre",
    "format",
    "format_args",
    "json",
    "print",
    "println",
    "smallvec",
    "vec",
    "write",
    "writeln",
];

/// The state of reducing one function.
pub(super) struct Lowerer<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) index: &'a Index,
    /// The workspace's functions, by name.
    pub(super) named: &'a BTreeMap<Name, Vec<u32>>,
    /// The workspace's implementations of library traits.
    pub(super) impls: &'a [&'a ImplData],
    pub(super) trace: &'a Trace,
    /// The traced expressions that were not visited yet. Repeated code of a macro has one range.
    unvisited: BTreeMap<TextRange, VecDeque<&'a Traced>>,
    pub(super) module: ModuleId,
    pub(super) file: FileId,
    pub(super) self_type: Option<TypeId>,
    pub(super) routine: Routine,
    pub(super) awaited: Vec<Name>,
    /// The number of constants whose initialisers are being reduced.
    pub(super) n_constants: usize,
    pub(super) variables: Vec<(Name, Var)>,
    pub(super) n_variables: usize,
    /// The variable of each assignment so far.
    pub(super) writes: Vec<Var>,
    /// The uses of variables so far, with `true` for those that may change them.
    uses: Vec<(Var, bool)>,
    /// The enclosing loops and labelled blocks, with `true` for a loop. A label is an index.
    labels: Vec<(Option<Name>, bool)>,
}

/// Returns the outline of a function, and the undeclared external functions that it awaits.
pub(super) fn routine(
    workspace: &Workspace,
    index: &Index,
    (named, impls): (&BTreeMap<Name, Vec<u32>>, &[&ImplData]),
    id: u32,
) -> (Routine, Vec<Name>) {
    let (data, trace) = (index.fn_data(FnId(id)), trace_function(index, FnId(id)).0);
    let mut unvisited: BTreeMap<TextRange, VecDeque<&Traced>> = BTreeMap::new();
    for expr in &trace.exprs {
        unvisited.entry(expr.range).or_default().push_back(expr);
    }
    let of_trait = index
        .trait_impl_of(FnId(id))
        .and_then(|own| own.trait_name());
    let alias = of_trait.map(|name| Name::from(format!("{name}::{}", data.name)));
    let mut lowerer = Lowerer {
        workspace,
        index,
        named,
        impls,
        writes: Vec::new(),
        trace: &trace,
        unvisited,
        module: data.module,
        file: index.module(data.module).file,
        self_type: index.fn_scope(data, None).self_ty.and_then(|ty| ty.head()),
        routine: Routine {
            path: data.path,
            paths: [data.path].into_iter().chain(alias).collect(),
            span: data.span,
            is_async: data.is_async,
            is_test: data.is_test,
            ..Routine::default()
        },
        awaited: Vec::new(),
        n_constants: 0,
        variables: Vec::new(),
        n_variables: 0,
        uses: Vec::new(),
        labels: Vec::new(),
    };

    lowerer.part(false, |lowerer| {
        let receiver = data.def.self_param.as_ref();
        let mut params = Vec::from_iter(receiver.map(|_| lowerer.binding("self".into())));
        params.extend(data.def.params.iter().map(|own| lowerer.pattern(&own.pat)));
        let code = data.def.body.as_ref();
        let code = code.map(|code| lowerer.block(&code.decode()));
        (params, code.unwrap_or_default())
    });
    lowerer.routine.escapes.pop();
    lowerer.routine.implicit = lowerer.implicit_site(id);
    (lowerer.routine, lowerer.awaited)
}

pub(super) fn branch(span: Option<Span>, condition: Code, then: Code, otherwise: Code) -> Code {
    Code::Branch(span, Box::new([condition, then, otherwise]))
}

/// Returns the statements as a block that declares nothing.
pub(super) fn sequence(codes: Vec<Code>) -> Code {
    Code::Block(Var::MAX, codes)
}

impl<'a> Lowerer<'a> {
    pub(super) fn span(&self, range: TextRange) -> Span {
        self.index.span(self.file, range)
    }

    /// Returns the type and callee of the next expression at `range` whose form fits.
    pub(super) fn traced(
        &mut self,
        range: TextRange,
        fits: impl Fn(&Form) -> bool,
    ) -> Option<&'a Traced> {
        let here = self
            .unvisited
            .get_mut(&range)
            .filter(|_| self.n_constants == 0)?;
        here.remove(here.iter().position(|own| fits(&own.form))?)
    }

    pub(super) fn add(&mut self, site: Site) -> usize {
        self.routine.sites.push(site);
        self.routine.sites.len() - 1
    }

    /// Adds a site that is no event.
    pub(super) fn mark(&mut self, range: TextRange, name: &str, kind: Kind) -> usize {
        self.add(Site {
            span: self.span(range),
            name: name.into(),
            kind,
            ..Site::default()
        })
    }

    fn part(
        &mut self,
        is_future: bool,
        fill: impl FnOnce(&mut Self) -> (Vec<Pattern>, Code),
    ) -> Code {
        let (first_site, first_use) = (self.routine.sites.len(), self.uses.len());
        let (first_variable, n_in_scope) = (self.n_variables, self.variables.len());
        let labels = std::mem::take(&mut self.labels);
        let (params, code) = fill(self);
        self.labels = labels;
        self.variables.truncate(n_in_scope);

        let mut captures = BTreeMap::new();
        for (variable, changes) in &self.uses[first_use..] {
            if *variable < first_variable {
                *captures.entry(*variable).or_default() |= *changes;
            }
        }
        let sites = first_site..self.routine.sites.len();
        self.routine.escapes.push((sites.clone(), is_future));
        self.routine.parts.push(Part {
            params,
            code,
            is_future,
            sites,
            captures,
        });
        Code::Part(self.routine.parts.len() - 1)
    }

    /// Returns the variable that an expression is.
    pub(super) fn variable(&self, expr: &Expr) -> Option<Var> {
        let ExprKind::Path(path) = &expr.kind else {
            return None;
        };
        let ([only], None, 0) = (path.segments.as_slice(), &path.qself, self.n_constants) else {
            return None;
        };
        let found = self.variables.iter().rfind(|(name, _)| *name == only.name);
        found.map(|(_, variable)| *variable)
    }

    /// Reduces an expression that is only inspected.
    pub(super) fn inspected(&mut self, expr: &Expr) -> Code {
        let Some(variable) = self.variable(expr) else {
            return self.expr(expr);
        };
        self.uses.push((variable, false));
        Code::Read(variable)
    }

    /// Reduces an expression through which a variable may be changed.
    pub(super) fn lent(&mut self, expr: &Expr) -> Code {
        let Some(variable) = self.variable(expr) else {
            return self.expr(expr);
        };
        self.uses.push((variable, true));
        Code::Lend(variable)
    }

    fn block(&mut self, block: &Block) -> Code {
        let (outer, first, n_in_scope) = (self.module, self.n_variables, self.variables.len());
        let scope = block.scope.and_then(|id| self.index.block_scope(outer, id));
        self.module = scope.unwrap_or(outer);

        let (mut codes, mut has_value) = (Vec::new(), false);
        for stmt in &block.stmts {
            let is_on = self.index.predicate_holds(outer, stmt.cfg.as_ref());
            match &stmt.kind {
                StmtKind::Let(own) if !is_on => {
                    own.init.iter().for_each(|init| self.disabled(init))
                }
                StmtKind::Expr(expr) if !is_on => self.disabled(expr),
                StmtKind::Let(own) => {
                    has_value = false;
                    codes.push(self.let_statement(own, stmt.range));
                }
                StmtKind::Expr(expr) => {
                    has_value = stmt.cfg.is_some() && stmt.range.end == expr.range.end;
                    let code = self.expr(expr);
                    self.discard(&code);
                    self.drop_handle(&code);
                    codes.push(code);
                }
            }
        }
        match &block.tail {
            Some(tail) => codes.push(self.expr(tail)),
            None if has_value => {}
            None => codes.push(Code::Unknown),
        }

        self.module = outer;
        self.variables.truncate(n_in_scope);
        Code::Block(first, codes)
    }

    fn let_statement(&mut self, own: &LetStmt, range: TextRange) -> Code {
        let value = own.init.as_ref().map(|init| match &own.pat {
            Pat::Bind { by_ref: true, .. } => self.lent(init),
            _ => self.expr(init),
        });
        let value = Box::new(value.unwrap_or_default());
        if let Pat::Bind { name, .. } = &own.pat
            && self.is_awaited_later(*name)
        {
            self.expect_future(&value);
        }
        if matches!(own.pat, Pat::Wild) {
            self.discard(&value);
            self.drop_handle(&value);
        }
        let otherwise = own.otherwise.as_ref().map(|block| self.block(block));
        let pattern = self.pattern(&own.pat);
        match otherwise {
            None => Code::Bind(pattern, value),
            Some(otherwise) => {
                let (test, span) = (Code::Test(pattern, value), Some(self.span(range)));
                branch(
                    span,
                    test,
                    Code::Unknown,
                    sequence(vec![otherwise, Code::Panic]),
                )
            }
        }
    }

    fn is_awaited_later(&self, name: Name) -> bool {
        let exprs = &self.trace.exprs;
        let mut awaits = exprs.iter().filter(|own| own.form == Form::Await);
        awaits.any(|own| {
            own.children
                .iter()
                .any(|at| exprs[*at].form == Form::Variable(name))
        })
    }

    /// Reduces expressions whose values are put where they are not tracked.
    pub(super) fn stored<'e>(&mut self, exprs: impl IntoIterator<Item = &'e Expr>) -> Code {
        let store = |expr: &Expr| match self.expr(expr) {
            Code::Unknown | Code::Tag(_) => None,
            code => {
                let site = self.mark(expr.range, "closure", Kind::Syntax);
                Some(Code::Store(site, Box::new(code)))
            }
        };
        let codes: Vec<Code> = exprs.into_iter().filter_map(store).collect();
        if codes.is_empty() {
            Code::Unknown
        } else {
            sequence(codes)
        }
    }

    pub(super) fn expr(&mut self, expr: &Expr) -> Code {
        let span = self.span(expr.range);
        match &expr.kind {
            ExprKind::Path(path) => self.path(expr, path),
            ExprKind::MethodCall { .. } | ExprKind::Call { .. } => self.call(expr),
            ExprKind::Struct { path, .. } => {
                let site = self.constructor(expr.range, path);
                let fields = self.stored(operands(&expr.kind));
                sequence(vec![fields, Code::Call(site, Vec::new())])
            }
            ExprKind::Await(base) => {
                let future = self.polled(base);
                if let Code::Call(site, _) = future {
                    let site = &self.routine.sites[site];
                    let is_foreign = site.kind == Kind::Foreign && site.words.is_empty();
                    self.awaited
                        .extend(site.paths.first().filter(|_| is_foreign));
                }
                Code::Await(
                    self.mark(expr.range, "await", Kind::Syntax),
                    Box::new(future),
                )
            }
            ExprKind::Try(base) => Code::Try(span, Box::new(self.expr(base))),
            ExprKind::Ref(base) => self.lent(base),
            ExprKind::Deref(base) | ExprKind::Cast { expr: base, .. } => self.expr(base),
            ExprKind::Field { base, .. } => sequence(vec![self.lent(base), Code::Unknown]),
            ExprKind::Unary {
                op: UnaryOp::Not,
                base,
            } => branch(
                None,
                self.condition(base),
                Code::Tag(false),
                Code::Tag(true),
            ),
            ExprKind::Binary {
                op: op @ (BinaryOp::And | BinaryOp::Or),
                left,
                right,
            } => {
                let (left, right) = (self.condition(left), self.condition(right));
                let right = branch(None, right, Code::Tag(true), Code::Tag(false));
                match op {
                    BinaryOp::And => branch(None, left, right, Code::Tag(false)),
                    _ => branch(None, left, Code::Tag(true), right),
                }
            }
            ExprKind::Binary {
                op: op @ (BinaryOp::Eq | BinaryOp::Ne),
                left,
                right,
            } => self.comparison(*op, left, right),
            ExprKind::Assign { left, right } | ExprKind::AssignOp { left, right, .. } => {
                self.assignment(expr, left, right)
            }
            ExprKind::Literal(Literal::Bool(value)) => Code::Tag(*value),
            ExprKind::Async { block, .. } => self.part(true, |own| (Vec::new(), own.block(block))),
            ExprKind::Closure(def) => self.part(false, |own| {
                let params = def
                    .params
                    .iter()
                    .map(|param| own.pattern(&param.pat))
                    .collect();
                if def.is_async {
                    return (
                        params,
                        own.part(true, |own| (Vec::new(), own.expr(&def.body))),
                    );
                }
                (params, own.expr(&def.body))
            }),
            ExprKind::Macro(call) => self.macro_call(expr.range, call),
            ExprKind::Opaque => self.unread(expr.range, "expression"),
            _ => self.control(expr),
        }
    }

    fn assignment(&mut self, expr: &Expr, left: &Expr, right: &Expr) -> Code {
        let mut codes = Vec::new();
        match (self.variable(left), &expr.kind) {
            (Some(variable), ExprKind::Assign { .. }) => {
                self.uses.push((variable, true));
                let pattern = Pattern {
                    whole: Some(variable),
                    ..Pattern::default()
                };
                codes.push(Code::Bind(pattern, Box::new(self.expr(right))));
            }
            _ => {
                codes.push(self.stored([right]));
                match &left.kind {
                    ExprKind::Tuple(parts) => codes.extend(parts.iter().map(|own| self.lent(own))),
                    _ => codes.push(self.lent(left)),
                }
            }
        }
        codes.push(self.written(left).map_or(Code::Unknown, Code::Written));
        sequence(codes)
    }

    /// Records that a task cannot be joined, if `code` spawns it and its value is dropped.
    fn drop_handle(&mut self, code: &Code) {
        match code {
            Code::Try(_, inner) => self.drop_handle(inner),
            Code::Call(at, operands) => match (&mut self.routine.sites[*at], operands.first()) {
                (
                    Site {
                        kind: Kind::Selects { .. },
                        ..
                    },
                    Some(receiver),
                ) => self.drop_handle(receiver),
                (site, _) => site.is_detached = site.needs_handle,
            },
            _ => {}
        }
    }

    fn control(&mut self, expr: &Expr) -> Code {
        let n_in_scope = self.variables.len();
        let value = |own: &mut Self, value: &Option<Box<Expr>>| {
            Box::new(value.as_ref().map(|it| own.expr(it)).unwrap_or_default())
        };
        let code = match &expr.kind {
            ExprKind::Let { pat, expr } => {
                let value = Box::new(self.inspected(expr));
                return Code::Test(self.pattern(pat), value);
            }
            ExprKind::If {
                cond,
                then,
                otherwise,
            } => {
                let (condition, then) = (self.condition(cond), self.block(then));
                self.variables.truncate(n_in_scope);
                let otherwise = *value(self, otherwise);
                branch(Some(self.span(cond.range)), condition, then, otherwise)
            }
            ExprKind::Match { scrutinee, arms } => {
                let binds = |arm: &ir::Arm| matches!(arm.pat, Pat::Bind { by_ref: true, .. });
                let choice =
                    self.choice(scrutinee, self.workspace.text(self.span(scrutinee.range)));
                let value = if arms.iter().any(binds) {
                    self.lent(scrutinee)
                } else {
                    self.inspected(scrutinee)
                };
                let earlier = std::iter::once(&**scrutinee).chain(arms.iter().map(|arm| &arm.body));
                let arms = arms.iter().zip(earlier).filter_map(|(arm, previous)| {
                    let mut own = self.arm(arm)?;
                    if let Some(choice) = choice {
                        let outcome = self.outcome(previous, arm);
                        own.body = Code::Chosen(choice, outcome, Box::new(own.body));
                    }
                    Some(own)
                });
                Code::Match(Box::new(value), arms.collect())
            }
            ExprKind::Loop { label, body } => self.repeat(*label, |own, _| own.block(body)),
            ExprKind::While { label, cond, body } => self.repeat(*label, |own, leave| {
                let (span, condition) = (own.span(cond.range), own.inspected(cond));
                branch(Some(span), condition, own.block(body), leave)
            }),
            ExprKind::For {
                label,
                pat,
                iter,
                body,
            } => {
                let site = self.mark(iter.range, "for", Kind::Visits);
                let head = Code::Call(site, vec![self.expr(iter)]);
                let turns = self.repeat(*label, |own, leave| {
                    let item = Code::Bind(own.pattern(pat), Box::default());
                    let turn = sequence(vec![item, own.block(body)]);
                    branch(Some(own.span(iter.range)), Code::Unknown, turn, leave)
                });
                sequence(vec![head, turns])
            }
            ExprKind::Block { label: None, block } => self.block(block),
            ExprKind::Block { label, block } => {
                self.labels.push((*label, false));
                let code = Box::new(self.block(block));
                self.labels.pop();
                Code::Labelled(self.labels.len(), code)
            }
            ExprKind::Break { label, value: own } => {
                Code::Break(self.label(*label), value(self, own))
            }
            ExprKind::Continue { label } => Code::Continue(self.label(*label)),
            ExprKind::Return(own) => Code::Return(self.span(expr.range), value(self, own)),
            other => self.stored(operands(other)),
        };
        self.variables.truncate(n_in_scope);
        code
    }

    /// Reduces a loop. `body` receives the jump that leaves it.
    fn repeat(&mut self, label: Option<Name>, body: impl FnOnce(&mut Self, Code) -> Code) -> Code {
        let at = self.labels.len();
        self.labels.push((label, true));
        let code = body(self, Code::Break(at, Box::default()));
        self.labels.pop();
        Code::Loop(at, Box::new(code))
    }

    fn label(&self, label: Option<Name>) -> usize {
        let is_target = |(own, is_loop): &(Option<Name>, bool)| match label {
            Some(_) => *own == label,
            None => *is_loop,
        };
        self.labels.iter().rposition(is_target).unwrap_or_default()
    }

    fn arm(&mut self, arm: &ir::Arm) -> Option<Arm> {
        if !self.index.predicate_holds(self.module, arm.cfg.as_ref()) {
            self.disabled(&arm.body);
            return None;
        }
        let n_in_scope = self.variables.len();
        let arm = Arm {
            span: self.span(arm.body.range),
            pattern: self.pattern(&arm.pat),
            guard: arm.guard.as_ref().map(|guard| self.condition(guard)),
            body: self.expr(&arm.body),
        };
        self.variables.truncate(n_in_scope);
        Some(arm)
    }

    fn macro_call(&mut self, range: TextRange, call: &MacroCall) -> Code {
        let name = call.path.last().copied().unwrap_or_default();
        let (span, shown) = (self.span(range), format!("{name}!"));
        let failure = || Code::Return(span, Box::new(Code::Tag(false)));
        let exprs = match &call.args {
            _ if name == "cfg" => return self.cfg(range),
            MacroArgs::Exprs(exprs) => exprs.as_slice(),
            MacroArgs::Select(branches) => return self.select(range, branches),
            MacroArgs::Unread => return self.unread(range, &shown),
            MacroArgs::Block(block) => {
                let code = Box::new(self.block(block));
                return Code::Macro(self.mark(range, &shown, Kind::Syntax), code, true);
            }
            MacroArgs::Matches(arm, scrutinee) => {
                let (value, n_in_scope) = (self.inspected(scrutinee), self.variables.len());
                let test = Code::Test(self.pattern(&arm.pat), Box::new(value));
                let guard = arm.guard.as_ref().map(|guard| self.expr(guard));
                self.variables.truncate(n_in_scope);
                return branch(
                    None,
                    test,
                    guard.unwrap_or(Code::Tag(true)),
                    Code::Tag(false),
                );
            }
        };

        match (name.as_str(), exprs) {
            ("join" | "try_join", _) => {
                let futures = exprs.iter().map(|own| self.polled(own)).collect();
                Code::Join(
                    self.mark(range, &shown, Kind::Syntax),
                    futures,
                    name == "try_join",
                )
            }
            ("pin" | "dbg", [only]) => self.expr(only),
            ("pin_mut" | "pin", _) if exprs.iter().all(|own| self.variable(own).is_some()) => {
                Code::Unknown
            }
            ("bail", _) => sequence(vec![self.stored(exprs), failure()]),
            ("assert" | "ensure", [condition, message @ ..]) => {
                let end = if name == "ensure" {
                    failure()
                } else {
                    Code::Panic
                };
                let condition = self.condition(condition);
                let failed = sequence(vec![self.stored(message), end]);
                branch(None, condition, Code::Unknown, failed)
            }
            _ if is_diverging_macro(&name) => sequence(vec![self.stored(exprs), Code::Panic]),
            _ if EVALUATING.contains(&name.as_str()) => self.stored(exprs),
            _ => {
                let is_plain = is_format_macro_name(&name)
                    || name.contains("assert")
                    || name.ends_with("span")
                    || exprs
                        .iter()
                        .all(|own| matches!(own.kind, ExprKind::Literal(_)));
                let mut codes = vec![self.stored(exprs)];
                // An unknown macro may assign to a variable that it is given.
                let given = exprs
                    .iter()
                    .filter(|own| !is_plain && self.variable(own).is_some());
                let given: Vec<&Expr> = given.collect();
                codes.extend(given.into_iter().map(|own| self.lent(own)));
                let site = self.mark(range, &shown, Kind::Syntax);
                Code::Macro(site, Box::new(sequence(codes)), !is_plain)
            }
        }
    }

    fn select(&mut self, range: TextRange, branches: &[SelectBranch]) -> Code {
        let conditions = self.stored(branches.iter().filter_map(|own| own.cond.as_ref()));
        let future = |own: &SelectBranch| own.future.as_ref().map(|it| self.polled(it));
        let futures = branches
            .iter()
            .map(future)
            .map(Option::unwrap_or_default)
            .collect();
        let handler = |own: &SelectBranch| {
            let n_in_scope = self.variables.len();
            let arm = Arm {
                span: self.span(own.future.as_ref().unwrap_or(&own.body).range),
                pattern: self.pattern(own.pat.as_ref().unwrap_or(&Pat::Wild)),
                guard: None,
                body: self.expr(&own.body),
            };
            self.variables.truncate(n_in_scope);
            arm
        };
        let arms = branches.iter().map(handler).collect();
        let site = self.mark(range, "select!", Kind::Syntax);
        sequence(vec![conditions, Code::Select(site, futures, arms)])
    }

    /// Records that a call of unknown type yields a future.
    pub(super) fn expect_future(&mut self, code: &Code) {
        if let Code::Call(site, _) = code
            && self.routine.sites[*site].output == Output::Unknown
        {
            self.routine.sites[*site].output = Output::Future;
        }
    }
}
