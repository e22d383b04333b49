//! The replacement for `std` in a crate that is built for the model checker. It is the standard
//! library, except that threads, locks, channels, atomics and tests run under the checker.
//!
//! A dependency named `std` replaces the standard library in paths, in macros and as the prelude.
//! Everything not listed here is the real thing: files, sockets, clocks, and once-initialised cells
//! (`OnceLock`, `LazyLock`). The checker treats the initialisation of such a cell as a single step
//! unless it blocks.

mod condvar;

pub use ::std::*;

pub use shuttle::thread_local;

pub mod sync {
    //! Locks and channels.

    pub use ::std::sync::*;

    pub use shuttle::sync::{
        Barrier, BarrierWaitResult, Mutex, MutexGuard, Once, OnceState, RwLock, RwLockReadGuard,
        RwLockWriteGuard,
    };

    pub use crate::condvar::{Condvar, WaitTimeoutResult};

    pub mod atomic {
        //! Atomics. Each access is a scheduling step and is sequentially consistent, regardless of
        //! the requested ordering.

        pub use ::std::sync::atomic::*;

        pub use shuttle::sync::atomic::{
            AtomicBool, AtomicI8, AtomicI16, AtomicI32, AtomicI64, AtomicIsize, AtomicPtr,
            AtomicU8, AtomicU16, AtomicU32, AtomicU64, AtomicUsize, fence,
        };
    }

    pub mod mpsc {
        //! Channels.

        pub use ::std::sync::mpsc::*;

        pub use shuttle::sync::mpsc::{
            IntoIter, Iter, Receiver, Sender, SyncSender, TryIter, channel, sync_channel,
        };
    }
}

pub mod thread {
    //! Threads.

    pub use ::std::thread::*;

    pub use shuttle::thread::{
        Builder, JoinHandle, LocalKey, Scope, ScopedJoinHandle, Thread, ThreadId, current, park,
        scope, spawn, yield_now,
    };

    /// Parks the thread until it is unparked or `duration` has elapsed on the execution's virtual
    /// clock.
    pub fn park_timeout(duration: ::std::time::Duration) {
        let thread = current();
        let alarm = shuttle::future::spawn(async move {
            interlock_sync::time::sleep(duration).await;
            thread.unpark();
        });
        park();
        alarm.abort();
    }

    /// Sleeps on the execution's virtual clock, which advances when no task is runnable.
    pub fn sleep(duration: ::std::time::Duration) {
        interlock_sync::model::block_on(interlock_sync::time::sleep(duration));
    }
}

pub mod time {
    //! `Instant` on the execution's virtual clock. `SystemTime` remains real.

    pub use ::std::time::*;

    pub use interlock_sync::time::Instant;
}

pub mod hint {
    //! Hints. `spin_loop` yields to other threads.

    pub use ::std::hint::*;

    pub use shuttle::hint::spin_loop;
}

pub mod prelude {
    //! The preludes, with `#[test]` replaced by an attribute that runs the test under the model
    //! checker.

    macro_rules! prelude {
        ($($name:ident)*) => {$(
            #[allow(missing_docs, reason = "the standard one is documented")]
            pub mod $name {
                pub use ::std::prelude::$name::*;

                pub use interlock_overlay_test::test;
            }
        )*};
    }

    prelude!(v1 rust_2015 rust_2018 rust_2021 rust_2024);
}

#[doc(hidden)]
pub mod interlock {
    pub use interlock_models::overlaid;

    /// Panics if a test's return value signals failure.
    pub fn ended_well(returned: impl ::std::process::Termination) {
        let is_well = returned.report() == ::std::process::ExitCode::SUCCESS;
        assert!(is_well, "the test returned an error");
    }
}
