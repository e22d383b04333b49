//! Temporaries that live longer than needed because an enclosing construct, such as `match` or
//! `if let`, keeps them alive.
//!
//! The result is `Held::extended_by`. The type of the expression decides whether the guard is still
//! needed: numbers, owned collections and types without references do not need it. If the type
//! borrows or is unknown, the pattern decides: an arm or `else` that binds nothing (`None`) or only
//! copies (`Some(&n)`) does not need the guard. In all other cases the guard counts as needed.

use serde::{Deserialize, Serialize};

use crate::base::ids::TypeId;
use crate::base::span::{LineCol, Span, TextRange};
use crate::body::facts::Construct;
use crate::body::flow::blocks::binds_by_ref;
use crate::body::flow::build::{Builder, Value};
use crate::project::Edition;
use crate::syntax::ir::{Arm, Expr, ExprKind, Pat, TypeRef};
use crate::syntax::walk::subpatterns;
use crate::types::Ty;
use crate::types::index::ModuleId;

/// An expression whose temporaries stay alive while other code runs.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Extension<P = Span> {
    pub(crate) construct: Construct,
    pub(crate) of: P,
    pub(crate) over: P,
    /// `true` if the bindings of the `match`, `if let` or other construct may borrow from the
    /// temporaries. Otherwise the temporaries are kept alive needlessly.
    pub(crate) is_needed: bool,
}

impl Extension {
    /// Returns `true` if the construct keeps a temporary guard alive at the location `point`.
    /// `origin` is where the guard was acquired.
    pub(crate) fn keeps(&self, origin: Span, point: Span) -> bool {
        let is_kept_at = match self.construct {
            // The guard lives through the later arguments, the call itself and the await of its
            // result.
            Construct::Argument | Construct::Receiver => {
                let is_later = self.over.contains(point) && point.range.start >= self.of.range.end;
                is_later || (point.contains(self.over) && !self.of.contains(point))
            }
            // A drop is reported at the location where the value was created. For the block's
            // locals, that location is before the tail.
            Construct::Tail => self.over.contains(point) && point.range.end <= self.of.range.start,
            _ => self.over.contains(point),
        };
        self.of.contains(origin) && is_kept_at
    }
}

/// The maximum depth to which field types are searched for borrows.
const MAX_DEPTH: u32 = 3;

/// Methods whose result may refer to their receiver, even if no library model declares their return
/// type.
const BORROWING_METHODS: [&str; 8] = [
    "as_ref",
    "as_mut",
    "borrow",
    "borrow_mut",
    "by_ref",
    "deref",
    "deref_mut",
    "into_iter",
];

/// Names of library types that borrow from the value that they were created from.
const BORROWS: [&str; 10] = [
    "Arguments",
    "Context",
    "Cow",
    "Entry",
    "Formatter",
    "OccupiedEntry",
    "Path",
    "Peekable",
    "Str",
    "VacantEntry",
];

