//! Objects: where locks are made, and into which fields their clones go.
//!
//! Lowering notes each construction with its body; linking them is done anew in every run.

mod holdings;
mod names;
mod sources;
mod ways;

use serde::{Deserialize, Serialize};

use crate::built::BuiltBody;
use crate::flow::graph::{Op, Place, RawBody, RawCall, Runnable, Token};
use crate::index::Index;
use crate::ir::Name;
use crate::locks::{AccessPath, LockClass, LockRef};
use crate::objects::holdings::Holdings;
use crate::objects::names::Names;
use crate::objects::sources::Made;
use crate::objects::ways::Ways;
use crate::symbols::SymbolPattern;
use crate::workspace::Workspace;

use std::sync::Arc;

/// A construction in a body: what its fields were given.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Construction {
    /// A struct or variant, by the path of its fields' owner.
    Object {
        owner: Name,
        /// The binding of the body that stands for it.
        object: Option<u32>,
        fields: Box<[FieldSource]>,
    },
    /// A value of a type none of whose fields is seen to lead to a lock.
    Plain(Name),
    /// A function of the workspace makes an object, or gets shared ones.
    Call {
        function: u32,
        object: Option<u32>,
        args: Box<[Place]>,
    },
    /// A field leads elsewhere from here on.
    Assigned { field: LockClass, place: Place },
    /// A semaphore is made for a field.
    Permits { field: LockClass, is_one: bool },
    /// A field gets a pointer to a lock, which is made for it there or comes from elsewhere.
    Pointer { field: LockClass, is_new: bool },
    /// What exists already gets a pointer to an object of that type: both as the body names them.
    Put {
        owner: Name,
        into: AccessPath,
        given: AccessPath,
    },
    /// The body yields this object.
    Returned(AccessPath),
    /// A function is handed around by its name.
    Named(u32),
}

/// What a field of a new object was given.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct FieldSource {
    pub(crate) name: Name,
    /// Whether it is a lock, or a pointer to one.
    pub(crate) is_lock: bool,
    pub(crate) place: Place,
}

/// The objects of a workspace, linked over all constructions.
#[derive(Debug, Default)]
pub(crate) struct Objects {
    names: Names,
    ways: Ways,
    holdings: Holdings,
}

/// How two paths lead to one object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Meeting {
    /// Every construction gives both fields the same object.
    Certain,
    /// One of them leads back to the object that it started from; in words.
    Assumed(String),
}

impl Objects {
    pub(crate) fn of(index: &Index, bodies: &[BuiltBody]) -> Objects {
        let made = Made::of(bodies);
        Objects {
            names: Names::of(&made, index),
            ways: Ways::of(&made),
            holdings: Holdings::of(&made),
        }
    }

    /// A body with each lock under the one name of its object.
    pub(crate) fn named(&self, mut body: RawBody) -> RawBody {
        if self.names.is_empty() {
            return body;
        }
        for token in &mut body.tokens {
            if let Token::Guard { acquisition, .. } = token
                && let Some(class) = self.names.of_lock(&acquisition.lock.class)
            {
                Arc::make_mut(acquisition).lock.class = class;
            }
        }
        for (op, _) in body.blocks.iter_mut().flat_map(|block| &mut block.ops) {
            if let Op::Call { call, .. } = op {
                self.name_call(call);
            }
        }
        body
    }

    fn name_call(&self, call: &mut RawCall) {
        for place in &mut call.args {
            let class = place
                .class
                .as_ref()
                .and_then(|class| self.names.of_lock(class));
            place.class = class.or(place.class.take());
        }
        for (_, runnable) in &mut call.passed {
            if let Runnable::Future(call) = runnable {
                self.name_call(call);
            }
        }
    }
}

impl Workspace {
    /// Whether two pieces of code that run on their own may mean one object.
    #[must_use]
    pub fn may_be_one_lock(&self, first: &LockRef, second: &LockRef) -> bool {
        // What callers decide is another lock for each of them.
        let is_open =
            |lock: &LockRef| matches!(lock.class, LockClass::Param { .. }) && lock.path.is_none();
        if is_open(first) || is_open(second) {
            return false;
        }
        first.class == second.class || self.objects.names.may_be_one(&first.class, &second.class)
    }

    /// How two paths to a lock of one class lead to one object, where they differ.
    #[must_use]
    pub fn meeting(&self, first: &LockRef, second: &LockRef) -> Option<Meeting> {
        let (Some(path), Some(other)) = (&first.path, &second.path) else {
            return None;
        };
        if first.class != second.class {
            None
        } else {
            self.objects.ways.meeting(path, other, &first.class)
        }
    }

    /// True if a symbol pattern fits a lock class, or a field that gets a clone of it.
    #[must_use]
    pub fn has_name(&self, class: &LockClass, pattern: &SymbolPattern) -> bool {
        pattern.matches(&class.to_string())
            || self
                .objects
                .names
                .others(class)
                .any(|other| pattern.matches(&other.to_string()))
    }
}
