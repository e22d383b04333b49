//! The concurrent map under a model checker. It has two shards, each with a lock that admits
//! readers and writers as DashMap's does. The scheduler chooses each key's shard once per
//! execution, because any two keys may share a shard in the real map.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::hash::{BuildHasher, BuildHasherDefault, Hash};
use std::ops::{Deref, DerefMut};
use std::panic::Location;
use std::sync::Arc;

use parking_lot::Mutex;
use rustc_hash::FxHasher;
use tokio::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};

use super::recorder::{self, Place};
use super::rwlock::{Policy, RawRwLock};
use super::{Shards, platform};

const N_SHARDS: usize = 2;

/// A key and its value.
type Row<K, V> = (K, V);

struct Shard<K, V> {
    raw: RawRwLock,
    /// The entries. This inner lock is never contended, because `raw` controls access. Its guards
    /// are `Send`, like DashMap's.
    rows: RwLock<Vec<Row<K, V>>>,
}

/// A modelled `DashMap`. A reference, entry or iterator holds the lock of its shard while it lives.
pub struct ConcurrentMap<K, V> {
    shards: [Shard<K, V>; N_SHARDS],
    /// The shard chosen for each key used so far, by the key's hash.
    choices: Mutex<BTreeMap<u64, usize>>,
}

impl<K: Eq + Hash, V> Default for ConcurrentMap<K, V> {
    #[track_caller]
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Eq + Hash, V> ConcurrentMap<K, V> {
    /// Creates an empty map.
    #[track_caller]
    pub fn new() -> Self {
        let place = Location::caller();
        let raw = || RawRwLock::made("Shard", Policy::ReadersFirst, place);
        let shard = || Shard {
            raw: raw(),
            rows: RwLock::new(Vec::new()),
        };
        Self {
            shards: [shard(), shard()],
            choices: Mutex::default(),
        }
    }

    /// Creates an empty map. The arguments are ignored: the map always has two shards.
    #[track_caller]
    pub fn with_hasher_and_shard_amount(
        _hasher: BuildHasherDefault<FxHasher>,
        _n_shards: usize,
    ) -> Self {
        Self::new()
    }

    fn shard<Q: Hash + ?Sized>(&self, key: &Q) -> &Shard<K, V> {
        let hash = BuildHasherDefault::<FxHasher>::default().hash_one(key);
        let (chosen, n_keys) = {
            let choices = self.choices.lock();
            (choices.get(&hash).copied(), choices.len())
        };
        let chosen = chosen.unwrap_or_else(|| {
            let chosen = match platform::shards() {
                // Both shards are still empty, so the choice makes no difference.
                Shards::Drawn if n_keys == 0 => 0,
                Shards::Drawn => platform::choose(N_SHARDS),
                Shards::Together => 0,
                Shards::Apart => n_keys % N_SHARDS,
            };
            let mut choices = self.choices.lock();
            if choices.values().any(|shard| *shard == chosen) {
                recorder::keys_are_together();
            }
            *choices.entry(hash).or_insert(chosen)
        });
        &self.shards[chosen]
    }

    /// Returns a reference to the value of `key`.
    #[track_caller]
    pub fn get<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<Ref<'_, K, V>>
    where
        K: Borrow<Q>,
    {
        let hold = self.shard(key).read("get", Location::caller());
        let at = position(&hold, key)?;
        Some(Ref {
            hold: Arc::new(hold),
            at,
        })
    }

    /// Returns a mutable reference to the value of `key`.
    #[track_caller]
    pub fn get_mut<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<RefMut<'_, K, V>>
    where
        K: Borrow<Q>,
    {
        let hold = self.shard(key).write("get_mut", Location::caller());
        let at = position(&hold, key)?;
        Some(RefMut::new(hold, at))
    }

    /// Returns `true` if the map contains `key`.
    #[track_caller]
    pub fn contains_key<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        let hold = self.shard(key).read("contains_key", Location::caller());
        position(&hold, key).is_some()
    }

    /// Inserts a value and returns the previous value of the key.
    #[track_caller]
    pub fn insert(&self, key: K, value: V) -> Option<V> {
        let mut hold = self.shard(&key).write("insert", Location::caller());
        match position(&hold, &key) {
            Some(at) => Some(std::mem::replace(&mut hold[at].1, value)),
            None => {
                hold.push((key, value));
                None
            }
        }
    }

