//! Walks a function's typed body in evaluation order, and fills the tables of the orders.

use std::collections::BTreeMap;

use super::code::{
    Annotation, Kind, Meaning, Output, Part, Pattern, Routine, Site, Unit, Var, arm_head,
    precondition, written_binding,
};
use crate::analysis::workspace::Workspace;
use crate::base::ids::{FnId, TypeId};
use crate::body::flow::inference::{Purpose, infer_function};
use crate::body::flow::polling::is_format_macro_name;
use crate::body::typed::{Detail, ExprId, ExprRef, NodeKind};
use crate::syntax::exits::is_diverging_macro;
use crate::syntax::ir::{BinaryOp, Name};
use crate::types::Ty;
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

/// The state of annotating one function.
pub(super) struct Annotator<'a> {
    pub(super) workspace: &'a Workspace,
    pub(super) index: &'a Index,
    /// The workspace's functions, by name.
    pub(super) named: &'a BTreeMap<Name, Vec<u32>>,
    /// The workspace's implementations of library traits.
    pub(super) impls: &'a [&'a ImplData],
    pub(super) function: u32,
    pub(super) module: ModuleId,
    pub(super) self_type: Option<TypeId>,
    pub(super) routine: Routine,
    pub(super) awaited: Vec<Name>,
    /// The units that were begun. One that is being annotated is `None`.
    pub(super) units: Vec<Option<Unit>>,
    pub(super) unit_idx: usize,
    pub(super) annotations: BTreeMap<ExprId, Annotation>,
    /// The number of constants whose initialisers are being annotated.
    pub(super) n_constants: usize,
    /// The variable of each assignment so far.
    pub(super) writes: Vec<Var>,
}

/// Returns the tables of a function, and the undeclared external functions that it awaits.
pub(super) fn routine(
    workspace: &Workspace,
    index: &Index,
    (named, impls): (&BTreeMap<Name, Vec<u32>>, &[&ImplData]),
    id: u32,
) -> (Routine, Vec<Name>) {
    let (data, body) = (
        index.fn_data(FnId(id)),
        infer_function(index, FnId(id), Purpose::Proof).0,
    );
    let of_trait = index.trait_impl_of(FnId(id)).and_then(ImplData::trait_name);
    let alias = of_trait.map(|name| Name::from(format!("{name}::{}", data.name)));
    let mut annotator = Annotator {
        workspace,
        index,
        named,
        impls,
        function: id,
        module: data.module,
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
        units: vec![None],
        unit_idx: 0,
        annotations: BTreeMap::new(),
        n_constants: 0,
        writes: Vec::new(),
    };

    annotator.part(body.root());
    annotator.routine.escapes.pop();
    annotator.routine.implicit = annotator.implicit_site(id, &body);
    annotator.units[0] = Some(Unit {
        body: body.without_inference(),
        annotations: annotator.annotations,
    });
    annotator.routine.units = annotator.units.into_iter().flatten().collect();
    (annotator.routine, annotator.awaited)
}

fn binds_by_ref(pattern: ExprRef<'_>) -> bool {
    matches!(pattern.detail(), Detail::Binding { is_ref: true, .. })
}

