//! Reduces the calls, paths and unread code of a function to sites.

use super::code::{Code, Kind, Output, Pattern, Site, Yields};
use super::hidden::POLLING;
use super::lower::{Lowerer, sequence};
use crate::base::cfg::CfgExpr;
use crate::base::ids::{FnId, TypeId};
use crate::base::span::TextRange;
use crate::body::flow::trace::{Called, Form, Traced};
use crate::syntax::ir::{Expr, ExprKind, Name, PathRef};
use crate::syntax::walk::{operands, parts};
use crate::types::index::{Def, FnData, Shape};
use crate::types::primitives::Primitive;
use crate::types::resolve::Namespace;
use crate::types::{Ty, segment_names};
use crate::verify::prover::Subject;

/// The depth to which constants are replaced by their initialisers.
const CONSTANTS_MAX: usize = 3;

/// The library functions that return their first operand, or a pointer to it.
const WRAPPING: [&str; 12] = [
    "as_mut",
    "as_ref",
    "boxed",
    "boxed_local",
    "clone",
    "fuse",
    "in_current_span",
    "instrument",
    "into_future",
    "pin",
    "unconstrained",
    "with_subscriber",
];

/// The library functions that call their closure exactly once.
const CALLING_ONCE: [&str; 9] = [
    "block_in_place",
    "in_place_scope",
    "in_scope",
    "install",
    "scope",
    "sync_scope",
    "with",
    "with_borrow",
    "with_borrow_mut",
];

/// Returns the behaviour of a method of `Option` or `Result`.
fn selection(name: &str) -> Option<Kind> {
    use Yields::{Closure, Panic, Same, Unknown};
    let (runs_on, yields) = match name {
        "map" | "inspect" | "as_ref" | "as_mut" | "as_deref" | "cloned" | "copied" => {
            (true, [Same, Same])
        }
        "ok" | "ok_or" | "ok_or_else" | "map_err" | "inspect_err" | "context" | "with_context" => {
            (false, [Same, Same])
        }
        "and_then" | "is_some_and" | "is_ok_and" => (true, [Same, Closure]),
        "or_else" => (false, [Closure, Same]),
        "unwrap_or_else" => (false, [Closure, Unknown]),
        "unwrap" | "expect" => (false, [Panic, Unknown]),
        _ => return None,
    };
    Some(Kind::Selects { runs_on, yields })
}

/// Returns `Some(true)` if the type is or contains a future, and `Some(false)` for a closure.
fn runnable_in(ty: &Ty) -> Option<bool> {
    match ty.peeled() {
        Ty::Future(_) => Some(true),
        Ty::Callable(_) => Some(false),
        Ty::Slice(inner) => runnable_in(inner),
        other => other.args().iter().find_map(runnable_in),
    }
}

fn joined(names: &[Name]) -> Name {
    let names: Vec<&str> = names.iter().map(Name::as_str).collect();
    names.join("::").into()
}

