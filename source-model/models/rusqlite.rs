// Library model of `rusqlite` 0.44. It has only signatures.
// `Statement` also stands for `CachedStatement`, which dereferences to it.

pub type Result<T, E = rusqlite::Error> = std::result::Result<T, E>;
#[signatures] impl rusqlite::Connection {
    fn open() -> Result<Self> {} fn open_with_flags() -> Result<Self> {} fn open_in_memory() -> Result<Self> {}
    fn transaction() -> Result<rusqlite::Transaction> {} fn transaction_with_behavior() -> Result<rusqlite::Transaction> {}
    fn unchecked_transaction() -> Result<rusqlite::Transaction> {} fn prepare() -> Result<rusqlite::Statement> {}
    fn prepare_cached() -> Result<rusqlite::Statement> {} fn execute() -> Result<usize> {} fn execute_batch() -> Result<()> {}
    fn pragma_update() -> Result<()> {} fn query_row<T, P>(sql: &str, params: P, f: impl FnOnce(&rusqlite::Row) -> Result<T>) -> Result<T> {}
}
#[signatures] impl rusqlite::Transaction {
    fn commit() -> Result<()> {} fn rollback() -> Result<()> {} fn prepare() -> Result<rusqlite::Statement> {}
    fn prepare_cached() -> Result<rusqlite::Statement> {} fn execute() -> Result<usize> {} fn execute_batch() -> Result<()> {}
    fn pragma_update() -> Result<()> {} fn query_row<T, P>(sql: &str, params: P, f: impl FnOnce(&rusqlite::Row) -> Result<T>) -> Result<T> {}
}
#[signatures] impl rusqlite::Statement {
    fn execute() -> Result<usize> {} fn exists() -> Result<bool> {} fn query() -> Result<rusqlite::Rows> {} fn raw_query() -> rusqlite::Rows {}
    fn query_row<T, P>(params: P, f: impl FnOnce(&rusqlite::Row) -> Result<T>) -> Result<T> {}
    fn query_map<T, P>(params: P, f: impl FnMut(&rusqlite::Row) -> Result<T>) -> Result<impl Iterator<Item = Result<T>>> {}
}
#[signatures] impl rusqlite::Rows { fn next() -> Result<Option<&rusqlite::Row>> {} }
#[signatures] impl rusqlite::Row { fn get<I, T>() -> Result<T> {} fn get_ref() -> Result<rusqlite::types::ValueRef> {} }
