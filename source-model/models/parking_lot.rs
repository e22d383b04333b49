// Library model of `parking_lot` 0.12, 0.13. Readers of a `RwLock` queue behind a waiting writer.
// Recursive reads are `RwLock` methods up to 0.12, and have their own lock type from 0.13 on.

use std::time::{Duration, Instant};
pub use lock_api;
pub use lock_api::{ArcMutexGuard, ArcReentrantMutexGuard, ArcRwLockReadGuard, ArcRwLockUpgradableReadGuard, ArcRwLockWriteGuard};
#[lock(mutex)] pub struct RawMutex; pub struct RawFairMutex; pub struct RawRwLock; pub struct RawRwLockRecursive; pub struct RawThreadId;
#[same] pub fn const_mutex<T>(value: T) -> Mutex<T> {}
#[same] pub fn const_fair_mutex<T>(value: T) -> FairMutex<T> {}
#[same] pub fn const_reentrant_mutex<T>(value: T) -> ReentrantMutex<T> {}
#[same] pub fn const_rwlock<T>(value: T) -> RwLock<T> {}

#[lock(mutex)] pub struct Mutex<T>;
impl<T> Mutex<T> {
    #[same] #[passive] pub fn new(value: T) -> Mutex<T> {}
    #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[same] pub fn into_inner(self) -> T {}
    #[acquire(exclusive)] pub fn lock(&self) -> MutexGuard<T> {}
    #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<MutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_for(&self, d: Duration) -> Option<MutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_until(&self, at: Instant) -> Option<MutexGuard<T>> {}
    #[acquire(exclusive)] pub fn lock_arc(&self) -> ArcMutexGuard<RawMutex, T> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc(&self) -> Option<ArcMutexGuard<RawMutex, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_for(&self, d: Duration) -> Option<ArcMutexGuard<RawMutex, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_until(&self, at: Instant) -> Option<ArcMutexGuard<RawMutex, T>> {}
    pub fn is_locked(&self) -> bool {}
}
#[guard(blocking)] pub struct MutexGuard<T>;
impl<T> MutexGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: MutexGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: MutexGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MutexGuard<T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedMutexGuard<U>, (Self, E)> {}
    #[same] #[forget] pub fn leak(guard: MutexGuard<T>) -> &mut T {}
    pub fn unlock_fair(guard: MutexGuard<T>) {}
    #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut MutexGuard<T>, f: F) -> U {}
    #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut MutexGuard<T>, f: F) -> U {}
    #[lock_of] pub fn mutex(guard: &MutexGuard<T>) -> &Mutex<T> {}
    pub fn bump(guard: &mut MutexGuard<T>) {}
}
impl<T> Deref for MutexGuard<T> { type Target = T; }
#[guard(blocking)] pub struct MappedMutexGuard<T>;
impl<T> MappedMutexGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: MappedMutexGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: MappedMutexGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedMutexGuard<T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedMutexGuard<U>, (Self, E)> {}
    pub fn unlock_fair(guard: MappedMutexGuard<T>) {}
}
impl<T> Deref for MappedMutexGuard<T> { type Target = T; }
#[lock(mutex)] pub struct FairMutex<T>;
impl<T> FairMutex<T> {
    #[same] #[passive] pub fn new(value: T) -> FairMutex<T> {}
    #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[same] pub fn into_inner(self) -> T {}
    #[acquire(exclusive)] pub fn lock(&self) -> FairMutexGuard<T> {}
    #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<FairMutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_for(&self, d: Duration) -> Option<FairMutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_until(&self, at: Instant) -> Option<FairMutexGuard<T>> {}
    #[acquire(exclusive)] pub fn lock_arc(&self) -> ArcMutexGuard<RawFairMutex, T> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc(&self) -> Option<ArcMutexGuard<RawFairMutex, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_for(&self, d: Duration) -> Option<ArcMutexGuard<RawFairMutex, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_until(&self, at: Instant) -> Option<ArcMutexGuard<RawFairMutex, T>> {}
    pub fn is_locked(&self) -> bool {}
}
pub type FairMutexGuard<T> = lock_api::MutexGuard<RawFairMutex, T>;
pub type MappedFairMutexGuard<T> = lock_api::MappedMutexGuard<RawFairMutex, T>;
#[lock(mutex, reentrant)] pub struct ReentrantMutex<T>;
impl<T> ReentrantMutex<T> {
    #[same] #[passive] pub fn new(value: T) -> ReentrantMutex<T> {}
    #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[same] pub fn into_inner(self) -> T {}
    #[acquire(exclusive)] pub fn lock(&self) -> ReentrantMutexGuard<T> {}
    #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<ReentrantMutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_for(&self, d: Duration) -> Option<ReentrantMutexGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_until(&self, at: Instant) -> Option<ReentrantMutexGuard<T>> {}
    #[acquire(exclusive)] pub fn lock_arc(&self) -> ArcReentrantMutexGuard<RawMutex, RawThreadId, T> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc(&self) -> Option<ArcReentrantMutexGuard<RawMutex, RawThreadId, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_for(&self, d: Duration) -> Option<ArcReentrantMutexGuard<RawMutex, RawThreadId, T>> {}
    #[acquire(exclusive, try)] pub fn try_lock_arc_until(&self, at: Instant) -> Option<ArcReentrantMutexGuard<RawMutex, RawThreadId, T>> {}
    pub fn is_locked(&self) -> bool {}
}
pub type ReentrantMutexGuard<T> = lock_api::ReentrantMutexGuard<RawMutex, RawThreadId, T>;
pub type MappedReentrantMutexGuard<T> = lock_api::MappedReentrantMutexGuard<RawMutex, RawThreadId, T>;

