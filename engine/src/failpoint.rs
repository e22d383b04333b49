//! Failpoints: named points at which a test can pause a task or run a hook. A production build has
//! none. Under a model checker, which can pause tasks anywhere, `failpoint!` does nothing.

/// Waits at a named point for as long as a test blocks that point. Write
/// `failpoint!("after_node_delete");` in an async body.
#[macro_export]
macro_rules! failpoint {
    ($name:literal) => {
        #[cfg(feature = "mutation")]
        if !interlock_sync::IS_MODEL {
            $crate::failpoint::reach($name).await;
        }
    };
}

/// Synchronously calls a test hook at a named point. Write `reach!(self, "before_lock");`, where
/// `self` has a `reach` method that runs the hook.
#[macro_export]
macro_rules! reach {
    ($hooked:expr, $name:literal) => {
        #[cfg(feature = "mutation")]
        $hooked.reach($name);
    };
}

/// Evaluates to `true` if a test has switched on the given bug (a mutation). Always `false` in a
/// production build, so the buggy branch is never taken.
#[macro_export]
macro_rules! mutant {
    ($id:ident) => {{
        #[cfg(feature = "mutation")]
        let active = $crate::mutation::is($crate::mutation::Mutation::$id);
        #[cfg(not(feature = "mutation"))]
        let active = false;
        active
    }};
}

/// Like `mutant!`, for a bug of an earlier release.
macro_rules! regressed {
    ($id:ident) => {{
        #[cfg(feature = "mutation")]
        let active =
            $crate::mutation::Regression::active() == Some($crate::mutation::Regression::$id);
        #[cfg(not(feature = "mutation"))]
        let active = false;
        active
    }};
}
pub(crate) use regressed;

#[cfg(feature = "mutation")]
mod points {
    use std::cell::RefCell;
    use std::collections::BTreeMap;

    use interlock_sync::channel::watch;
    use interlock_sync::random::Random;
    use interlock_sync::time::{Duration, sleep};

    /// The state of one failpoint.
    struct Point {
        held: watch::Sender<bool>,
        arrived: watch::Sender<u64>,
    }

    impl Default for Point {
        fn default() -> Self {
            Self {
                held: watch::Sender::new(false),
                arrived: watch::Sender::new(0),
            }
        }
    }

    thread_local! {
        // Each test thread runs one cluster, so the failpoints are thread-local.
        static POINTS: RefCell<BTreeMap<&'static str, Point>> = const { RefCell::new(BTreeMap::new()) };
        static LINGER: RefCell<Option<(Random, Duration)>> = const { RefCell::new(None) };
    }

    fn with<T>(name: &'static str, act: impl FnOnce(&Point) -> T) -> T {
        POINTS.with_borrow_mut(|points| act(points.entry(name).or_default()))
    }

    /// Records an arrival at the failpoint, then waits while the failpoint is held.
    pub async fn reach(name: &'static str) {
        if let Some(pause) = pause() {
            sleep(pause).await;
        }
        let mut held = with(name, |point| {
            point.arrived.send_modify(|arrivals| *arrivals += 1);
            point.held.subscribe()
        });
        // An error means that the test has ended and dropped its failpoints.
        let _ended = held.wait_for(|held| !*held).await;
    }

    /// Makes a task that reaches any failpoint pause with a 50% chance, for a random time up to the
    /// given duration.
    pub fn linger(draws: Option<(Random, Duration)>) {
        LINGER.set(draws);
    }

    fn pause() -> Option<Duration> {
        LINGER.with_borrow_mut(|linger| {
            let (random, longest) = linger.as_mut()?;
            let pause = Duration::from_millis(
                random.below(u64::try_from(longest.as_millis()).unwrap_or(0)),
            );
            random.chance(50).then_some(pause)
        })
    }

    /// Blocks every task that reaches the failpoint from now on.
    pub fn hold(name: &'static str) {
        with(name, |point| point.held.send_replace(true));
    }

    /// Releases all tasks that are blocked at the failpoint.
    pub fn release(name: &'static str) {
        with(name, |point| point.held.send_replace(false));
    }

    /// Returns the number of arrivals at the failpoint so far.
    pub fn arrivals(name: &'static str) -> u64 {
        with(name, |point| *point.arrived.borrow())
    }

    /// Waits until the failpoint has had more than `seen` arrivals.
    pub async fn arrival_after(name: &'static str, seen: u64) {
        let mut arrived = with(name, |point| point.arrived.subscribe());
        let _ended = arrived.wait_for(|arrivals| *arrivals > seen).await;
    }

    /// Clears this thread's failpoints, before a new cluster starts.
    pub fn clear() {
        POINTS.with_borrow_mut(BTreeMap::clear);
        LINGER.set(None);
    }
}

#[cfg(feature = "mutation")]
pub use points::{arrival_after, arrivals, clear, hold, linger, reach, release};
