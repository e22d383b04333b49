//! The library functions that pass a value on. Libraries share these names, so they also hold for a
//! receiver whose type is unknown.

/// Returns `true` for a method that takes the value out of an `Option` or `Result`, or changes
/// only the error.
#[must_use]
pub fn is_unwrap(name: &str) -> bool {
    matches!(
        name,
        "context" | "expect" | "map_err" | "ok" | "unwrap" | "unwrap_or_else" | "with_context"
    )
}

/// Returns `true` for a method that returns its receiver or a reference to it.
#[must_use]
pub fn is_view(name: &str) -> bool {
    is_unwrap(name)
        || matches!(
            name,
            "as_mut" | "as_ref" | "as_str" | "by_ref" | "deref" | "deref_mut"
        )
}

/// Returns `true` for a method that stores its last argument in its receiver.
#[must_use]
pub fn is_store(name: &str) -> bool {
    matches!(
        name,
        "append"
            | "extend"
            | "extend_from_slice"
            | "get_or_insert"
            | "insert"
            | "or_insert"
            | "push"
            | "push_back"
            | "push_front"
            | "replace"
            | "set"
            | "store"
            | "swap"
    )
}

/// Returns `true` for a function or macro that polls the futures passed to it.
#[must_use]
pub fn polls_arguments(name: &str) -> bool {
    matches!(
        name.trim_start_matches("try_"),
        "block_on"
            | "join"
            | "join3"
            | "join_all"
            | "race"
            | "select"
            | "select_all"
            | "select_ok"
            | "timeout"
            | "timeout_at"
    )
}

/// Returns `true` for a method whose result is the same handle or key as its receiver.
pub(crate) fn is_copy(name: &str) -> bool {
    matches!(name, "clone" | "into" | "to_owned" | "to_string")
}

/// Returns `true` for a method that returns a guard or permit of its receiver.
pub(super) fn is_lock(name: &str) -> bool {
    name.starts_with("acquire")
        || matches!(name, "borrow" | "borrow_mut" | "lock" | "read" | "write")
}
