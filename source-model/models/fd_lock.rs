// Library model of `fd_lock` 4.0. A lock on a file, which other processes can hold too.

#[lock(rwlock, reader_preferring)] pub struct RwLock<T>;
impl<T> RwLock<T> {
    #[lock_of] pub fn new(file: T) -> RwLock<T> {}
    #[acquire(shared)] pub fn read(&self) -> std::io::Result<RwLockReadGuard<T>> {} #[acquire(shared, try)] pub fn try_read(&self) -> std::io::Result<RwLockReadGuard<T>> {}
    #[acquire(exclusive)] pub fn write(&mut self) -> std::io::Result<RwLockWriteGuard<T>> {} #[acquire(exclusive, try)] pub fn try_write(&mut self) -> std::io::Result<RwLockWriteGuard<T>> {}
}
#[guard(task)] pub struct RwLockReadGuard<T>; #[guard(task)] pub struct RwLockWriteGuard<T>;
impl<T> Deref for RwLockReadGuard<T> { type Target = T; }
impl<T> Deref for RwLockWriteGuard<T> { type Target = T; }
