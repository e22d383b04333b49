// Library model of `tokio` 1.55. The `spawn_on` family is `#[lazy]`, because `#[spawn]` needs the
// task as the last argument.

pub use tokio::task::spawn;
pub mod task {
    #[spawn] pub fn spawn<F: Future>(future: F) -> JoinHandle<<F as Future>::Output> {}
    #[spawn] pub fn spawn_local<F: Future>(future: F) -> JoinHandle<<F as Future>::Output> {}
    #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(f: F) -> JoinHandle<T> {}
    pub fn block_in_place<T, F: FnOnce() -> T>(f: F) -> T {}
    pub async fn yield_now() {}
    pub use tokio::task::coop::{consume_budget, unconstrained};
    pub mod coop {
        pub async fn consume_budget() {}
        #[in_place] pub fn unconstrained<F: Future>(future: F) -> impl Future<Output = <F as Future>::Output> {}
        #[in_place] pub fn cooperative<F: Future>(future: F) -> impl Future<Output = <F as Future>::Output> {}
    }
    pub struct Id;
    #[handle] pub struct JoinHandle<T>;
    impl<T> JoinHandle<T> { pub fn abort(&self) {} pub fn is_finished(&self) -> bool {} pub fn abort_handle(&self) -> AbortHandle {} }
    impl<T> Future for JoinHandle<T> { type Output = Result<T, JoinError>; }
    pub struct AbortHandle;
    impl AbortHandle { pub fn abort(&self) {} pub fn is_finished(&self) -> bool {} }
    pub struct JoinError;
    impl JoinError { pub fn is_panic(&self) -> bool {} pub fn is_cancelled(&self) -> bool {} }
    pub struct JoinSet<T>;
    impl<T> JoinSet<T> {
        #[passive] pub fn new() -> JoinSet<T> {}
        #[spawn] pub fn spawn<F: Future>(&mut self, future: F) -> AbortHandle {}
        #[spawn] pub fn spawn_blocking<F: FnOnce() -> T>(&mut self, f: F) -> AbortHandle {}
        #[spawn] pub fn spawn_local<F: Future>(&mut self, future: F) -> AbortHandle {}
        #[lazy] pub fn spawn_on<F: Future>(&mut self, future: F, on: &tokio::runtime::Handle) -> AbortHandle {}
        #[lazy] pub fn spawn_local_on<F: Future>(&mut self, future: F, on: &LocalSet) -> AbortHandle {}
        #[lazy] pub fn spawn_blocking_on<R, F: FnOnce() -> R>(&mut self, f: F, on: &tokio::runtime::Handle) -> AbortHandle {}
        pub async fn join_next(&mut self) -> Option<Result<T, JoinError>> {}
        pub fn try_join_next(&mut self) -> Option<Result<T, JoinError>> {}
        pub async fn join_next_with_id(&mut self) -> Option<Result<(Id, T), JoinError>> {}
        pub fn try_join_next_with_id(&mut self) -> Option<Result<(Id, T), JoinError>> {}
        pub async fn join_all(self) -> Vec<T> {}
        pub async fn shutdown(&mut self) {}
        pub fn abort_all(&mut self) {}
        #[passive] pub fn len(&self) -> usize {}
        #[passive] pub fn is_empty(&self) -> bool {}
    }
    pub struct LocalSet;
    impl LocalSet {
        #[passive] pub fn new() -> LocalSet {}
        #[spawn] pub fn spawn_local<F: Future>(&self, future: F) -> JoinHandle<<F as Future>::Output> {}
        #[in_place] pub fn run_until<F: Future>(&self, future: F) -> impl Future<Output = <F as Future>::Output> {}
        #[in_place] pub fn block_on<F: Future>(&self, runtime: &tokio::runtime::Runtime, future: F) -> <F as Future>::Output {}
    }
    pub struct Builder;
    impl Builder {
        #[passive] pub fn new() -> Builder {}
        pub fn name(&self, name: &str) -> Builder {}
        #[spawn] pub fn spawn<F: Future>(self, future: F) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[spawn] pub fn spawn_local<F: Future>(self, future: F) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(self, f: F) -> std::io::Result<JoinHandle<T>> {}
        #[lazy] pub fn spawn_on<F: Future>(self, future: F, on: &tokio::runtime::Handle) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[lazy] pub fn spawn_local_on<F: Future>(self, future: F, on: &LocalSet) -> std::io::Result<JoinHandle<<F as Future>::Output>> {}
        #[lazy] pub fn spawn_blocking_on<R, F: FnOnce() -> R>(self, f: F, on: &tokio::runtime::Handle) -> std::io::Result<JoinHandle<R>> {}
    }
    pub struct LocalKey<T>;
    impl<T> LocalKey<T> {
        #[in_place] pub fn scope<F: Future>(&self, value: T, future: F) -> impl Future<Output = <F as Future>::Output> {}
        pub fn sync_scope<R, F: FnOnce() -> R>(&self, value: T, f: F) -> R {}
        #[same] pub fn with<R, F: FnOnce(&T) -> R>(&self, f: F) -> R {}
        #[same] pub fn try_with<R, F: FnOnce(&T) -> R>(&self, f: F) -> Result<R, std::thread::AccessError> {}
        #[same] pub fn get(&self) -> T {}
    }
}
pub mod runtime {
    pub struct Runtime;
    impl Runtime {
        #[passive] pub fn new() -> std::io::Result<Runtime> {}
        #[in_place] pub fn block_on<F: Future>(&self, future: F) -> <F as Future>::Output {}
        #[spawn] pub fn spawn<F: Future>(&self, future: F) -> tokio::task::JoinHandle<<F as Future>::Output> {}
        #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(&self, f: F) -> tokio::task::JoinHandle<T> {}
        pub fn handle(&self) -> &Handle {}
    }
    pub struct Handle;
    impl Handle {
        pub fn current() -> Handle {}
        pub fn try_current() -> Result<Handle, TryCurrentError> {}
        pub fn clone(&self) -> Handle {}
        #[in_place] pub fn block_on<F: Future>(&self, future: F) -> <F as Future>::Output {}
        #[spawn] pub fn spawn<F: Future>(&self, future: F) -> tokio::task::JoinHandle<<F as Future>::Output> {}
        #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(&self, f: F) -> tokio::task::JoinHandle<T> {}
    }
    pub struct TryCurrentError;
    pub struct LocalRuntime;
    impl LocalRuntime {
        #[passive] pub fn new() -> std::io::Result<LocalRuntime> {}
        #[in_place] pub fn block_on<F: Future>(&self, future: F) -> <F as Future>::Output {}
        #[spawn] pub fn spawn_local<F: Future>(&self, future: F) -> tokio::task::JoinHandle<<F as Future>::Output> {}
        #[spawn] pub fn spawn_blocking<T, F: FnOnce() -> T>(&self, f: F) -> tokio::task::JoinHandle<T> {}
        pub fn handle(&self) -> &Handle {}
    }
    pub struct TaskMeta;
    pub struct Builder;
    impl Builder {
        pub fn new_multi_thread() -> Builder {} pub fn new_current_thread() -> Builder {}
        pub fn enable_all(&mut self) -> &mut Builder {} pub fn enable_io(&mut self) -> &mut Builder {} pub fn enable_time(&mut self) -> &mut Builder {}
        pub fn worker_threads(&mut self, n: usize) -> &mut Builder {}
        pub fn max_blocking_threads(&mut self, n: usize) -> &mut Builder {}
        pub fn thread_name(&mut self, name: &str) -> &mut Builder {}
        pub fn thread_stack_size(&mut self, n: usize) -> &mut Builder {}
        pub fn thread_keep_alive(&mut self, d: std::time::Duration) -> &mut Builder {}
        pub fn global_queue_interval(&mut self, n: u32) -> &mut Builder {}
        pub fn event_interval(&mut self, n: u32) -> &mut Builder {}
        pub fn start_paused(&mut self, paused: bool) -> &mut Builder {}
        #[lazy] pub fn thread_name_fn<F: Fn() -> String>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_thread_start<F: Fn()>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_thread_stop<F: Fn()>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_thread_park<F: Fn()>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_thread_unpark<F: Fn()>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_task_spawn<F: Fn(&TaskMeta)>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_task_terminate<F: Fn(&TaskMeta)>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_before_task_poll<F: Fn(&TaskMeta)>(&mut self, f: F) -> &mut Builder {}
        #[lazy] pub fn on_after_task_poll<F: Fn(&TaskMeta)>(&mut self, f: F) -> &mut Builder {}
        pub fn build(&mut self) -> std::io::Result<Runtime> {}
        pub fn build_local<O>(&mut self, options: O) -> std::io::Result<LocalRuntime> {}
    }
}
pub mod time {
    pub use std::time::Duration;
    pub struct Instant;
    impl Instant { pub fn now() -> Instant {} pub fn elapsed(&self) -> std::time::Duration {} pub fn duration_since(&self, earlier: Instant) -> std::time::Duration {} }
    pub async fn sleep(duration: std::time::Duration) {}
    pub async fn sleep_until(deadline: Instant) {}
    #[in_place] #[bounded] pub fn timeout<F: Future>(duration: std::time::Duration, future: F) -> impl Future<Output = Result<<F as Future>::Output, error::Elapsed>> {}
    #[in_place] #[bounded] pub fn timeout_at<F: Future>(deadline: Instant, future: F) -> impl Future<Output = Result<<F as Future>::Output, error::Elapsed>> {}
    pub mod error { pub struct Elapsed; }
    pub fn interval(period: std::time::Duration) -> Interval {}
    pub fn interval_at(start: Instant, period: std::time::Duration) -> Interval {}
    pub enum MissedTickBehavior { Burst, Delay, Skip }
    pub struct Interval;
    impl Interval { pub async fn tick(&mut self) -> Instant {} pub fn reset(&mut self) {} pub fn set_missed_tick_behavior(&mut self, behavior: MissedTickBehavior) {} }
}
pub mod sync {
    pub struct TryLockError; pub struct AcquireError; pub struct TryAcquireError;
    #[lock(mutex)] pub struct Mutex<T>;
    impl<T> Mutex<T> {
        #[same] #[passive] pub fn new(value: T) -> Mutex<T> {}
        #[same] pub fn const_new(value: T) -> Mutex<T> {}
        #[acquire(exclusive)] pub async fn lock(&self) -> MutexGuard<T> {}
        #[acquire(exclusive)] pub async fn lock_owned(self) -> OwnedMutexGuard<T> {}
        #[acquire(exclusive)] pub fn blocking_lock(&self) -> MutexGuard<T> {}
        #[acquire(exclusive)] pub fn blocking_lock_owned(self) -> OwnedMutexGuard<T> {}
        #[acquire(exclusive, try)] pub fn try_lock(&self) -> Result<MutexGuard<T>, TryLockError> {}
        #[acquire(exclusive, try)] pub fn try_lock_owned(self) -> Result<OwnedMutexGuard<T>, TryLockError> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
    }
    #[guard(task)] pub struct MutexGuard<T>;
    impl<T> MutexGuard<T> {
        #[lock_of] pub fn mutex(guard: &MutexGuard<T>) -> &Mutex<T> {}
        #[same] #[yields] #[passive] pub fn map<U>(guard: MutexGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MutexGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<U>, Self> {}
    }
    impl<T> Deref for MutexGuard<T> { type Target = T; }
    #[guard(task)] pub struct MappedMutexGuard<T>;
    impl<T> MappedMutexGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MappedMutexGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MappedMutexGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<U>, Self> {}
    }
    impl<T> Deref for MappedMutexGuard<T> { type Target = T; }
    #[guard(task)] pub struct OwnedMutexGuard<T>;
    impl<T> OwnedMutexGuard<T> {
        #[lock_of] pub fn mutex(guard: &OwnedMutexGuard<T>) -> &std::sync::Arc<Mutex<T>> {}
        #[same] #[yields] #[passive] pub fn map<U>(guard: OwnedMutexGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> OwnedMappedMutexGuard<T, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: OwnedMutexGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<OwnedMappedMutexGuard<T, U>, Self> {}
    }
    impl<T> Deref for OwnedMutexGuard<T> { type Target = T; }
    #[guard(task)] pub struct OwnedMappedMutexGuard<T, U>;
    impl<T, U> OwnedMappedMutexGuard<T, U> {
        #[same] #[yields] #[passive] pub fn map<V>(guard: OwnedMappedMutexGuard<T, U>, f: impl FnOnce(&mut U) -> &mut V) -> OwnedMappedMutexGuard<T, V> {}
        #[same] #[yields] pub fn try_map<V>(guard: OwnedMappedMutexGuard<T, U>, f: impl FnOnce(&mut U) -> Option<&mut V>) -> Result<OwnedMappedMutexGuard<T, V>, Self> {}
    }
    impl<T, U> Deref for OwnedMappedMutexGuard<T, U> { type Target = U; }
    #[lock(rwlock)] pub struct RwLock<T>;
    impl<T> RwLock<T> {
        #[same] #[passive] pub fn new(value: T) -> RwLock<T> {}
        #[same] pub fn const_new(value: T) -> RwLock<T> {}
        #[same] pub fn with_max_readers(value: T, n: u32) -> RwLock<T> {}
        #[same] pub fn const_with_max_readers(value: T, n: u32) -> RwLock<T> {}
        #[acquire(shared)] pub async fn read(&self) -> RwLockReadGuard<T> {}
        #[acquire(exclusive)] pub async fn write(&self) -> RwLockWriteGuard<T> {}
        #[acquire(shared)] pub async fn read_owned(self) -> OwnedRwLockReadGuard<T> {}
        #[acquire(exclusive)] pub async fn write_owned(self) -> OwnedRwLockWriteGuard<T> {}
        #[acquire(shared)] pub fn blocking_read(&self) -> RwLockReadGuard<T> {}
        #[acquire(exclusive)] pub fn blocking_write(&self) -> RwLockWriteGuard<T> {}
        #[acquire(shared, try)] pub fn try_read(&self) -> Result<RwLockReadGuard<T>, TryLockError> {}
        #[acquire(exclusive, try)] pub fn try_write(&self) -> Result<RwLockWriteGuard<T>, TryLockError> {}
        #[acquire(shared)] pub fn blocking_read_owned(self) -> OwnedRwLockReadGuard<T> {}
        #[acquire(exclusive)] pub fn blocking_write_owned(self) -> OwnedRwLockWriteGuard<T> {}
        #[acquire(shared, try)] pub fn try_read_owned(self) -> Result<OwnedRwLockReadGuard<T>, TryLockError> {}
        #[acquire(exclusive, try)] pub fn try_write_owned(self) -> Result<OwnedRwLockWriteGuard<T>, TryLockError> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
    }
    #[guard(task)] pub struct RwLockReadGuard<T>;
    impl<T> RwLockReadGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockReadGuard<T>, f: impl FnOnce(&T) -> &U) -> RwLockReadGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: RwLockReadGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<RwLockReadGuard<U>, Self> {}
    }
    impl<T> Deref for RwLockReadGuard<T> { type Target = T; }
    #[guard(task)] pub struct RwLockWriteGuard<T>;
    impl<T> RwLockWriteGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> RwLockMappedWriteGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<RwLockMappedWriteGuard<U>, Self> {}
        #[same] pub fn into_mapped(guard: RwLockWriteGuard<T>) -> RwLockMappedWriteGuard<T> {}
        #[same] #[becomes(shared)] pub fn downgrade(self) -> RwLockReadGuard<T> {}
        #[same] #[yields] #[becomes(shared)] pub fn downgrade_map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&T) -> &U) -> RwLockReadGuard<U> {}
        #[same] #[yields] #[becomes(shared)] pub fn try_downgrade_map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<RwLockReadGuard<U>, Self> {}
    }
    impl<T> Deref for RwLockWriteGuard<T> { type Target = T; }
    #[guard(task)] pub struct RwLockMappedWriteGuard<T>;
    impl<T> RwLockMappedWriteGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockMappedWriteGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> RwLockMappedWriteGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: RwLockMappedWriteGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<RwLockMappedWriteGuard<U>, Self> {}
    }
    impl<T> Deref for RwLockMappedWriteGuard<T> { type Target = T; }
    #[guard(task)] pub struct OwnedRwLockReadGuard<T>;
    impl<T> OwnedRwLockReadGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: OwnedRwLockReadGuard<T>, f: impl FnOnce(&T) -> &U) -> OwnedRwLockReadGuard<U> {}
        #[same] #[yields] pub fn try_map<U>(guard: OwnedRwLockReadGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<OwnedRwLockReadGuard<U>, Self> {}
    }
    impl<T> Deref for OwnedRwLockReadGuard<T> { type Target = T; }
    #[guard(task)] pub struct OwnedRwLockWriteGuard<T>;
    impl<T> OwnedRwLockWriteGuard<T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: OwnedRwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> OwnedRwLockMappedWriteGuard<T, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: OwnedRwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<OwnedRwLockMappedWriteGuard<T, U>, Self> {}
        #[same] pub fn into_mapped(guard: OwnedRwLockWriteGuard<T>) -> OwnedRwLockMappedWriteGuard<T, T> {}
        #[same] #[becomes(shared)] pub fn downgrade(self) -> OwnedRwLockReadGuard<T> {}
        #[same] #[yields] #[becomes(shared)] pub fn downgrade_map<U>(guard: OwnedRwLockWriteGuard<T>, f: impl FnOnce(&T) -> &U) -> OwnedRwLockReadGuard<U> {}
        #[same] #[yields] #[becomes(shared)] pub fn try_downgrade_map<U>(guard: OwnedRwLockWriteGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<OwnedRwLockReadGuard<U>, Self> {}
    }
    impl<T> Deref for OwnedRwLockWriteGuard<T> { type Target = T; }
    #[guard(task)] pub struct OwnedRwLockMappedWriteGuard<T, U>;
    impl<T, U> OwnedRwLockMappedWriteGuard<T, U> {
        #[same] #[yields] #[passive] pub fn map<V>(guard: OwnedRwLockMappedWriteGuard<T, U>, f: impl FnOnce(&mut U) -> &mut V) -> OwnedRwLockMappedWriteGuard<T, V> {}
        #[same] #[yields] pub fn try_map<V>(guard: OwnedRwLockMappedWriteGuard<T, U>, f: impl FnOnce(&mut U) -> Option<&mut V>) -> Result<OwnedRwLockMappedWriteGuard<T, V>, Self> {}
    }
    impl<T, U> Deref for OwnedRwLockMappedWriteGuard<T, U> { type Target = U; }
    #[lock(semaphore)] pub struct Semaphore;
    impl Semaphore {
        #[passive] pub fn new(n: usize) -> Semaphore {}
        pub const fn const_new(n: usize) -> Semaphore {}
        #[acquire(shared)] pub async fn acquire(&self) -> Result<SemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub async fn acquire_many(&self, n: u32) -> Result<SemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub async fn acquire_owned(self) -> Result<OwnedSemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub async fn acquire_many_owned(self, n: u32) -> Result<OwnedSemaphorePermit, AcquireError> {}
        #[acquire(shared, try)] pub fn try_acquire(&self) -> Result<SemaphorePermit, TryAcquireError> {}
        #[acquire(shared, try)] pub fn try_acquire_owned(self) -> Result<OwnedSemaphorePermit, TryAcquireError> {}
        #[acquire(shared, try)] pub fn try_acquire_many(&self, n: u32) -> Result<SemaphorePermit, TryAcquireError> {}
        #[acquire(shared, try)] pub fn try_acquire_many_owned(self, n: u32) -> Result<OwnedSemaphorePermit, TryAcquireError> {}
        #[acquire(shared)] pub fn blocking_acquire(&self) -> Result<SemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub fn blocking_acquire_many(&self, n: u32) -> Result<SemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub fn blocking_acquire_owned(self) -> Result<OwnedSemaphorePermit, AcquireError> {}
        #[acquire(shared)] pub fn blocking_acquire_many_owned(self, n: u32) -> Result<OwnedSemaphorePermit, AcquireError> {}
        pub fn add_permits(&self, n: usize) {}
        pub fn available_permits(&self) -> usize {}
        pub fn close(&self) {}
    }
    #[guard(task)] pub struct SemaphorePermit;
    impl SemaphorePermit { pub fn forget(self) {} #[put] pub fn merge(&mut self, other: Self) {} }
    #[guard(task)] pub struct OwnedSemaphorePermit;
    impl OwnedSemaphorePermit { pub fn forget(self) {} #[put] pub fn merge(&mut self, other: Self) {} }
    pub struct Notify;
    impl Notify { #[passive] pub fn new() -> Notify {} pub fn notify_one(&self) {} pub fn notify_waiters(&self) {} pub async fn notified(&self) {} pub async fn notified_owned(self) {} pub fn notify_last(&self) {} pub fn const_new() -> Notify {} }
    pub struct Barrier;
    impl Barrier { #[passive] pub fn new(n: usize) -> Barrier {} pub async fn wait(&self) {} }
    pub struct OnceCell<T>;
    impl<T> OnceCell<T> {
        #[passive] pub fn new() -> OnceCell<T> {} pub const fn const_new() -> OnceCell<T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[put] pub fn set(&self, value: T) -> Result<(), T> {}
        #[same] pub async fn get_or_init<F: FnOnce() -> U, U>(&self, f: F) -> &T {}
        #[same] pub async fn get_or_try_init<E, F: FnOnce() -> U, U>(&self, f: F) -> Result<&T, E> {}
        pub fn new_with(value: Option<T>) -> OnceCell<T> {} pub fn const_new_with(value: T) -> OnceCell<T> {}
        #[same] pub fn get_mut(&mut self) -> Option<&mut T> {}
        #[same] pub fn into_inner(self) -> Option<T> {}
        #[same] #[take] #[passive] pub fn take(&mut self) -> Option<T> {}
    }
    pub struct SetOnce<T>;
    impl<T> SetOnce<T> {
        #[passive] pub fn new() -> SetOnce<T> {} pub fn const_new() -> SetOnce<T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[put] pub fn set(&self, value: T) -> Result<(), T> {}
        #[same] pub async fn wait(&self) -> &T {}
        #[same] pub fn into_inner(self) -> Option<T> {}
    }
    pub mod mpsc {
        pub fn channel<T>(bound: usize) -> (Sender<T>, Receiver<T>) {}
        pub fn unbounded_channel<T>() -> (UnboundedSender<T>, UnboundedReceiver<T>) {}
        #[hollow] pub struct Sender<T>; #[hollow] pub struct UnboundedSender<T>; #[hollow] pub struct WeakSender<T>; #[hollow] pub struct WeakUnboundedSender<T>;
        #[hollow] pub struct Permit<T>; #[hollow] pub struct OwnedPermit<T>;
        pub struct Receiver<T>; pub struct UnboundedReceiver<T>;
        pub mod error { pub struct SendError<T>; pub struct TrySendError<T>; pub struct SendTimeoutError<T>; pub struct TryRecvError; }
        impl<T> Sender<T> { #[passive] pub async fn send(&self, value: T) -> Result<(), error::SendError<T>> {} #[passive] pub fn try_send(&self, value: T) -> Result<(), error::TrySendError<T>> {} pub fn blocking_send(&self, value: T) -> Result<(), error::SendError<T>> {} pub async fn reserve(&self) -> Result<Permit<T>, error::SendError<()>> {} pub async fn closed(&self) {} pub fn is_closed(&self) -> bool {} #[same] pub fn clone(&self) -> Sender<T> {} pub fn capacity(&self) -> usize {} pub fn max_capacity(&self) -> usize {} }
        impl<T> Sender<T> {
            pub async fn send_timeout(&self, value: T, d: std::time::Duration) -> Result<(), error::SendTimeoutError<T>> {}
            pub async fn reserve_owned(self) -> Result<OwnedPermit<T>, error::SendError<()>> {}
            pub async fn reserve_many(&self, n: usize) -> Result<impl Iterator<Item = Permit<T>>, error::SendError<()>> {}
            pub fn try_reserve(&self) -> Result<Permit<T>, error::TrySendError<()>> {}
            #[same] pub fn downgrade(&self) -> WeakSender<T> {}
        }
        impl<T> WeakSender<T> { #[same] #[passive] pub fn upgrade(&self) -> Option<Sender<T>> {} }
        impl<T> WeakUnboundedSender<T> { #[same] #[passive] pub fn upgrade(&self) -> Option<UnboundedSender<T>> {} }
        impl<T> UnboundedSender<T> { #[passive] pub fn send(&self, value: T) -> Result<(), error::SendError<T>> {} pub fn is_closed(&self) -> bool {} #[same] pub fn clone(&self) -> UnboundedSender<T> {} #[same] pub fn downgrade(&self) -> WeakUnboundedSender<T> {} pub async fn closed(&self) {} }
        impl<T> Receiver<T> { pub async fn recv(&mut self) -> Option<T> {} pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {} pub fn blocking_recv(&mut self) -> Option<T> {} pub fn blocking_recv_many(&mut self, buffer: &mut Vec<T>, n: usize) -> usize {} pub fn close(&mut self) {} #[passive] pub fn len(&self) -> usize {} pub async fn recv_many(&mut self, buffer: &mut Vec<T>, n: usize) -> usize {} #[passive] pub fn is_empty(&self) -> bool {} pub fn is_closed(&self) -> bool {} }
        impl<T> UnboundedReceiver<T> { pub async fn recv(&mut self) -> Option<T> {} pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {} pub fn blocking_recv(&mut self) -> Option<T> {} pub fn blocking_recv_many(&mut self, buffer: &mut Vec<T>, n: usize) -> usize {} pub fn close(&mut self) {} #[passive] pub fn len(&self) -> usize {} pub async fn recv_many(&mut self, buffer: &mut Vec<T>, n: usize) -> usize {} }
    }
    pub mod oneshot {
        pub fn channel<T>() -> (Sender<T>, Receiver<T>) {}
        #[hollow] pub struct Sender<T>; pub struct Receiver<T>;
        pub mod error { pub struct RecvError; pub struct TryRecvError; }
        impl<T> Sender<T> { #[passive] pub fn send(self, value: T) -> Result<(), T> {} pub fn is_closed(&self) -> bool {} pub async fn closed(&mut self) {} }
        impl<T> Receiver<T> { pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {} pub fn blocking_recv(self) -> Result<T, error::RecvError> {} pub fn close(&mut self) {} }
        impl<T> Future for Receiver<T> { type Output = Result<T, error::RecvError>; }
    }
    pub mod broadcast {
        pub fn channel<T>(bound: usize) -> (Sender<T>, Receiver<T>) {}
        #[hollow] pub struct Sender<T>; pub struct Receiver<T>;
        pub mod error { pub struct SendError<T>; pub enum RecvError { Closed, Lagged(u64) } pub enum TryRecvError { Empty, Closed, Lagged(u64) } }
        impl<T> Sender<T> { #[passive] pub fn send(&self, value: T) -> Result<usize, error::SendError<T>> {} pub fn subscribe(&self) -> Receiver<T> {} pub async fn closed(&self) {} pub fn receiver_count(&self) -> usize {} #[same] pub fn clone(&self) -> Sender<T> {} #[passive] pub fn len(&self) -> usize {} }
        impl<T> Receiver<T> { pub async fn recv(&mut self) -> Result<T, error::RecvError> {} pub fn try_recv(&mut self) -> Result<T, error::TryRecvError> {} pub fn blocking_recv(&mut self) -> Result<T, error::RecvError> {} pub fn resubscribe(&self) -> Receiver<T> {} }
    }
    pub mod watch {
        #[ends] pub fn channel<T>(value: T) -> (Sender<T>, Receiver<T>) {}
        #[lock(rwlock)] pub struct Sender<T>;
        #[lock(rwlock)] pub struct Receiver<T>;
        pub mod error { pub struct SendError<T>; pub struct RecvError; }
        #[guard(blocking)] pub struct Ref<T>;
        impl<T> Deref for Ref<T> { type Target = T; }
        impl<T> Sender<T> {
            #[same] #[passive] pub fn new(value: T) -> Sender<T> {}
            #[acquire(exclusive)] #[passive] pub fn send(&self, value: T) -> Result<(), error::SendError<T>> {}
            #[acquire(exclusive)] pub fn send_replace(&self, value: T) -> T {}
            #[acquire(exclusive)] pub fn send_modify<F: FnOnce(&mut T)>(&self, f: F) {}
            #[acquire(exclusive)] pub fn send_if_modified<F: FnOnce(&mut T) -> bool>(&self, f: F) -> bool {}
            #[acquire(shared)] pub fn borrow(&self) -> Ref<T> {}
            #[same] pub fn subscribe(&self) -> Receiver<T> {}
            #[same] pub fn clone(&self) -> Sender<T> {}
            pub async fn closed(&self) {} pub fn is_closed(&self) -> bool {} pub fn receiver_count(&self) -> usize {}
        }
        impl<T> Receiver<T> {
            #[acquire(shared)] pub fn borrow(&self) -> Ref<T> {}
            #[acquire(shared)] pub fn borrow_and_update(&mut self) -> Ref<T> {}
            pub async fn changed(&mut self) -> Result<(), error::RecvError> {}
            #[acquire(shared)] pub async fn wait_for<F: FnMut(&T) -> bool>(&mut self, f: F) -> Result<Ref<T>, error::RecvError> {}
            pub fn has_changed(&self) -> Result<bool, error::RecvError> {}
            #[same] pub fn clone(&self) -> Receiver<T> {}
        }
    }
}

#[signatures] impl tokio::process::Command {
    fn arg() -> &mut Self {} fn args() -> &mut Self {} fn env() -> &mut Self {} fn envs() -> &mut Self {} fn env_remove() -> &mut Self {}
    fn env_clear() -> &mut Self {} fn current_dir() -> &mut Self {} fn stdin() -> &mut Self {} fn stdout() -> &mut Self {} fn stderr() -> &mut Self {}
    fn kill_on_drop() -> &mut Self {} async fn output() -> std::io::Result<std::process::Output> {}
    async fn status() -> std::io::Result<std::process::ExitStatus> {} fn spawn() -> std::io::Result<tokio::process::Child> {}
}
#[signatures] impl tokio::process::Child {
    async fn wait() -> std::io::Result<std::process::ExitStatus> {} fn try_wait() -> std::io::Result<Option<std::process::ExitStatus>> {}
    async fn wait_with_output() -> std::io::Result<std::process::Output> {} async fn kill() -> std::io::Result<()> {}
}
#[signatures] impl tokio::fs::DirEntry {
    fn path() -> std::path::PathBuf {} fn file_name() -> std::ffi::OsString {} async fn metadata() -> std::io::Result<std::fs::Metadata> {}
    async fn file_type() -> std::io::Result<std::fs::FileType> {}
}
#[signatures] impl tokio::net::TcpListener {
    async fn bind() -> std::io::Result<Self> {} async fn accept() -> std::io::Result<(tokio::net::TcpStream, std::net::SocketAddr)> {}
    fn local_addr() -> std::io::Result<std::net::SocketAddr> {}
}
#[signatures] impl tokio::net::TcpStream {
    async fn connect() -> std::io::Result<Self> {} fn local_addr() -> std::io::Result<std::net::SocketAddr> {}
    fn peer_addr() -> std::io::Result<std::net::SocketAddr> {} async fn read() -> std::io::Result<usize> {}
    async fn write() -> std::io::Result<usize> {} async fn read_to_end() -> std::io::Result<usize> {}
    async fn read_to_string() -> std::io::Result<usize> {} async fn read_exact() -> std::io::Result<usize> {}
    async fn write_all() -> std::io::Result<()> {} async fn flush() -> std::io::Result<()> {}
}
#[signatures] impl tokio::net::UdpSocket {
    async fn bind() -> std::io::Result<Self> {} async fn connect() -> std::io::Result<()> {}
    fn local_addr() -> std::io::Result<std::net::SocketAddr> {} async fn send() -> std::io::Result<usize> {}
    async fn send_to() -> std::io::Result<usize> {} async fn recv() -> std::io::Result<usize> {}
    async fn recv_from() -> std::io::Result<(usize, std::net::SocketAddr)> {}
}
#[signatures] impl tokio::fs {
    async fn read_to_string() -> std::io::Result<String> {} async fn read() -> std::io::Result<Vec<u8>> {}
    async fn metadata() -> std::io::Result<std::fs::Metadata> {} async fn symlink_metadata() -> std::io::Result<std::fs::Metadata> {}
    async fn read_link() -> std::io::Result<std::path::PathBuf> {} async fn canonicalize() -> std::io::Result<std::path::PathBuf> {}
    async fn copy() -> std::io::Result<u64> {} async fn write() -> std::io::Result<()> {} async fn create_dir() -> std::io::Result<()> {}
    async fn create_dir_all() -> std::io::Result<()> {} async fn remove_file() -> std::io::Result<()> {}
    async fn remove_dir() -> std::io::Result<()> {} async fn remove_dir_all() -> std::io::Result<()> {} async fn rename() -> std::io::Result<()> {}
    async fn hard_link() -> std::io::Result<()> {} async fn set_permissions() -> std::io::Result<()> {}
    async fn try_exists() -> std::io::Result<bool> {} async fn read_dir() -> std::io::Result<tokio::fs::ReadDir> {}
}
#[signatures] impl tokio::fs::ReadDir { async fn next_entry() -> std::io::Result<Option<tokio::fs::DirEntry>> {} }
#[signatures] impl tokio::fs::OpenOptions {
    fn read() -> &mut Self {} fn write() -> &mut Self {} fn append() -> &mut Self {} fn truncate() -> &mut Self {} fn create() -> &mut Self {}
    fn create_new() -> &mut Self {} fn mode() -> &mut Self {} fn custom_flags() -> &mut Self {} async fn open() -> std::io::Result<tokio::fs::File> {}
}
#[signatures] impl tokio::fs::File {
    async fn open() -> std::io::Result<Self> {} async fn create() -> std::io::Result<Self> {} async fn read() -> std::io::Result<usize> {}
    async fn write() -> std::io::Result<usize> {} async fn read_to_end() -> std::io::Result<usize> {}
    async fn read_to_string() -> std::io::Result<usize> {} async fn read_exact() -> std::io::Result<usize> {}
    async fn write_all() -> std::io::Result<()> {} async fn flush() -> std::io::Result<()> {} async fn try_clone() -> std::io::Result<Self> {}
    async fn metadata() -> std::io::Result<std::fs::Metadata> {} async fn seek() -> std::io::Result<u64> {}
    async fn sync_all() -> std::io::Result<()> {} async fn sync_data() -> std::io::Result<()> {} async fn set_len() -> std::io::Result<()> {}
}
#[signatures] impl tokio::io { fn duplex() -> (tokio::io::DuplexStream, tokio::io::DuplexStream) {} fn simplex() -> (tokio::io::ReadHalf<tokio::io::SimplexStream>, tokio::io::WriteHalf<tokio::io::SimplexStream>) {} fn split<T>(stream: T) -> (tokio::io::ReadHalf<T>, tokio::io::WriteHalf<T>) {} }
#[signatures] impl tokio::io::BufReader { fn lines() -> tokio::io::Lines {} }
#[signatures] impl tokio::io::Lines { async fn next_line() -> std::io::Result<Option<String>> {} }
#[signatures] impl tokio::io::ReadBuf { fn uninit() -> Self {} fn filled() -> &[u8] {} }
#[signatures] impl tokio::signal::unix { fn signal() -> std::io::Result<tokio::signal::unix::Signal> {} }
#[signatures] impl tokio::signal { async fn ctrl_c() -> std::io::Result<()> {} }
