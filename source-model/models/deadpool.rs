// Library model of `deadpool` 0.13.
// A pool is a semaphore whose permits are objects. A wrapper type `W` is taken to act like `Object`.

pub mod managed {
    #[lock(semaphore)] pub struct Pool<M, W = ()>; #[guard(task)] #[hollow] pub struct Object<M>;
    impl<M, W> Pool<M, W> {
        #[same] pub fn clone(&self) -> Pool<M, W> {} pub fn manager(&self) -> &M {}
        #[acquire(shared)] pub async fn get(&self) -> Result<Object<M>, deadpool::managed::PoolError<M::Error>> {}
        #[acquire(shared)] pub async fn timeout_get<L>(&self, limits: &L) -> Result<Object<M>, deadpool::managed::PoolError<M::Error>> {}
        pub fn retain<F: FnMut(&M::Type, deadpool::managed::Metrics) -> bool>(&self, f: F) -> deadpool::managed::RetainResult<M::Type> {}
    }
    impl<M> Deref for Object<M> { type Target = M::Type; }
}
pub mod unmanaged {
    #[lock(semaphore)] pub struct Pool<T>; #[guard(task)] #[hollow] pub struct Object<T>; pub enum PoolError { Timeout, Closed, NoRuntimeSpecified }
    impl<T> Pool<T> {
        #[same] pub fn clone(&self) -> Pool<T> {}
        #[acquire(shared)] pub async fn get(&self) -> Result<Object<T>, PoolError> {} #[acquire(shared, try)] pub fn try_get(&self) -> Result<Object<T>, PoolError> {}
        pub async fn add(&self, value: T) -> Result<(), (T, PoolError)> {} pub async fn remove(&self) -> Result<T, PoolError> {}
    }
    impl<T> Deref for Object<T> { type Target = T; }
}
