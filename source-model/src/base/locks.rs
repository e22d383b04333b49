//! Types that describe a lock: its declaration, the expression that reaches it, its kind and the
//! calls that acquire it.

use std::fmt;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::base::names::Name;
use crate::base::span::Span;

/// All locks created at one declaration (lockdep's lock class).
///
/// Names are paths from the crate root, such as `crate_name::module::Type`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LockClass {
    /// A field of a type.
    Field {
        /// Path of the type that declares the field.
        owner: Name,
        /// The field.
        field: Name,
    },
    /// A static or constant, by path.
    Static(Name),
    /// A local variable.
    Local {
        /// The path of the function that declares the variable.
        function: Name,
        /// The variable.
        name: Name,
    },
    /// A parameter that is itself a lock.
    Param {
        /// Path of the function.
        function: Name,
        /// The parameter.
        name: Name,
    },
    /// An element of a collection of locks.
    Element(Arc<LockClass>),
    /// The result of a function whose body does not show which lock it returns.
    Accessor(Name),
}

impl fmt::Display for LockClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LockClass::Field { owner, field } => write!(f, "{owner}::{field}"),
            LockClass::Static(path) => f.write_str(path),
            LockClass::Local { function, name } | LockClass::Param { function, name } => {
                write!(f, "{function}::{name}")
            }
            LockClass::Element(of) => write!(f, "{of}[]"),
            LockClass::Accessor(function) => write!(f, "{function}()"),
        }
    }
}

impl LockClass {
    /// Returns `true` if the class names one declaration, as opposed to an element or an unknown
    /// function result.
    #[must_use]
    pub fn is_declaration(&self) -> bool {
        !matches!(self, LockClass::Element(_) | LockClass::Accessor(_))
    }
}

/// The start of an access path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Root {
    /// A parameter of a body; `self` is parameter 0 of a method.
    Param {
        /// The body that declares the parameter.
        body: BodyId,
        /// The parameter's position.
        index: u32,
        /// The parameter's name, for display.
        name: Name,
    },
    /// A local variable. `binding` distinguishes shadowed variables.
    Local {
        /// The body that declares the variable.
        body: BodyId,
        /// The number of the binding within the body.
        binding: u32,
        /// The variable's name, for display.
        name: Name,
    },
    /// A static, by path.
    Static(Name),
}

/// One step of an expression that reaches a lock, such as `.field` or `[i]`. Dereferences are not
/// steps.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Projection {
    /// `.field`
    Field(Name),
    /// `[..]`, or an element reached by iteration or lookup.
    Element,
    /// The data that a lock protects, reached through a guard.
    Guarded,
    /// `.method()`, where the method's body does not show which object it returns.
    Call(Name),
    /// `.method()`, where the method returns the same part of its receiver each time.
    Getter(Name),
    /// A struct that stores the value at the preceding path in the field with this name. Accessing
    /// that field leads back to the value.
    Holder(Name),
}

/// The expression by which code reaches a lock, such as `self.shards[_].index`. Locks with the same
/// declaration may be the same lock, and comparing their access paths shows how certain that is.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct AccessPath {
    /// The start of the path.
    pub root: Root,
    /// The steps from the root.
    pub projections: Vec<Projection>,
}

impl AccessPath {
    /// Returns the path extended by the field `name`. If the path ends in a `Holder` step, only the
    /// field named there is known. Any other field then yields `None`.
    pub(crate) fn stepped_to(mut self, name: Name) -> Option<AccessPath> {
        match self.projections.last() {
            Some(Projection::Holder(own)) if *own == name => drop(self.projections.pop()),
            Some(Projection::Holder(_)) => return None,
            _ => self.projections.push(Projection::Field(name)),
        }
        Some(self)
    }

    /// Returns `true` if `other` is equal to, or a prefix of, this path.
    pub(crate) fn starts_with(&self, other: &AccessPath) -> bool {
        self.root == other.root && self.projections.starts_with(&other.projections)
    }

    /// Returns `true` if this path reaches the same object each time it is evaluated. A collection
    /// element or an arbitrary call result does not.
    #[must_use]
    pub fn is_exact(&self) -> bool {
        self.projections.iter().all(|step| {
            matches!(
                step,
                Projection::Field(_) | Projection::Guarded | Projection::Getter(_)
            )
        })
    }
}

