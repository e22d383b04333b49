//! Vectors without spare capacity. The IR stays in memory, and most of its lists have one element.

/// Collects into a vector of exactly the needed capacity, whereas `collect` may reserve four
/// elements.
pub(crate) fn exact<T>(iter: impl ExactSizeIterator<Item = T>) -> Vec<T> {
    let mut list = Vec::with_capacity(iter.len());
    list.extend(iter);
    list
}

/// Collects into a vector and releases its spare capacity.
pub(crate) fn trimmed<T>(iter: impl Iterator<Item = T>) -> Vec<T> {
    let mut list: Vec<T> = iter.collect();
    list.shrink_to_fit();
    list
}
