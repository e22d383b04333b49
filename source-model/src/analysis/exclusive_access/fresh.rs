//! Identifies variables that hold a fresh object, created at their declaration.

use rustc_hash::FxHashSet as HashSet;

use crate::analysis::exclusive_access::uses::{Facts, Uses, path_of};
use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::span::{Span, TextRange};
use crate::base::tokens::{byte_range, code_tokens};
use crate::body::facts::{Body, BodyKind, Dispatch, PointKind};
use crate::syntax::ir::{Expr, ExprKind, Name, Pat, StmtKind, TypeRef};
use crate::syntax::walk::{blocks, parts};

/// The maximum depth to which constructors that delegate to other functions are followed.
const MAX_DEPTH: u32 = 4;

/// The calls and tasks of a function.
struct FunctionFacts<'a> {
    workspace: &'a Workspace,
    bodies: Vec<&'a Body>,
}

impl Workspace {
    /// Computes the regions in which the object in a variable of `body` is shared. Returns `None`
    /// if the object may be shared from the start.
    pub(super) fn read_uses(&self, body: BodyId, name: Name) -> Option<Uses> {
        self.variable_uses(body, name, 0)
    }

    fn variable_uses(&self, body: BodyId, name: Name, depth: u32) -> Option<Uses> {
        let code = self.code_of(body)?.code;
        let facts = FunctionFacts::of(self, body);
        if body.part != 0 {
            return self.local_uses(&facts, &code, name, depth);
        }

        let def = self.function_of(body)?;
        let is_self = name == "self" && def.self_param.is_some();
        let is_param = |pat: &Pat| matches!(pat, Pat::Bind { name: own, .. } if *own == name);
        let given = def
            .params
            .iter()
            .find(|param| is_param(&param.pat))
            .map(|param| &param.ty);
        if is_self || given.is_some() {
            let is_reference = match given {
                Some(TypeRef::Ref(to)) => !self.threads.declared().points_to_shared(to),
                Some(_) => false,
                None => {
                    !self.owns(body, 0)
                        || self
                            .threads
                            .declared()
                            .exclusive_receiver(body.function)
                            .is_some()
                }
            };
            return Some(Uses::of(
                &facts,
                &code,
                name,
                code.range.start,
                is_reference,
            ));
        }

        self.local_uses(&facts, &code, name, depth)
    }

    fn local_uses(
        &self,
        facts: &FunctionFacts<'_>,
        code: &Expr,
        name: Name,
        depth: u32,
    ) -> Option<Uses> {
        let mut made = Vec::new();
        declarations(code, name, &mut made);
        // Ignore a declaration such as `let x = x.clone()`: it refers to the same object.
        made.retain(|init| !is_clone_of(init, name));
        let [init] = made.as_slice() else { return None };
        let is_new = self.is_new(facts, code, init, depth);
        is_new.then(|| Uses::of(facts, code, name, init.range.start, false))
    }

    /// Returns `true` if `expr` evaluates to a fresh object that nothing else refers to.
    fn is_new(&self, facts: &FunctionFacts<'_>, code: &Expr, expr: &Expr, depth: u32) -> bool {
        match &expr.kind {
            ExprKind::Struct { .. } => true,
            ExprKind::Await(of) | ExprKind::Try(of) => self.is_new(facts, code, of, depth),
            ExprKind::MethodCall {
                receiver,
                method,
                call_range,
                ..
            } => {
                if matches!(
                    method.as_str(),
                    "unwrap" | "expect" | "unwrap_or_default" | "context"
                ) {
                    return self.is_new(facts, code, receiver, depth);
                }
                facts
                    .targets(*call_range)
                    .is_some_and(|target| self.returns_fresh_object(target, depth))
            }
            ExprKind::Call { callee, args } => {
                let name = path_of(callee).unwrap_or_default();
                let wraps = matches!(
                    name.as_str(),
                    "Arc::new" | "Rc::new" | "Box::new" | "Some" | "Ok"
                );
                if let ([arg], true) = (args.as_slice(), wraps) {
                    return self.is_new(facts, code, arg, depth);
                }
                match facts.targets(expr.range) {
                    Some(target) => self.returns_fresh_object(target, depth),
                    None => is_constructor(&name),
                }
            }
            ExprKind::Path(path) if path.segments.len() == 1 && depth > 0 => {
                let uses = self.local_uses(facts, code, path.segments[0].name, depth);
                uses.is_some_and(|uses| uses.has_exclusive_access(expr.range))
            }
            _ => false,
        }
    }

    /// Returns `true` if `function` returns a fresh object on every call.
    fn returns_fresh_object(&self, function: BodyId, depth: u32) -> bool {
        let id = BodyId {
            part: 0,
            ..function
        };
        let Some(def) = self.function_of(id) else {
            return false;
        };

        let declared = self.threads.declared();
        let is_generic = |name: Name| def.generics.params.iter().any(|param| param.name == name);
        let mut ty = &def.ret;
        while let TypeRef::Path(path) = ty
            && let Some(last) = path.segments.last()
            && matches!(last.name.as_str(), "Result" | "Option" | "Box")
            && let Some(first) = last.args.first()
        {
            ty = first;
        }
        let TypeRef::Path(path) = ty else {
            return false;
        };
        if path
            .segments
            .last()
            .is_none_or(|last| is_generic(last.name))
        {
            return false;
        }
        if !declared.points_to_shared(ty) {
            return true;
        }

        let Some(code) = self
            .code_of(id)
            .filter(|_| depth < MAX_DEPTH)
            .map(|body| body.code)
        else {
            return false;
        };
        let ExprKind::Block { block, .. } = &code.kind else {
            return false;
        };
        let facts = FunctionFacts::of(self, id);
        block
            .tail
            .as_deref()
            .is_some_and(|tail| self.is_new(&facts, &code, tail, depth + 1))
    }
}

