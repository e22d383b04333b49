// Library model of `url` 2.5. It has only signatures.

#[signatures] impl url::Url {
    fn parse() -> Result<Self, url::ParseError> {} fn join() -> Result<Self, url::ParseError> {} fn as_str() -> &str {} fn scheme() -> &str {}
    fn path() -> &str {} fn username() -> &str {} fn host_str() -> Option<&str> {} fn domain() -> Option<&str> {} fn query() -> Option<&str> {}
    fn fragment() -> Option<&str> {} fn password() -> Option<&str> {} fn port() -> Option<u16> {} fn port_or_known_default() -> Option<u16> {}
    fn path_segments() -> Option<impl Iterator<Item = &str>> {}
    fn query_pairs() -> impl Iterator<Item = (std::borrow::Cow<str>, std::borrow::Cow<str>)> {}
}
#[signatures] impl url::form_urlencoded { fn parse() -> impl Iterator<Item = (std::borrow::Cow<str>, std::borrow::Cow<str>)> {} }