impl Builder<'_> {
    /// Lowers an operand of `construct`, such as a call argument. If the construct keeps the
    /// operand's temporaries alive needlessly, records that they live through the range `over`.
    pub(super) fn operand(&mut self, expr: &Expr, construct: Construct, over: TextRange) -> Value {
        let (value, has_temporaries) = self.with_temporaries(expr);
        if has_temporaries && self.is_independent_of_temporaries(expr, &value.ty, construct) {
            self.extension(construct, expr, over);
        }
        value
    }

    /// Lowers the scrutinee of a `match` that ends at `end`. Also records the arms through which
    /// the scrutinee's temporaries stay alive although nothing borrows from them.
    pub(super) fn match_scrutinee(&mut self, expr: &Expr, arms: &[Arm], end: LineCol) -> Value {
        let (value, has_temporaries) = self.with_temporaries(expr);
        if !has_temporaries {
            return value;
        }
        if self.is_independent_of_temporaries(expr, &value.ty, Construct::Match) {
            let first = arms.first().map_or(expr.range, |arm| arm.body.range);
            self.extension(Construct::Match, expr, kept_over(expr.range, first, end));
        } else if !self.may_be_guard(&value.ty) {
            let first = arms.first().map_or(expr.range, |arm| arm.body.range);
            self.needed_extension(Construct::Match, expr, kept_over(expr.range, first, end));
            for arm in arms {
                if self.binds_independently(expr, &arm.pat) {
                    self.extension(Construct::Arm, expr, arm.body.range);
                }
            }
        }
        value
    }

    /// Lowers the scrutinee of a `let` condition. `close_extensions` later sets how long its
    /// temporaries live.
    pub(super) fn let_scrutinee(&mut self, expr: &Expr, pat: &Pat) -> Value {
        let (value, has_temporaries) = self.with_temporaries(expr);
        if !has_temporaries {
            return value;
        }
        if self.is_independent_of_temporaries(expr, &value.ty, Construct::IfLet) {
            self.extension(Construct::IfLet, expr, TextRange::default());
        } else if !self.may_be_guard(&value.ty) {
            let construct = if self.binds_independently(expr, pat) {
                Construct::IfLet
            } else {
                Construct::Else
            };
            if construct == Construct::Else {
                self.needed_extension(Construct::IfLet, expr, TextRange::default());
            }
            self.extension(construct, expr, TextRange::default());
        }
        value
    }

    /// Lowers an expression, and also returns `true` if it created temporaries.
    fn with_temporaries(&mut self, expr: &Expr) -> (Value, bool) {
        let before = self.state().slot_names.len();
        let value = self.expr(expr);
        (value, self.state().slot_names.len() > before)
    }

    fn extension(&mut self, construct: Construct, expr: &Expr, over: TextRange) {
        self.state_mut().extensions.push(Extension {
            construct,
            of: expr.range,
            over,
            is_needed: false,
        });
    }

    fn needed_extension(&mut self, construct: Construct, expr: &Expr, over: TextRange) {
        self.state_mut().extensions.push(Extension {
            construct,
            of: expr.range,
            over,
            is_needed: true,
        });
    }

    /// Records how long the temporaries of a `let` condition live, now that the ranges of the
    /// branches are known. Updates the entries of `extensions` from index `first` on.
    pub(super) fn close_extensions(
        &mut self,
        first: usize,
        construct: Construct,
        body: TextRange,
        otherwise: Option<TextRange>,
    ) {
        // Since edition 2024, the temporaries are dropped before the `else` block.
        let last = otherwise
            .filter(|_| self.edition < Edition::E2024)
            .unwrap_or(body);
        let extensions = &mut self.state_mut().extensions;
        let is_open = |extension: &Extension<TextRange>| extension.over == TextRange::default();
        let mut noted = extensions.split_off(first);

        for open in noted.iter_mut().filter(|extension| is_open(extension)) {
            if open.construct == Construct::Else {
                open.over = otherwise.unwrap_or_default();
            } else {
                open.construct = construct;
                open.over = kept_over(open.of, body, last.end);
            }
        }

        // Without an `else` block, remove the entries that were made for it.
        noted.retain(|extension| !is_open(extension));
        extensions.append(&mut noted);
    }

    /// Converts the text ranges in `extensions` to spans. An entry is omitted if its range starts
    /// in a macro definition and ends in the macro's caller.
    pub(super) fn resolve_extension_spans(
        &self,
        extensions: Vec<Extension<TextRange>>,
    ) -> Vec<Extension> {
        let place = |Extension {
                         construct,
                         of,
                         over,
                         is_needed,
                     }: Extension<TextRange>| {
            over.has_one_origin().then(|| Extension {
                construct,
                of: self.span(of),
                over: self.span(over),
                is_needed,
            })
        };
        extensions.into_iter().filter_map(place).collect()
    }

    /// Returns `true` if the pattern's bindings do not borrow from the expression. Without `ref`,
    /// bindings from a place expression can only be copies.
    fn binds_independently(&self, expr: &Expr, pat: &Pat) -> bool {
        (is_place(expr) && !binds_by_ref(pat)) || self.binds_no_borrow(pat)
    }

    fn binds_no_borrow(&self, pat: &Pat) -> bool {
        match pat {
            Pat::Bind {
                name, by_ref, sub, ..
            } => !by_ref && sub.is_none() && self.names_constant(name),

            // `&n` copies the referent.
            Pat::Ref(inner) => !binds_by_ref(inner),
            _ => subpatterns(pat).all(|part| self.binds_no_borrow(part)),
        }
    }

    /// Returns `true` if the value does not borrow from any temporary of its expression.
    fn is_independent_of_temporaries(&self, expr: &Expr, ty: &Ty, construct: Construct) -> bool {
        // A place expression is borrowed in place, except that an argument is copied or moved out
        // of it.
        let is_borrowed = is_place(expr) && construct != Construct::Argument;
        matches!(ty, Ty::Scalar)
            || (!is_borrowed && !may_borrow_receiver(expr) && self.is_detached(ty, 0))
    }

    fn is_detached(&self, ty: &Ty, depth: u32) -> bool {
        let all = |parts: &[Ty]| parts.iter().all(|part| self.is_detached(part, depth + 1));
        match ty {
            Ty::Scalar | Ty::Never | Ty::Param(..) => true,
            Ty::Tuple(parts) => all(parts),
            Ty::Slice(item) => self.is_detached(item, depth + 1),
            Ty::Outside(_, args) => all(args),
            Ty::Adt(id, args) => {
                let borrows = &self.index.type_data(*id).borrows;
                !borrows.get_or_init(|| self.borrows(*id, 0)) && all(args)
            }
            // `Box<dyn Job>` owns its content, but a bare `impl Iterator` is likely to borrow.
            Ty::Dyn(_) => depth > 0,
            Ty::Unknown(_) | Ty::Ref(_) | Ty::Str | Ty::Future(_) | Ty::Callable(_) => false,
        }
    }

    /// Returns `true` if the type's declaration shows that it borrows.
    fn borrows(&self, id: TypeId, depth: u32) -> bool {
        let data = self.index.type_data(id);
        if data.model.guard.is_some() {
            return true;
        }
        if self.index.is_model_type(id) {
            let name = data.path.rsplit("::").next().unwrap_or_default();
            return BORROWS.contains(&name);
        }
        depth < MAX_DEPTH
            && data
                .fields()
                .any(|field| self.field_borrows(data.module, &field.ty, depth + 1))
    }

    fn field_borrows(&self, module: ModuleId, ty: &TypeRef, depth: u32) -> bool {
        match ty {
            TypeRef::Ref(..) => true,
            TypeRef::Tuple(parts) => parts
                .iter()
                .any(|part| self.field_borrows(module, part, depth)),
            TypeRef::Path(path) => {
                let named = self.index.type_of_path(module, path, 0);
                let args = path.args();
                named.is_some_and(|id| self.borrows(id, depth))
                    || args
                        .iter()
                        .any(|arg| self.field_borrows(module, arg, depth))
            }
            _ => false,
        }
    }
}

