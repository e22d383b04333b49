//! Finds the workspace code that runs without being named: trait implementations that a library or
//! the syntax calls, and the functions in the initialisers of statics.

use std::collections::BTreeSet;

use super::annotate::Annotator;
use super::code::{Kind, Output, Site};
use crate::base::ids::FnId;
use crate::body::facts::PointKind;
use crate::body::typed::{Called, ExprId, ExprRef, NodeKind, TypedBody};
use crate::syntax::ir::Name;
use crate::types::Ty;
use crate::types::index::{Def, ImplData, Index, Owner};
use crate::verify::prover::{may_be_equal, traits_by_result};

/// The traits whose implementations an `.await` runs.
pub(super) const POLLING: [&str; 2] = ["Future", "IntoFuture"];

const FORMATTING: [&str; 9] = [
    "Binary", "Debug", "Display", "LowerExp", "LowerHex", "Octal", "Pointer", "UpperExp",
    "UpperHex",
];

/// The traits that a library does not call merely because it is given a value of the type.
const UNPROMPTED: [&str; 6] = [
    "Default",
    "Drop",
    "From",
    "FromIterator",
    "FromStr",
    "TryFrom",
];

/// Returns the workspace's implementations of library traits, outside tests.
pub(super) fn library_impls(index: &Index) -> Vec<&ImplData> {
    let is_wanted = |data: &&ImplData| {
        let mut functions = data.fns.values().map(|id| index.fn_data(*id));
        data.def.of_trait.is_some()
            && data.of_trait.is_none_or(|id| !index.is_own_trait(id))
            && functions.any(|function| !function.is_model && !function.is_test)
    };
    index.impls.iter().filter(is_wanted).collect()
}

fn functions<'i>(impls: impl Iterator<Item = &'i ImplData>) -> Vec<u32> {
    let all: BTreeSet<u32> = impls
        .flat_map(|data| data.fns.values())
        .map(|id| id.0)
        .collect();
    all.into_iter().collect()
}

fn is_of(data: &ImplData, traits: &[&str]) -> bool {
    data.trait_name()
        .is_some_and(|name| traits.contains(&name.as_str()))
}

