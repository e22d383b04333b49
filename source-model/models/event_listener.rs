// Library model of `event_listener` 2.5, 5.4.
// `listen` registers the listener at once, so it is not an `async fn`. `wait` blocks the thread.

pub struct Event<T = ()>; pub struct EventListener<T = ()>;
impl<T> Event<T> { #[passive] pub fn new() -> Event<T> {} pub fn listen(&self) -> EventListener<T> {} pub fn notify<N>(&self, n: N) -> usize {} }
impl<T> EventListener<T> { pub fn wait(self) -> T {} }
impl<T> Future for EventListener<T> { type Output = T; }
