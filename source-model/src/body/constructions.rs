//! The operations of a body that create an object or store one.

use serde::{Deserialize, Serialize};

use crate::base::locks::{AccessPath, LockClass};
use crate::base::names::Name;
use crate::body::flow::graph::Place;

/// An operation in a body that creates an object or stores one in a field.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Construction {
    /// A struct or variant literal. `owner` is the path of the struct or variant.
    Object {
        owner: Name,
        /// The body's binding that holds the object.
        object: Option<u32>,
        fields: Box<[FieldSource]>,
    },
    /// A value of a type with no field that is known to lead to a lock.
    Plain(Name),
    /// A call of a workspace function that creates an object or receives a shared pointer, such as
    /// an `Arc`.
    Call {
        function: u32,
        object: Option<u32>,
        args: Box<[Place]>,
    },
    /// An assignment that makes a field refer to another object.
    Assigned { field: LockClass, place: Place },
    /// The creation of a semaphore for a field.
    Permits { field: LockClass, is_one: bool },
    /// The initialization of a field with a pointer to a lock. `is_new` is `true` if the lock is
    /// created right there.
    Pointer { field: LockClass, is_new: bool },
    /// A store of the pointer `given` into `into`, a part of an existing object. The pointer refers
    /// to an object of type `owner`. Both access paths start at variables of this body.
    Put {
        owner: Name,
        into: AccessPath,
        given: AccessPath,
    },
    /// The object that the body returns.
    Returned(AccessPath),
    /// A function that is passed as a value.
    Named(u32),
    /// A function without code in the workspace that is passed as a value.
    NamedOutside,
}

/// The initializer of one field of a new object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FieldSource {
    pub(crate) name: Name,
    /// `true` if the field is a lock or a pointer to one.
    pub(crate) is_lock: bool,
    pub(crate) place: Place,
}
