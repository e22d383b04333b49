//! A write-once cell, used for the first write error of a component.

use interlock_sync::lock::Mutex;

/// A cell whose first value stays until the process ends (O-18, W1, I-S7). Its lock is a leaf:
/// nothing is called under it.
#[derive(Debug)]
pub struct Sticky<T>(Mutex<Option<T>>);

impl<T> Default for Sticky<T> {
    fn default() -> Self {
        Self(Mutex::new(None))
    }
}

impl<T: Clone> Sticky<T> {
    /// Stores `value` unless the cell is already set. Returns the stored value, and `true` if this
    /// call stored it.
    pub fn set(&self, value: T) -> (T, bool) {
        let mut kept = self.0.lock();
        let is_first = kept.is_none();
        (kept.get_or_insert(value).clone(), is_first)
    }

    /// Returns the value, if it is set.
    pub fn get(&self) -> Option<T> {
        self.0.lock().clone()
    }

    /// Returns `true` if the value is set.
    pub fn is_set(&self) -> bool {
        self.0.lock().is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::Sticky;

    #[test]
    fn the_first_value_stays() {
        let cell = Sticky::default();
        assert_eq!(cell.get(), None);
        assert_eq!(cell.set(1), (1, true));
        assert_eq!(cell.set(2), (1, false));
        assert_eq!(cell.get(), Some(1));
        assert!(cell.is_set());
    }
}
