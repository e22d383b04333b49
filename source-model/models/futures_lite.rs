// Library model of `futures_lite` 2.7. Adapters are recognised by name, like those of `futures`.

pub use futures::{Future, Stream};
pub mod future {
    pub use std::future::{Future, pending, poll_fn, ready};
    #[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
    pub async fn yield_now() {}
    pub async fn zip<A: Future, B: Future>(a: A, b: B) -> (<A as Future>::Output, <B as Future>::Output) {}
    #[in_place] #[bounded] pub fn poll_once<F: Future>(future: F) -> impl Future<Output = Option<<F as Future>::Output>> {}
}
#[signatures] impl futures_lite::stream { fn iter<I>(items: I) -> impl Stream<Item = <I as IntoIterator>::Item> {} }
