// Library model of `rayon` 1.12.
// Methods that create parallel iterators are recognised by name. Their results count as iterators,
// so only the methods that `Iterator` lacks are declared here.

pub fn join<A, B, F: FnOnce() -> A, G: FnOnce() -> B>(first: F, second: G) -> (A, B) {}
pub fn join_context<A, B, F: FnOnce(FnContext) -> A, G: FnOnce(FnContext) -> B>(first: F, second: G) -> (A, B) {}
pub fn broadcast<R, F: Fn(BroadcastContext) -> R>(f: F) -> Vec<R> {}
#[spawn] pub fn spawn<F: FnOnce()>(f: F) {}
#[spawn] pub fn spawn_fifo<F: FnOnce()>(f: F) {}
#[spawn] pub fn spawn_broadcast<F: Fn(BroadcastContext)>(f: F) {}
pub fn scope<R, F: FnOnce(&Scope) -> R>(f: F) -> R {}
pub fn scope_fifo<R, F: FnOnce(&ScopeFifo) -> R>(f: F) -> R {}
pub fn in_place_scope<R, F: FnOnce(&Scope) -> R>(f: F) -> R {}
pub fn in_place_scope_fifo<R, F: FnOnce(&ScopeFifo) -> R>(f: F) -> R {}
pub struct FnContext; pub struct BroadcastContext; pub struct Scope; pub struct ScopeFifo;
impl Scope { #[spawn] pub fn spawn<F: FnOnce(&Scope)>(&self, f: F) {} #[spawn] pub fn spawn_broadcast<F: Fn(&Scope, BroadcastContext)>(&self, f: F) {} }
impl ScopeFifo { #[spawn] pub fn spawn_fifo<F: FnOnce(&ScopeFifo)>(&self, f: F) {} #[spawn] pub fn spawn_broadcast<F: Fn(&ScopeFifo, BroadcastContext)>(&self, f: F) {} }
pub struct ThreadPool;
impl ThreadPool {
    pub fn install<R, F: FnOnce() -> R>(&self, f: F) -> R {}
    pub fn broadcast<R, F: Fn(BroadcastContext) -> R>(&self, f: F) -> Vec<R> {}
    #[spawn] pub fn spawn<F: FnOnce()>(&self, f: F) {}
    #[spawn] pub fn spawn_fifo<F: FnOnce()>(&self, f: F) {}
    #[spawn] pub fn spawn_broadcast<F: Fn(BroadcastContext)>(&self, f: F) {}
    pub fn join<A, B, F: FnOnce() -> A, G: FnOnce() -> B>(&self, first: F, second: G) -> (A, B) {}
    pub fn scope<R, F: FnOnce(&Scope) -> R>(&self, f: F) -> R {}
    pub fn scope_fifo<R, F: FnOnce(&ScopeFifo) -> R>(&self, f: F) -> R {}
    pub fn in_place_scope<R, F: FnOnce(&Scope) -> R>(&self, f: F) -> R {}
    pub fn in_place_scope_fifo<R, F: FnOnce(&ScopeFifo) -> R>(&self, f: F) -> R {}
}
pub struct ThreadPoolBuilder; pub struct ThreadPoolBuildError;
impl ThreadPoolBuilder {
    #[passive] pub fn new() -> Self {} pub fn num_threads(self, n: usize) -> Self {} pub fn stack_size(self, n: usize) -> Self {} pub fn use_current_thread(self) -> Self {}
    #[lazy] pub fn thread_name<F: FnMut(usize) -> String>(self, f: F) -> Self {}
    #[spawn] pub fn start_handler<F: Fn(usize)>(self, f: F) -> Self {}
    #[spawn] pub fn exit_handler<F: Fn(usize)>(self, f: F) -> Self {}
    #[spawn] pub fn panic_handler<F: Fn(Box<dyn std::any::Any>)>(self, f: F) -> Self {}
    pub fn build(self) -> Result<ThreadPool, ThreadPoolBuildError> {}
}
trait Parallel {}
impl<I: Iterator> Parallel for I {
    #[same] fn with_min_len(self, n: usize) -> impl Iterator<Item = Self::Item> {}
    #[same] fn with_max_len(self, n: usize) -> impl Iterator<Item = Self::Item> {}
    #[same] fn flat_map_iter<U, F: Fn(Self::Item) -> U>(self, f: F) -> impl Iterator<Item = <U as IntoIterator>::Item> {}
    fn map_with<T, R, F: Fn(&mut T, Self::Item) -> R>(self, state: T, f: F) -> impl Iterator<Item = R> {}
    fn map_init<T, R, G: Fn() -> T, F: Fn(&mut T, Self::Item) -> R>(self, init: G, f: F) -> impl Iterator<Item = R> {}
    fn for_each_with<T, F: Fn(&mut T, Self::Item)>(self, state: T, f: F) {}
    fn for_each_init<T, G: Fn() -> T, F: Fn(&mut T, Self::Item)>(self, init: G, f: F) {}
    fn try_for_each_with<T, R, F: Fn(&mut T, Self::Item) -> R>(self, state: T, f: F) -> R {}
    fn try_for_each_init<T, R, G: Fn() -> T, F: Fn(&mut T, Self::Item) -> R>(self, init: G, f: F) -> R {}
    fn reduce_with<F: Fn(Self::Item, Self::Item) -> Self::Item>(self, f: F) -> Option<Self::Item> {}
    #[same] fn find_any<F: Fn(&Self::Item) -> bool>(self, f: F) -> Option<Self::Item> {}
    #[same] fn find_first<F: Fn(&Self::Item) -> bool>(self, f: F) -> Option<Self::Item> {}
    fn find_map_any<R, F: Fn(Self::Item) -> Option<R>>(self, f: F) -> Option<R> {}
    fn find_map_first<R, F: Fn(Self::Item) -> Option<R>>(self, f: F) -> Option<R> {}
    fn collect_into_vec(self, target: &mut Vec<Self::Item>) {}
}
trait ParallelExtend {}
impl<T> ParallelExtend for Vec<T> { fn par_extend<I: IntoIterator>(&mut self, items: I) {} }
impl<T> ParallelExtend for std::collections::HashSet<T> { fn par_extend<I: IntoIterator>(&mut self, items: I) {} }
impl<K, V> ParallelExtend for std::collections::HashMap<K, V> { fn par_extend<I: IntoIterator>(&mut self, items: I) {} }
