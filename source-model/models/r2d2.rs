// Library model of `r2d2` 0.8.
// A pool has many connections, so it is not a lock. A connection leads to the manager's type.

pub struct Pool<M>; #[hollow] pub struct PooledConnection<M>; pub struct Error;
impl<M> Pool<M> {
    pub fn new(manager: M) -> Result<Pool<M>, Error> {} #[same] pub fn clone(&self) -> Pool<M> {}
    pub fn get(&self) -> Result<PooledConnection<M>, Error> {} pub fn try_get(&self) -> Option<PooledConnection<M>> {}
    pub fn get_timeout(&self, limit: std::time::Duration) -> Result<PooledConnection<M>, Error> {}
}
impl<M> Deref for PooledConnection<M> { type Target = M::Connection; }
