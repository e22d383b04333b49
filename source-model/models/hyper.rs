// Library model of `hyper` 1.13. Its messages are those of `http`.

pub use ::http;
pub use ::http::{HeaderMap, Method, Request, Response, StatusCode, Uri, header};