impl Annotator<'_> {
    /// Returns `true` if `fits` holds for a type within `ty`. A derived implementation calls that
    /// of each field, so the fields count if the type derives the trait of `data`.
    fn has_part(&self, ty: &Ty, data: &ImplData, fits: impl Fn(&Ty) -> bool) -> bool {
        let (mut open, mut seen) = (vec![ty.clone()], Vec::new());
        while let Some(next) = open.pop() {
            match &next {
                _ if fits(&next) => return true,
                Ty::Ref(inner) | Ty::Slice(inner) => open.push((**inner).clone()),
                Ty::Adt(_, all) | Ty::Outside(_, all) | Ty::Tuple(all) => {
                    open.extend(all.iter().cloned());
                }
                _ => {}
            }
            let Some(id) = next.head().filter(|id| !seen.contains(id)) else {
                continue;
            };
            let derives = &self.index.type_data(id).derives;
            if data
                .trait_name()
                .is_some_and(|name| derives.contains(&name))
            {
                seen.push(id);
                let fields = self.index.field_types(id).into_iter().map(|(_, ty)| ty);
                open.extend(fields.filter(|ty| !matches!(ty, Ty::Param(..))));
            }
        }
        false
    }

    /// Returns the methods of `traits` that are implemented for a type which may be within `ty`.
    pub(super) fn implemented(&self, traits: &[&str], ty: &Ty) -> Vec<u32> {
        let fits = |data: &&ImplData| {
            let is_it = |part: &Ty| {
                may_be_equal(part, &data.header)
                    || (matches!(part, Ty::Future(_)) && is_of(data, &POLLING))
            };
            is_of(data, traits) && self.has_part(ty, data, is_it)
        };
        functions(self.impls.iter().copied().filter(fits))
    }

    /// Returns the `from` and `into` functions that may convert a value within `source`.
    fn conversions(&self, traits: &[&str], source: &Ty) -> Vec<u32> {
        let index = self.index;
        let takes = |data: &&ImplData| {
            let mut all = data.fns.values().map(|id| index.fn_data(*id));
            all.any(|function| {
                let taken = function.def.params.first().map_or_else(
                    || data.header.clone(),
                    |param| index.lower(&param.ty, &index.fn_scope(function, None)),
                );
                // An alias can give one external type two paths.
                let is_outside = |ty: &Ty| matches!(ty, Ty::Outside(..));
                self.has_part(source, data, |part| {
                    may_be_equal(part, taken.peeled()) || (is_outside(part) && is_outside(&taken))
                })
            })
        };
        let impls = self.impls.iter().copied();
        functions(impls.filter(|data| is_of(data, traits)).filter(takes))
    }

    /// Returns the trait methods that a call of a library function may be, or may run.
    pub(super) fn run_by_library(&self, site: &Site, call: Option<ExprRef<'_>>) -> Vec<u32> {
        let unknown = Ty::Unknown("no call");
        let given = call.map_or_else(Vec::new, operand_types);
        let result = call.map_or(&unknown, ExprRef::ty);
        let (traits, first) = (traits_by_result(&site.name), given.first().copied());
        let is_of_option = first.is_some_and(|ty| {
            let mut all = self.index.derefs(ty);
            all.any(|part| part.head() == Some(self.index.well_known.option))
        });
        let mut found = match site.name.as_str() {
            "take" if is_of_option || given.len() > 1 => Vec::new(),
            _ if traits.contains(&"From") => self.conversions(traits, first.unwrap_or(&unknown)),
            "to_string" => self.implemented(&["Display"], first.unwrap_or(&unknown)),
            _ if result.is_unit() => self.implemented(traits, &unknown),
            _ => self.implemented(traits, result),
        };

        let is_passive = matches!(site.kind, Kind::Wraps | Kind::Drops | Kind::Selects { .. });
        let is_run = |data: &&ImplData| {
            let is_it = |ty: &Ty| match ty {
                Ty::Param(_, bounds) | Ty::Dyn(bounds) => bounds.iter().any(|bound| {
                    bound
                        .path
                        .rsplit("::")
                        .next()
                        .is_some_and(|name| is_of(data, &[name]))
                }),
                _ => ty.head().is_some() && ty.head() == data.header.peeled().head(),
            };
            let is_named = || {
                data.fns
                    .keys()
                    .any(|name| site.name.starts_with(name.as_str()))
            };
            !is_of(data, &UNPROMPTED)
                && (is_named()
                    || !(is_passive
                        || is_of(data, &FORMATTING)
                        || is_of(data, &["Deref", "DerefMut"])))
                && given.iter().any(|ty| self.has_part(ty, data, is_it))
        };
        found.extend(functions(self.impls.iter().copied().filter(is_run)));

        if let Some(Called::Outside(_)) = call.and_then(|call| call.inferred().callee.as_ref()) {
            let is_method = call.is_some_and(|call| call.kind() == NodeKind::MethodCall);
            let receiver = first.filter(|_| is_method).unwrap_or(&unknown);
            found.extend(self.extensions(site.name, receiver));
        }
        found
    }

    /// Returns the methods with the name that a trait adds to a type from outside the workspace.
    fn extensions(&self, name: Name, receiver: &Ty) -> Vec<u32> {
        let index = self.index;
        let fits = |data: &ImplData| {
            let header = data.header.peeled();
            header.head().is_none_or(|id| index.is_model_type(id))
                && index.derefs(receiver).any(|ty| may_be_equal(&ty, header))
        };
        let is_added = |id: &u32| match index.fn_data(FnId(*id)).owner {
            Owner::Trait(own) => index.impls_of_trait(own).any(fits),
            _ => index.trait_impl_of(FnId(*id)).is_some_and(fits),
        };
        let named = self.named.get(&name).into_iter().flatten().copied();
        let named = named.filter(|id| self.routine.is_test || !index.fn_data(FnId(*id)).is_test);
        named.filter(is_added).collect()
    }

    /// Records the code that a call may run besides its targets, now or when its result is polled.
    pub(super) fn add_hidden(&self, site: &mut Site, call: Option<ExprRef<'_>>) {
        if site.kind != Kind::Own {
            let found = self.run_by_library(site, call);
            site.hidden = found;
        } else if let Some(call) = call.filter(|_| site.output == Output::Future) {
            let is_async = |id: &u32| self.index.fn_data(FnId(*id)).is_async;
            if !site.targets.iter().all(is_async) {
                site.polls = self.implemented(&POLLING, &call.value.ty);
            }
        }
    }

    /// Returns the trait methods that the function's dereferences, operators, format strings, `for`
    /// loops and `?` may run.
    fn run_by_syntax(&self, body: &TypedBody) -> Vec<u32> {
        let (index, mut found) = (self.index, Vec::new());
        let pointers = self.impls.iter().copied();
        let pointers: Vec<&ImplData> = pointers
            .filter(|data| is_of(data, &["Deref", "DerefMut"]))
            .collect();
        for expr in body.evaluated() {
            let given = operand_types(expr);
            // A reference can be coerced wherever it is used.
            let is_coerced = matches!(
                expr.kind(),
                NodeKind::MethodCall | NodeKind::Field | NodeKind::Deref
            );
            let own = Some(&expr.value.ty).filter(|ty| matches!(ty, Ty::Ref(_)));
            let bases = given
                .first()
                .copied()
                .filter(|_| is_coerced)
                .into_iter()
                .chain(own);
            for ty in bases
                .filter(|_| !pointers.is_empty())
                .flat_map(|ty| index.derefs(ty))
            {
                let fits = |data: &&ImplData| ty.head().is_some() && data.self_type == ty.head();
                found.extend(functions(pointers.iter().copied().filter(fits)));
            }

            let Some(first) = given.first() else { continue };
            found.extend(match expr.kind() {
                NodeKind::Formatted => self.implemented(&FORMATTING, first),
                NodeKind::Operator if expr.is_operator() => {
                    self.implemented(&["PartialEq", "PartialOrd"], first)
                }
                NodeKind::For => self.implemented(&["IntoIterator", "Iterator"], first),
                NodeKind::Try if first.head() == Some(index.well_known.option) => continue,
                NodeKind::Try => self.conversions(&["From"], &first.arg(1)),
                _ => continue,
            });
        }
        found
    }

    /// Adds the site for the functions that `id` runs without naming them.
    pub(super) fn implicit_site(&mut self, id: u32, body: &TypedBody) -> usize {
        let points = self
            .workspace
            .bodies_of(id)
            .iter()
            .flat_map(|body| &body.points);
        let calls = points.filter_map(|point| match &point.kind {
            PointKind::Call(call) => Some(&call.targets),
            _ => None,
        });
        let is_implicit = |target: &u32| {
            let of_trait = self.index.trait_impl_of(FnId(*target));
            of_trait.is_some_and(|data| data.of_trait.is_none_or(|it| !self.index.is_own_trait(it)))
                && !self
                    .routine
                    .sites
                    .iter()
                    .any(|site| site.targets.contains(target))
        };
        let mut guesses: Vec<u32> = calls.flatten().map(|body| body.function).collect();
        guesses.retain(is_implicit);
        let mut hidden = self.run_by_syntax(body);
        hidden.sort_unstable();
        hidden.dedup();
        guesses.sort_unstable();
        guesses.dedup();
        self.add(Site {
            span: self.routine.span,
            name: "drop".into(),
            kind: Kind::Syntax,
            guesses,
            hidden,
            ..Site::default()
        })
    }

    /// Makes the closures and functions in the initialiser of a static stored ones. Returns those
    /// that a call receives, as in `LazyLock::new`, since they may run at any use of the static.
    pub(super) fn held_by_static(&mut self, init: ExprRef<'_>) -> Vec<ExprId> {
        let is_code = |part: ExprRef<'_>| match part.kind() {
            NodeKind::Path => {
                !part.is_hidden()
                    && (matches!(self.resolved(part.segments()), Some(Def::Static(_)))
                        || !part.ident().starts_with(char::is_uppercase))
            }
            kind => kind == NodeKind::Closure,
        };
        let mut held = Vec::from_iter(init.parent().unwrap_or(init).nearest_below(is_code));
        held.iter().for_each(|code| self.stored(*code));
        held.retain(|code| {
            code.parent()
                .is_some_and(|call| call.kind() == NodeKind::Call)
        });
        held.iter().map(|code| code.id).collect()
    }
}

fn operand_types(expr: ExprRef<'_>) -> Vec<&Ty> {
    expr.subexpressions().map(ExprRef::ty).collect()
}