    /// Removes `key` and returns its entry.
    #[track_caller]
    pub fn remove<Q: Hash + Eq + ?Sized>(&self, key: &Q) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let mut hold = self.shard(key).write("remove", Location::caller());
        position(&hold, key).map(|at| hold.remove(at))
    }

    /// Removes `key` if its entry satisfies the predicate.
    #[track_caller]
    pub fn remove_if<Q: Hash + Eq + ?Sized>(
        &self,
        key: &Q,
        is_wanted: impl FnOnce(&K, &V) -> bool,
    ) -> Option<(K, V)>
    where
        K: Borrow<Q>,
    {
        let mut hold = self.shard(key).write("remove_if", Location::caller());
        let at = position(&hold, key)?;
        is_wanted(&hold[at].0, &hold[at].1).then(|| hold.remove(at))
    }

    /// Returns the entry of `key`, occupied or vacant, with its shard locked for writing.
    #[track_caller]
    pub fn entry(&self, key: K) -> Entry<'_, K, V> {
        let hold = self.shard(&key).write("entry", Location::caller());
        match position(&hold, &key) {
            Some(at) => Entry::Occupied(OccupiedEntry { hold, at, key }),
            None => Entry::Vacant(VacantEntry { hold, key }),
        }
    }

    /// Keeps only the entries that satisfy the predicate, locking one shard at a time.
    #[track_caller]
    pub fn retain(&self, mut is_wanted: impl FnMut(&K, &mut V) -> bool) {
        for shard in &self.shards {
            shard
                .write("retain", Location::caller())
                .retain_mut(|row| is_wanted(&row.0, &mut row.1));
        }
    }

    /// Removes all entries, locking one shard at a time.
    #[track_caller]
    pub fn clear(&self) {
        self.retain(|_, _| false);
    }

    /// Returns the number of keys, counted one shard at a time.
    #[track_caller]
    pub fn len(&self) -> usize {
        let place = Location::caller();
        self.shards
            .iter()
            .map(|shard| shard.read("len", place).len())
            .sum()
    }

    /// Returns `true` if the map has no keys.
    #[track_caller]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns an iterator over all entries. The iterator holds the lock of its current shard.
    #[track_caller]
    pub fn iter(&self) -> Iter<'_, K, V> {
        Iter {
            shards: self.shards.iter(),
            inside: None,
            place: Location::caller(),
        }
    }
}

fn position<K: Borrow<Q>, V, Q: Eq + ?Sized>(rows: &[Row<K, V>], key: &Q) -> Option<usize> {
    rows.iter().position(|row| row.0.borrow() == key)
}

impl<K, V> Shard<K, V> {
    fn read(&self, operation: &'static str, place: Place) -> ShardReadGuard<'_, K, V> {
        self.raw.read(operation, place);
        ShardReadGuard {
            raw: &self.raw,
            operation,
            place,
            rows: Some(self.rows.try_read().expect("`raw` lets in")),
        }
    }

    fn write(&self, operation: &'static str, place: Place) -> ShardWriteGuard<'_, K, V> {
        self.raw.write(operation, place);
        ShardWriteGuard {
            raw: &self.raw,
            operation,
            place,
            rows: Some(self.rows.try_write().expect("`raw` lets in")),
        }
    }
}

macro_rules! hold {
    ($name:ident, $guard:ident, $free:ident, $what:literal) => {
        #[doc = $what]
        struct $name<'a, K, V> {
            raw: &'a RawRwLock,
            operation: &'static str,
            place: Place,
            rows: Option<$guard<'a, Vec<Row<K, V>>>>,
        }

        impl<K, V> Drop for $name<'_, K, V> {
            fn drop(&mut self) {
                self.rows = None;
                self.raw.$free(self.operation, self.place);
            }
        }

        impl<K, V> Deref for $name<'_, K, V> {
            type Target = Vec<Row<K, V>>;

            fn deref(&self) -> &Vec<Row<K, V>> {
                self.rows.as_ref().expect("held until it is dropped")
            }
        }
    };
}

hold!(
    ShardReadGuard,
    RwLockReadGuard,
    unlock_read,
    "A shard, held to read."
);
hold!(
    ShardWriteGuard,
    RwLockWriteGuard,
    unlock_write,
    "A shard, held to write."
);

impl<K, V> DerefMut for ShardWriteGuard<'_, K, V> {
    fn deref_mut(&mut self) -> &mut Vec<Row<K, V>> {
        self.rows.as_mut().expect("held until it is dropped")
    }
}

/// A reference to an entry. Holds the read lock of the entry's shard.
pub struct Ref<'a, K, V> {
    hold: Arc<ShardReadGuard<'a, K, V>>,
    at: usize,
}

impl<K, V> Ref<'_, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        &self.hold[self.at].0
    }

    /// Returns the value.
    pub fn value(&self) -> &V {
        &self.hold[self.at].1
    }

    /// Returns the key and the value.
    pub fn pair(&self) -> (&K, &V) {
        (self.key(), self.value())
    }
}

impl<K, V> Deref for Ref<'_, K, V> {
    type Target = V;

    fn deref(&self) -> &V {
        self.value()
    }
}

/// A mutable reference to an entry. Holds the write lock of the entry's shard.
pub struct RefMut<'a, K, V> {
    hold: ShardWriteGuard<'a, K, V>,
    at: usize,
}