#[lock(rwlock)] pub struct RwLock<T>;
impl<T> RwLock<T> {
    #[same] #[passive] pub fn new(value: T) -> RwLock<T> {}
    #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[same] pub fn into_inner(self) -> T {}
    #[acquire(shared)] pub fn read(&self) -> RwLockReadGuard<T> {}
    #[acquire(shared, try)] pub fn try_read(&self) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared, try)] pub fn try_read_for(&self, d: Duration) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared, try)] pub fn try_read_until(&self, at: Instant) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared)] pub fn read_arc(&self) -> ArcRwLockReadGuard<RawRwLock, T> {}
    #[acquire(shared, try)] pub fn try_read_arc(&self) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    #[acquire(shared, try)] pub fn try_read_arc_for(&self, d: Duration) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    #[acquire(shared, try)] pub fn try_read_arc_until(&self, at: Instant) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    #[acquire(exclusive)] pub fn write(&self) -> RwLockWriteGuard<T> {}
    #[acquire(exclusive, try)] pub fn try_write(&self) -> Option<RwLockWriteGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_write_for(&self, d: Duration) -> Option<RwLockWriteGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_write_until(&self, at: Instant) -> Option<RwLockWriteGuard<T>> {}
    #[acquire(exclusive)] pub fn write_arc(&self) -> ArcRwLockWriteGuard<RawRwLock, T> {}
    #[acquire(exclusive, try)] pub fn try_write_arc(&self) -> Option<ArcRwLockWriteGuard<RawRwLock, T>> {}
    #[acquire(exclusive, try)] pub fn try_write_arc_for(&self, d: Duration) -> Option<ArcRwLockWriteGuard<RawRwLock, T>> {}
    #[acquire(exclusive, try)] pub fn try_write_arc_until(&self, at: Instant) -> Option<ArcRwLockWriteGuard<RawRwLock, T>> {}
    #[acquire(shared, upgradable)] pub fn upgradable_read(&self) -> RwLockUpgradableReadGuard<T> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read(&self) -> Option<RwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_for(&self, d: Duration) -> Option<RwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_until(&self, at: Instant) -> Option<RwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable)] pub fn upgradable_read_arc(&self) -> ArcRwLockUpgradableReadGuard<RawRwLock, T> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc(&self) -> Option<ArcRwLockUpgradableReadGuard<RawRwLock, T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_for(&self, d: Duration) -> Option<ArcRwLockUpgradableReadGuard<RawRwLock, T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_until(&self, at: Instant) -> Option<ArcRwLockUpgradableReadGuard<RawRwLock, T>> {}
    #[acquire(shared, recursive)] #[version("<0.13")] pub fn read_recursive(&self) -> RwLockReadGuard<T> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_recursive(&self) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_recursive_for(&self, d: Duration) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_recursive_until(&self, at: Instant) -> Option<RwLockReadGuard<T>> {}
    #[acquire(shared, recursive)] pub fn read_arc_recursive(&self) -> ArcRwLockReadGuard<RawRwLock, T> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_recursive_arc(&self) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_arc_recursive_for(&self, d: Duration) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    #[acquire(shared, try)] #[version("<0.13")] pub fn try_read_arc_recursive_until(&self, at: Instant) -> Option<ArcRwLockReadGuard<RawRwLock, T>> {}
    pub fn is_locked(&self) -> bool {}
    pub fn is_locked_exclusive(&self) -> bool {}
}
#[guard(blocking)] pub struct RwLockReadGuard<T>;
impl<T> RwLockReadGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockReadGuard<T>, f: impl FnOnce(&T) -> &U) -> MappedRwLockReadGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: RwLockReadGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedRwLockReadGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: RwLockReadGuard<T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<U>, (Self, E)> {}
    pub fn unlock_fair(guard: RwLockReadGuard<T>) {}
    #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockReadGuard<T>, f: F) -> U {}
    #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockReadGuard<T>, f: F) -> U {}
    pub fn bump(guard: &mut RwLockReadGuard<T>) {}
}
impl<T> Deref for RwLockReadGuard<T> { type Target = T; }
#[guard(blocking)] pub struct RwLockWriteGuard<T>;
impl<T> RwLockWriteGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedRwLockWriteGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedRwLockWriteGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: RwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedRwLockWriteGuard<U>, (Self, E)> {}
    #[same] #[becomes(shared)] pub fn downgrade(guard: RwLockWriteGuard<T>) -> RwLockReadGuard<T> {}
    #[same] #[becomes(shared, upgradable)] pub fn downgrade_to_upgradable(guard: RwLockWriteGuard<T>) -> RwLockUpgradableReadGuard<T> {}
    pub fn unlock_fair(guard: RwLockWriteGuard<T>) {}
    #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockWriteGuard<T>, f: F) -> U {}
    #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockWriteGuard<T>, f: F) -> U {}
    pub fn bump(guard: &mut RwLockWriteGuard<T>) {}
}
impl<T> Deref for RwLockWriteGuard<T> { type Target = T; }
#[guard(blocking)] pub struct RwLockUpgradableReadGuard<T>;
impl<T> RwLockUpgradableReadGuard<T> {
    #[same] #[becomes(exclusive)] #[passive] pub fn upgrade(guard: RwLockUpgradableReadGuard<T>) -> RwLockWriteGuard<T> {}
    #[same] #[becomes(exclusive, try)] pub fn try_upgrade(guard: RwLockUpgradableReadGuard<T>) -> Result<RwLockWriteGuard<T>, Self> {}
    #[same] #[becomes(exclusive, try)] pub fn try_upgrade_for(guard: RwLockUpgradableReadGuard<T>, d: Duration) -> Result<RwLockWriteGuard<T>, Self> {}
    #[same] #[becomes(exclusive, try)] pub fn try_upgrade_until(guard: RwLockUpgradableReadGuard<T>, at: Instant) -> Result<RwLockWriteGuard<T>, Self> {}
    #[same] #[becomes(shared)] pub fn downgrade(guard: RwLockUpgradableReadGuard<T>) -> RwLockReadGuard<T> {}
    #[becomes(exclusive)] pub fn with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> U {}
    #[becomes(exclusive, try)] pub fn try_with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> Option<U> {}
    #[becomes(exclusive, try)] pub fn try_with_upgraded_for<U, F: FnOnce(&mut T) -> U>(&mut self, d: Duration, f: F) -> Option<U> {}
    #[becomes(exclusive, try)] pub fn try_with_upgraded_until<U, F: FnOnce(&mut T) -> U>(&mut self, at: Instant, f: F) -> Option<U> {}
    pub fn unlock_fair(guard: RwLockUpgradableReadGuard<T>) {}
    #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockUpgradableReadGuard<T>, f: F) -> U {}
    #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockUpgradableReadGuard<T>, f: F) -> U {}
    pub fn bump(guard: &mut RwLockUpgradableReadGuard<T>) {}
}
impl<T> Deref for RwLockUpgradableReadGuard<T> { type Target = T; }
#[guard(blocking)] pub struct MappedRwLockReadGuard<T>;
impl<T> MappedRwLockReadGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: MappedRwLockReadGuard<T>, f: impl FnOnce(&T) -> &U) -> MappedRwLockReadGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: MappedRwLockReadGuard<T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedRwLockReadGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedRwLockReadGuard<T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<U>, (Self, E)> {}
    #[same] #[yields] pub fn try_map_or_else<U, E>(guard: MappedRwLockReadGuard<T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<U>, (Self, E)> {}
    pub fn unlock_fair(guard: MappedRwLockReadGuard<T>) {}
}
impl<T> Deref for MappedRwLockReadGuard<T> { type Target = T; }
#[guard(blocking)] pub struct MappedRwLockWriteGuard<T>;
impl<T> MappedRwLockWriteGuard<T> {
    #[same] #[yields] #[passive] pub fn map<U>(guard: MappedRwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedRwLockWriteGuard<U> {}
    #[same] #[yields] pub fn try_map<U>(guard: MappedRwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedRwLockWriteGuard<U>, Self> {}
    #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedRwLockWriteGuard<T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedRwLockWriteGuard<U>, (Self, E)> {}
    pub fn unlock_fair(guard: MappedRwLockWriteGuard<T>) {}
}
impl<T> Deref for MappedRwLockWriteGuard<T> { type Target = T; }

