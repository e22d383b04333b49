//! Distinguishes call results by their type arguments: `map.get::<Mutex<Shelf>>()` returns a
//! different object from `map.get::<Mutex<Till>>()`.
//!
//! If a type argument is unknown, or is itself a type parameter of the calling function, the lock
//! gets no access path. It is then not part of any reported cycle.

use crate::syntax::ir::{Name, TypeRef};
use crate::types::index::{FnData, Index, Owner};
use crate::types::infer::{TypeScope, primitive};
use crate::types::{Bound, Ty};

/// The maximum depth to which nested type arguments are compared.
const MAX_DEPTH: u32 = 8;

/// The type arguments of one call.
pub(crate) struct TypeArgs<'a> {
    /// The calling function.
    pub(crate) caller: &'a FnData,
    /// The bindings of the callee's type parameters, or `None` if the function is named but not
    /// called.
    pub(crate) scope: Option<&'a TypeScope>,
    /// The type arguments as written in the call.
    pub(crate) written: &'a [TypeRef],
}

impl TypeArgs<'_> {
    /// Formats the type arguments that the return type depends on, as in `::<town::Shelf>`. Returns
    /// an empty string if there are none, and `None` if one is unknown.
    pub(crate) fn of_result(&self, index: &Index, data: &FnData) -> Option<String> {
        let params = &data.def.generics.params;
        if params.is_empty() {
            return Some(String::new());
        }

        let mut names = Vec::new();
        names_in(&data.def.ret, &mut names);

        let mut types = Vec::new();
        for (at, param) in params
            .iter()
            .enumerate()
            .filter(|(_, param)| names.contains(&param.name))
        {
            let ty = self
                .scope?
                .generic(&param.name)
                .filter(|ty| !matches!(ty.peeled(), Ty::Param(..)))?;
            let mut written = Vec::new();
            self.written
                .get(at)
                .into_iter()
                .for_each(|ty| names_in(ty, &mut written));
            let mut numbers = written
                .into_iter()
                .filter(|name| primitive(name) == Some(Ty::Scalar));
            types.push(
                format_type(index, ty, &mut numbers, 0)
                    .filter(|_| !is_open(index, self.caller, ty))?,
            );
        }

        Some(if types.is_empty() {
            String::new()
        } else {
            format!("::<{}>", types.join(", "))
        })
    }
}

/// Returns `true` if the function's callers choose part of `ty`, that is, `ty` contains a type
/// parameter that does not belong to the enclosing impl or trait.
pub(crate) fn is_open(index: &Index, data: &FnData, ty: &Ty) -> bool {
    let all = |types: &[Ty]| types.iter().any(|ty| is_open(index, data, ty));
    match ty {
        Ty::Param(name, _) => {
            let of_object = match data.owner {
                Owner::Impl(id) => &index.impls[id as usize].def.generics.params[..],
                Owner::Trait(id) => &index.trait_data(id).def.generics.params[..],
                Owner::Module => &[],
            };
            *name != "Self" && !of_object.iter().any(|param| param.name == *name)
        }
        Ty::Adt(_, args) | Ty::Outside(_, args) | Ty::Tuple(args) => all(args),
        Ty::Ref(inner) | Ty::Slice(inner) => is_open(index, data, inner),
        _ => false,
    }
}

/// Formats a type with all its arguments, or returns `None` if a part is unknown. `Ty` does not
/// distinguish numeric types, so their names are taken from `numbers`.
fn format_type(
    index: &Index,
    ty: &Ty,
    numbers: &mut dyn Iterator<Item = Name>,
    depth: u32,
) -> Option<String> {
    if depth > MAX_DEPTH {
        return None;
    }

    let mut all = |types: &[Ty]| {
        let types: Option<Vec<String>> = types
            .iter()
            .map(|ty| format_type(index, ty, numbers, depth + 1))
            .collect();
        types.map(|types| types.join(", "))
    };

    Some(match ty {
        Ty::Unknown(_) | Ty::Future(_) => return None,
        Ty::Adt(_, args) | Ty::Outside(_, args) if !args.is_empty() => {
            format!("{}<{}>", index.show(ty), all(args)?)
        }
        Ty::Ref(inner) => format!("&{}", all(std::slice::from_ref(inner))?),
        Ty::Tuple(parts) => format!("({})", all(parts)?),
        Ty::Slice(item) => format!("[{}]", all(std::slice::from_ref(item))?),
        Ty::Dyn(bounds) => {
            let of = |bound: &Bound| Some(format!("{}<{}>", bound.path, all(&bound.args)?));
            format!(
                "dyn {}",
                bounds
                    .iter()
                    .map(of)
                    .collect::<Option<Vec<_>>>()?
                    .join(" + ")
            )
        }
        Ty::Callable(callable) if callable.body.is_none() => {
            format!(
                "fn({}) -> {}",
                all(&callable.params)?,
                all(std::slice::from_ref(&callable.ret))?
            )
        }
        Ty::Callable(_) => return None,
        Ty::Scalar => numbers
            .next()
            .map_or_else(|| index.show(ty), |name| name.to_string()),
        Ty::Str => "str".to_owned(),
        Ty::Never => "!".to_owned(),
        Ty::Adt(..) | Ty::Outside(..) | Ty::Param(..) => index.show(ty),
    })
}

/// Collects all names in a type, including those behind references.
pub(super) fn names_in(ty: &TypeRef, into: &mut Vec<Name>) {
    match ty {
        TypeRef::Path(path) => {
            path.qself.iter().for_each(|base| names_in(base, into));
            for segment in &path.segments {
                into.push(segment.name);
                segment.args.iter().for_each(|arg| names_in(arg, into));
            }
        }
        TypeRef::Ref(inner, _)
        | TypeRef::Slice(inner)
        | TypeRef::Projection { base: inner, .. } => names_in(inner, into),
        TypeRef::Tuple(parts) => parts.iter().for_each(|part| names_in(part, into)),
        _ => {}
    }
}
