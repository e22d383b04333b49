//! Resolves the calls, paths and unread code of a function to sites.

use super::annotate::Annotator;
use super::code::{Kind, Meaning, Output, Pattern, Site, Unit, Yields, call_operands};
use super::hidden::POLLING;
use crate::analysis::typed::NodeId;
use crate::base::cfg::CfgExpr;
use crate::base::ids::{FnId, TypeId};
use crate::base::names::joined;
use crate::base::tokens::is_word;
use crate::body::typed::{Called, ExprRef, NodeKind};
use crate::syntax::ir::{Name, PathRef};
use crate::types::Ty;
use crate::types::index::{Def, FnData, Shape};
use crate::types::primitives::Primitive;
use crate::types::resolve::Namespace;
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

impl Annotator<'_> {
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
                .position(|variant| Some(&variant.name) == names.last())
        };
        let variant = &def.variants[variant.or_else(by_name)?];
        Some(format!("{}::{}", data.path, variant.name).into())
    }

    pub(super) fn constructor(&mut self, expr: ExprRef<'_>) -> usize {
        let names = expr.segments();
        let built = self.built(names);
        let path = built.unwrap_or_else(|| joined(names));
        let name = Name::from(path.rsplit("::").next().unwrap_or_default());
        self.add(Site {
            span: expr.span(),
            name,
            kind: Kind::Constructor,
            variant: self.variant(names),
            paths: vec![path],
            words: Vec::from_iter(built.is_none().then_some(name)),
            ..Site::default()
        })
    }

    pub(super) fn path(&mut self, expr: ExprRef<'_>) -> Meaning {
        let (names, name) = (expr.segments(), expr.ident());
        let function = match (self.resolved(names), expr.ty()) {
            _ if self.tag_of(names) == Some(false) && name == "None" => return Meaning::Tag(false),
            (Some(Def::Static(id)), _) => return self.constant(expr, id),
            (Some(Def::Fn(function)), _) => Some(function),
            (_, Ty::Callable(callable)) => callable.body.map(|body| FnId(body.function)),
            _ => None,
        };
        let site = if name.starts_with(char::is_uppercase) && function.is_none() {
            let site = self.constructor(expr);
            if !matches!(expr.ty(), Ty::Callable(_)) {
                return Meaning::Call(site);
            }
            site
        } else {
            let mut site = Site {
                span: expr.span(),
                name,
                ..Site::default()
            };
            match function {
                Some(function) => self.declared(&mut site, function, vec![function]),
                None => self.unresolved(&mut site, joined(names), None),
            }
            self.add_hidden(&mut site, None);
            self.add(site)
        };
        self.routine.escapes.push((site..site + 1, false));
        Meaning::Item(site)
    }

    /// Replaces a use of a constant by its initialiser, as the compiler does. Of a static, only the
    /// code that it holds matters.
    fn constant(&mut self, used: ExprRef<'_>, id: u32) -> Meaning {
        let data = &self.index.statics[id as usize];
        let Some(init) = data
            .def
            .init
            .as_ref()
            .filter(|_| self.n_constants < CONSTANTS_MAX)
        else {
            return Meaning::Plain;
        };
        let body = self
            .index
            .body_builder(data.module, None)
            .initialiser(&init.decode());
        let (value, first_site, unit_idx) =
            (body.at(1), self.routine.sites.len(), self.units.len());

        let outer = (
            self.module,
            self.unit_idx,
            std::mem::take(&mut self.annotations),
        );
        (self.module, self.unit_idx) = (data.module, unit_idx);
        self.units.push(None);
        self.n_constants += 1;
        let run = if data.def.is_const {
            self.expr(value);
            vec![value.id]
        } else {
            self.held_by_static(value)
        };
        self.n_constants -= 1;
        self.units[unit_idx] = Some(Unit {
            body: body.without_inference(),
            annotations: std::mem::take(&mut self.annotations),
        });
        (self.module, self.unit_idx, self.annotations) = outer;

        for site in &mut self.routine.sites[first_site..] {
            site.span = used.span();
        }
        Meaning::Initialiser(unit_idx, run)
    }

    fn declared(&self, site: &mut Site, function: FnId, targets: Vec<FnId>) {
        let data = self.index.fn_data(function);
        let has_code = |id: &u32| !self.workspace.bodies_of(*id).is_empty();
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

    pub(super) fn call(&mut self, call: ExprRef<'_>) -> Meaning {
        let (name, given) = (call.ident(), Vec::from_iter(call_operands(call)));
        let receiver = call
            .child(0)
            .filter(|_| call.kind() == NodeKind::MethodCall);
        if receiver.is_none() && !matches!(call.callee, Some(Called::Function { .. })) {
            if matches!(self.resolved(call.segments()), Some(Def::Static(_))) {
                return self.apply(call);
            }
            if name.starts_with(char::is_uppercase) {
                given.iter().for_each(|field| self.stored(*field));
                return Meaning::Construct(self.constructor(call), self.tag_of(call.segments()));
            }
        }

        let site = self.site(call, receiver.map(ExprRef::ty), given.len());
        if site.kind != Kind::Own
            && let (&[tested], "is_some" | "is_ok" | "is_none" | "is_err") = (&*given, &*name)
        {
            self.inspected(tested);
            let pattern = Box::new(Pattern::of_tag(name == "is_some" || name == "is_ok"));
            return Meaning::Test {
                operand: tested.id,
                pattern,
                is_negated: false,
            };
        }

        for &operand in &given {
            if Some(operand) == receiver {
                self.borrowed(operand)
            } else {
                self.expr(operand)
            }
            if !matches!(site.kind, Kind::Own | Kind::Foreign | Kind::Wraps) {
                self.used_up(operand);
            }
            let is_known = matches!(
                self.source(operand).1,
                Meaning::Part(_) | Meaning::Item(_) | Meaning::Call(_)
            );
            let may_run = Some(operand) != receiver
                && !matches!(site.kind, Kind::Own | Kind::Wraps | Kind::Drops);
            if let Some(is_future) = runnable_in(operand.ty()).filter(|_| may_run && !is_known) {
                self.or_stored(operand, is_future);
            }
        }
        if let (Kind::Spawns | Kind::Races | Kind::Blocks, Some(last)) = (site.kind, given.last()) {
            self.expect_future(*last);
        }

        let is_future = site.output == Output::Future;
        let site = self.add(site);
        if is_future {
            self.routine.escapes.push((site..site + 1, true));
        }
        Meaning::Call(site)
    }

    fn or_stored(&mut self, expr: ExprRef<'_>, is_future: bool) {
        let heads = std::iter::successors(Some(expr), |outer| outer.child(0));
        let mut heads = heads.take_while(|head| {
            !head.is_closure()
                && !head.is_branch()
                && head.kind() != NodeKind::Block
                && head.macro_name().is_none()
        });
        let named = heads.find(|head| {
            matches!(
                head.kind(),
                NodeKind::Field | NodeKind::Path | NodeKind::Variable
            )
        });
        let site = self.mark(
            expr,
            named.map_or("closure", |head| head.ident().as_str()),
            Kind::Stored { is_future },
        );
        if is_future {
            self.routine.sites[site].hidden = self.polled_by_hand(expr);
        }
        self.annotation(expr).or_stored = Some(site);
    }

    /// Returns the methods of the hand-written futures that an expression may be.
    fn polled_by_hand(&self, expr: ExprRef<'_>) -> Vec<u32> {
        self.implemented(&POLLING, expr.ty())
    }

    /// Records that the closure or future which `expr` has just created is not stored.
    fn used_up(&mut self, expr: ExprRef<'_>) {
        let sites = match self.source(expr) {
            (block, _)
                if block.is_plain_block()
                    && let Some(tail) = block.children().last() =>
            {
                return self.used_up(tail);
            }
            (_, Meaning::Part(part)) => self.routine.parts[*part].sites.clone(),
            (_, Meaning::Item(site) | Meaning::Call(site)) => *site..site + 1,
            _ => return,
        };
        self.routine.escapes.pop_if(|(last, _)| *last == sites);
    }

    /// Annotates a future that is polled here.
    pub(super) fn polled(&mut self, future: ExprRef<'_>) {
        self.expr(future);
        self.expect_future(future);
        self.used_up(future);

        let is_by_hand = || !self.polled_by_hand(future).is_empty();
        let is_made_here = match *self.source(future).1 {
            // Other calls, such as `unwrap`, may hand a stored future on.
            Meaning::Call(idx) => {
                let site = &self.routine.sites[idx];
                matches!(site.kind, Kind::Own | Kind::Foreign)
                    && (site.output == Output::Future || !is_by_hand())
            }
            Meaning::Part(_) => true,
            _ => false,
        };
        let is_code = future.ty().is_unknown() || runnable_in(future.ty()) == Some(true);
        if !is_made_here && (is_code || is_by_hand()) {
            self.or_stored(future, true);
        }
    }

    pub(super) fn apply(&mut self, call: ExprRef<'_>) -> Meaning {
        for (position, operand) in call.children().enumerate() {
            self.expr(operand);
            if position == 0 {
                self.used_up(operand);
                self.or_stored(operand, false);
            }
        }
        Meaning::Apply(self.mark(call, "closure", Kind::Syntax))
    }

    fn site(&self, call: ExprRef<'_>, receiver: Option<&Ty>, n_operands: usize) -> Site {
        let (index, name, result) = (self.index, call.ident(), call.ty());
        let mut site = Site {
            span: call.call_span(),
            name,
            node: (self.unit_idx == 0).then_some(NodeId {
                function: self.function,
                at: call.id,
            }),
            is_command: self.is_nothing(result),
            output: self.output(result),
            ..Site::default()
        };
        let receivers: Vec<Ty> = receiver.iter().flat_map(|ty| index.derefs(ty)).collect();
        let mut declaration = None;
        match &call.callee {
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
            _ if receiver.is_some() => self.unresolved(&mut site, name, Some(n_operands)),
            _ => self.unresolved(&mut site, joined(call.segments()), Some(n_operands)),
        }
        if let Some((own, _)) = &call.acquires {
            site.paths
                .push(format!("{}::{}", own.lock_type, own.operation).into());
        }
        if site.kind != Kind::Own {
            site.kind = self.library_kind(&site, declaration, receiver, result);
        }
        if site.kind == Kind::Spawns {
            let is_named =
                |ty: &Ty, end: &str| self.path_of(ty).is_some_and(|path| path.ends_with(end));
            let is_handle = |ty: &Ty| is_named(ty, "::JoinHandle");
            site.is_scoped = receivers.iter().any(|ty| is_named(ty, "::Scope"));
            site.needs_handle = !site.is_scoped
                && (n_operands == 1 || is_handle(result) || is_handle(&result.arg(0)));
        }
        self.add_hidden(&mut site, Some(call));
        site
    }

    /// Returns the methods among which only the types of the arguments choose, such as `from`.
    fn overloads(&self, function: FnId, ty: &Ty) -> Vec<FnId> {
        let trait_of = |id: FnId| {
            self.index
                .trait_impl_of(id)
                .and_then(|of_impl| of_impl.trait_name())
        };
        let name = self.index.fn_data(function).name;
        let impls = ty
            .head()
            .into_iter()
            .flat_map(|ty| self.index.impls_of_type(ty));
        let others = impls.filter_map(|of_impl| of_impl.fns.get(&name).copied());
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
                .any(|arg| is_own(arg) || self.may_hide_type(arg)),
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

    fn output(&self, ty: &Ty) -> Output {
        // A handle or receiver can be awaited, but the call that returns it has done its work.
        let is_handle = self
            .path_of(ty)
            .is_some_and(|path| Primitive::of(&path).is_some());
        let is_future = |ty: Ty| matches!(ty, Ty::Future(_)) || self.index.is_future(&ty);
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
        result: &Ty,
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
        let calls = params.any(|param| matches!(index.lower(&param.ty, &scope), Ty::Callable(_)));
        let is_iterator = |ty: Option<&Ty>| matches!(ty.map(Ty::peeled), Some(Ty::Dyn(_)));
        let (model, is_future) = (data.model, site.output == Output::Future);
        match name {
            _ if model.spawn => Kind::Spawns,
            _ if model.drops || model.forget => Kind::Drops,
            _ if model.bounded && is_future => Kind::Races,
            "block_on" if model.in_place => Kind::Blocks,
            _ if is_future || model.in_place => Kind::Foreign,
            _ if is_iterator(Some(result)) => Kind::Adapts,
            _ if calls && CALLING_ONCE.contains(&name) => Kind::CallsOnce,
            _ if (calls && !model.lazy) || is_iterator(receiver) => Kind::Visits,
            _ => Kind::Foreign,
        }
    }

    /// Adds a site that may run any function with one of the names.
    fn mention(&mut self, code: ExprRef<'_>, name: &str, words: Vec<Name>) -> usize {
        let guesses = words
            .iter()
            .filter_map(|word| self.named.get(word))
            .flatten();
        let guesses = guesses.filter(|id| !self.index.fn_data(FnId(**id)).is_test);
        self.add(Site {
            span: code.span(),
            name: name.into(),
            kind: Kind::Syntax,
            guesses: guesses.copied().collect(),
            words,
            ..Site::default()
        })
    }

    pub(super) fn unread(&mut self, code: ExprRef<'_>) -> Meaning {
        let tokens = Vec::from_iter(self.workspace.unread_tokens(code.span()));
        let words = tokens
            .iter()
            .filter(|token| token.starts_with(is_word))
            .map(|word| Name::new(word));
        let name = code
            .macro_name()
            .map_or("expression".to_owned(), |name| format!("{name}!"));
        let may_return = tokens.iter().any(|token| matches!(*token, "return" | "?"));
        Meaning::Macro(self.mention(code, &name, words.collect()), may_return)
    }

    /// Records the names in code that a `cfg` disables. The code never runs, but its function is
    /// followed, so that an audit can ask for the other build.
    pub(super) fn disabled(&mut self, code: ExprRef<'_>) {
        let named = code.descendants().filter(|part| {
            matches!(
                part.kind(),
                NodeKind::MethodCall | NodeKind::Path | NodeKind::Struct
            )
        });
        self.mention(code, "cfg", named.map(ExprRef::ident).collect());
    }

    pub(super) fn cfg(&mut self, call: ExprRef<'_>, predicate: &CfgExpr) -> Meaning {
        let holds = self.index.predicate_holds(self.module, Some(predicate));
        let predicate = match predicate.clone() {
            CfgExpr::Not(inner) if holds => *inner,
            own if holds => CfgExpr::Not(Box::new(own)),
            own => own,
        };
        let krate = self.index.crate_of(self.module).name;
        let site = self.mark(call, "cfg!", Kind::Syntax);
        Meaning::Cfg(site, holds, Box::new(Subject::Cfg { krate, predicate }))
    }
}
