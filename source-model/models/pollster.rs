// Library model of `pollster` 0.4, 1.0. An executor for one future.

#[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
pub trait FutureExt {}
impl<F: Future> FutureExt for F { #[in_place] fn block_on(self) -> <Self as Future>::Output {} }