#[version(">=0.13")] #[lock(rwlock, reader_preferring)] pub struct RecursiveRwLock<T>;
#[version(">=0.13")] impl<T> RecursiveRwLock<T> {
    #[same] #[passive] pub fn new(value: T) -> RecursiveRwLock<T> {}
    #[same] pub fn get_mut(&mut self) -> &mut T {}
    #[same] pub fn into_inner(self) -> T {}
    #[acquire(shared)] pub fn read(&self) -> RecursiveRwLockReadGuard<T> {}
    #[acquire(shared, try)] pub fn try_read(&self) -> Option<RecursiveRwLockReadGuard<T>> {}
    #[acquire(shared, try)] pub fn try_read_for(&self, d: Duration) -> Option<RecursiveRwLockReadGuard<T>> {}
    #[acquire(shared, try)] pub fn try_read_until(&self, at: Instant) -> Option<RecursiveRwLockReadGuard<T>> {}
    #[acquire(shared)] pub fn read_arc(&self) -> ArcRwLockReadGuard<RawRwLockRecursive, T> {}
    #[acquire(shared, try)] pub fn try_read_arc(&self) -> Option<ArcRwLockReadGuard<RawRwLockRecursive, T>> {}
    #[acquire(shared, try)] pub fn try_read_arc_for(&self, d: Duration) -> Option<ArcRwLockReadGuard<RawRwLockRecursive, T>> {}
    #[acquire(shared, try)] pub fn try_read_arc_until(&self, at: Instant) -> Option<ArcRwLockReadGuard<RawRwLockRecursive, T>> {}
    #[acquire(exclusive)] pub fn write(&self) -> RecursiveRwLockWriteGuard<T> {}
    #[acquire(exclusive, try)] pub fn try_write(&self) -> Option<RecursiveRwLockWriteGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_write_for(&self, d: Duration) -> Option<RecursiveRwLockWriteGuard<T>> {}
    #[acquire(exclusive, try)] pub fn try_write_until(&self, at: Instant) -> Option<RecursiveRwLockWriteGuard<T>> {}
    #[acquire(exclusive)] pub fn write_arc(&self) -> ArcRwLockWriteGuard<RawRwLockRecursive, T> {}
    #[acquire(exclusive, try)] pub fn try_write_arc(&self) -> Option<ArcRwLockWriteGuard<RawRwLockRecursive, T>> {}
    #[acquire(exclusive, try)] pub fn try_write_arc_for(&self, d: Duration) -> Option<ArcRwLockWriteGuard<RawRwLockRecursive, T>> {}
    #[acquire(exclusive, try)] pub fn try_write_arc_until(&self, at: Instant) -> Option<ArcRwLockWriteGuard<RawRwLockRecursive, T>> {}
    #[acquire(shared, upgradable)] pub fn upgradable_read(&self) -> RecursiveRwLockUpgradableReadGuard<T> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read(&self) -> Option<RecursiveRwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_for(&self, d: Duration) -> Option<RecursiveRwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_until(&self, at: Instant) -> Option<RecursiveRwLockUpgradableReadGuard<T>> {}
    #[acquire(shared, upgradable)] pub fn upgradable_read_arc(&self) -> ArcRwLockUpgradableReadGuard<RawRwLockRecursive, T> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc(&self) -> Option<ArcRwLockUpgradableReadGuard<RawRwLockRecursive, T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_for(&self, d: Duration) -> Option<ArcRwLockUpgradableReadGuard<RawRwLockRecursive, T>> {}
    #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_until(&self, at: Instant) -> Option<ArcRwLockUpgradableReadGuard<RawRwLockRecursive, T>> {}
    pub fn is_locked(&self) -> bool {}
    pub fn is_locked_exclusive(&self) -> bool {}
}
pub type RecursiveRwLockReadGuard<T> = lock_api::RwLockReadGuard<RawRwLockRecursive, T>;
pub type RecursiveRwLockWriteGuard<T> = lock_api::RwLockWriteGuard<RawRwLockRecursive, T>;
pub type RecursiveRwLockUpgradableReadGuard<T> = lock_api::RwLockUpgradableReadGuard<RawRwLockRecursive, T>;
pub type MappedRecursiveRwLockReadGuard<T> = lock_api::MappedRwLockReadGuard<RawRwLockRecursive, T>;
pub type MappedRecursiveRwLockWriteGuard<T> = lock_api::MappedRwLockWriteGuard<RawRwLockRecursive, T>;

