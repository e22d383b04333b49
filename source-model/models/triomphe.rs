// Library model of `triomphe` 0.1.
// Its `Arc` is that of `std` without weak references.

pub use std::sync::Arc;
pub struct UniqueArc<T>;
impl<T> UniqueArc<T> { #[same] #[passive] pub fn new(value: T) -> UniqueArc<T> {} #[same] pub fn shareable(self) -> std::sync::Arc<T> {} }
impl<T> Deref for UniqueArc<T> { type Target = T; }
