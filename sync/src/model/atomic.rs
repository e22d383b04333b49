//! Atomics under a model checker: each access is a step, and is recorded.
//!
//! Shuttle's own atomics are not used. After one of their accesses, a task would seem to have done
//! nothing since it was scheduled, and the step before its next operation would be skipped.

use std::fmt;
use std::panic::Location;
use std::sync::atomic::Ordering;

#[cfg(feature = "model-loom")]
use loom::sync::atomic as inner;
#[cfg(feature = "model-shuttle")]
use std::sync::atomic as inner;

pub use inner::fence;

use super::object::Object;
use super::recorder::Kind;

macro_rules! accesses {
    ($($method:ident($($param:ident: $ty:ty),*) $(-> $result:ty)?;)*) => {$(
        #[doc = concat!("Does `std`'s `", stringify!($method), "`, as a step.")]
        #[track_caller]
        pub fn $method(&self, $($param: $ty),*) $(-> $result)? {
            self.object.step();
            // Loom switches threads inside the access, so the event is recorded afterwards.
            let result = self.inner.$method($($param),*);
            self.object.record(Kind::Does, stringify!($method), Location::caller());
            result
        }
    )*};
}

macro_rules! atomic {
    ($name:ident($ty:ty) $($arithmetic:ident)*) => {
        #[doc = concat!("A modelled `std::sync::atomic::", stringify!($name), "`.")]
        pub struct $name {
            object: Object,
            inner: inner::$name,
        }

        impl $name {
            /// Creates an atomic with this value.
            #[track_caller]
            pub fn new(value: $ty) -> Self {
                Self {
                    // Under loom, a gate of its own would order the accesses and hide weak memory.
                    object: Object::of_monitor(stringify!($name), Location::caller()),
                    inner: inner::$name::new(value),
                }
            }

            /// Returns the value.
            #[track_caller]
            pub fn into_inner(self) -> $ty {
                self.inner.into_inner()
            }

            accesses! {
                load(order: Ordering) -> $ty;
                store(value: $ty, order: Ordering);
                swap(value: $ty, order: Ordering) -> $ty;
                compare_exchange(old: $ty, new: $ty, success: Ordering, failure: Ordering)
                    -> Result<$ty, $ty>;
                fetch_and(value: $ty, order: Ordering) -> $ty;
                fetch_nand(value: $ty, order: Ordering) -> $ty;
                fetch_or(value: $ty, order: Ordering) -> $ty;
                fetch_xor(value: $ty, order: Ordering) -> $ty;
                $($arithmetic(value: $ty, order: Ordering) -> $ty;)*
            }

            /// Calls `compare_exchange`, because a spurious failure could not be replayed.
            #[track_caller]
            pub fn compare_exchange_weak(
                &self,
                old: $ty,
                new: $ty,
                success: Ordering,
                failure: Ordering,
            ) -> Result<$ty, $ty> {
                self.compare_exchange(old, new, success, failure)
            }

            /// The older name of [`Self::try_update`].
            #[track_caller]
            pub fn fetch_update(
                &self,
                set: Ordering,
                fetch: Ordering,
                update: impl FnMut($ty) -> Option<$ty>,
            ) -> Result<$ty, $ty> {
                self.try_update(set, fetch, update)
            }

            /// Does `std`'s `update`, with the steps of [`Self::try_update`].
            #[track_caller]
            pub fn update(
                &self,
                set: Ordering,
                fetch: Ordering,
                mut update: impl FnMut($ty) -> $ty,
            ) -> $ty {
                let (Ok(old) | Err(old)) = self.try_update(set, fetch, |old| Some(update(old)));
                old
            }

            /// Does `std`'s `try_update`, with a step for the load and for each exchange.
            #[track_caller]
            pub fn try_update(
                &self,
                set: Ordering,
                fetch: Ordering,
                mut update: impl FnMut($ty) -> Option<$ty>,
            ) -> Result<$ty, $ty> {
                let mut old = self.load(fetch);
                while let Err(seen) = self.compare_exchange(old, update(old).ok_or(old)?, set, fetch) {
                    old = seen;
                }
                Ok(old)
            }
        }

        impl Default for $name {
            #[track_caller]
            fn default() -> Self {
                Self::new(<$ty>::default())
            }
        }

        impl From<$ty> for $name {
            #[track_caller]
            fn from(value: $ty) -> Self {
                Self::new(value)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.inner.fmt(formatter)
            }
        }
    };
}

macro_rules! integers {
    ($($name:ident($ty:ty))*) => {
        $(atomic! { $name($ty) fetch_add fetch_sub fetch_max fetch_min })*
    };
}

atomic! { AtomicBool(bool) }
integers! { AtomicI8(i8) AtomicI16(i16) AtomicI32(i32) AtomicI64(i64) AtomicIsize(isize) }
integers! { AtomicU8(u8) AtomicU16(u16) AtomicU32(u32) AtomicU64(u64) AtomicUsize(usize) }