impl Lowerer<'_> {
    pub(super) fn resolved(&self, names: &[Name]) -> Option<Def> {
        let found = self.index.resolve(self.module, names, Namespace::Values)?;
        (found.n_used == names.len()).then_some(found.def)
    }

    /// Returns the tag of a variant of `Option` or `Result`.
    pub(super) fn tag_of(&self, names: &[Name]) -> Option<bool> {
        let tag = match names {
            [only] if only == "Some" || only == "Ok" => true,
            [only] if only == "None" || only == "Err" => false,
            _ => return None,
        };
        let is_own = |def| matches!(def, Def::Variant(ty, _) if !self.index.is_model_type(ty));
        (!self.resolved(names).is_some_and(is_own)).then_some(tag)
    }

    /// Returns the type that `Self` or an alias stands for in `names`, which end in a variant.
    pub(super) fn owner_of(&self, names: &[Name]) -> Option<TypeId> {
        let (_, head) = names.split_last()?;
        if names[0] == "Self" {
            return self.self_type.filter(|_| names.len() <= 2);
        }
        let segments = head
            .iter()
            .map(|name| crate::syntax::ir::Segment::plain(*name));
        let path = PathRef {
            segments: segments.collect(),
            ..PathRef::default()
        };
        let scope = crate::types::infer::TypeScope::of_module(self.module);
        let written = crate::syntax::ir::TypeRef::Path(path);
        (!head.is_empty()).then(|| self.index.lower(&written, &scope).head())?
    }

    /// Returns the canonical path of the struct or variant that `names` refer to.
    fn built(&self, names: &[Name]) -> Option<Name> {
        let (ty, variant) = match self.resolved(names) {
            Some(Def::Type(ty)) => return Some(self.index.type_data(ty).path),
            Some(Def::Outside(path)) => return Some(path),
            Some(Def::Variant(ty, at)) => (ty, Some(at as usize)),
            _ => (self.owner_of(names)?, None),
        };
        let data = self.index.type_data(ty);
        let Shape::Enum(def) = &data.shape else {
            return (names.len() == 1).then_some(data.path);
        };
        let by_name = || {
            def.variants
                .iter()
                .position(|own| Some(&own.name) == names.last())
        };
        let variant = &def.variants[variant.or_else(by_name)?];
        Some(format!("{}::{}", data.path, variant.name).into())
    }

    pub(super) fn constructor(&mut self, range: TextRange, path: &PathRef) -> usize {
        let names = segment_names(path);
        let (built, written) = (self.built(&names), joined(&names));
        let path = built.unwrap_or(written);
        let name = Name::from(path.rsplit("::").next().unwrap_or_default());
        self.add(Site {
            span: self.span(range),
            name,
            kind: Kind::Constructor,
            variant: self.variant(&names),
            paths: vec![path],
            words: Vec::from_iter(built.is_none().then_some(name)),
            ..Site::default()
        })
    }

    pub(super) fn path(&mut self, expr: &Expr, path: &PathRef) -> Code {
        let is_path = |form: &Form| matches!(form, Form::Variable(_) | Form::Item(_));
        let ty = self.traced(expr.range, is_path).map(|own| &own.value.ty);
        if self.variable(expr).is_some() {
            return match ty {
                Some(Ty::Scalar) => self.inspected(expr),
                _ => self.lent(expr),
            };
        }
        let names = segment_names(path);
        let name = names.last().copied().unwrap_or_default();
        let function = match (self.resolved(&names), ty) {
            _ if self.tag_of(&names) == Some(false) && name == "None" => return Code::Tag(false),
            (Some(Def::Static(id)), _) => return self.constant(expr.range, id),
            (Some(Def::Fn(function)), _) => Some(function),
            (_, Some(Ty::Callable(callable))) => callable.body.map(|body| FnId(body.function)),
            _ => None,
        };
        if name.starts_with(char::is_uppercase) && function.is_none() {
            let site = self.constructor(expr.range, path);
            if !matches!(ty, Some(Ty::Callable(_))) {
                return Code::Call(site, Vec::new());
            }
            self.routine.escapes.push((site..site + 1, false));
            return Code::Item(site);
        }

        let mut site = Site {
            span: self.span(expr.range),
            name,
            ..Site::default()
        };
        match function {
            Some(function) => self.declared(&mut site, function, vec![function]),
            None => self.unresolved(&mut site, joined(&names), None),
        }
        self.add_hidden(&mut site, None);
        let site = self.add(site);
        self.routine.escapes.push((site..site + 1, false));
        Code::Item(site)
    }

    /// Reduces a use of a constant to its initialiser, as the compiler does. Of a static, only the
    /// code that it holds matters.
    fn constant(&mut self, range: TextRange, id: u32) -> Code {
        let data = &self.index.statics[id as usize];
        let init = data.def.init.as_ref();
        let Some(init) = init.filter(|_| self.n_constants < CONSTANTS_MAX) else {
            return Code::Unknown;
        };
        let (span, first) = (self.span(range), self.routine.sites.len());
        let outer = (self.module, self.file);
        (self.module, self.file) = (data.module, self.index.module(data.module).file);
        self.n_constants += 1;
        let code = match data.def.is_const {
            true => self.expr(&init.decode()),
            false => self.held_by_static(&init.decode()),
        };
        self.n_constants -= 1;
        (self.module, self.file) = outer;
        self.routine.sites[first..]
            .iter_mut()
            .for_each(|site| site.span = span);
        code
    }

    fn declared(&self, site: &mut Site, function: FnId, targets: Vec<FnId>) {
        let data = self.index.fn_data(function);
        let has_code = |id: &u32| self.workspace.starts.contains_key(id);
        site.name = data.name;
        site.paths = vec![data.path];
        site.targets = targets.iter().map(|id| id.0).filter(has_code).collect();
        if !site.targets.is_empty() {
            site.kind = Kind::Own;
        }
        if data.is_async {
            site.output = Output::Future;
        }
    }

    fn unresolved(&self, site: &mut Site, written: Name, n_operands: Option<usize>) {
        let takes = |id: &&u32| {
            let data = self.index.fn_data(FnId(**id));
            let n_params = data.def.params.len() + usize::from(data.def.self_param.is_some());
            n_operands.is_none_or(|n| n == n_params) && (self.routine.is_test || !data.is_test)
        };
        let named = self.named.get(&site.name).into_iter().flatten();
        site.guesses = named.filter(takes).copied().collect();
        site.words = vec![site.name];
        site.paths.push(written);
    }

    pub(super) fn call(&mut self, expr: &Expr) -> Code {
        let mut given = operands(&expr.kind);
        let (names, range) = match &expr.kind {
            ExprKind::MethodCall {
                method, call_range, ..
            } => (vec![*method], *call_range),
            _ => match &given[0].kind {
                ExprKind::Path(path) if self.variable(given[0]).is_none() => {
                    given.remove(0);
                    (segment_names(path).to_vec(), expr.range)
                }
                _ => return self.apply(expr.range, &given),
            },
        };
        let name = names.last().copied().unwrap_or_default();
        let is_it =
            |form: &Form| matches!(form, Form::Method(own) | Form::Call(own) if *own == name);
        let traced = self.traced(expr.range, is_it);
        let callee = traced.and_then(|own| own.callee.as_ref());
        if let ExprKind::Call { callee: path, .. } = &expr.kind
            && let ExprKind::Path(path) = &path.kind
            && !matches!(callee, Some(Called::Function { .. }))
        {
            if matches!(self.resolved(&names), Some(Def::Static(_))) {
                return self.apply(expr.range, &operands(&expr.kind));
            }
            if name.starts_with(char::is_uppercase) {
                let fields = self.stored(given);
                let built = Code::Call(self.constructor(range, path), Vec::new());
                let tag = self.tag_of(&names).map(Code::Tag);
                return sequence([fields, built].into_iter().chain(tag).collect());
            }
        }

        let is_method = matches!(expr.kind, ExprKind::MethodCall { .. });
        let children = traced.map_or(&[][..], |own| &own.children);
        let trace = self.trace;
        let type_of = |at: usize| children.get(at).map(|own| &trace.exprs[*own].value.ty);
        let site = self.site(
            (&names, range),
            traced,
            type_of(0).filter(|_| is_method),
            given.len(),
        );
        if site.kind != Kind::Own
            && let ([receiver], "is_some" | "is_ok" | "is_none" | "is_err") = (&*given, &*name)
        {
            let tag = Some(name == "is_some" || name == "is_ok");
            let pattern = Pattern {
                tag,
                is_total: true,
                ..Pattern::default()
            };
            return Code::Test(pattern, Box::new(self.inspected(receiver)));
        }

        let mut codes = Vec::new();
        for (at, operand) in given.into_iter().enumerate() {
            let is_receiver = is_method && at == 0;
            let code = if is_receiver {
                self.lent(operand)
            } else {
                self.expr(operand)
            };
            let runnable = type_of(at).and_then(runnable_in);
            codes.push(self.operand(site.kind, operand, code, runnable.filter(|_| !is_receiver)));
        }
        if let (Kind::Spawns | Kind::Races | Kind::Blocks, Some(last)) = (site.kind, codes.last()) {
            self.expect_future(last);
        }
        let is_future = site.output == Output::Future;
        let site = self.add(site);
        if is_future {
            self.routine.escapes.push((site..site + 1, true));
        }
        Code::Call(site, codes)
    }

    /// Adapts the code of an operand to the function that receives it.
    fn operand(&mut self, kind: Kind, expr: &Expr, code: Code, runnable: Option<bool>) -> Code {
        if !matches!(kind, Kind::Own | Kind::Foreign | Kind::Wraps) {
            self.used_up(&code);
        }
        match (kind, runnable, &code) {
            (Kind::Own | Kind::Wraps | Kind::Drops, ..) | (_, None, _) => code,
            (.., Code::Part(_) | Code::Item(_) | Code::Call(..)) => code,
            (_, Some(is_future), _) => self.or_stored(expr, code, is_future),
        }
    }

    fn or_stored(&mut self, expr: &Expr, code: Code, is_future: bool) -> Code {
        let mut heads =
            std::iter::successors(Some(expr), |own| operands(&own.kind).first().copied());
        let name = heads.find_map(|own| match &own.kind {
            ExprKind::Field { name, .. } => Some(*name),
            ExprKind::Path(path) => Some(path.segments.last()?.name.as_written()),
            _ => None,
        });
        let name = name.map_or("closure", |name| name.as_str());
        let site = self.mark(expr.range, name, Kind::Stored { is_future });
        if is_future {
            self.routine.sites[site].hidden = self.polled_by_hand(expr);
        }
        Code::OrStored(site, Box::new(code))
    }

    /// Returns the methods of the hand-written futures that an expression may be.
    fn polled_by_hand(&self, expr: &Expr) -> Vec<u32> {
        let here = self.trace.exprs.iter().find(|own| own.range == expr.range);
        here.map_or_else(Vec::new, |own| self.implemented(&POLLING, &own.value.ty))
    }

    /// Records that the closure or future which `code` has just created is not stored.
    fn used_up(&mut self, code: &Code) {
        let sites = match code {
            Code::Block(_, codes) => {
                return codes.last().into_iter().for_each(|it| self.used_up(it));
            }
            Code::Part(part) => self.routine.parts[*part].sites.clone(),
            Code::Item(site) | Code::Call(site, _) => *site..site + 1,
            _ => return,
        };
        self.routine.escapes.pop_if(|(last, _)| *last == sites);
    }

    /// Reduces a future that is polled here.
    pub(super) fn polled(&mut self, expr: &Expr) -> Code {
        let here = self.trace.exprs.iter().find(|own| own.range == expr.range);
        let is_code = here.is_none_or(|own| {
            own.value.ty.is_unknown() || runnable_in(&own.value.ty) == Some(true)
        });
        let code = self.expr(expr);
        self.expect_future(&code);
        self.used_up(&code);
        // Only these calls make their future. Others, such as `unwrap`, may hand a stored one on.
        let is_maker = |at: usize| matches!(self.routine.sites[at].kind, Kind::Own | Kind::Foreign);
        let is_future = |at: usize| self.routine.sites[at].output == Output::Future;
        let is_by_hand = || !self.polled_by_hand(expr).is_empty();
        match code {
            Code::Call(at, _) if is_maker(at) && (is_future(at) || !is_by_hand()) => code,
            Code::Part(_) => code,
            _ if is_code || is_by_hand() => self.or_stored(expr, code, true),
            _ => code,
        }
    }

    fn apply(&mut self, range: TextRange, given: &[&Expr]) -> Code {
        let callee = self.expr(given[0]);
        self.used_up(&callee);
        let mut codes = vec![self.or_stored(given[0], callee, false)];
        codes.extend(given[1..].iter().map(|own| self.expr(own)));
        Code::Apply(self.mark(range, "closure", Kind::Syntax), codes)
    }

    fn site(
        &self,
        (names, range): (&[Name], TextRange),
        traced: Option<&Traced>,
        receiver: Option<&Ty>,
        n_operands: usize,
    ) -> Site {
        let (index, name) = (self.index, names.last().copied().unwrap_or_default());
        let result = traced.map(|own| &own.value.ty);
        let mut site = Site {
            span: self.span(range),
            name,
            is_command: result.is_some_and(|ty| self.is_nothing(ty)),
            output: result.map_or(Output::Unknown, |ty| self.output(ty)),
            ..Site::default()
        };
        let receivers: Vec<Ty> = receiver.iter().flat_map(|ty| index.derefs(ty)).collect();
        let mut declaration = None;
        match traced.and_then(|own| own.callee.as_ref()) {
            Some(Called::Function {
                function,
                through_trait,
                self_ty,
            }) => {
                let data = index.fn_data(*function);
                let self_ty = self_ty.as_ref().map(Ty::peeled);
                let targets = match (through_trait, self_ty) {
                    _ if data.is_model => Vec::new(),
                    (Some(own), _) => index.implementations(*own, *function, self_ty),
                    (None, Some(ty)) => self.overloads(*function, ty),
                    (None, None) => vec![*function],
                };
                self.declared(&mut site, *function, targets);
                declaration = Some(data);
                let through = self_ty.and_then(|ty| self.path_of(ty));
                site.paths
                    .extend(through.map(|ty| Name::from(format!("{ty}::{}", data.name))));
            }
            Some(Called::Outside(path)) => {
                let is_whole = path.rsplit("::").next() == Some(name.as_str());
                let owner = path.split('<').next().unwrap_or_default();
                site.paths = vec![if is_whole {
                    *path
                } else {
                    format!("{owner}::{name}").into()
                }];
                let owners = receivers.iter().filter_map(|ty| self.path_of(ty));
                site.paths
                    .extend(owners.map(|ty| Name::from(format!("{ty}::{name}"))));
                if receivers.last().is_some_and(|ty| self.may_hide_type(ty)) {
                    self.unresolved(&mut site, name, Some(n_operands));
                }
            }
            _ => self.unresolved(&mut site, joined(names), Some(n_operands)),
        }
        if let Some((own, _)) = traced.and_then(|own| own.acquires.as_ref()) {
            site.paths
                .push(format!("{}::{}", own.lock_type, own.operation).into());
        }
        if site.kind != Kind::Own {
            site.kind = self.library_kind(&site, declaration, receiver, result);
        }
        if site.kind == Kind::Spawns {
            let is_named =
                |ty: &Ty, end: &str| self.path_of(ty).is_some_and(|own| own.ends_with(end));
            let is_handle = |ty: &Ty| is_named(ty, "::JoinHandle");
            site.is_scoped = receivers.iter().any(|ty| is_named(ty, "::Scope"));
            site.needs_handle = !site.is_scoped
                && (n_operands == 1
                    || result.is_some_and(|ty| is_handle(ty) || is_handle(&ty.arg(0))));
        }
        self.add_hidden(&mut site, traced);
        site
    }

    /// Returns the methods among which only the types of the arguments choose, such as `from`.
    fn overloads(&self, function: FnId, ty: &Ty) -> Vec<FnId> {
        let trait_of = |id: FnId| {
            self.index
                .trait_impl_of(id)
                .and_then(|own| own.trait_name())
        };
        let name = self.index.fn_data(function).name;
        let impls = ty
            .head()
            .into_iter()
            .flat_map(|ty| self.index.impls_of_type(ty));
        let others = impls.filter_map(|own| own.fns.get(&name).copied());
        let others = others.filter(|id| *id != function && trait_of(*id) == trait_of(function));
        [function].into_iter().chain(others).collect()
    }

    /// Returns `true` if a method call on the type may reach the method of another type.
    fn may_hide_type(&self, ty: &Ty) -> bool {
        let is_own = |ty: &Ty| ty.head().is_some_and(|id| !self.index.is_model_type(id));
        match ty {
            Ty::Unknown(_) | Ty::Param(..) | Ty::Dyn(_) => true,
            Ty::Outside(_, args) => args
                .iter()
                .any(|own| is_own(own) || self.may_hide_type(own)),
            _ => false,
        }
    }

    fn path_of(&self, ty: &Ty) -> Option<Name> {
        match ty {
            Ty::Adt(id, _) => Some(self.index.type_data(*id).path),
            Ty::Outside(path, _) => Some(*path),
            _ => None,
        }
    }

    fn is_nothing(&self, ty: &Ty) -> bool {
        match ty {
            Ty::Future(future) => self.is_nothing(&future.output),
            Ty::Adt(id, _) if *id == self.index.well_known.result => ty.arg(0).is_unit(),
            _ => ty.is_unit(),
        }
    }

    /// Records that the value of `code` is dropped.
    pub(super) fn discard(&mut self, code: &Code) {
        match code {
            Code::Try(_, inner) | Code::Await(_, inner) => self.discard(inner),
            Code::Call(at, operands) => match (self.routine.sites[*at].kind, operands.first()) {
                (Kind::Selects { .. }, Some(receiver)) => self.discard(receiver),
                _ => self.routine.sites[*at].is_command = true,
            },
            _ => {}
        }
    }

    fn output(&self, ty: &Ty) -> Output {
        // A handle or receiver can be awaited, but the call that returns it has done its work.
        let is_handle = self
            .path_of(ty)
            .is_some_and(|path| Primitive::of(&path).is_some());
        let is_future = |own: Ty| matches!(own, Ty::Future(_)) || self.index.is_future(&own);
        match ty {
            Ty::Never => Output::Never,
            Ty::Unknown(_) => Output::Unknown,
            Ty::Ref(_) => Output::Plain,
            _ if !is_handle && self.index.derefs(ty).any(is_future) => Output::Future,
            _ => Output::Plain,
        }
    }

    fn library_kind(
        &self,
        site: &Site,
        declaration: Option<&FnData>,
        receiver: Option<&Ty>,
        result: Option<&Ty>,
    ) -> Kind {
        let (index, name) = (self.index, site.name.as_str());
        let known = [index.well_known.option, index.well_known.result];
        let head = receiver.and_then(|ty| ty.peeled().head());
        let is_pointer = |path: &Name| {
            ["::Box::new", "::Arc::new", "::Rc::new", "::Pin::new"]
                .iter()
                .any(|end| path.ends_with(end))
        };
        if let Some(kind) = selection(name).filter(|_| head.is_some_and(|ty| known.contains(&ty))) {
            return kind;
        }
        if name == "then" && receiver.is_some_and(|ty| *ty.peeled() == Ty::Scalar) {
            let yields = [Yields::Same; 2];
            return Kind::Selects {
                runs_on: true,
                yields,
            };
        }
        if WRAPPING.contains(&name) || site.paths.first().is_some_and(is_pointer) {
            return Kind::Wraps;
        }
        let Some(data) = declaration.filter(|data| data.is_model) else {
            return Kind::Foreign;
        };

        let scope = index.fn_scope(data, None);
        let mut params = data.def.params.iter();
        let calls = params.any(|own| matches!(index.lower(&own.ty, &scope), Ty::Callable(_)));
        let is_iterator = |ty: Option<&Ty>| matches!(ty.map(Ty::peeled), Some(Ty::Dyn(_)));
        let (model, is_future) = (data.model, site.output == Output::Future);
        match name {
            _ if model.spawn => Kind::Spawns,
            _ if model.drops || model.forget => Kind::Drops,
            _ if model.bounded && is_future => Kind::Races,
            "block_on" if model.in_place => Kind::Blocks,
            _ if is_future || model.in_place => Kind::Foreign,
            _ if is_iterator(result) => Kind::Adapts,
            _ if calls && CALLING_ONCE.contains(&name) => Kind::CallsOnce,
            _ if (calls && !model.lazy) || is_iterator(receiver) => Kind::Visits,
            _ => Kind::Foreign,
        }
    }

    /// Adds a site that may run any function with one of the names.
    fn mention(&mut self, range: TextRange, name: &str, words: Vec<Name>) -> usize {
        let guesses = words
            .iter()
            .filter_map(|word| self.named.get(word))
            .flatten();
        let guesses = guesses.filter(|id| !self.index.fn_data(FnId(**id)).is_test);
        self.add(Site {
            span: self.span(range),
            name: name.into(),
            kind: Kind::Syntax,
            guesses: guesses.copied().collect(),
            words,
            ..Site::default()
        })
    }

    pub(super) fn unread(&mut self, range: TextRange, name: &str) -> Code {
        let text = self.workspace.text(self.span(range));
        let words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        let words = words.filter(|word| !word.is_empty()).map(Name::from);
        let site = self.mention(range, name, words.collect());
        Code::Macro(
            site,
            Box::default(),
            text.contains("return") || text.contains('?'),
        )
    }

    /// Records the names in code that a `cfg` disables. The code never runs, but its function is
    /// followed, so that an audit can ask for the other build.
    pub(super) fn disabled(&mut self, expr: &Expr) {
        let (mut open, mut words) = (vec![expr], Vec::new());
        while let Some(next) = open.pop() {
            match &next.kind {
                ExprKind::MethodCall { method, .. } => words.push(*method),
                ExprKind::Path(path) | ExprKind::Struct { path, .. } => {
                    words.extend(path.segments.last().map(|last| last.name));
                }
                _ => {}
            }
            open.extend(parts(next));
        }
        self.mention(expr.range, "cfg", words);
    }

    pub(super) fn cfg(&mut self, range: TextRange) -> Code {
        let text = self.workspace.text(self.span(range));
        let inner = text
            .split_once("cfg!(")
            .filter(|(path, _)| !path.contains('!'));
        let inner = inner.and_then(|(_, rest)| rest.strip_suffix(')'));
        let Some(predicate) = inner.and_then(crate::syntax::lower::attrs::predicate_in) else {
            return Code::Unknown;
        };
        let holds = self.index.predicate_holds(self.module, Some(&predicate));
        let predicate = match predicate {
            CfgExpr::Not(inner) if holds => *inner,
            own if holds => CfgExpr::Not(Box::new(own)),
            own => own,
        };
        let krate = self.index.crate_of(self.module).name;
        let site = self.mark(range, "cfg!", Kind::Syntax);
        Code::Cfg(site, holds, Box::new(Subject::Cfg { krate, predicate }))
    }
}
