// Library model of `scopeguard` 1.2. `defer!` is lowered to a call of `guard`.

#[same] #[lazy] #[on_drop] pub fn guard<T, F: FnOnce(T)>(value: T, f: F) -> ScopeGuard<T, F> {}
#[same] #[lazy] #[on_drop] pub fn guard_on_success<T, F: FnOnce(T)>(value: T, f: F) -> ScopeGuard<T, F> {}
#[same] #[lazy] pub fn guard_on_unwind<T, F: FnOnce(T)>(value: T, f: F) -> ScopeGuard<T, F> {}
#[on_drop] pub struct ScopeGuard<T, F>;
impl<T, F> ScopeGuard<T, F> { #[same] pub fn into_inner(guard: ScopeGuard<T, F>) -> T {} }
impl<T, F> Deref for ScopeGuard<T, F> { type Target = T; }