pub struct Condvar;
impl Condvar {
    #[passive] pub fn new() -> Condvar {}
    pub fn wait<T>(&self, guard: &mut MutexGuard<T>) {}
    pub fn wait_for<T>(&self, guard: &mut MutexGuard<T>, d: Duration) -> WaitTimeoutResult {}
    pub fn wait_until<T>(&self, guard: &mut MutexGuard<T>, at: Instant) -> WaitTimeoutResult {}
    pub fn wait_while<T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<T>, f: F) {}
    pub fn wait_while_for<T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<T>, f: F, d: Duration) -> WaitTimeoutResult {}
    pub fn wait_while_until<T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<T>, f: F, at: Instant) -> WaitTimeoutResult {}
    pub fn notify_one(&self) -> bool {}
    pub fn notify_all(&self) -> usize {}
}
pub struct WaitTimeoutResult;
impl WaitTimeoutResult { pub fn timed_out(&self) -> bool {} }
pub struct Once;
impl Once {
    #[passive] pub fn new() -> Once {}
    pub fn call_once<F: FnOnce()>(&self, f: F) {}
    pub fn call_once_force<F: FnOnce(OnceState)>(&self, f: F) {}
    #[version(">=0.13")] pub fn wait(&self) {}
    #[version(">=0.13")] pub fn wait_force(&self) {}
}
pub enum OnceState { New, Poisoned, InProgress, Done }
impl<T> Mutex<T> { #[unlocks] pub fn force_unlock(&self) {} #[unlocks] pub fn force_unlock_fair(&self) {} }
impl<T> RwLock<T> { #[unlocks] pub fn force_unlock_read(&self) {} #[unlocks] pub fn force_unlock_write(&self) {} }
impl RawMutex { #[acquire(exclusive)] #[forget] pub fn lock(&self) {} #[unlocks] pub fn unlock(&self) {} #[unlocks] pub fn unlock_fair(&self) {} }