impl<'a> FunctionFacts<'a> {
    fn of(workspace: &'a Workspace, body: BodyId) -> FunctionFacts<'a> {
        let start = workspace
            .starts
            .get(&body.function)
            .copied()
            .unwrap_or_default();
        let bodies = workspace.bodies[start..]
            .iter()
            .take_while(|other| other.id.function == body.function)
            .collect();
        FunctionFacts { workspace, bodies }
    }

    /// Returns the kinds of the operations (acquisitions, calls, awaits, spawns) recorded at
    /// `range`.
    fn at(&self, range: TextRange) -> impl Iterator<Item = &'a PointKind> {
        let range = range.plain();
        let points = self.bodies.iter().flat_map(|body| &body.points);
        points
            .filter(move |point| point.span.range == range)
            .map(|point| &point.kind)
    }

    /// Returns the workspace function that is called directly at `range`.
    fn targets(&self, range: TextRange) -> Option<BodyId> {
        self.at(range).find_map(|kind| match kind {
            PointKind::Call(call) if call.dispatch == Dispatch::Direct => {
                call.targets.first().copied()
            }
            _ => None,
        })
    }

    fn completes_in_call(&self, target: BodyId, is_awaited: bool) -> bool {
        is_awaited
            || self.workspace.body(BodyId { part: 0, ..target }).kind != BodyKind::AsyncFunction
    }

    fn text(&self, range: TextRange) -> &'a str {
        let Some(span) = self.bodies.first().map(|body| Span {
            range: range.plain(),
            ..body.span
        }) else {
            return "";
        };
        let text = self.workspace.file(span.file).text();
        &text[byte_range(text, span.range)]
    }
}

impl Facts for FunctionFacts<'_> {
    fn borrows(&self, call: TextRange, is_awaited: bool) -> bool {
        let declared = self.workspace.threads.declared();
        let lends = |function| {
            declared.lends_receiver(function) || declared.exclusive_receiver(function).is_some()
        };
        let mut kinds = self.at(call).peekable();
        kinds.peek().is_some()
            && kinds.all(|kind| match kind {
                PointKind::Call(call) if call.targets.is_empty() => {
                    call.dispatch != Dispatch::Unknown
                        && !call.name.starts_with("into")
                        && !call.name.starts_with("boxed")
                }
                PointKind::Call(call) => call.targets.iter().all(|target| {
                    lends(target.function) && self.completes_in_call(*target, is_awaited)
                }),
                PointKind::Spawn(_) => false,
                _ => true,
            })
    }

    fn runs(&self, call: TextRange, is_awaited: bool) -> bool {
        self.at(call).all(|kind| match kind {
            PointKind::Call(call) => call
                .targets
                .iter()
                .all(|target| self.completes_in_call(*target, is_awaited)),
            PointKind::Spawn(_) | PointKind::FutureDropped { .. } => false,
            _ => true,
        })
    }

    fn is_task(&self, code: TextRange) -> bool {
        let body = self
            .bodies
            .iter()
            .find(|body| body.id.part != 0 && body.span.range == code);
        let points = self.bodies.iter().flat_map(|body| &body.points);
        body.is_some_and(|task| {
            points
                .into_iter()
                .any(|point| matches!(&point.kind, PointKind::Spawn(spawn) if spawn.body == Some(task.id)))
        })
    }

    fn mentions(&self, call: TextRange, names: &HashSet<Name>) -> bool {
        let text = self.text(call);
        code_tokens(text).any(|token| names.iter().any(|name| *name == text[token.bytes()]))
    }
}

/// Returns `true` if `name` looks like a library constructor.
fn is_constructor(name: &str) -> bool {
    let (_, last) = name.rsplit_once("::").unwrap_or(("", name));
    matches!(
        last,
        "new" | "const_new" | "default" | "from" | "with_capacity"
    ) || last.starts_with(char::is_uppercase)
}

/// Collects the initializers of the variables called `name`. A declaration without an initializer,
/// or through a pattern, is skipped.
fn declarations<'a>(expr: &'a Expr, name: Name, found: &mut Vec<&'a Expr>) {
    for stmt in blocks(expr).into_iter().flat_map(|block| &block.stmts) {
        if let StmtKind::Let(binding) = &stmt.kind
            && matches!(&binding.pat, Pat::Bind { name: own, .. } if *own == name)
        {
            found.extend(&binding.init);
        }
    }
    parts(expr)
        .into_iter()
        .for_each(|part| declarations(part, name, found));
}

/// Returns `true` if `init` is the variable `name` or a clone of it: `Arc::clone(&name)`,
/// `name.clone()`.
fn is_clone_of(init: &Expr, name: Name) -> bool {
    match &init.kind {
        ExprKind::Path(path) => path.segments.len() == 1 && path.segments[0].name == name,
        ExprKind::Ref(base) => is_clone_of(base, name),
        ExprKind::MethodCall {
            receiver, method, ..
        } => method == "clone" && is_clone_of(receiver, name),
        ExprKind::Call { callee, args } => {
            let is_clone = path_of(callee)
                .is_some_and(|name| matches!(name.as_str(), "Arc::clone" | "Rc::clone"));
            is_clone && args.iter().all(|arg| is_clone_of(arg, name))
        }
        _ => false,
    }
}
