// Curated library model of `rayon`: which functions spawn their closures and which wait for them.
// Methods that create parallel iterators are recognised by name.

pub fn join<A, B, F: FnOnce() -> A, G: FnOnce() -> B>(first: F, second: G) -> (A, B) {}
#[spawn] pub fn spawn<F: FnOnce()>(f: F) {}
#[spawn] pub fn spawn_fifo<F: FnOnce()>(f: F) {}
pub fn scope<R, F: FnOnce(&Scope) -> R>(f: F) -> R {}
pub fn in_place_scope<R, F: FnOnce(&Scope) -> R>(f: F) -> R {}
pub struct Scope;
impl Scope { #[spawn] pub fn spawn<F: FnOnce(&Scope)>(&self, f: F) {} }
pub struct ThreadPool;
impl ThreadPool {
    pub fn install<R, F: FnOnce() -> R>(&self, f: F) -> R {}
    #[spawn] pub fn spawn<F: FnOnce()>(&self, f: F) {}
    pub fn join<A, B, F: FnOnce() -> A, G: FnOnce() -> B>(&self, first: F, second: G) -> (A, B) {}
    pub fn scope<R, F: FnOnce(&Scope) -> R>(&self, f: F) -> R {}
}
