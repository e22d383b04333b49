// Library model of `axum` 0.8.
// The extractors through which a handler reaches the application's state.

pub use axum::extract::{Extension, Json};
pub use ::http;
pub mod response { pub type Response<B = axum::body::Body> = http::Response<B>; }
pub mod extract {
    pub type Request<B = axum::body::Body> = http::Request<B>;
    pub struct State<T>(pub T);
    impl<T> Deref for State<T> { type Target = T; }
    pub struct Extension<T>(pub T);
    impl<T> Deref for Extension<T> { type Target = T; }
    pub struct Path<T>(pub T);
    impl<T> Deref for Path<T> { type Target = T; }
    pub struct Query<T>(pub T);
    impl<T> Deref for Query<T> { type Target = T; }
    pub struct Json<T>(pub T);
    impl<T> Deref for Json<T> { type Target = T; }
    pub struct Form<T>(pub T);
    impl<T> Deref for Form<T> { type Target = T; }
}

#[signatures] impl axum::Router {
    fn route() -> Self {} fn route_service() -> Self {} fn route_layer() -> Self {} fn layer() -> Self {} fn merge() -> Self {} fn nest() -> Self {}
    fn nest_service() -> Self {} fn fallback() -> Self {} fn fallback_service() -> Self {} fn with_state() -> Self {}
}
#[signatures] impl axum::routing {
    fn get() -> axum::routing::MethodRouter {} fn post() -> axum::routing::MethodRouter {} fn put() -> axum::routing::MethodRouter {}
    fn patch() -> axum::routing::MethodRouter {} fn delete() -> axum::routing::MethodRouter {} fn head() -> axum::routing::MethodRouter {}
    fn options() -> axum::routing::MethodRouter {}
}
#[signatures] impl axum::routing::MethodRouter {
    fn get() -> axum::routing::MethodRouter {} fn post() -> axum::routing::MethodRouter {} fn put() -> axum::routing::MethodRouter {}
    fn patch() -> axum::routing::MethodRouter {} fn delete() -> axum::routing::MethodRouter {} fn head() -> axum::routing::MethodRouter {}
    fn options() -> axum::routing::MethodRouter {}
}
#[signatures] impl axum::middleware::Next { async fn run() -> axum::response::Response {} }
#[signatures] impl axum::response::sse::Event { fn event() -> Self {} fn data() -> Self {} fn id() -> Self {} }
