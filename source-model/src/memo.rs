//! Answers that are worked out once, when somebody first asks.

use std::hash::Hash;
use std::sync::{Mutex, PoisonError};

use rustc_hash::FxHashMap as HashMap;

/// A table of answers that several threads may fill.
#[derive(Debug)]
pub(crate) struct Memo<K, V> {
    /// Held for one look-up at a time, never while an answer is worked out. No other lock is taken under it.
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
    /// The known answer, or else that of `compute`. Two threads may both compute it.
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
