//! Types as a trial needs them: with exact scalars, and with a type chosen for each parameter.

use super::host::{Host, last_segment};
use crate::base::ids::{TraitId, TypeId};
use crate::syntax::ir::{Field, Generics, Name, PathRef, Pointer, TypeRef};
use crate::types::index::{Def, FnData, ImplData, ModuleId, Owner};
use crate::types::resolve::Namespace;

/// The maximum nesting of types, aliases and chosen type arguments.
const DEPTH_MAX: usize = 10;

const SCALARS: [&str; 16] = [
    "bool", "char", "f32", "f64", "i8", "i16", "i32", "i64", "i128", "isize", "u8", "u16", "u32",
    "u64", "u128", "usize",
];

/// The bounds that `u32` meets, separated by spaces.
const BOUNDS_OF_NUMBERS: &str = "'static Any Clone Copy Debug Default Deserialize DeserializeOwned \
    Display Eq Hash Ord PartialEq PartialOrd Send Serialize Sized Sync ToString Unpin";

/// A type of which a trial may need a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Scalar(Name),
    Str,
    Ref(Box<Kind>),
    /// A mutable reference.
    Mut(Box<Kind>),
    Tuple(Vec<Kind>),
    Slice(Box<Kind>),
    /// A struct or enum of the workspace.
    Own(TypeId, Vec<Kind>),
    /// A type of another crate, by its path.
    Library(Name, Vec<Kind>),
    /// A closure, with its number of parameters and its result.
    Callable(usize, Box<Kind>),
    /// A future, with its output.
    Future(Box<Kind>),
    /// A trait object, with the type that is chosen to implement it.
    Dyn(Box<Kind>),
    /// A type parameter that is not chosen yet.
    Param(Name),
    /// A type that has no value here, with a description.
    Unknown(String),
}

/// The meaning of `Self` and of type parameters. Later entries hide earlier ones.
pub(super) type Bindings = Vec<(Name, Kind)>;

/// The place in which a type is written.
#[derive(Clone)]
pub(super) struct Scope {
    pub(super) module: ModuleId,
    pub(super) bindings: Bindings,
    depth: usize,
}

impl Kind {
    /// Returns the last path segment of a library's type.
    pub(super) fn library_name(&self) -> Option<&'static str> {
        match self {
            Kind::Library(path, _) => Some(last_segment(path.as_str())),
            _ => None,
        }
    }

    /// Returns the first type argument of a library's type called `name`.
    pub(super) fn inside(&self, name: &str) -> Option<&Kind> {
        match self {
            Kind::Library(_, args) if self.library_name() == Some(name) => args.first(),
            _ => None,
        }
    }

    /// Returns the output of `impl Future` or of a pinned, boxed future.
    pub(super) fn output(&self) -> Option<&Kind> {
        match self {
            Kind::Future(output) => Some(output),
            Kind::Dyn(chosen) => chosen.output(),
            _ => self.inside("Pin")?.inside("Box")?.output(),
        }
    }

    /// Binds the parameters in `self` so that it becomes `wanted`. Returns `false` if none do.
    pub(super) fn unify(&self, wanted: &Kind, bindings: &mut Bindings) -> bool {
        let mut all = |these: &[Kind], other: &[Kind]| {
            (these.iter().zip(other)).all(|(one, other)| one.unify(other, bindings))
        };
        match (self, wanted) {
            (Kind::Own(id, own), Kind::Own(other_id, other)) => id == other_id && all(own, other),
            (Kind::Library(path, own), Kind::Library(other_path, other)) => {
                path == other_path && all(own, other)
            }
            (Kind::Tuple(own), Kind::Tuple(other)) => own.len() == other.len() && all(own, other),
            (Kind::Param(name), _) => {
                bindings.push((*name, wanted.clone()));
                true
            }
            _ => self == wanted,
        }
    }
}

impl Scope {
    pub(super) fn new(module: ModuleId, bindings: Bindings) -> Scope {
        Scope {
            module,
            bindings,
            depth: 0,
        }
    }

    pub(super) fn get(&self, name: &str) -> Option<&Kind> {
        let found = self.bindings.iter().rfind(|(param, _)| *param == name);
        found.map(|(_, kind)| kind)
    }

    fn below(&self, module: ModuleId) -> Scope {
        Scope {
            module,
            bindings: Bindings::new(),
            depth: self.depth + 1,
        }
    }
}

