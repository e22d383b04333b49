// Library model of `async_io` 2.7. An executor for one future.

#[in_place] pub fn block_on<F: Future>(future: F) -> <F as Future>::Output {}
