// Library model of `futures` 0.3.
// It also serves `futures_util`. `boxed`, `fuse`, the other adapters and `FuturesUnordered` are
// recognised by name, which keeps the futures inside them, so they must stay undeclared.

pub use futures::future::{Future, FutureExt};
pub use futures::stream::{Stream, StreamExt};
pub mod future {
    pub use std::future::{Future, ready, pending, poll_fn};
    pub async fn join_all<I: IntoIterator>(futures: I) -> Vec<<<I as IntoIterator>::Item as Future>::Output> {}
    pub async fn try_join_all<I: IntoIterator>(futures: I) {}
    pub async fn join<A: Future, B: Future>(a: A, b: B) -> (<A as Future>::Output, <B as Future>::Output) {}
    pub async fn join3<A: Future, B: Future, C: Future>(a: A, b: B, c: C) -> (<A as Future>::Output, <B as Future>::Output, <C as Future>::Output) {}
    #[lazy] pub fn lazy<T, F: FnOnce(&mut std::task::Context) -> T>(f: F) -> impl Future<Output = T> {}
    #[in_place] #[bounded] pub fn poll_immediate<F: Future>(future: F) -> impl Future<Output = Option<<F as Future>::Output>> {}
    pub trait FutureExt {}
    impl<F: Future> FutureExt for F { #[in_place] #[bounded] fn now_or_never(self) -> Option<<Self as Future>::Output> {} }
    pub type BoxFuture<T> = std::pin::Pin<Box<dyn Future<Output = T>>>;
    pub type LocalBoxFuture<T> = std::pin::Pin<Box<dyn Future<Output = T>>>;
}
pub mod stream {
    pub trait StreamExt {}
    pub trait Stream { type Item; async fn next(&mut self) -> Option<Self::Item>; }
    pub type BoxStream<T> = std::pin::Pin<Box<dyn Stream<Item = T>>>;
    pub type LocalBoxStream<T> = std::pin::Pin<Box<dyn Stream<Item = T>>>;
}
pub mod executor {
    #[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
    pub struct LocalPool; pub struct LocalSpawner; pub struct ThreadPool;
    impl LocalPool { pub fn spawner(&self) -> LocalSpawner {} #[in_place] pub fn run_until<F: Future>(&mut self, future: F) -> <F as Future>::Output {} }
    impl LocalSpawner { #[spawn] pub fn spawn<F: Future>(&self, future: F) -> Result<(), futures::task::SpawnError> {} #[spawn] pub fn spawn_local<F: Future>(&self, future: F) -> Result<(), futures::task::SpawnError> {} }
    impl ThreadPool { #[passive] pub fn new() -> std::io::Result<ThreadPool> {} #[spawn] pub fn spawn_ok<F: Future>(&self, future: F) {} #[spawn] pub fn spawn<F: Future>(&self, future: F) -> Result<(), futures::task::SpawnError> {} }
}
pub mod task { pub use std::task::{Context, Poll, Waker}; pub struct SpawnError; }
pub mod channel {
    pub mod mpsc {
        pub fn channel<T>(n: usize) -> (Sender<T>, Receiver<T>) {}
        pub fn unbounded<T>() -> (UnboundedSender<T>, UnboundedReceiver<T>) {}
        #[hollow] pub struct Sender<T>; #[hollow] pub struct UnboundedSender<T>; pub struct Receiver<T>; pub struct UnboundedReceiver<T>;
        pub struct SendError; pub struct TrySendError<T>; pub struct RecvError; pub struct TryRecvError;
        impl<T> Sender<T> { #[passive] pub async fn send(&mut self, value: T) -> Result<(), SendError> {} #[passive] pub fn try_send(&mut self, value: T) -> Result<(), TrySendError<T>> {} #[same] pub fn clone(&self) -> Sender<T> {} }
        impl<T> UnboundedSender<T> { #[passive] pub async fn send(&mut self, value: T) -> Result<(), SendError> {} pub fn unbounded_send(&self, value: T) -> Result<(), TrySendError<T>> {} #[same] pub fn clone(&self) -> UnboundedSender<T> {} }
        impl<T> Receiver<T> { pub async fn recv(&mut self) -> Result<T, RecvError> {} pub fn try_recv(&mut self) -> Result<T, TryRecvError> {} }
        impl<T> UnboundedReceiver<T> { pub async fn recv(&mut self) -> Result<T, RecvError> {} pub fn try_recv(&mut self) -> Result<T, TryRecvError> {} }
        impl<T> futures::Stream for Receiver<T> { type Item = T; }
        impl<T> futures::Stream for UnboundedReceiver<T> { type Item = T; }
    }
    pub mod oneshot {
        pub fn channel<T>() -> (Sender<T>, Receiver<T>) {}
        #[hollow] pub struct Sender<T>; pub struct Receiver<T>; pub struct Canceled;
        // If the receiver goes away during the call, the sender drops the value.
        impl<T> Sender<T> { #[passive] #[optional] pub fn send(self, value: T) -> Result<(), T> {} }
        impl<T> Receiver<T> { pub fn try_recv(&mut self) -> Result<Option<T>, Canceled> {} }
        impl<T> Future for Receiver<T> { type Output = Result<T, Canceled>; }
    }
}
pub mod lock {
    #[lock(mutex)] pub struct Mutex<T>;
    impl<T> Mutex<T> {
        #[same] #[passive] pub fn new(value: T) -> Mutex<T> {}
        #[acquire(exclusive)] pub async fn lock(&self) -> MutexGuard<T> {}
        #[acquire(exclusive)] pub async fn lock_owned(self) -> OwnedMutexGuard<T> {}
        #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<MutexGuard<T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_owned(&self) -> Option<OwnedMutexGuard<T>> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {} #[same] pub fn into_inner(self) -> T {}
    }
    #[guard(task)] pub struct MutexGuard<T>;
    impl<T> Deref for MutexGuard<T> { type Target = T; }
    impl<T> MutexGuard<T> { #[same] #[passive] pub fn map<U, F: FnOnce(&mut T) -> &mut U>(guard: MutexGuard<T>, f: F) -> MappedMutexGuard<T, U> {} }
    #[guard(task)] pub struct MappedMutexGuard<T, U>;
    impl<T, U> Deref for MappedMutexGuard<T, U> { type Target = U; }
    #[guard(task)] pub struct OwnedMutexGuard<T>;
    impl<T> Deref for OwnedMutexGuard<T> { type Target = T; }
}

#[signatures] impl futures::stream { fn iter<I>(items: I) -> impl Stream<Item = <I as IntoIterator>::Item> {} }
#[signatures] impl futures_util::stream { fn iter<I>(items: I) -> impl Stream<Item = <I as IntoIterator>::Item> {} }
