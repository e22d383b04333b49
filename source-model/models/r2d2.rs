// Library model of `r2d2` 0.8.
// A pool is a semaphore whose permits are connections. A connection leads to the manager's type.

#[lock(semaphore)] pub struct Pool<M>; #[guard(task)] #[hollow] pub struct PooledConnection<M>; pub struct Error;
impl<M> Pool<M> {
    #[passive] pub fn new(manager: M) -> Result<Pool<M>, Error> {} #[same] pub fn clone(&self) -> Pool<M> {}
    #[acquire(shared)] pub fn get(&self) -> Result<PooledConnection<M>, Error> {} #[acquire(shared, try)] pub fn try_get(&self) -> Option<PooledConnection<M>> {}
    #[acquire(shared)] pub fn get_timeout(&self, limit: std::time::Duration) -> Result<PooledConnection<M>, Error> {}
}
impl<M> Deref for PooledConnection<M> { type Target = M::Connection; }