impl Annotator<'_> {
    pub(super) fn annotation(&mut self, expr: ExprRef<'_>) -> &mut Annotation {
        self.annotations.entry(expr.id).or_default()
    }

    fn means(&mut self, expr: ExprRef<'_>, meaning: Meaning) {
        if !matches!(meaning, Meaning::Plain) {
            self.annotation(expr).meaning = meaning;
        }
    }

    /// Returns the expression that gives `expr` its value, and its meaning.
    pub(super) fn source<'b>(&self, expr: ExprRef<'b>) -> (ExprRef<'b>, &Meaning) {
        let meaning = self
            .annotations
            .get(&expr.id)
            .map_or(&Meaning::Plain, |annotation| &annotation.meaning);
        match (expr.kind(), meaning, expr.child(0)) {
            (NodeKind::Borrow | NodeKind::Deref | NodeKind::Cast, _, Some(inner))
            | (_, Meaning::Identity, Some(inner)) => self.source(inner),
            _ => (expr, meaning),
        }
    }

    pub(super) fn add(&mut self, site: Site) -> usize {
        self.routine.sites.push(site);
        self.routine.sites.len() - 1
    }

    /// Adds a site that is no event.
    pub(super) fn mark(&mut self, expr: ExprRef<'_>, name: &str, kind: Kind) -> usize {
        self.add(Site {
            span: expr.span(),
            name: name.into(),
            kind,
            ..Site::default()
        })
    }

    /// Adds the part for a function, closure or async block.
    fn part(&mut self, owner: ExprRef<'_>) -> Meaning {
        let (first_site, code) = (
            self.routine.sites.len(),
            owner.children().last().unwrap_or(owner),
        );
        self.expr(code);

        let mut part = Part {
            params: Vec::new(),
            unit_idx: self.unit_idx,
            code: code.id,
            returns: None,
            is_future: owner.kind() == NodeKind::Async,
            sites: first_site..self.routine.sites.len(),
            captures: self.captures(owner),
        };
        let params = owner.children().filter(|param| *param != code);
        let params = Vec::from_iter(params.map(|param| self.pattern(param)));
        if owner.is_async_closure() {
            let future = Part {
                is_future: true,
                captures: self.captures(code),
                ..part.clone()
            };
            part.returns = Some(self.add_part(future));
        }
        Meaning::Part(self.add_part(Part { params, ..part }))
    }

    /// Returns the outer variables that `code` uses, with `true` for those that it may change.
    fn captures(&self, code: ExprRef<'_>) -> BTreeMap<Var, bool> {
        let mut captures = BTreeMap::new();
        for used in code.descendants().filter(|used| !used.is_hidden()) {
            if let Some(binding) = used.binding().filter(|binding| !code.contains(*binding)) {
                let may_change = !matches!(self.source(used).1, Meaning::Inspected);
                *captures.entry((self.unit_idx, binding.id)).or_default() |= may_change;
            }
        }
        captures
    }

    fn add_part(&mut self, part: Part) -> usize {
        self.routine
            .escapes
            .push((part.sites.clone(), part.is_future));
        self.routine.parts.push(part);
        self.routine.parts.len() - 1
    }

    /// Annotates an expression that is only inspected.
    pub(super) fn inspected(&mut self, expr: ExprRef<'_>) {
        match expr.binding() {
            Some(_) => self.means(expr, Meaning::Inspected),
            None => self.expr(expr),
        }
    }

    /// Annotates an expression through which a variable may be changed.
    pub(super) fn borrowed(&mut self, expr: ExprRef<'_>) {
        if expr.binding().is_none() {
            self.expr(expr);
        }
    }

    /// Annotates an expression whose value is put where it is not tracked.
    pub(super) fn stored(&mut self, expr: ExprRef<'_>) {
        self.expr(expr);
        let is_never_tracked = expr.is_operator()
            || matches!(
                expr.kind(),
                NodeKind::Literal
                    | NodeKind::Field
                    | NodeKind::FieldValue
                    | NodeKind::Formatted
                    | NodeKind::Tuple
            );
        if !is_never_tracked {
            self.annotation(expr).escape = Some(self.mark(expr, "closure", Kind::Syntax));
        }
    }

    pub(super) fn expr(&mut self, expr: ExprRef<'_>) {
        let first = expr.child(0).unwrap_or(expr);
        let meaning = match (expr.kind(), expr.detail()) {
            (NodeKind::Variable, _) if *expr.ty() == Ty::Scalar => Meaning::Inspected,
            (NodeKind::Path, _) => self.path(expr),
            (NodeKind::MethodCall | NodeKind::Call, _) => self.call(expr),
            (NodeKind::ValueCall, _) => self.apply(expr),
            (NodeKind::Struct, _) => {
                expr.children().for_each(|field| self.stored(field));
                Meaning::Construct(self.constructor(expr), None)
            }
            (NodeKind::Await, _) => {
                self.polled(first);
                self.note_awaited(first);
                Meaning::Drives(self.mark(expr, "await", Kind::Syntax))
            }
            (NodeKind::For, _) => {
                let site = self.mark(first, "for", Kind::Visits);
                self.control(expr);
                Meaning::Drives(site)
            }
            (NodeKind::Operator, Detail::Binary(BinaryOp::Eq | BinaryOp::Ne)) => {
                self.comparison(expr)
            }
            (NodeKind::Operator, _) if expr.is_not() => {
                self.condition(first);
                Meaning::Test {
                    operand: first.id,
                    pattern: Box::new(Pattern::of_tag(false)),
                    is_negated: false,
                }
            }
            (NodeKind::Closure | NodeKind::Async, _) => self.part(expr),
            (NodeKind::Macro, Detail::Cfg(predicate)) => self.cfg(expr, predicate),
            (NodeKind::Macro, _) => self.macro_call(expr),
            (NodeKind::Select, _) => self.select(expr),
            (NodeKind::Other, _) => self.unread(expr),
            (NodeKind::Disabled, _) => return self.disabled(expr),
            (NodeKind::Match, _) => return self.arms(expr, first),
            (_, Detail::Block { scope, .. }) => {
                let outer = self.module;
                self.module = scope
                    .and_then(|id| self.index.block_scope(outer, id))
                    .unwrap_or(outer);
                self.control(expr);
                self.module = outer;
                Meaning::Plain
            }
            _ => return self.control(expr),
        };
        self.means(expr, meaning);
    }

    /// Annotates each child of a node according to its role there.
    fn control(&mut self, expr: ExprRef<'_>) {
        for (position, child) in expr.children().enumerate() {
            match (expr.kind(), position) {
                (NodeKind::Arm, 0) | (NodeKind::Let | NodeKind::Matches | NodeKind::For, 1) => {
                    self.add_pattern(child)
                }
                (NodeKind::Let, 0) => match expr.child(1) {
                    Some(pattern) => self.initialiser(child, pattern),
                    None => self.add_pattern(child),
                },
                (NodeKind::Statement, _) => {
                    self.expr(child);
                    self.discard(child);
                }
                (NodeKind::If, 0) => self.condition(child),
                (NodeKind::Arm, _) if arm_head(expr) == Some(child) => self.condition(child),
                (NodeKind::Operator, _) if expr.is_conditional() => self.condition(child),
                (NodeKind::While | NodeKind::Matches, 0) => self.inspected(child),
                (NodeKind::Borrow | NodeKind::Field, _) => self.borrowed(child),
                (NodeKind::Assign | NodeKind::Update, 1) => self.assigned(child),
                (NodeKind::Assign, _) if expr.child(1).and_then(ExprRef::binding).is_some() => {
                    self.expr(child)
                }
                (
                    NodeKind::Assign
                    | NodeKind::Update
                    | NodeKind::Operator
                    | NodeKind::Index
                    | NodeKind::Tuple
                    | NodeKind::FieldValue
                    | NodeKind::Formatted,
                    _,
                ) => self.stored(child),
                _ => self.expr(child),
            }
        }
    }

    fn add_pattern(&mut self, pattern: ExprRef<'_>) {
        self.means(pattern, Meaning::Pattern(Box::new(self.pattern(pattern))));
    }

    fn initialiser(&mut self, value: ExprRef<'_>, pattern: ExprRef<'_>) {
        if binds_by_ref(pattern) {
            self.borrowed(value)
        } else {
            self.expr(value)
        }
        if pattern.kind() == NodeKind::Wildcard {
            self.discard(value);
        }
        // By name, since `let f = Box::pin(f);` or `pin!(f)` may lie between.
        let mut later = pattern
            .ancestors()
            .last()
            .into_iter()
            .flat_map(ExprRef::descendants);
        if self.source(value).0.ty().is_unknown()
            && later.any(|wait| {
                wait.kind() == NodeKind::Await
                    && wait
                        .child(0)
                        .and_then(ExprRef::binding)
                        .is_some_and(|binding| binding.ident() == pattern.ident())
            })
        {
            self.expect_future(value);
        }
    }

    fn assigned(&mut self, place: ExprRef<'_>) {
        match place.kind() {
            NodeKind::Tuple => place.children().for_each(|part| self.borrowed(part)),
            _ => self.borrowed(place),
        }
        self.writes
            .extend(written_binding(place).map(|binding| (self.unit_idx, binding.id)));
    }

    fn note_awaited(&mut self, future: ExprRef<'_>) {
        if let Meaning::Call(idx) = *self.source(future).1 {
            let site = &self.routine.sites[idx];
            let is_foreign = site.kind == Kind::Foreign && site.words.is_empty();
            self.awaited
                .extend(site.paths.first().filter(|_| is_foreign));
        }
    }

    fn arms(&mut self, expr: ExprRef<'_>, scrutinee: ExprRef<'_>) {
        let choice = self.choice(scrutinee, scrutinee.syntax_hash());
        if expr
            .children()
            .skip(1)
            .filter_map(|arm| arm.child(0))
            .any(binds_by_ref)
        {
            self.borrowed(scrutinee)
        } else {
            self.inspected(scrutinee)
        }
        for arm in expr.children().skip(1) {
            self.expr(arm);
            if let Some(choice) = choice {
                self.annotation(arm).choice = Some((choice, super::conditions::outcome(arm)));
            }
        }
    }

    fn macro_call(&mut self, call: ExprRef<'_>) -> Meaning {
        let (name, args) = (call.ident(), Vec::from_iter(call.children()));
        let (shown, returns) = (format!("{name}!"), name == "bail" || name == "ensure");
        let is_plain = is_format_macro_name(&name)
            || name.contains("assert")
            || name.ends_with("span")
            || args.iter().all(|arg| arg.kind() == NodeKind::Literal);
        match (name.as_str(), &args[..]) {
            (_, [block]) if *call.detail() == Detail::Statements => {
                self.expr(*block);
                return Meaning::Macro(self.mark(call, &shown, Kind::Syntax), true);
            }
            ("join" | "try_join", _) => {
                args.iter().for_each(|future| self.polled(*future));
                return Meaning::Join(self.mark(call, &shown, Kind::Syntax), name == "try_join");
            }
            ("pin" | "dbg", [only]) => {
                self.expr(*only);
                return Meaning::Identity;
            }
            ("pin_mut" | "pin", _) if args.iter().all(|arg| arg.binding().is_some()) => {
                args.iter().for_each(|future| self.inspected(*future));
                return Meaning::Plain;
            }
            ("assert" | "ensure", [condition, message @ ..]) => {
                self.condition(*condition);
                message.iter().for_each(|part| self.stored(*part));
                return Meaning::Fails {
                    returns,
                    has_condition: true,
                };
            }
            _ => args.iter().for_each(|arg| self.stored(*arg)),
        }

        if returns || is_diverging_macro(&name) {
            return Meaning::Fails {
                returns,
                has_condition: false,
            };
        }
        if EVALUATING.contains(&name.as_str()) {
            return Meaning::Plain;
        }
        // An unknown macro may assign to a variable that it is given.
        for arg in args
            .iter()
            .filter(|arg| !is_plain && arg.binding().is_some())
        {
            self.annotation(*arg).meaning = Meaning::Plain;
        }
        Meaning::Macro(self.mark(call, &shown, Kind::Syntax), !is_plain)
    }

    fn select(&mut self, select: ExprRef<'_>) -> Meaning {
        select
            .children()
            .filter_map(precondition)
            .for_each(|condition| self.stored(condition));
        select
            .children()
            .filter_map(arm_head)
            .for_each(|future| self.polled(future));
        for arm in select.children() {
            if arm.kind() == NodeKind::Disabled {
                self.expr(arm);
                continue;
            }
            if let Some(pattern) = arm.child(1) {
                self.add_pattern(pattern);
            }
            self.expr(arm.children().last().unwrap_or(arm));
        }
        Meaning::Drives(self.mark(select, "select!", Kind::Syntax))
    }

    /// Records that a call of unknown type yields a future.
    pub(super) fn expect_future(&mut self, expr: ExprRef<'_>) {
        if let Meaning::Call(site) = *self.source(expr).1
            && self.routine.sites[site].output == Output::Unknown
        {
            self.routine.sites[site].output = Output::Future;
        }
    }

    /// Records that a value is dropped. Its call is then made for its effect, and a task whose
    /// handle it is cannot be joined.
    fn discard(&mut self, value: ExprRef<'_>) {
        let (mut next, mut is_awaited) = (Some(value), false);
        while let Some(expr) = next {
            let (expr, meaning) = self.source(expr);
            match (expr.kind(), meaning) {
                (NodeKind::Try, _) => {}
                (NodeKind::Await, _) => is_awaited = true,
                (_, &Meaning::Call(idx)) => {
                    let site = &mut self.routine.sites[idx];
                    if !matches!(site.kind, Kind::Selects { .. }) {
                        (site.is_command, site.is_detached) =
                            (true, site.needs_handle && !is_awaited);
                        return;
                    }
                }
                _ => return,
            }
            next = expr.child(0);
        }
    }
}
