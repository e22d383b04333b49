//! The amount of work that seeded and repeated tests do, chosen by `INTERLOCK_SCALE`.

/// Returns `everyday` if `INTERLOCK_SCALE` is unset, and otherwise the value of that name.
pub(crate) fn scaled<T>(everyday: T, ci: T, full: T) -> T {
    match std::env::var("INTERLOCK_SCALE").as_deref() {
        Ok("ci") => ci,
        Ok("full") => full,
        _ => everyday,
    }
}
