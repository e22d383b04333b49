// Library model of `tonic` 0.14.
// The envelopes of messages, and the extensions through which a handler reaches shared state.

pub struct Request<T>; pub struct Response<T>; pub struct Streaming<T>; pub struct Extensions; pub struct Status;
impl<T> Request<T> {
    #[same] #[passive] pub fn new(message: T) -> Request<T> {} #[same] pub fn into_inner(self) -> T {} #[same] pub fn get_ref(&self) -> &T {} #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[passive] pub fn map<F: FnOnce(T) -> U, U>(self, f: F) -> Request<U> {}
    pub fn extensions(&self) -> &Extensions {} pub fn extensions_mut(&mut self) -> &mut Extensions {}
}
impl<T> Response<T> {
    #[same] #[passive] pub fn new(message: T) -> Response<T> {} #[same] pub fn into_inner(self) -> T {} #[same] pub fn get_ref(&self) -> &T {} #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[passive] pub fn map<F: FnOnce(T) -> U, U>(self, f: F) -> Response<U> {}
}
impl Extensions { pub fn get<T>(&self) -> Option<&T> {} pub fn get_mut<T>(&mut self) -> Option<&mut T> {} pub fn remove<T>(&mut self) -> Option<T> {} }
impl<T> Streaming<T> { pub async fn message(&mut self) -> Result<Option<T>, Status> {} }
impl<T> futures::Stream for Streaming<T> { type Item = Result<T, Status>; }
