// Library model of `heed` 0.23. An environment is a mutex whose guard is the write transaction.

pub type Result<T> = std::result::Result<T, heed::Error>;
#[lock(mutex)] pub struct Env;
impl Env { #[same] pub fn clone(&self) -> Env {} #[acquire(exclusive)] pub fn write_txn(&self) -> Result<RwTxn> {} }
#[guard(blocking)] pub struct RwTxn;
impl RwTxn { pub fn commit(self) -> Result<()> {} pub fn abort(self) {} }
#[signatures] impl heed::EnvOpenOptions {
    fn map_size() -> &mut Self {} fn max_dbs() -> &mut Self {} fn max_readers() -> &mut Self {} fn flags() -> &mut Self {} fn open() -> Result<Env> {}
}
#[signatures] impl heed::Env { fn read_txn() -> Result<heed::RoTxn> {} }
