//! Memoization: values that are computed on first use.

use std::collections::VecDeque;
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

/// The last `N` values that were asked for, where keeping all would take too much memory.
#[derive(Debug)]
pub(crate) struct Recent<K, V, const N: usize> {
    /// The values, newest last. The lock is held as that of [`Memo`] is.
    known: Mutex<VecDeque<(K, V)>>,
}

impl<K, V, const N: usize> Default for Recent<K, V, N> {
    fn default() -> Self {
        Recent {
            known: Mutex::default(),
        }
    }
}

impl<K: Eq, V: Clone, const N: usize> Recent<K, V, N> {
    pub(crate) fn get(&self, key: K, compute: impl FnOnce() -> V) -> V {
        let known = || self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, value)) = known().iter().find(|(other, _)| *other == key) {
            return value.clone();
        }
        let value = compute();
        let mut known = known();
        if known.len() == N {
            known.pop_front();
        }
        known.push_back((key, value.clone()));
        value
    }
}
