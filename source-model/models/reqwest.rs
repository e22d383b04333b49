// Library model of `reqwest` 0.13. It has only signatures.

pub use http::{Method, StatusCode, header};
pub use url::Url;
pub type Result<T> = std::result::Result<T, reqwest::Error>;
#[signatures] impl reqwest { async fn get() -> Result<reqwest::Response> {} }
#[signatures] impl reqwest::Client {
    fn builder() -> reqwest::ClientBuilder {} fn get() -> reqwest::RequestBuilder {} fn post() -> reqwest::RequestBuilder {}
    fn put() -> reqwest::RequestBuilder {} fn patch() -> reqwest::RequestBuilder {} fn delete() -> reqwest::RequestBuilder {}
    fn head() -> reqwest::RequestBuilder {} fn request() -> reqwest::RequestBuilder {} async fn execute() -> Result<reqwest::Response> {}
}
#[signatures] impl reqwest::ClientBuilder {
    fn timeout() -> Self {} fn connect_timeout() -> Self {} fn default_headers() -> Self {} fn user_agent() -> Self {} fn redirect() -> Self {}
    fn proxy() -> Self {} fn no_proxy() -> Self {} fn https_only() -> Self {} fn use_rustls_tls() -> Self {} fn add_root_certificate() -> Self {}
    fn danger_accept_invalid_certs() -> Self {} fn pool_idle_timeout() -> Self {} fn pool_max_idle_per_host() -> Self {} fn tcp_keepalive() -> Self {}
    fn tcp_nodelay() -> Self {} fn http2_prior_knowledge() -> Self {} fn build() -> Result<reqwest::Client> {}
}
#[signatures] impl reqwest::RequestBuilder {
    fn header() -> Self {} fn headers() -> Self {} fn basic_auth() -> Self {} fn bearer_auth() -> Self {} fn body() -> Self {} fn json() -> Self {}
    fn form() -> Self {} fn query() -> Self {} fn multipart() -> Self {} fn timeout() -> Self {} fn build() -> Result<reqwest::Request> {}
    async fn send() -> Result<reqwest::Response> {}
}
#[signatures] impl reqwest::Response {
    fn status() -> http::StatusCode {} fn headers() -> &http::HeaderMap {} fn url() -> &url::Url {} fn content_length() -> Option<u64> {}
    fn error_for_status() -> Result<Self> {} async fn text() -> Result<String> {} async fn json<T>() -> Result<T> {}
    async fn bytes() -> Result<bytes::Bytes> {}
}
#[signatures] impl reqwest::blocking { fn get() -> Result<reqwest::blocking::Response> {} }
#[signatures] impl reqwest::blocking::Client {
    fn builder() -> reqwest::blocking::ClientBuilder {} fn get() -> reqwest::blocking::RequestBuilder {}
    fn post() -> reqwest::blocking::RequestBuilder {} fn put() -> reqwest::blocking::RequestBuilder {}
    fn patch() -> reqwest::blocking::RequestBuilder {} fn delete() -> reqwest::blocking::RequestBuilder {}
    fn head() -> reqwest::blocking::RequestBuilder {} fn request() -> reqwest::blocking::RequestBuilder {}
    fn execute() -> Result<reqwest::blocking::Response> {}
}
#[signatures] impl reqwest::blocking::ClientBuilder {
    fn timeout() -> Self {} fn connect_timeout() -> Self {} fn default_headers() -> Self {} fn user_agent() -> Self {} fn redirect() -> Self {}
    fn proxy() -> Self {} fn no_proxy() -> Self {} fn https_only() -> Self {} fn use_rustls_tls() -> Self {} fn add_root_certificate() -> Self {}
    fn danger_accept_invalid_certs() -> Self {} fn pool_idle_timeout() -> Self {} fn pool_max_idle_per_host() -> Self {} fn tcp_keepalive() -> Self {}
    fn tcp_nodelay() -> Self {} fn http2_prior_knowledge() -> Self {} fn build() -> Result<reqwest::blocking::Client> {}
}
#[signatures] impl reqwest::blocking::RequestBuilder {
    fn header() -> Self {} fn headers() -> Self {} fn basic_auth() -> Self {} fn bearer_auth() -> Self {} fn body() -> Self {} fn json() -> Self {}
    fn form() -> Self {} fn query() -> Self {} fn multipart() -> Self {} fn timeout() -> Self {} fn build() -> Result<reqwest::blocking::Request> {}
    fn send() -> Result<reqwest::blocking::Response> {}
}
#[signatures] impl reqwest::blocking::Response {
    fn status() -> http::StatusCode {} fn headers() -> &http::HeaderMap {} fn url() -> &url::Url {} fn content_length() -> Option<u64> {}
    fn error_for_status() -> Result<Self> {} fn text() -> Result<String> {} fn json<T>() -> Result<T> {} fn bytes() -> Result<bytes::Bytes> {}
}
