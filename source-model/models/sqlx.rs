// Library model of `sqlx` 0.9.
// A pool is a semaphore whose permits are connections. `Pool::close` takes effect before its future
// is polled, so it is not an `async fn`.

pub use sqlx::pool::Pool;
pub type PgPool = Pool<sqlx::Postgres>; pub type MySqlPool = Pool<sqlx::MySql>; pub type SqlitePool = Pool<sqlx::Sqlite>; pub type AnyPool = Pool<sqlx::Any>;
pub mod postgres { pub use sqlx::PgPool; } pub mod mysql { pub use sqlx::MySqlPool; } pub mod sqlite { pub use sqlx::SqlitePool; }
pub mod pool {
    #[lock(semaphore)] #[hollow] pub struct Pool<D>; #[guard(task)] #[hollow] pub struct PoolConnection<D>;
    impl<D> Pool<D> {
        #[same] pub fn clone(&self) -> Pool<D> {} pub async fn connect(url: &str) -> Result<Pool<D>, sqlx::Error> {}
        #[acquire(shared)] pub async fn acquire(&self) -> Result<PoolConnection<D>, sqlx::Error> {} #[acquire(shared, try)] pub fn try_acquire(&self) -> Option<PoolConnection<D>> {}
        #[acquire(shared)] pub async fn begin(&self) -> Result<sqlx::Transaction<D>, sqlx::Error> {}
        pub async fn try_begin(&self) -> Result<Option<sqlx::Transaction<D>>, sqlx::Error> {}
        pub fn close(&self) -> impl Future<Output = ()> {}
    }
    impl<D> PoolConnection<D> { pub async fn begin(&mut self) -> Result<sqlx::Transaction<D>, sqlx::Error> {} }
}
#[guard(task)] #[hollow] pub struct Transaction<D>;
impl<D> Transaction<D> { pub async fn commit(self) -> Result<(), sqlx::Error> {} pub async fn rollback(self) -> Result<(), sqlx::Error> {} }

pub type Result<T, E = sqlx::Error> = std::result::Result<T, E>;
// `Row` and `QueryResult` stand for the types of any database.
#[signatures] impl sqlx {
    fn query() -> sqlx::query::Query {} fn query_as<D, O>() -> sqlx::query::QueryAs<D, O> {}
    fn query_scalar<D, O>() -> sqlx::query::QueryScalar<D, O> {}
}
#[signatures] impl sqlx::query::Query {
    fn bind() -> Self {} async fn fetch_one() -> Result<sqlx::Row> {} async fn fetch_optional() -> Result<Option<sqlx::Row>> {}
    async fn fetch_all() -> Result<Vec<sqlx::Row>> {} async fn execute() -> Result<sqlx::QueryResult> {}
}
#[signatures] impl<D, O> sqlx::query::QueryAs<D, O> {
    fn bind() -> Self {} async fn fetch_one() -> Result<O> {} async fn fetch_optional() -> Result<Option<O>> {}
    async fn fetch_all() -> Result<Vec<O>> {}
}
#[signatures] impl<D, O> sqlx::query::QueryScalar<D, O> {
    fn bind() -> Self {} async fn fetch_one() -> Result<O> {} async fn fetch_optional() -> Result<Option<O>> {}
    async fn fetch_all() -> Result<Vec<O>> {}
}
#[signatures] impl sqlx::Row { fn try_get<T>() -> Result<T> {} fn get<T>() -> T {} }
#[signatures] impl sqlx::SqliteRow { fn try_get<T>() -> Result<T> {} fn get<T>() -> T {} }
#[signatures] impl sqlx::PgRow { fn try_get<T>() -> Result<T> {} fn get<T>() -> T {} }
#[signatures] impl sqlx::MySqlRow { fn try_get<T>() -> Result<T> {} fn get<T>() -> T {} }
