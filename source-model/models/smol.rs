// Library model of `smol` 2.0. Dropping a `Task` cancels it, so it is no `#[handle]`.

pub use async_channel as channel;
pub use async_lock as lock;
#[spawn] pub fn spawn<F: Future>(future: F) -> Task<<F as Future>::Output> {}
#[spawn] pub fn unblock<T, F: FnOnce() -> T>(f: F) -> Task<T> {}
#[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
pub mod future { pub use smol::block_on; pub use futures_lite::future::poll_once; pub use std::future::{Future, pending, poll_fn, ready}; pub async fn yield_now() {} }
pub struct Task<T>;
impl<T> Task<T> { pub fn detach(self) {} pub async fn cancel(self) -> Option<T> {} pub fn is_finished(&self) -> bool {} }
impl<T> Future for Task<T> { type Output = T; }
pub struct Executor;
impl Executor {
    #[passive] pub fn new() -> Executor {}
    #[spawn] pub fn spawn<F: Future>(&self, future: F) -> Task<<F as Future>::Output> {}
    #[in_place] pub fn run<F: Future>(&self, future: F) -> impl Future<Output = <F as Future>::Output> {}
}
pub struct LocalExecutor;
impl LocalExecutor {
    #[passive] pub fn new() -> LocalExecutor {}
    #[spawn] pub fn spawn<F: Future>(&self, future: F) -> Task<<F as Future>::Output> {}
    #[in_place] pub fn run<F: Future>(&self, future: F) -> impl Future<Output = <F as Future>::Output> {}
}
