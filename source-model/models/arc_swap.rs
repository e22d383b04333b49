// Library model of `arc-swap` 1.9. No operation blocks. The `Guard` from `load` is not a lock guard
// and only keeps the value alive.

pub type ArcSwap<T> = ArcSwapAny<std::sync::Arc<T>, DefaultStrategy>;
pub type ArcSwapOption<T> = ArcSwapAny<Option<std::sync::Arc<T>>, DefaultStrategy>;
pub type ArcSwapWeak<T> = ArcSwapAny<std::sync::Weak<T>, DefaultStrategy>;
pub struct DefaultStrategy;
pub struct ArcSwapAny<P, S>;
impl<P, S> ArcSwapAny<P, S> {
    #[passive] pub fn new(value: P) -> ArcSwapAny<P, S> {}
    pub fn from_pointee<V>(value: V) -> ArcSwapAny<P, S> {}
    pub fn empty() -> ArcSwapAny<P, S> {}
    pub fn const_empty() -> ArcSwapAny<P, S> {}
    pub fn with_strategy(value: P, strategy: S) -> ArcSwapAny<P, S> {}
    #[same] #[passive] pub fn load(&self) -> Guard<P, S> {}
    #[same] pub fn load_full(&self) -> P {}
    #[passive] pub fn store(&self, value: P) {}
    pub fn swap(&self, value: P) -> P {}
    pub fn compare_and_swap<C>(&self, current: C, value: P) -> Guard<P, S> {}
    pub fn rcu<R, F: FnMut(&P) -> R>(&self, f: F) -> P {}
    #[lazy] #[passive] pub fn map<I, R, F: Fn(&I) -> &R>(&self, f: F) -> access::Map<&Self, I, F> {}
    #[same] pub fn into_inner(self) -> P {}
}
pub struct Guard<P, S>;
impl<P, S> Guard<P, S> { #[same] pub fn into_inner(guard: Guard<P, S>) -> P {} }
impl<P, S> Deref for Guard<P, S> { type Target = P; }
pub use arc_swap::cache::Cache;
pub mod cache {
    pub struct Cache<A, P>;
    impl<A, P> Cache<A, P> {
        #[same] #[passive] pub fn new(source: A) -> Cache<A, P> {}
        #[same] #[passive] pub fn load(&mut self) -> &P {}
        #[lazy] #[passive] pub fn map<U, F: FnMut(&P) -> &U>(self, f: F) -> MapCache<A, P, F> {}
    }
    pub struct MapCache<A, P, F>;
}
pub mod access {
    pub struct Map<A, T, F>;
    impl<A, T, F> Map<A, T, F> { #[lazy] #[passive] pub fn new<R, G: Fn(&T) -> &R>(source: A, f: G) -> Map<A, T, G> {} }
}
