// Library model of `fs2` 0.4. Calls in method form are those of `std::fs::File`.

#[signatures] impl fs2::FileExt {
    #[acquire(exclusive)] fn lock_exclusive() -> std::io::Result<()> {} #[acquire(exclusive, try)] fn try_lock_exclusive() -> std::io::Result<()> {}
    #[acquire(shared)] fn lock_shared() -> std::io::Result<()> {} #[acquire(shared, try)] fn try_lock_shared() -> std::io::Result<()> {}
    #[unlocks] fn unlock() -> std::io::Result<()> {}
}
