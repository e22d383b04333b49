// Library model of `spin` 0.9, 0.10, 0.12. Readers never queue behind a waiting writer.

pub use spin::barrier::Barrier;
pub use spin::lazy::Lazy;
pub use spin::lazy::Lazy as LazyLock;
pub use spin::mutex::{Mutex, MutexGuard};
pub use spin::once::Once;
pub use spin::rwlock::{RwLock, RwLockReadGuard, RwLockUpgradableGuard, RwLockWriteGuard};
pub mod mutex {
    pub use self::fair::{FairMutex, FairMutexGuard};
    pub use self::spin::{SpinMutex, SpinMutexGuard};
    pub use self::ticket::{TicketMutex, TicketMutexGuard};
    #[lock(mutex)] pub struct Mutex<T>;
    impl<T> Mutex<T> {
        #[same] #[passive] pub fn new(value: T) -> Mutex<T> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
        #[acquire(exclusive)] pub fn lock(&self) -> MutexGuard<T> {}
        #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<MutexGuard<T>> {}
    }
    #[guard(blocking)] pub struct MutexGuard<T>;
    impl<T> MutexGuard<T> { #[same] #[forget] pub fn leak(guard: MutexGuard<T>) -> &mut T {} }
    impl<T> Deref for MutexGuard<T> { type Target = T; }
    pub mod fair {
        #[lock(mutex)] pub struct FairMutex<T>;
        impl<T> FairMutex<T> {
            #[same] #[passive] pub fn new(value: T) -> FairMutex<T> {}
            #[same] pub fn get_mut(&mut self) -> &mut T {}
            #[same] pub fn into_inner(self) -> T {}
            #[acquire(exclusive)] pub fn lock(&self) -> FairMutexGuard<T> {}
            #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<FairMutexGuard<T>> {}
            #[acquire(exclusive, try)] pub fn try_lock_starver(&self) -> Result<FairMutexGuard<T>, LockRejectReason> {}
        }
        #[guard(blocking)] pub struct FairMutexGuard<T>;
        impl<T> FairMutexGuard<T> { #[same] #[forget] pub fn leak(guard: FairMutexGuard<T>) -> &mut T {} }
        impl<T> Deref for FairMutexGuard<T> { type Target = T; }
        pub enum LockRejectReason { Locked, Starved }
    }
    pub mod spin {
        #[lock(mutex)] pub struct SpinMutex<T>;
        impl<T> SpinMutex<T> {
            #[same] #[passive] pub fn new(value: T) -> SpinMutex<T> {}
            #[same] pub fn get_mut(&mut self) -> &mut T {}
            #[same] pub fn into_inner(self) -> T {}
            #[acquire(exclusive)] pub fn lock(&self) -> SpinMutexGuard<T> {}
            #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<SpinMutexGuard<T>> {}
            #[acquire(exclusive, try)] pub fn try_lock_weak(&self) -> Option<SpinMutexGuard<T>> {}
        }
        #[guard(blocking)] pub struct SpinMutexGuard<T>;
        impl<T> SpinMutexGuard<T> { #[same] #[forget] pub fn leak(guard: SpinMutexGuard<T>) -> &mut T {} }
        impl<T> Deref for SpinMutexGuard<T> { type Target = T; }
    }
    pub mod ticket {
        #[lock(mutex)] pub struct TicketMutex<T>;
        impl<T> TicketMutex<T> {
            #[same] #[passive] pub fn new(value: T) -> TicketMutex<T> {}
            #[same] pub fn get_mut(&mut self) -> &mut T {}
            #[same] pub fn into_inner(self) -> T {}
            #[acquire(exclusive)] pub fn lock(&self) -> TicketMutexGuard<T> {}
            #[acquire(exclusive, try)] pub fn try_lock(&self) -> Option<TicketMutexGuard<T>> {}
        }
        #[guard(blocking)] pub struct TicketMutexGuard<T>;
        impl<T> TicketMutexGuard<T> { #[same] #[forget] pub fn leak(guard: TicketMutexGuard<T>) -> &mut T {} }
        impl<T> Deref for TicketMutexGuard<T> { type Target = T; }
    }
}
pub mod rwlock {
    #[lock(rwlock, reader_preferring)] pub struct RwLock<T>;
    impl<T> RwLock<T> {
        #[same] #[passive] pub fn new(value: T) -> RwLock<T> {}
        #[acquire(shared)] pub fn read(&self) -> RwLockReadGuard<T> {}
        #[acquire(exclusive)] pub fn write(&self) -> RwLockWriteGuard<T> {}
        #[acquire(shared, upgradable, bars_readers)] pub fn upgradeable_read(&self) -> RwLockUpgradableGuard<T> {}
        #[acquire(shared, try)] pub fn try_read(&self) -> Option<RwLockReadGuard<T>> {}
        #[acquire(exclusive, try)] pub fn try_write(&self) -> Option<RwLockWriteGuard<T>> {}
        #[acquire(exclusive, try)] pub fn try_write_weak(&self) -> Option<RwLockWriteGuard<T>> {}
        #[acquire(shared, upgradable, bars_readers, try)] pub fn try_upgradeable_read(&self) -> Option<RwLockUpgradableGuard<T>> {}
        #[same] pub fn get_mut(&mut self) -> &mut T {}
        #[same] pub fn into_inner(self) -> T {}
    }
    #[guard(blocking)] pub struct RwLockReadGuard<T>;
    impl<T> RwLockReadGuard<T> { #[same] #[forget] pub fn leak(guard: RwLockReadGuard<T>) -> &T {} }
    impl<T> Deref for RwLockReadGuard<T> { type Target = T; }
    #[guard(blocking)] pub struct RwLockWriteGuard<T>;
    impl<T> RwLockWriteGuard<T> {
        #[same] #[becomes(shared)] pub fn downgrade(self) -> RwLockReadGuard<T> {}
        #[same] #[becomes(shared, upgradable)] pub fn downgrade_to_upgradeable(self) -> RwLockUpgradableGuard<T> {}
        #[same] #[forget] pub fn leak(guard: RwLockWriteGuard<T>) -> &mut T {}
    }
    impl<T> Deref for RwLockWriteGuard<T> { type Target = T; }
    #[guard(blocking)] pub struct RwLockUpgradableGuard<T>;
    impl<T> RwLockUpgradableGuard<T> {
        #[same] #[becomes(exclusive)] #[passive] pub fn upgrade(self) -> RwLockWriteGuard<T> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade(self) -> Result<RwLockWriteGuard<T>, Self> {}
        #[same] #[becomes(exclusive, try)] pub fn try_upgrade_weak(self) -> Result<RwLockWriteGuard<T>, Self> {}
        #[same] #[becomes(shared)] pub fn downgrade(self) -> RwLockReadGuard<T> {}
        #[same] #[forget] pub fn leak(guard: RwLockUpgradableGuard<T>) -> &T {}
    }
    impl<T> Deref for RwLockUpgradableGuard<T> { type Target = T; }
}
pub mod lock_api {
    pub type Mutex<T> = ::lock_api::Mutex<spin::Mutex<()>, T>;
    pub type MutexGuard<T> = ::lock_api::MutexGuard<spin::Mutex<()>, T>;
    pub type MappedMutexGuard<T> = ::lock_api::MappedMutexGuard<spin::Mutex<()>, T>;
    // The `RwLock` of `lock_api` would make readers queue.
    pub use spin::{RwLock, RwLockReadGuard, RwLockWriteGuard};
}
pub mod once {
    pub struct Once<T = ()>;
    impl<T> Once<T> {
        #[passive] pub fn new() -> Once<T> {}
        #[same] pub fn initialized(value: T) -> Once<T> {}
        #[same] pub fn call_once<F: FnOnce() -> T>(&self, f: F) -> &T {}
        #[same] pub fn try_call_once<E, F: FnOnce() -> Result<T, E>>(&self, f: F) -> Result<&T, E> {}
        #[same] pub fn wait(&self) -> &T {}
        #[same] pub fn poll(&self) -> Option<&T> {}
        #[same] pub fn get(&self) -> Option<&T> {}
        #[same] pub fn get_unchecked(&self) -> &T {}
        #[same] pub fn get_mut(&mut self) -> Option<&mut T> {}
        #[same] pub fn try_into_inner(self) -> Option<T> {}
    }
}
pub mod lazy {
    pub struct Lazy<T, F>;
    impl<T, F> Lazy<T, F> { #[same] #[lazy] #[passive] pub fn new<G: FnOnce() -> T>(f: G) -> Lazy<T, G> {} #[same] pub fn force(lazy: &Lazy<T, F>) -> &T {} }
    impl<T, F> Deref for Lazy<T, F> { type Target = T; }
}
pub mod lazylock { pub use spin::lazy::Lazy as LazyLock; }
pub mod barrier {
    pub struct Barrier;
    impl Barrier { #[passive] pub fn new(n: usize) -> Barrier {} pub fn wait(&self) -> std::sync::BarrierWaitResult {} }
}
