// Library model of `tracing` 0.1.
// An entered span locks nothing, and only `guard-across-await` looks for it.
// The methods of `Instrument` are recognised by name, which keeps
// the future that they wrap, so they must stay undeclared.

pub struct Span;
impl Span {
    pub fn current() -> Span {} pub fn none() -> Span {} pub fn or_current(self) -> Span {}
    pub fn enter(&self) -> span::Entered {} pub fn entered(self) -> span::EnteredSpan {}
    #[yields] pub fn in_scope<F: FnOnce() -> T, T>(&self, f: F) -> T {}
}
pub mod span {
    pub use tracing::Span;
    pub struct Entered; pub struct EnteredSpan; pub struct Id; pub struct Attributes; pub struct Record;
    impl EnteredSpan { pub fn exit(self) -> Span {} }
    impl Deref for EnteredSpan { type Target = Span; }
}
pub mod subscriber { pub fn with_default<T, S, F: FnOnce() -> T>(subscriber: S, f: F) -> T {} }
pub mod dispatcher { pub fn with_default<T, D, F: FnOnce() -> T>(dispatch: &D, f: F) -> T {} }
