// Curated library model of `lazy_static`: the type to which `static ref NAME: T` is lowered.

pub struct LazyStatic<T>;
impl<T> Deref for LazyStatic<T> { type Target = T; }
