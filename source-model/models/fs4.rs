// Library model of `fs4` 1.1. Calls in method form are those of `std::fs::File`.

#[signatures] impl fs4::FileExt {
    #[acquire(exclusive)] fn lock() -> std::io::Result<()> {} #[acquire(exclusive, try)] fn try_lock() -> Result<(), fs4::TryLockError> {}
    #[acquire(shared)] fn lock_shared() -> std::io::Result<()> {} #[acquire(shared, try)] fn try_lock_shared() -> Result<(), fs4::TryLockError> {}
    #[unlocks] fn unlock() -> std::io::Result<()> {}
}
