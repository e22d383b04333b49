// Library model of `anyhow` 1.0. It has only signatures.

pub type Result<T, E = anyhow::Error> = std::result::Result<T, E>;
#[signatures] impl anyhow::Error { fn downcast_ref<E>() -> Option<&E> {} fn chain() -> impl Iterator<Item = &dyn std::error::Error> {} }
