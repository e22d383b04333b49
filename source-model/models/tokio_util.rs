// Library model of `tokio_util` 0.7.
// A tracker waits for its tasks, so dropping the handle of a tracked task is normal, and that handle
// is not a `#[handle]`. `#[spawn]` needs the task last, so the `_on` variants only store theirs.

pub mod sync {
    pub struct CancellationToken; pub struct DropGuard;
    impl CancellationToken {
        #[passive] pub fn new() -> CancellationToken {} pub fn child_token(&self) -> CancellationToken {} #[same] pub fn clone(&self) -> CancellationToken {}
        pub fn cancel(&self) {} pub fn is_cancelled(&self) -> bool {} pub fn drop_guard(self) -> DropGuard {}
        pub async fn cancelled(&self) {} pub async fn cancelled_owned(self) {}
        #[in_place] pub fn run_until_cancelled<F: Future>(&self, future: F) -> impl Future<Output = Option<<F as Future>::Output>> {}
        #[in_place] pub fn run_until_cancelled_owned<F: Future>(self, future: F) -> impl Future<Output = Option<<F as Future>::Output>> {}
    }
}
pub mod task {
    pub use tokio_util::task::task_tracker::TaskTracker;
    pub mod task_tracker {
        pub struct TaskTracker; pub struct TrackedJoinHandle<T>; pub struct RemoteJoinHandle;
        impl<T> Future for TrackedJoinHandle<T> { type Output = Result<T, tokio::task::JoinError>; }
        impl TaskTracker {
            #[passive] pub fn new() -> TaskTracker {} #[same] pub fn clone(&self) -> TaskTracker {} pub fn close(&self) -> bool {} pub async fn wait(&self) {}
            #[spawn] pub fn spawn<F: Future>(&self, future: F) -> TrackedJoinHandle<<F as Future>::Output> {}
            #[spawn] pub fn spawn_local<F: Future>(&self, future: F) -> TrackedJoinHandle<<F as Future>::Output> {}
            #[spawn] pub fn spawn_blocking<F: FnOnce() -> T, T>(&self, f: F) -> TrackedJoinHandle<T> {}
            #[lazy] pub fn spawn_on<F: Future>(&self, future: F, on: &tokio::runtime::Handle) -> RemoteJoinHandle {}
            #[lazy] pub fn spawn_local_on<F: Future>(&self, future: F, on: &tokio::task::LocalSet) -> RemoteJoinHandle {}
            #[lazy] pub fn spawn_blocking_on<F: FnOnce() -> T, T>(&self, f: F, on: &tokio::runtime::Handle) -> RemoteJoinHandle {}
            #[in_place] pub fn track_future<F: Future>(&self, future: F) -> impl Future<Output = <F as Future>::Output> {}
        }
    }
    pub struct JoinMap<K, V, S = ()>;
    impl<K, V, S> JoinMap<K, V, S> {
        #[spawn] pub fn spawn<F: Future>(&mut self, key: K, future: F) {}
        #[spawn] pub fn spawn_local<F: Future>(&mut self, key: K, future: F) {}
        #[spawn] pub fn spawn_blocking<F: FnOnce() -> V>(&mut self, key: K, f: F) {}
        pub async fn join_next(&mut self) -> Option<(K, Result<V, tokio::task::JoinError>)> {}
    }
}
pub mod time { pub use tokio_util::future::FutureExt; }
pub mod future {
    pub trait FutureExt {}
    impl<F: Future> FutureExt for F {
        #[in_place] #[bounded] fn timeout(self, limit: std::time::Duration) -> impl Future<Output = Result<<Self as Future>::Output, tokio::time::error::Elapsed>> {}
        #[in_place] #[bounded] fn timeout_at(self, limit: tokio::time::Instant) -> impl Future<Output = Result<<Self as Future>::Output, tokio::time::error::Elapsed>> {}
    }
}
