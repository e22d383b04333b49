// Library model of `bb8` 0.9.
// A pool is a semaphore whose permits are connections. A connection leads to the manager's type.

#[lock(semaphore)] pub struct Pool<M>; #[guard(task)] #[hollow] pub struct PooledConnection<M>; pub enum RunError<E> { User(E), TimedOut }
impl<M> Pool<M> {
    #[same] pub fn clone(&self) -> Pool<M> {}
    #[acquire(shared)] pub async fn get(&self) -> Result<PooledConnection<M>, RunError<M::Error>> {}
    #[acquire(shared)] pub async fn get_owned(&self) -> Result<PooledConnection<M>, RunError<M::Error>> {}
    pub async fn dedicated_connection(&self) -> Result<M::Connection, M::Error> {}
}
impl<M> Deref for PooledConnection<M> { type Target = M::Connection; }
