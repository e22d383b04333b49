//! The names and arguments with which a path, type or expression is written.

use crate::syntax::ir::{Expr, ExprKind, Generics, Name, PathRef, TypeRef};

impl PathRef {
    /// Returns the name of the last segment.
    pub(crate) fn name(&self) -> Name {
        self.segments
            .last()
            .map_or_else(Name::default, |last| last.name)
    }

    /// Returns the type arguments of the last segment.
    pub(crate) fn args(&self) -> &[TypeRef] {
        self.segments.last().map_or(&[], |last| &last.args)
    }

    /// Returns the name of a path that may be a variable or type parameter, since it has no other.
    pub(crate) fn ident(&self) -> Option<Name> {
        (self.qself.is_none() && self.segments.len() == 1).then(|| self.name())
    }
}

impl Expr {
    pub(crate) fn path(&self) -> Option<&PathRef> {
        match &self.kind {
            ExprKind::Path(path) => Some(path),
            _ => None,
        }
    }

    pub(crate) fn ident(&self) -> Option<Name> {
        self.path()?.ident()
    }

    /// Returns `true` for a path that ends in `name`.
    pub(crate) fn is_named(&self, name: &str) -> bool {
        self.path().is_some_and(|path| path.name() == name)
    }
}

impl TypeRef {
    pub(crate) fn path(&self) -> Option<&PathRef> {
        match self {
            TypeRef::Path(path) => Some(path),
            _ => None,
        }
    }

    /// Returns the last name of a path. Other types are nameless.
    pub(crate) fn name(&self) -> Name {
        self.path().map_or_else(Name::default, PathRef::name)
    }

    pub(crate) fn args(&self) -> &[TypeRef] {
        self.path().map_or(&[], PathRef::args)
    }

    /// Returns `true` if the type looks like `u32` or `bool`.
    pub(crate) fn is_primitive(&self) -> bool {
        let ident = self.path().and_then(PathRef::ident);
        ident.is_some_and(|name| name.starts_with(char::is_lowercase))
    }
}

impl Generics {
    /// Returns `true` if `path` is one of these parameters.
    pub(crate) fn declares(&self, path: &PathRef) -> bool {
        let ident = path.ident();
        self.params.iter().any(|param| Some(param.name) == ident)
    }

    /// Returns `true` for one of these parameters, or its associated type.
    pub(crate) fn leaves_open(&self, ty: &TypeRef) -> bool {
        let first = ty.path().and_then(|path| path.segments.first());
        first.is_some_and(|first| self.params.iter().any(|param| param.name == first.name))
    }
}