impl<'a, K, V> RefMut<'a, K, V> {
    fn new(hold: ShardWriteGuard<'a, K, V>, at: usize) -> Self {
        Self { hold, at }
    }

    /// Returns the key.
    pub fn key(&self) -> &K {
        &self.hold[self.at].0
    }

    /// Returns the value.
    pub fn value(&self) -> &V {
        &self.hold[self.at].1
    }

    /// Returns a mutable reference to the value.
    pub fn value_mut(&mut self) -> &mut V {
        &mut self.hold[self.at].1
    }
}

impl<K, V> Deref for RefMut<'_, K, V> {
    type Target = V;

    fn deref(&self) -> &V {
        self.value()
    }
}

impl<K, V> DerefMut for RefMut<'_, K, V> {
    fn deref_mut(&mut self) -> &mut V {
        self.value_mut()
    }
}

/// An occupied or vacant entry of the map. Holds the write lock of the entry's shard.
pub enum Entry<'a, K, V> {
    /// The key is in the map.
    Occupied(OccupiedEntry<'a, K, V>),
    /// The key is not in the map.
    Vacant(VacantEntry<'a, K, V>),
}

/// The entry of a key that is in the map.
pub struct OccupiedEntry<'a, K, V> {
    hold: ShardWriteGuard<'a, K, V>,
    at: usize,
    key: K,
}

/// The entry of a key that is not in the map.
pub struct VacantEntry<'a, K, V> {
    hold: ShardWriteGuard<'a, K, V>,
    key: K,
}

impl<'a, K, V> Entry<'a, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        match self {
            Self::Occupied(entry) => entry.key(),
            Self::Vacant(entry) => entry.key(),
        }
    }

    /// Returns the value, inserting `value` first if the entry is vacant.
    pub fn or_insert(self, value: V) -> RefMut<'a, K, V> {
        self.or_insert_with(|| value)
    }

    /// Returns the value, inserting the result of `value` first if the entry is vacant.
    pub fn or_insert_with(self, value: impl FnOnce() -> V) -> RefMut<'a, K, V> {
        match self {
            Self::Occupied(entry) => entry.into_ref(),
            Self::Vacant(entry) => entry.insert(value()),
        }
    }

    /// Returns the value, inserting the default first if the entry is vacant.
    pub fn or_default(self) -> RefMut<'a, K, V>
    where
        V: Default,
    {
        self.or_insert_with(V::default)
    }
}

impl<'a, K, V> OccupiedEntry<'a, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        &self.key
    }

    /// Returns the value.
    pub fn get(&self) -> &V {
        &self.hold[self.at].1
    }

    /// Returns a mutable reference to the value.
    pub fn get_mut(&mut self) -> &mut V {
        &mut self.hold[self.at].1
    }

    /// Replaces the value and returns the previous one.
    pub fn insert(&mut self, value: V) -> V {
        std::mem::replace(self.get_mut(), value)
    }

    /// Removes the entry and returns its value.
    pub fn remove(mut self) -> V {
        self.hold.remove(self.at).1
    }

    /// Converts the entry into a mutable reference that keeps the shard locked.
    pub fn into_ref(self) -> RefMut<'a, K, V> {
        RefMut::new(self.hold, self.at)
    }
}

impl<'a, K, V> VacantEntry<'a, K, V> {
    /// Returns the key.
    pub fn key(&self) -> &K {
        &self.key
    }

    /// Inserts a value and returns a mutable reference to it.
    pub fn insert(mut self, value: V) -> RefMut<'a, K, V> {
        self.hold.push((self.key, value));
        let at = self.hold.len() - 1;
        RefMut::new(self.hold, at)
    }
}

/// An iterator over a map, one shard at a time.
pub struct Iter<'a, K, V> {
    shards: std::slice::Iter<'a, Shard<K, V>>,
    inside: Option<(Arc<ShardReadGuard<'a, K, V>>, usize)>,
    place: Place,
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = Ref<'a, K, V>;

    fn next(&mut self) -> Option<Ref<'a, K, V>> {
        loop {
            if let Some((hold, at)) = &mut self.inside
                && *at < hold.len()
            {
                *at += 1;
                return Some(Ref {
                    hold: hold.clone(),
                    at: *at - 1,
                });
            }
            // Like DashMap, lock the next shard before releasing the current one.
            let hold = self.shards.next()?.read("iter", self.place);
            self.inside = Some((Arc::new(hold), 0));
        }
    }
}

impl<'a, K: Eq + Hash, V> IntoIterator for &'a ConcurrentMap<K, V> {
    type Item = Ref<'a, K, V>;
    type IntoIter = Iter<'a, K, V>;

    #[track_caller]
    fn into_iter(self) -> Iter<'a, K, V> {
        self.iter()
    }
}
