// Library model of `bb8` 0.9.
// A pool has many connections, so it is not a lock. A connection leads to the manager's type.

pub struct Pool<M>; #[hollow] pub struct PooledConnection<M>; pub enum RunError<E> { User(E), TimedOut }
impl<M> Pool<M> {
    #[same] pub fn clone(&self) -> Pool<M> {}
    pub async fn get(&self) -> Result<PooledConnection<M>, RunError<M::Error>> {}
    pub async fn get_owned(&self) -> Result<PooledConnection<M>, RunError<M::Error>> {}
    pub async fn dedicated_connection(&self) -> Result<M::Connection, M::Error> {}
}
impl<M> Deref for PooledConnection<M> { type Target = M::Connection; }
