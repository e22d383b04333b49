// Library model of `tower` 0.5.
// A service or layer that is made of a closure stores it, and runs it for each request or service.

pub use tower::util::service_fn;
pub mod util {
    pub struct ServiceFn<F>;
    #[same] #[lazy] pub fn service_fn<Q, R, F: FnMut(Q) -> R>(f: F) -> ServiceFn<F> {}
}
pub mod layer {
    pub struct LayerFn<F>;
    #[lazy] pub fn layer_fn<S, R, F: Fn(S) -> R>(f: F) -> LayerFn<F> {}
}
