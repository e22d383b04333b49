//! `std::thread`, with spawns and joins that are reported.

use std::collections::BTreeMap;
use std::panic::Location;
use std::sync::Mutex;
pub use std::thread::*;
use std::{fmt, io, thread as real};

use crate::actor::{Role, Target, with_local};
use crate::clock::Clock;
use crate::hooks::{self, Blocked, Handle};
use crate::locked;

/// The merged clocks of each open scope's ended threads, by the scope's address.
static SCOPES: Mutex<BTreeMap<usize, Clock>> = Mutex::new(BTreeMap::new());

#[must_use]
pub struct Builder(real::Builder);
pub struct JoinHandle<T>(real::JoinHandle<T>, Handle);
pub struct ScopedJoinHandle<'scope, T>(real::ScopedJoinHandle<'scope, T>, Handle);
#[repr(transparent)]
pub struct Scope<'scope, 'env: 'scope>(real::Scope<'scope, 'env>);

#[track_caller]
pub fn spawn<F, T>(body: F) -> JoinHandle<T>
where
    F: FnOnce() -> T + Send + 'static,
    T: Send + 'static,
{
    Builder::new().spawn(body).expect("failed to spawn thread")
}

#[track_caller]
pub fn scope<'env, F, T>(body: F) -> T
where
    F: for<'scope> FnOnce(&'scope Scope<'scope, 'env>) -> T,
{
    let at = Location::caller();
    let (output, address, _blocked) = real::scope(|real| {
        // SAFETY: `Scope` is a transparent wrapper, with the same lifetimes.
        let scope = unsafe { &*std::ptr::from_ref(real).cast::<Scope<'_, 'env>>() };
        let address = scope.address();
        // An earlier scope that panicked has left its clock.
        locked(&SCOPES).remove(&address);
        (
            body(scope),
            address,
            Blocked::begin(Target::Scope(address), at),
        )
    });
    let clock = locked(&SCOPES).remove(&address);
    hooks::join(&clock.unwrap_or_default());
    output
}

impl Builder {
    #[allow(clippy::new_without_default, reason = "`std` has no default")]
    pub fn new() -> Builder {
        Builder(real::Builder::new())
    }

    pub fn name(self, name: String) -> Builder {
        Builder(self.0.name(name))
    }

    pub fn stack_size(self, size: usize) -> Builder {
        Builder(self.0.stack_size(size))
    }

    #[track_caller]
    pub fn spawn<F, T>(self, body: F) -> io::Result<JoinHandle<T>>
    where
        F: FnOnce() -> T + Send + 'static,
        T: Send + 'static,
    {
        // SAFETY: the body and its output borrow nothing.
        unsafe { self.spawn_unchecked(body) }
    }

    /// # Safety
    /// The thread must not outlive what its body and output borrow.
    #[track_caller]
    pub unsafe fn spawn_unchecked<F, T>(self, body: F) -> io::Result<JoinHandle<T>>
    where
        F: FnOnce() -> T + Send,
        T: Send,
    {
        let (actor, handle) = hooks::spawn(Role::Thread);
        // SAFETY: the caller has the same duty.
        let real = unsafe { self.0.spawn_unchecked(|| actor.run(body)) }?;
        Ok(JoinHandle(real, handle))
    }

    #[track_caller]
    pub fn spawn_scoped<'scope, 'env, F, T>(
        self,
        scope: &'scope Scope<'scope, 'env>,
        body: F,
    ) -> io::Result<ScopedJoinHandle<'scope, T>>
    where
        F: FnOnce() -> T + Send + 'scope,
        T: Send + 'scope,
    {
        let (actor, handle) = hooks::spawn(Role::Scoped(scope.address()));
        let real = self.0.spawn_scoped(&scope.0, move || {
            let output = actor.run(body);
            scope.merge_clock();
            output
        })?;
        Ok(ScopedJoinHandle(real, handle))
    }
}

impl<'scope> Scope<'scope, '_> {
    #[track_caller]
    pub fn spawn<F, T>(&'scope self, body: F) -> ScopedJoinHandle<'scope, T>
    where
        F: FnOnce() -> T + Send + 'scope,
        T: Send + 'scope,
    {
        Builder::new()
            .spawn_scoped(self, body)
            .expect("failed to spawn thread")
    }

    fn address(&self) -> usize {
        std::ptr::from_ref(self) as usize
    }

    fn merge_clock(&self) {
        with_local(|local| {
            let clock = local.actor.state().clock.clone();
            locked(&SCOPES)
                .entry(self.address())
                .or_default()
                .merge(&clock);
        });
    }
}

macro_rules! handle {
    ($Handle:ty) => {
        impl<T> $Handle {
            #[track_caller]
            pub fn join(self) -> Result<T> {
                let _blocked = self.1.wait_point().block();
                let result = self.0.join();
                self.1.joined();
                result
            }

            pub fn thread(&self) -> &Thread {
                self.0.thread()
            }

            pub fn is_finished(&self) -> bool {
                self.0.is_finished()
            }
        }

        impl<T> fmt::Debug for $Handle {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }
    };
}

handle!(JoinHandle<T>);
handle!(ScopedJoinHandle<'_, T>);

impl fmt::Debug for Builder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl fmt::Debug for Scope<'_, '_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

#[cfg(unix)]
impl<T> std::os::unix::thread::JoinHandleExt for JoinHandle<T> {
    fn as_pthread_t(&self) -> std::os::unix::thread::RawPthread {
        self.0.as_pthread_t()
    }

    fn into_pthread_t(self) -> std::os::unix::thread::RawPthread {
        self.0.into_pthread_t()
    }
}

#[cfg(windows)]
mod windows {
    use std::os::windows::io::{
        AsHandle, AsRawHandle, BorrowedHandle, IntoRawHandle, OwnedHandle, RawHandle,
    };

    use super::JoinHandle;

    impl<T> AsHandle for JoinHandle<T> {
        fn as_handle(&self) -> BorrowedHandle<'_> {
            self.0.as_handle()
        }
    }

    impl<T> AsRawHandle for JoinHandle<T> {
        fn as_raw_handle(&self) -> RawHandle {
            self.0.as_raw_handle()
        }
    }

    impl<T> IntoRawHandle for JoinHandle<T> {
        fn into_raw_handle(self) -> RawHandle {
            self.0.into_raw_handle()
        }
    }

    impl<T> From<JoinHandle<T>> for OwnedHandle {
        fn from(handle: JoinHandle<T>) -> OwnedHandle {
            handle.0.into()
        }
    }
}
