// Library model of `kube` 5.3. It has only signatures.

pub type Result<T, E = kube::Error> = std::result::Result<T, E>;
#[signatures] impl<K> kube::Api<K> {
    fn all() -> Self {} fn namespaced() -> Self {} fn default_namespaced() -> Self {} async fn get() -> Result<K> {} async fn create() -> Result<K> {}
    async fn replace() -> Result<K> {} async fn patch() -> Result<K> {} async fn patch_status() -> Result<K> {}
    async fn get_opt() -> Result<Option<K>> {} async fn list() -> Result<kube::api::ObjectList<K>> {}
}
#[signatures] impl<K> kube::ObjectList<K> { fn into_iter() -> impl Iterator<Item = K> {} fn iter() -> impl Iterator<Item = &K> {} }
#[signatures] impl kube::Client { async fn try_default() -> Result<Self> {} }
#[signatures] impl kube::ListParams { fn labels() -> Self {} fn fields() -> Self {} fn limit() -> Self {} fn timeout() -> Self {} }
