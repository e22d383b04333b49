// Library model of `lazy_static` 1.5.
// The type to which `static ref NAME: T` is lowered.

pub struct LazyStatic<T>;
impl<T> Deref for LazyStatic<T> { type Target = T; }
