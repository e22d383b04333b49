// Library model of `http` 1.6. It has only signatures.

#[signatures] impl<B> http::Request<B> {
    fn builder() -> http::request::Builder {} fn get() -> http::request::Builder {} fn post() -> http::request::Builder {} fn uri() -> &http::Uri {}
    fn method() -> &http::Method {} fn into_parts() -> (http::request::Parts, B) {} fn headers() -> &http::HeaderMap {}
    fn headers_mut() -> &mut http::HeaderMap {} fn extensions() -> &http::Extensions {} fn extensions_mut() -> &mut http::Extensions {}
    fn body() -> &B {} fn into_body() -> B {}
}
#[signatures] impl<B> http::Response<B> {
    fn builder() -> http::response::Builder {} fn status() -> http::StatusCode {} fn into_parts() -> (http::response::Parts, B) {}
    fn headers() -> &http::HeaderMap {} fn headers_mut() -> &mut http::HeaderMap {} fn extensions() -> &http::Extensions {}
    fn extensions_mut() -> &mut http::Extensions {} fn body() -> &B {} fn into_body() -> B {}
}
#[signatures] impl http::request::Builder {
    fn method() -> Self {} fn uri() -> Self {} fn header() -> Self {} fn version() -> Self {}
    fn body<B>(body: B) -> Result<http::Request<B>, http::Error> {}
}
#[signatures] impl http::response::Builder {
    fn status() -> Self {} fn header() -> Self {} fn version() -> Self {} fn body<B>(body: B) -> Result<http::Response<B>, http::Error> {}
}
#[signatures] impl http::HeaderMap {
    fn get() -> Option<&http::HeaderValue> {} fn insert() -> Option<http::HeaderValue> {} fn remove() -> Option<http::HeaderValue> {}
    fn iter() -> impl Iterator<Item = (&http::HeaderName, &http::HeaderValue)> {}
}
#[signatures] impl http::HeaderValue {
    fn to_str() -> Result<&str, http::header::ToStrError> {} fn from_str() -> Result<Self, http::header::InvalidHeaderValue> {}
    fn from_bytes() -> Result<Self, http::header::InvalidHeaderValue> {} fn as_bytes() -> &[u8] {}
}
#[signatures] impl http::HeaderName { fn as_str() -> &str {} }
#[signatures] impl http::Method { fn as_str() -> &str {} }
#[signatures] impl http::StatusCode { fn as_u16() -> u16 {} fn canonical_reason() -> Option<&str> {} }
#[signatures] impl http::Extensions { fn get<T>() -> Option<&T> {} }
#[signatures] impl http::Uri {
    fn path() -> &str {} fn query() -> Option<&str> {} fn host() -> Option<&str> {} fn scheme_str() -> Option<&str> {} fn port_u16() -> Option<u16> {}
    fn path_and_query() -> Option<&http::uri::PathAndQuery> {}
}
