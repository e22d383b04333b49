// Library model of `lock_api` 0.4, 0.5. Its locks wrap a raw lock `R`, which decides if readers
// queue behind a waiting writer. They are assumed to, as in `parking_lot`. `unlocked` is `#[lazy]`
// because its closure does not run under the guard.

pub use lock_api::mutex::{ArcMutexGuard, MappedMutexGuard, Mutex, MutexGuard};
pub use lock_api::remutex::{ArcReentrantMutexGuard, MappedReentrantMutexGuard, ReentrantMutex, ReentrantMutexGuard};
pub use lock_api::rwlock::{ArcRwLockReadGuard, ArcRwLockUpgradableReadGuard, ArcRwLockWriteGuard, MappedRwLockReadGuard, MappedRwLockWriteGuard, RwLock, RwLockReadGuard, RwLockUpgradableReadGuard, RwLockWriteGuard};
pub mod mutex {
    use std::time::{Duration, Instant};
    #[lock(mutex)] pub struct Mutex<R, T>;
    impl<R, T> Mutex<R, T> {
        #[same] #[passive] pub fn new(value: T) -> Mutex<R, T> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
        #[same] pub fn from_raw(raw: R, value: T) -> Mutex<R, T> {}
        #[same] #[version("<0.5")] pub fn const_new(raw: R, value: T) -> Mutex<R, T> {}
        #[acquire(exclusive)] pub fn lock(&self) -> MutexGuard<R, T> {}
        #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<MutexGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_for(&self, d: Duration) -> Option<MutexGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_until(&self, at: Instant) -> Option<MutexGuard<R, T>> {}
        #[acquire(exclusive)] pub fn lock_arc(&self) -> ArcMutexGuard<R, T> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc(&self) -> Option<ArcMutexGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc_for(&self, d: Duration) -> Option<ArcMutexGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc_until(&self, at: Instant) -> Option<ArcMutexGuard<R, T>> {}
        pub fn is_locked(&self) -> bool {}
    }
    #[guard(blocking)] pub struct MutexGuard<R, T>;
    impl<R, T> MutexGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MutexGuard<R, T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MutexGuard<R, T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MutexGuard<R, T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedMutexGuard<R, U>, (Self, E)> {}
        #[same] #[forget] pub fn leak(guard: MutexGuard<R, T>) -> &mut T {}
        pub fn unlock_fair(guard: MutexGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut MutexGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut MutexGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut MutexGuard<R, T>) {}
    }
    impl<R, T> Deref for MutexGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct MappedMutexGuard<R, T>;
    impl<R, T> MappedMutexGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MappedMutexGuard<R, T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedMutexGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MappedMutexGuard<R, T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedMutexGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedMutexGuard<R, T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedMutexGuard<R, U>, (Self, E)> {}
        pub fn unlock_fair(guard: MappedMutexGuard<R, T>) {}
    }
    impl<R, T> Deref for MappedMutexGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct ArcMutexGuard<R, T>;
    impl<R, T> ArcMutexGuard<R, T> {
        pub fn into_arc(guard: ArcMutexGuard<R, T>) -> std::sync::Arc<Mutex<R, T>> {}
        pub fn into_arc_fair(guard: ArcMutexGuard<R, T>) -> std::sync::Arc<Mutex<R, T>> {}
        pub fn unlock_fair(guard: ArcMutexGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ArcMutexGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ArcMutexGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut ArcMutexGuard<R, T>) {}
    }
    impl<R, T> Deref for ArcMutexGuard<R, T> { type Target = T; }
}
pub mod remutex {
    use std::time::{Duration, Instant};
    #[lock(mutex, reentrant)] pub struct ReentrantMutex<R, G, T>;
    impl<R, G, T> ReentrantMutex<R, G, T> {
        #[same] #[passive] pub fn new(value: T) -> ReentrantMutex<R, G, T> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
        #[same] pub fn from_raw(raw: R, thread: G, value: T) -> ReentrantMutex<R, G, T> {}
        #[same] #[version("<0.5")] pub fn const_new(raw: R, thread: G, value: T) -> ReentrantMutex<R, G, T> {}
        #[acquire(exclusive)] pub fn lock(&self) -> ReentrantMutexGuard<R, G, T> {}
        #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<ReentrantMutexGuard<R, G, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_for(&self, d: Duration) -> Option<ReentrantMutexGuard<R, G, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_until(&self, at: Instant) -> Option<ReentrantMutexGuard<R, G, T>> {}
        #[acquire(exclusive)] pub fn lock_arc(&self) -> ArcReentrantMutexGuard<R, G, T> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc(&self) -> Option<ArcReentrantMutexGuard<R, G, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc_for(&self, d: Duration) -> Option<ArcReentrantMutexGuard<R, G, T>> {}
        #[acquire(exclusive, try)] pub fn try_lock_arc_until(&self, at: Instant) -> Option<ArcReentrantMutexGuard<R, G, T>> {}
        pub fn is_locked(&self) -> bool {}
    }
    #[guard(blocking)] pub struct ReentrantMutexGuard<R, G, T>;
    impl<R, G, T> ReentrantMutexGuard<R, G, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: ReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> &U) -> MappedReentrantMutexGuard<R, G, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: ReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedReentrantMutexGuard<R, G, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: ReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedReentrantMutexGuard<R, G, U>, (Self, E)> {}
        pub fn unlock_fair(guard: ReentrantMutexGuard<R, G, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ReentrantMutexGuard<R, G, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ReentrantMutexGuard<R, G, T>, f: F) -> U {}
        pub fn bump(guard: &mut ReentrantMutexGuard<R, G, T>) {}
    }
    impl<R, G, T> Deref for ReentrantMutexGuard<R, G, T> { type Target = T; }
    #[guard(blocking)] pub struct MappedReentrantMutexGuard<R, G, T>;
    impl<R, G, T> MappedReentrantMutexGuard<R, G, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MappedReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> &U) -> MappedReentrantMutexGuard<R, G, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MappedReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedReentrantMutexGuard<R, G, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedReentrantMutexGuard<R, G, T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedReentrantMutexGuard<R, G, U>, (Self, E)> {}
        pub fn unlock_fair(guard: MappedReentrantMutexGuard<R, G, T>) {}
    }
    impl<R, G, T> Deref for MappedReentrantMutexGuard<R, G, T> { type Target = T; }
    #[guard(blocking)] pub struct ArcReentrantMutexGuard<R, G, T>;
    impl<R, G, T> ArcReentrantMutexGuard<R, G, T> {
        pub fn into_arc(guard: ArcReentrantMutexGuard<R, G, T>) -> std::sync::Arc<ReentrantMutex<R, G, T>> {}
        pub fn into_arc_fair(guard: ArcReentrantMutexGuard<R, G, T>) -> std::sync::Arc<ReentrantMutex<R, G, T>> {}
        pub fn unlock_fair(guard: ArcReentrantMutexGuard<R, G, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ArcReentrantMutexGuard<R, G, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ArcReentrantMutexGuard<R, G, T>, f: F) -> U {}
        pub fn bump(guard: &mut ArcReentrantMutexGuard<R, G, T>) {}
    }
    impl<R, G, T> Deref for ArcReentrantMutexGuard<R, G, T> { type Target = T; }
}
pub mod rwlock {
    use std::time::{Duration, Instant};
    #[lock(rwlock)] pub struct RwLock<R, T>;
    impl<R, T> RwLock<R, T> {
        #[same] #[passive] pub fn new(value: T) -> RwLock<R, T> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
        #[same] pub fn from_raw(raw: R, value: T) -> RwLock<R, T> {}
        #[same] #[version("<0.5")] pub fn const_new(raw: R, value: T) -> RwLock<R, T> {}
        #[acquire(shared)] pub fn read(&self) -> RwLockReadGuard<R, T> {}
        #[acquire(shared, try)] pub fn try_read(&self) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] pub fn try_read_for(&self, d: Duration) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] pub fn try_read_until(&self, at: Instant) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared)] pub fn read_arc(&self) -> ArcRwLockReadGuard<R, T> {}
        #[acquire(shared, try)] pub fn try_read_arc(&self) -> Option<ArcRwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] pub fn try_read_arc_for(&self, d: Duration) -> Option<ArcRwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] pub fn try_read_arc_until(&self, at: Instant) -> Option<ArcRwLockReadGuard<R, T>> {}
        #[acquire(exclusive)] pub fn write(&self) -> RwLockWriteGuard<R, T> {}
        #[acquire(exclusive, try)] pub fn try_write(&self) -> Option<RwLockWriteGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_write_for(&self, d: Duration) -> Option<RwLockWriteGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_write_until(&self, at: Instant) -> Option<RwLockWriteGuard<R, T>> {}
        #[acquire(exclusive)] pub fn write_arc(&self) -> ArcRwLockWriteGuard<R, T> {}
        #[acquire(exclusive, try)] pub fn try_write_arc(&self) -> Option<ArcRwLockWriteGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_write_arc_for(&self, d: Duration) -> Option<ArcRwLockWriteGuard<R, T>> {}
        #[acquire(exclusive, try)] pub fn try_write_arc_until(&self, at: Instant) -> Option<ArcRwLockWriteGuard<R, T>> {}
        #[acquire(shared, upgradable)] pub fn upgradable_read(&self) -> RwLockUpgradableReadGuard<R, T> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read(&self) -> Option<RwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_for(&self, d: Duration) -> Option<RwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_until(&self, at: Instant) -> Option<RwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, upgradable)] pub fn upgradable_read_arc(&self) -> ArcRwLockUpgradableReadGuard<R, T> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc(&self) -> Option<ArcRwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_for(&self, d: Duration) -> Option<ArcRwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, upgradable, try)] pub fn try_upgradable_read_arc_until(&self, at: Instant) -> Option<ArcRwLockUpgradableReadGuard<R, T>> {}
        #[acquire(shared, recursive)] #[version("<0.5")] pub fn read_recursive(&self) -> RwLockReadGuard<R, T> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_recursive(&self) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_recursive_for(&self, d: Duration) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_recursive_until(&self, at: Instant) -> Option<RwLockReadGuard<R, T>> {}
        #[acquire(shared, recursive)] pub fn read_arc_recursive(&self) -> ArcRwLockReadGuard<R, T> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_recursive_arc(&self) -> Option<ArcRwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_arc_recursive_for(&self, d: Duration) -> Option<ArcRwLockReadGuard<R, T>> {}
        #[acquire(shared, try)] #[version("<0.5")] pub fn try_read_arc_recursive_until(&self, at: Instant) -> Option<ArcRwLockReadGuard<R, T>> {}
        pub fn is_locked(&self) -> bool {}
        pub fn is_locked_exclusive(&self) -> bool {}
    }
    #[guard(blocking)] pub struct RwLockReadGuard<R, T>;
    impl<R, T> RwLockReadGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockReadGuard<R, T>, f: impl FnOnce(&T) -> &U) -> MappedRwLockReadGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: RwLockReadGuard<R, T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedRwLockReadGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: RwLockReadGuard<R, T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<R, U>, (Self, E)> {}
        pub fn unlock_fair(guard: RwLockReadGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockReadGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockReadGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut RwLockReadGuard<R, T>) {}
    }
    impl<R, T> Deref for RwLockReadGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct RwLockWriteGuard<R, T>;
    impl<R, T> RwLockWriteGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: RwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedRwLockWriteGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: RwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedRwLockWriteGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: RwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedRwLockWriteGuard<R, U>, (Self, E)> {}
        #[same] #[becomes(shared)] pub fn downgrade(guard: RwLockWriteGuard<R, T>) -> RwLockReadGuard<R, T> {}
        #[same] #[becomes(shared, upgradable)] pub fn downgrade_to_upgradable(guard: RwLockWriteGuard<R, T>) -> RwLockUpgradableReadGuard<R, T> {}
        pub fn unlock_fair(guard: RwLockWriteGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockWriteGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockWriteGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut RwLockWriteGuard<R, T>) {}
    }
    impl<R, T> Deref for RwLockWriteGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct RwLockUpgradableReadGuard<R, T>;
    impl<R, T> RwLockUpgradableReadGuard<R, T> {
        #[same] #[becomes(exclusive)] #[passive] pub fn upgrade(guard: RwLockUpgradableReadGuard<R, T>) -> RwLockWriteGuard<R, T> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade(guard: RwLockUpgradableReadGuard<R, T>) -> Result<RwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade_for(guard: RwLockUpgradableReadGuard<R, T>, d: Duration) -> Result<RwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade_until(guard: RwLockUpgradableReadGuard<R, T>, at: Instant) -> Result<RwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(shared)] pub fn downgrade(guard: RwLockUpgradableReadGuard<R, T>) -> RwLockReadGuard<R, T> {}
        #[becomes(exclusive)] pub fn with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> U {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> Option<U> {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded_for<U, F: FnOnce(&mut T) -> U>(&mut self, d: Duration, f: F) -> Option<U> {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded_until<U, F: FnOnce(&mut T) -> U>(&mut self, at: Instant, f: F) -> Option<U> {}
        pub fn unlock_fair(guard: RwLockUpgradableReadGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut RwLockUpgradableReadGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut RwLockUpgradableReadGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut RwLockUpgradableReadGuard<R, T>) {}
    }
    impl<R, T> Deref for RwLockUpgradableReadGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct MappedRwLockReadGuard<R, T>;
    impl<R, T> MappedRwLockReadGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MappedRwLockReadGuard<R, T>, f: impl FnOnce(&T) -> &U) -> MappedRwLockReadGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MappedRwLockReadGuard<R, T>, f: impl FnOnce(&T) -> Option<&U>) -> Result<MappedRwLockReadGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedRwLockReadGuard<R, T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<R, U>, (Self, E)> {}
        #[same] #[yields] pub fn try_map_or_else<U, E>(guard: MappedRwLockReadGuard<R, T>, f: impl FnOnce(&T) -> Result<&U, E>) -> Result<MappedRwLockReadGuard<R, U>, (Self, E)> {}
        pub fn unlock_fair(guard: MappedRwLockReadGuard<R, T>) {}
    }
    impl<R, T> Deref for MappedRwLockReadGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct MappedRwLockWriteGuard<R, T>;
    impl<R, T> MappedRwLockWriteGuard<R, T> {
        #[same] #[yields] #[passive] pub fn map<U>(guard: MappedRwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> &mut U) -> MappedRwLockWriteGuard<R, U> {}
        #[same] #[yields] pub fn try_map<U>(guard: MappedRwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> Option<&mut U>) -> Result<MappedRwLockWriteGuard<R, U>, Self> {}
        #[same] #[yields] pub fn try_map_or_err<U, E>(guard: MappedRwLockWriteGuard<R, T>, f: impl FnOnce(&mut T) -> Result<&mut U, E>) -> Result<MappedRwLockWriteGuard<R, U>, (Self, E)> {}
        pub fn unlock_fair(guard: MappedRwLockWriteGuard<R, T>) {}
    }
    impl<R, T> Deref for MappedRwLockWriteGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct ArcRwLockReadGuard<R, T>;
    impl<R, T> ArcRwLockReadGuard<R, T> {
        pub fn into_arc(guard: ArcRwLockReadGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn into_arc_fair(guard: ArcRwLockReadGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn unlock_fair(guard: ArcRwLockReadGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ArcRwLockReadGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ArcRwLockReadGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut ArcRwLockReadGuard<R, T>) {}
    }
    impl<R, T> Deref for ArcRwLockReadGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct ArcRwLockWriteGuard<R, T>;
    impl<R, T> ArcRwLockWriteGuard<R, T> {
        #[same] #[becomes(shared)] pub fn downgrade(guard: ArcRwLockWriteGuard<R, T>) -> ArcRwLockReadGuard<R, T> {}
        #[same] #[becomes(shared, upgradable)] pub fn downgrade_to_upgradable(guard: ArcRwLockWriteGuard<R, T>) -> ArcRwLockUpgradableReadGuard<R, T> {}
        pub fn into_arc(guard: ArcRwLockWriteGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn into_arc_fair(guard: ArcRwLockWriteGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn unlock_fair(guard: ArcRwLockWriteGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ArcRwLockWriteGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ArcRwLockWriteGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut ArcRwLockWriteGuard<R, T>) {}
    }
    impl<R, T> Deref for ArcRwLockWriteGuard<R, T> { type Target = T; }
    #[guard(blocking)] pub struct ArcRwLockUpgradableReadGuard<R, T>;
    impl<R, T> ArcRwLockUpgradableReadGuard<R, T> {
        #[same] #[becomes(exclusive)] #[passive] pub fn upgrade(guard: ArcRwLockUpgradableReadGuard<R, T>) -> ArcRwLockWriteGuard<R, T> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade(guard: ArcRwLockUpgradableReadGuard<R, T>) -> Result<ArcRwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade_for(guard: ArcRwLockUpgradableReadGuard<R, T>, d: Duration) -> Result<ArcRwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade_until(guard: ArcRwLockUpgradableReadGuard<R, T>, at: Instant) -> Result<ArcRwLockWriteGuard<R, T>, Self> {}
        #[same] #[becomes(shared)] pub fn downgrade(guard: ArcRwLockUpgradableReadGuard<R, T>) -> ArcRwLockReadGuard<R, T> {}
        #[becomes(exclusive)] pub fn with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> U {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded<U, F: FnOnce(&mut T) -> U>(&mut self, f: F) -> Option<U> {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded_for<U, F: FnOnce(&mut T) -> U>(&mut self, d: Duration, f: F) -> Option<U> {}
        #[becomes(exclusive, try)] pub fn try_with_upgraded_until<U, F: FnOnce(&mut T) -> U>(&mut self, at: Instant, f: F) -> Option<U> {}
        pub fn into_arc(guard: ArcRwLockUpgradableReadGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn into_arc_fair(guard: ArcRwLockUpgradableReadGuard<R, T>) -> std::sync::Arc<RwLock<R, T>> {}
        pub fn unlock_fair(guard: ArcRwLockUpgradableReadGuard<R, T>) {}
        #[unlocks] pub fn unlocked<U, F: FnOnce() -> U>(guard: &mut ArcRwLockUpgradableReadGuard<R, T>, f: F) -> U {}
        #[unlocks] pub fn unlocked_fair<U, F: FnOnce() -> U>(guard: &mut ArcRwLockUpgradableReadGuard<R, T>, f: F) -> U {}
        pub fn bump(guard: &mut ArcRwLockUpgradableReadGuard<R, T>) {}
    }
    impl<R, T> Deref for ArcRwLockUpgradableReadGuard<R, T> { type Target = T; }
}
use std::time::{Duration, Instant};
#[version(">=0.5")] pub struct Condvar<C>;
#[version(">=0.5")] impl<C> Condvar<C> {
    pub fn wait<R, T>(&self, guard: &mut MutexGuard<R, T>) {}
    pub fn wait_for<R, T>(&self, guard: &mut MutexGuard<R, T>, d: Duration) -> WaitTimeoutResult {}
    pub fn wait_until<R, T>(&self, guard: &mut MutexGuard<R, T>, at: Instant) -> WaitTimeoutResult {}
    pub fn wait_while<R, T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<R, T>, f: F) {}
    pub fn wait_while_for<R, T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<R, T>, f: F, d: Duration) -> WaitTimeoutResult {}
    pub fn wait_while_until<R, T, F: FnMut(&mut T) -> bool>(&self, guard: &mut MutexGuard<R, T>, f: F, at: Instant) -> WaitTimeoutResult {}
}
#[version(">=0.5")] pub use parking_lot::WaitTimeoutResult;
