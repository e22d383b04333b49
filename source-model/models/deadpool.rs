// Library model of `deadpool` 0.13.
// A pool has many objects, so it is not a lock. A wrapper type `W` is taken to act like `Object`.

pub mod managed {
    pub struct Pool<M, W = ()>; #[hollow] pub struct Object<M>;
    impl<M, W> Pool<M, W> {
        #[same] pub fn clone(&self) -> Pool<M, W> {} pub fn manager(&self) -> &M {}
        pub async fn get(&self) -> Result<Object<M>, deadpool::managed::PoolError<M::Error>> {}
        pub async fn timeout_get<L>(&self, limits: &L) -> Result<Object<M>, deadpool::managed::PoolError<M::Error>> {}
        pub fn retain<F: FnMut(&M::Type, deadpool::managed::Metrics) -> bool>(&self, f: F) -> deadpool::managed::RetainResult<M::Type> {}
    }
    impl<M> Deref for Object<M> { type Target = M::Type; }
}
pub mod unmanaged {
    pub struct Pool<T>; #[hollow] pub struct Object<T>; pub enum PoolError { Timeout, Closed, NoRuntimeSpecified }
    impl<T> Pool<T> {
        #[same] pub fn clone(&self) -> Pool<T> {}
        pub async fn get(&self) -> Result<Object<T>, PoolError> {} pub fn try_get(&self) -> Result<Object<T>, PoolError> {}
        pub async fn add(&self, value: T) -> Result<(), (T, PoolError)> {} pub async fn remove(&self) -> Result<T, PoolError> {}
    }
    impl<T> Deref for Object<T> { type Target = T; }
}
