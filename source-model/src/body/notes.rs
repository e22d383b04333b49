//! The notes that lowering keeps for typed trees: the few facts that neither a function's code nor
//! its points show.

use serde::{Deserialize, Serialize};

use crate::base::locks::LockClass;
use crate::base::span::TextRange;
use crate::body::flow::build::{Builder, Pending, Value};
use crate::body::flow::graph::RawCall;
use crate::syntax::ir::{Expr, ExprKind, Name};
use crate::types::Ty;
use crate::types::index::Index;
use crate::types::primitives::Primitive;

/// The depth to which type arguments are searched for a primitive.
const MAX_DEPTH: u32 = 6;

/// A note and the range of the expression that it describes.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Noted {
    pub(crate) range: TextRange,
    pub(crate) note: Note,
}

/// A fact about one expression or statement.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Note {
    /// The value is or contains a primitive.
    Value(ValueNote),
    /// The value is an `io::Result`.
    IoResult,
    /// The call creates the future of an `async fn`, and does not await it at once.
    Future { path: Name, target: Option<u32> },
    /// The expression builds this struct or variant.
    Builds(Name),
}

/// The primitive in a value.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ValueNote {
    pub(crate) primitive: Primitive,
    /// The path of the primitive's type.
    pub(crate) ty: Name,
    /// The path of the primitive's first type argument, such as a channel's message. Empty if it is
    /// unknown.
    pub(crate) item: Name,
    /// `true` if the value is the primitive itself or a pointer to it, and no container.
    pub(crate) is_direct: bool,
    /// The field or static in which the value is stored: its owner, which is empty for a static,
    /// and its name.
    pub(crate) stored: Option<(Name, Name)>,
}

impl Index {
    /// Returns the first primitive in a type, without the place where it is stored.
    fn primitive_in(&self, ty: &Ty, depth: u32) -> Option<ValueNote> {
        let inner = |ty: &Ty| self.primitive_in(ty, depth + 1);
        let contained = |note: ValueNote| ValueNote {
            is_direct: false,
            ..note
        };
        let (path, primitive, args) = match ty {
            _ if depth > MAX_DEPTH => return None,
            Ty::Ref(ty) => return inner(ty),
            Ty::Slice(ty) => return inner(ty).map(contained),
            Ty::Tuple(parts) => return parts.iter().find_map(inner).map(contained),
            Ty::Future(future) => return inner(&future.output).map(contained),
            Ty::Dyn(bounds) => {
                let mut items = bounds.iter().flat_map(|bound| &bound.bindings);
                return items.find_map(|(_, ty)| inner(ty)).map(contained);
            }
            Ty::Adt(id, args) => (
                self.type_data(*id).path,
                *self.primitives.get(id.0 as usize)?,
                args,
            ),
            Ty::Outside(path, args) => (*path, Primitive::of(path), args),
            _ => return None,
        };

        let own = primitive.map(|primitive| ValueNote {
            primitive,
            ty: path,
            item: match args.first().map(Ty::peeled) {
                Some(Ty::Adt(id, _)) => self.type_data(*id).path,
                Some(Ty::Outside(path, _)) => *path,
                _ => Name::default(),
            },
            is_direct: true,
            stored: None,
        });
        if own.is_some() && primitive != Some(Primitive::Once) {
            return own;
        }
        // A cell that holds another primitive stands for that one.
        let held = args.iter().find_map(inner).map(|note| ValueNote {
            is_direct: note.is_direct && self.deref_step(ty).is_some_and(|to| args.contains(&to)),
            ..note
        });
        held.or(own)
    }

    fn is_io_result(&self, ty: &Ty) -> bool {
        let error = ty.args().get(1).and_then(Ty::head);
        ty.head() == Some(self.well_known.result)
            && error.is_some_and(|error| self.type_data(error).path == "std::io::Error")
    }
}

impl Builder<'_> {
    /// Keeps a note about the code at `range`. Test code has none.
    pub(crate) fn note(&mut self, range: TextRange, note: Note) {
        if !self.is_test {
            self.notes.push(Noted { range, note });
        }
    }

    /// Notes the primitive, I/O result or unawaited future that an expression yields.
    pub(crate) fn note_value(&mut self, expr: &Expr, value: &Value, is_awaited: bool) {
        let is_call = match expr.kind {
            _ if self.is_test => return,
            ExprKind::Call { .. } | ExprKind::MethodCall { .. } | ExprKind::Await(_) => true,
            ExprKind::Path(_) | ExprKind::Field { .. } | ExprKind::Index { .. } => false,
            ExprKind::Try(_) => false,
            _ => return,
        };
        if is_call
            && !is_awaited
            && let Some(Pending::Call(call)) = value.pending.as_deref()
        {
            self.note_future(expr.range, call);
        }
        if is_call && self.index.is_io_result(&value.ty) {
            self.note(expr.range, Note::IoResult);
        }
        if let Some(note) = self.index.primitive_in(&value.ty, 0) {
            let stored = value.place.class.as_ref().and_then(stored_in);
            self.note(expr.range, Note::Value(ValueNote { stored, ..note }));
        }
    }

    /// Notes the struct or variant that an expression builds, if a field receives a primitive.
    pub(crate) fn note_built(&mut self, range: TextRange, owner: impl FnOnce(&Index) -> Name) {
        let last = self.notes.last();
        if last.is_some_and(|last| last.range.start >= range.start) {
            self.note(range, Note::Builds(owner(self.index)));
        }
    }

    /// Notes the `async fn` whose future a call creates.
    fn note_future(&mut self, range: TextRange, call: &RawCall) {
        let target = match call.targets[..] {
            [only] => Some(only.function),
            _ => None,
        };
        let is_own = call.span.range.end == self.span(range).range.end;
        if let Some(path) = call.path.filter(|_| is_own) {
            self.note(range, Note::Future { path, target });
        }
    }
}

/// Returns the field or static that a class names. A part of a tuple counts as the whole.
fn stored_in(class: &LockClass) -> Option<(Name, Name)> {
    let whole = |name: &Name| {
        name.split_once('.')
            .map_or(*name, |(whole, _)| whole.into())
    };
    match class {
        LockClass::Field { owner, field } => Some((*owner, whole(field))),
        LockClass::Static(path) => Some((Name::default(), whole(path))),
        LockClass::Element(of) => stored_in(of),
        _ => None,
    }
}