impl fmt::Display for AccessPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.root {
            Root::Param { name, .. } | Root::Local { name, .. } => f.write_str(name)?,
            Root::Static(path) => f.write_str(path)?,
        }
        for step in &self.projections {
            match step {
                Projection::Field(name) => write!(f, ".{name}")?,
                Projection::Guarded => {}
                Projection::Element => f.write_str("[_]")?,
                Projection::Holder(name) => write!(f, "{{{name}}}")?,
                Projection::Call(name) | Projection::Getter(name) => write!(f, ".{name}()")?,
            }
        }
        Ok(())
    }
}

/// A function body, or a closure or async block within one.
#[derive(
    Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Default, Serialize, Deserialize,
)]
pub struct BodyId {
    /// The function, by its position in the workspace's index.
    pub function: u32,
    /// 0 for the function's own body. Its closures and async blocks follow in lowering order.
    pub part: u32,
}

impl BodyId {
    /// Returns the body of a function itself.
    pub(crate) fn of(function: u32) -> BodyId {
        BodyId { function, part: 0 }
    }
}

impl BodyId {
    /// Returns a placeholder id for the future that a function returns. The actual body is only
    /// known once the function is lowered.
    pub(crate) fn returned_by(function: u32) -> BodyId {
        BodyId {
            function,
            part: u32::MAX,
        }
    }
}

/// A lock as one piece of code refers to it: by its declaration and, if known, by an expression.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LockRef {
    /// The lock's class.
    pub class: LockClass,
    /// The access path to the lock, or `None` if it is unknown.
    pub path: Option<AccessPath>,
}

/// The kind of a lock-like type.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum LockFamily {
    /// One holder at a time.
    Mutex,
    /// Readers or one writer.
    RwLock,
    /// A concurrent map such as `DashMap`. A reference to an entry keeps the entry's shard locked.
    Map,
    /// A permit counter.
    Semaphore,
    /// `RefCell` and the like: panics instead of waiting. Never a deadlock.
    Cell,
}

/// The access mode in which a lock is acquired.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Mode {
    /// Shared with other readers.
    Shared,
    /// Excludes all other holders.
    Exclusive,
}

/// The way in which an acquisition waits for a contended lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Wait {
    /// The thread blocks.
    Thread,
    /// The task suspends at an await point.
    Task,
    /// The acquisition does not wait, as with a `try_` call.
    Never,
}

/// The part of a concurrent map that an operation locks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Extent {
    /// The whole lock. Used for every lock that is not a map.
    Whole,
    /// The shard of one key.
    Shard,
    /// Iteration, which locks every shard in turn and holds the current one.
    Iteration,
}

/// One acquisition: a call that yields a guard, or that locks for as long as it runs.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Acquisition {
    /// The lock.
    pub lock: LockRef,
    /// The type of the lock, such as `tokio::sync::Mutex`.
    pub lock_type: Name,
    /// The guarded type or trait if the workspace declares it, such as `town::Depot` or
    /// `dyn town::Store`.
    pub guarded: Option<Name>,
    /// The kind of lock.
    pub family: LockFamily,
    /// Shared or exclusive access.
    pub mode: Mode,
    /// The way in which the acquisition waits if the lock is contended.
    pub wait: Wait,
    /// `true` if the guard belongs to a thread-blocking lock, so it must not live across an await
    /// point.
    pub blocking_guard: bool,
    /// `true` if a thread that already holds the lock in a compatible mode never waits here. This
    /// applies to re-entrant locks, and to readers that do not queue behind a waiting writer.
    pub reentrant: bool,
    /// `true` for an upgradable read, which admits readers but no writer or other upgradable read.
    pub upgradable: bool,
    /// The part of a map that is locked.
    pub extent: Extent,
    /// The name of the operation, such as `lock` or `insert`.
    pub operation: Name,
    /// `true` if the call is a trait method that is only assumed to lock. The trait's
    /// implementations are not known to be locks, or they lock in different ways.
    pub assumed: bool,
    /// `true` if the lock is released when the call returns, so there is no guard.
    pub momentary: bool,
    /// The span from the method's name to the closing parenthesis.
    pub span: Span,
    /// The span inside the macro definition, if the acquisition comes from a macro. `span` is then
    /// the macro call.
    pub in_macro: Option<Span>,
}
