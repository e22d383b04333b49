//! The replacement for `tokio` in a crate that is built for the model checker. It is shuttle's
//! implementation, except that timers use the virtual clock of `interlock-sync` and this project's
//! checker runs the tests.

pub use shuttle_tokio_impl::*;

pub mod sync {
    //! Channels and locks. The barrier is the real tokio one, because it depends only on wakers.

    pub use shuttle_tokio_impl::sync::*;

    pub use real_tokio::sync::{Barrier, BarrierWaitResult};
}

pub mod time {
    //! Timers on the execution's virtual clock, which advances when no task is runnable.

    pub use shuttle_tokio_impl::time::*;

    pub use interlock_sync::time::{
        Instant, Interval, MissedTickBehavior, Sleep, interval, interval_at, sleep, sleep_until,
        timeout,
    };

    pub mod error {
        //! The timeout error.

        pub use interlock_sync::time::Elapsed;
    }

    /// Awaits a future until `deadline`, and drops it on timeout.
    ///
    /// # Errors
    /// The future did not complete in time.
    pub fn timeout_at<F: IntoFuture>(
        deadline: Instant,
        future: F,
    ) -> impl Future<Output = Result<F::Output, error::Elapsed>> {
        timeout(deadline.saturating_duration_since(Instant::now()), future)
    }
}

#[doc(hidden)]
pub fn __check(body: impl Fn() + Send + Sync + 'static, _: shuttle::Config, _: usize) {
    interlock_models::overlaid(body);
}