/// Returns the range in which the temporaries of an expression stay alive. It starts after the
/// expression `of` and stops at `end`, where the enclosing construct ends. `body` is that
/// construct's first block.
pub(super) fn kept_over(of: TextRange, body: TextRange, end: LineCol) -> TextRange {
    let whole = TextRange { start: of.end, end };
    // The expression may be a macro argument while the construct is in the macro's definition.
    if whole.has_one_origin() {
        whole
    } else {
        TextRange {
            start: body.start,
            end,
        }
    }
}

/// Returns `true` for a place expression: a path, field access, dereference or index.
fn is_place(expr: &Expr) -> bool {
    matches!(
        expr.kind,
        ExprKind::Path(_) | ExprKind::Field { .. } | ExprKind::Deref(_) | ExprKind::Index { .. }
    )
}

/// Returns `true` if the method chain contains a call from `BORROWING_METHODS`, so that its result
/// may borrow from the receiver.
fn may_borrow_receiver(expr: &Expr) -> bool {
    match &expr.kind {
        ExprKind::MethodCall {
            receiver, method, ..
        } => BORROWING_METHODS.contains(&method.as_str()) || may_borrow_receiver(receiver),
        ExprKind::Try(base) | ExprKind::Await(base) => may_borrow_receiver(base),
        _ => false,
    }
}
