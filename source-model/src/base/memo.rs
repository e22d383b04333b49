//! Memoization: values that are computed on first use.

use std::hash::Hash;
use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap as HashMap;

/// A memoization table that several threads may fill.
#[derive(Debug)]
pub(crate) struct Memo<K, V> {
    /// The computed values. The lock is held for one lookup at a time, never while a value is
    /// computed, and no other lock is taken under it.
    known: Mutex<HashMap<K, V>>,
}

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Memo {
            known: Mutex::default(),
        }
    }
}

impl<K: Eq + Hash, V: Clone> Memo<K, V> {
    /// Returns the value stored for `key`, or stores and returns the result of `compute`. Two
    /// threads may both compute the same value.
    pub(crate) fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(value) = known().get(&key) {
            return value.clone();
        }
        let value = compute();
        known().insert(key, value.clone());
        value
    }
}
