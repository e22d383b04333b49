// Library model of `tokio_stream` 0.1.
// The streams over tokio's channels. Adapters are recognised by name, like those of `futures`.

pub use futures::Stream;
pub mod wrappers {
    pub struct ReceiverStream<T>; pub struct UnboundedReceiverStream<T>; pub struct BroadcastStream<T>; pub struct WatchStream<T>;
    pub mod errors { pub enum BroadcastStreamRecvError { Lagged(u64) } }
    impl<T> ReceiverStream<T> { #[passive] pub fn new(from: tokio::sync::mpsc::Receiver<T>) -> ReceiverStream<T> {} pub fn into_inner(self) -> tokio::sync::mpsc::Receiver<T> {} }
    impl<T> UnboundedReceiverStream<T> { #[passive] pub fn new(from: tokio::sync::mpsc::UnboundedReceiver<T>) -> UnboundedReceiverStream<T> {} pub fn into_inner(self) -> tokio::sync::mpsc::UnboundedReceiver<T> {} }
    impl<T> BroadcastStream<T> { #[passive] pub fn new(from: tokio::sync::broadcast::Receiver<T>) -> BroadcastStream<T> {} }
    impl<T> WatchStream<T> { #[passive] pub fn new(from: tokio::sync::watch::Receiver<T>) -> WatchStream<T> {} pub fn from_changes(from: tokio::sync::watch::Receiver<T>) -> WatchStream<T> {} }
    impl<T> futures::Stream for ReceiverStream<T> { type Item = T; }
    impl<T> futures::Stream for UnboundedReceiverStream<T> { type Item = T; }
    impl<T> futures::Stream for BroadcastStream<T> { type Item = Result<T, errors::BroadcastStreamRecvError>; }
    impl<T> futures::Stream for WatchStream<T> { type Item = T; }
}

#[signatures] impl tokio_stream { fn iter<I>(items: I) -> impl Stream<Item = <I as IntoIterator>::Item> {} }