impl Host<'_> {
    pub(super) fn kind(&self, scope: &Scope, ty: &TypeRef) -> Kind {
        let boxed = |ty: &TypeRef| Box::new(self.kind(scope, ty));
        match ty {
            _ if scope.depth > DEPTH_MAX => Kind::Unknown("a deeply nested type".to_owned()),
            TypeRef::Path(path) => self.kind_of_path(scope, path),
            TypeRef::Ref(inner, Pointer::Mutable) => Kind::Mut(boxed(inner)),
            TypeRef::Ref(inner, _) => Kind::Ref(boxed(inner)),
            TypeRef::Slice(inner) => Kind::Slice(boxed(inner)),
            TypeRef::Tuple(parts) => Kind::Tuple(self.kinds(scope, parts)),
            TypeRef::Dyn(bounds) => Kind::Dyn(Box::new(self.kind_within(scope, bounds))),
            TypeRef::ImplTrait(bounds) => self.kind_within(scope, bounds),
            TypeRef::Fn { params, ret, .. } => Kind::Callable(params.len(), boxed(ret)),
            TypeRef::Projection { name, .. } => Kind::Unknown(format!("`{name}`")),
            TypeRef::Never | TypeRef::Infer => Kind::Unknown("an unknown type".to_owned()),
        }
    }

    /// Returns the scope of a function's signature, in which each type parameter stands for itself.
    pub(super) fn open_scope(&self, data: &FnData) -> Scope {
        let of_impl = self.impl_of(data);
        let generics = of_impl.map(|of_impl| &of_impl.def.generics).into_iter();
        let params = generics
            .chain([&data.def.generics])
            .flat_map(|generics| &generics.params);
        let bindings = params.map(|param| (param.name, Kind::Param(param.name)));
        let mut scope = Scope::new(data.module, bindings.collect());
        let own = of_impl.map(|of_impl| self.kind(&scope, &of_impl.def.self_ty));
        scope.bindings.extend(own.map(|kind| ("Self".into(), kind)));
        scope
    }

    /// Returns the scope of a function's signature, with a type chosen for each parameter that
    /// `bindings` lacks.
    pub(super) fn closed_scope(&self, data: &FnData, bindings: Bindings) -> Scope {
        let mut scope = Scope::new(data.module, bindings);
        let own = match (self.impl_of(data), data.owner) {
            (Some(of_impl), _) => {
                self.choose_params(&mut scope, &of_impl.def.generics);
                Some(self.kind(&scope, &of_impl.def.self_ty))
            }
            (None, Owner::Trait(id)) => Some(self.implementor(&scope, id)),
            (None, _) => None,
        };
        scope.bindings.extend(own.map(|kind| ("Self".into(), kind)));
        self.choose_params(&mut scope, &data.def.generics);
        scope
    }

    /// Returns a function's declared result, in which each type parameter stands for itself.
    pub(super) fn result_of(&self, data: &FnData) -> Kind {
        let mut ty = &data.def.ret;
        if let (TypeRef::Path(path), Some(of_impl)) = (ty, self.impl_of(data))
            && let [first, last] = &path.segments[..]
            && first.name == "Self"
        {
            ty = of_impl.assoc.get(&last.name).unwrap_or(ty);
        }
        self.kind(&self.open_scope(data), ty)
    }

    /// Returns `true` if a function is not async, but returns a future.
    pub(super) fn returns_future(&self, data: &FnData) -> bool {
        match self.result_of(data) {
            _ if data.is_async => false,
            Kind::Own(id, _) => self.implements(id, "Future"),
            result => result.output().is_some(),
        }
    }

    pub(super) fn impl_of(&self, data: &FnData) -> Option<&ImplData> {
        match data.owner {
            Owner::Impl(id) => Some(&self.index.impls[id as usize]),
            Owner::Module | Owner::Trait(_) => None,
        }
    }

    pub(super) fn kind_of_field(&self, id: TypeId, args: &[Kind], field: &Field) -> Kind {
        let data = self.index.type_data(id);
        let names = data.generics().params.iter().map(|param| param.name);
        let mut bindings: Bindings = names.zip(args.iter().cloned()).collect();
        bindings.push(("Self".into(), Kind::Own(id, args.to_vec())));
        self.kind(&Scope::new(data.module, bindings), &field.ty)
    }

    /// Returns `true` if a type of the workspace derives or implements a trait of this name.
    pub(super) fn implements(&self, id: TypeId, name: &str) -> bool {
        let mut impls = self.index.impls_of_type(id);
        (self.index.type_data(id).derives.iter()).any(|derive| *derive == name)
            || impls.any(|of_impl| {
                of_impl
                    .trait_name()
                    .is_some_and(|implemented| implemented == name)
            })
    }

    /// Returns the type as the host writes it, with `_` for the parts that it cannot name.
    pub(super) fn spelled(&self, kind: &Kind) -> String {
        let with = |path: String, args: &[Kind]| match args {
            [] => path,
            _ => format!("{path}<{}>", self.spelled_list(args)),
        };
        match kind {
            Kind::Scalar(name) => name.to_string(),
            Kind::Tuple(parts) if parts.len() != 1 => format!("({})", self.spelled_list(parts)),
            Kind::Library(path, args) => with(self.library_path(*path), args),
            Kind::Own(id, args) => match self.type_path(*id) {
                Some(path) => with(path, args),
                None => "_".to_owned(),
            },
            _ => "_".to_owned(),
        }
    }

    pub(super) fn spelled_list(&self, kinds: &[Kind]) -> String {
        Vec::from_iter(kinds.iter().map(|kind| self.spelled(kind))).join(", ")
    }

    fn kinds(&self, scope: &Scope, types: &[TypeRef]) -> Vec<Kind> {
        types.iter().map(|ty| self.kind(scope, ty)).collect()
    }

    fn kind_of_path(&self, scope: &Scope, path: &PathRef) -> Kind {
        let Some(last) = path.segments.last() else {
            return Kind::Unknown("an unknown type".to_owned());
        };
        let unknown = || Kind::Unknown(format!("`{}`", last.name));
        match (scope.get(&path.segments[0].name), path.segments.len()) {
            (Some(bound), 1) => return bound.clone(),
            (Some(_), _) => return unknown(),
            (None, 1) if last.name == "str" => return Kind::Str,
            (None, 1) if SCALARS.contains(&last.name.as_str()) => return Kind::Scalar(last.name),
            (None, _) => {}
        }

        let found = self
            .index
            .resolve_path(scope.module, path, Namespace::Types);
        let found = found.filter(|found| found.n_used == path.segments.len());
        let args = self.kinds(scope, &last.args);
        let with_args = |module: ModuleId, generics: &Generics| {
            let mut inner = scope.below(module);
            let names = generics.params.iter().map(|param| param.name);
            inner.bindings.extend(names.zip(args.iter().cloned()));
            self.choose_params(&mut inner, generics);
            inner
        };
        match found.map(|found| found.def) {
            Some(Def::Type(id)) if self.index.is_model_type(id) => {
                Kind::Library(self.index.type_data(id).path, args)
            }
            Some(Def::Type(id)) => {
                let data = self.index.type_data(id);
                let bindings = with_args(data.module, data.generics()).bindings;
                Kind::Own(id, bindings.into_iter().map(|(_, kind)| kind).collect())
            }
            Some(Def::Alias(id)) => {
                let data = &self.index.aliases[id as usize];
                self.kind(&with_args(data.module, &data.def.generics), &data.def.ty)
            }
            Some(Def::Outside(path)) => Kind::Library(path, args),
            _ => unknown(),
        }
    }

    fn choose_params(&self, scope: &mut Scope, generics: &Generics) {
        for param in &generics.params {
            if scope.get(&param.name).is_none() {
                let kind = match &param.default {
                    Some(default) => self.kind(scope, default),
                    None => self.kind_within(scope, &param.bounds),
                };
                scope.bindings.push((param.name, kind));
            }
        }
    }

    /// Chooses a type for the first bound that a number does not meet.
    fn kind_within(&self, scope: &Scope, bounds: &[TypeRef]) -> Kind {
        let library = |path: &str, args| Kind::Library(path.into(), args);
        let chosen = bounds.iter().find_map(|bound| {
            let TypeRef::Path(path) = bound else {
                return Some(self.kind(scope, bound));
            };
            let last = path.segments.last()?;
            let of_trait = self.index.trait_of(scope.module, path);
            if let Some(id) = of_trait.filter(|id| self.index.is_own_trait(*id)) {
                return Some(self.implementor(scope, id));
            }

            let bindings = last.bindings.iter().map(|(_, ty)| ty);
            let argument = last.args.iter().chain(bindings).next();
            Some(
                match (&*last.name, argument.map(|ty| self.kind(scope, ty))) {
                    (name, _) if BOUNDS_OF_NUMBERS.split(' ').any(|known| known == name) => {
                        return None;
                    }
                    ("AsRef", Some(Kind::Str)) => library("std::string::String", Vec::new()),
                    ("AsRef", Some(Kind::Slice(item))) => library("std::vec::Vec", vec![*item]),
                    ("AsRef", Some(target)) if target.library_name() == Some("Path") => {
                        library("std::path::PathBuf", Vec::new())
                    }
                    ("Into" | "Borrow", Some(target)) => target,
                    ("IntoIterator", Some(item)) => library("std::vec::Vec", vec![item]),
                    ("Future", output) => {
                        Kind::Future(Box::new(output.unwrap_or(Kind::Tuple(Vec::new()))))
                    }
                    ("ToSocketAddrs", _) => library("std::net::SocketAddr", Vec::new()),
                    (name, _) => Kind::Unknown(format!("a type that implements `{name}`")),
                },
            )
        });
        chosen.unwrap_or_else(|| Kind::Scalar("u32".into()))
    }

    /// Chooses the type with the fewest parameters and fields among those that implement a trait.
    fn implementor(&self, scope: &Scope, id: TraitId) -> Kind {
        let size = |of_impl: &&ImplData| {
            let n_fields = of_impl
                .self_type
                .map(|id| self.index.type_data(id).fields().count());
            (of_impl.def.generics.params.len(), n_fields)
        };
        let impls = self.index.impls_of_trait(id);
        let named =
            impls.filter(|of_impl| of_impl.self_type.is_some() && scope.depth < DEPTH_MAX / 2);
        let Some(of_impl) = named.min_by_key(size) else {
            let name = last_segment(&self.index.trait_data(id).path);
            return Kind::Unknown(format!("a type that implements `{name}`"));
        };
        let mut inner = scope.below(of_impl.module);
        self.choose_params(&mut inner, &of_impl.def.generics);
        self.kind(&inner, &of_impl.def.self_ty)
    }
}
