// Library model of `redb` 2.6, 5.0. A database is a mutex whose guard is the write transaction.

#[lock(mutex)] pub struct Database;
impl Database { #[acquire(exclusive)] pub fn begin_write(&self) -> Result<WriteTransaction, redb::TransactionError> {} }
impl Database { #[acquire(exclusive, try)] pub fn try_begin_write(&self) -> Result<WriteTransaction, redb::TransactionError> {} }
#[guard(blocking)] pub struct WriteTransaction;
impl WriteTransaction { pub fn commit(self) -> Result<(), redb::CommitError> {} pub fn abort(self) -> Result<(), redb::StorageError> {} }
#[signatures] impl redb::Database {
    fn create() -> Result<Database, redb::DatabaseError> {} fn open() -> Result<Database, redb::DatabaseError> {} fn builder() -> redb::Builder {}
    fn begin_read() -> Result<redb::ReadTransaction, redb::TransactionError> {}
}
#[signatures] impl redb::Builder {
    fn set_cache_size() -> &mut Self {} fn create() -> Result<Database, redb::DatabaseError> {} fn open() -> Result<Database, redb::DatabaseError> {}
    fn create_file() -> Result<Database, redb::DatabaseError> {} fn create_with_backend() -> Result<Database, redb::DatabaseError> {}
}
#[signatures] impl redb::WriteTransaction { fn open_table() -> Result<redb::Table, redb::TableError> {} }
