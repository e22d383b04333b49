//! Names: interned strings that are copied, compared and hashed as integers.
//!
//! Interned strings live as long as the process. Their numbers differ from run to run, so names are
//! ordered by their text. The interner is hand-written because the maintained crates either reserve
//! megabytes up front or need a handle to the table to read a name, and names are read everywhere.

use std::cell::Cell;
use std::cmp::Ordering;
use std::fmt;
use std::hash::BuildHasher;
use std::ops::Deref;
use std::sync::{LazyLock, Mutex, OnceLock, PoisonError};

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

/// The number of shards in the table, chosen so that threads lowering files in parallel rarely
/// contend.
const N_SHARDS: usize = 32;
/// The number of names in the first block of the interner's number-to-text table. Each further
/// block is twice the size of the previous one.
const FIRST_BLOCK: u32 = 1 << 10;
/// The number of blocks in the interner's number-to-text table, enough for every `u32`.
const N_BLOCKS: usize = 23;
/// The number of names that each thread remembers.
const N_RECENT: usize = 1 << 10;

/// The size of the arena chunks in which the strings are stored.
const ARENA_BYTES: usize = 1 << 14;

/// An interned identifier or path. Equal strings have equal numbers, and names are ordered by their
/// text.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct Name(u32);

/// The process-wide interner.
struct Names {
    shards: [Mutex<Shard>; N_SHARDS],

    next: Mutex<u32>,
}

/// One shard of the interner, holding the names whose hash selects it.
#[derive(Default)]
struct Shard {
    numbers: HashTable<u32>,
    /// The unused rest of the current arena chunk.
    arena: &'static mut [u8],
}

/// The text of each interned name, indexed by the name's number and split into blocks. A block
/// never moves, so reading takes no lock.
static BLOCKS: [OnceLock<Box<[OnceLock<&'static str>]>>; N_BLOCKS] =
    [const { OnceLock::new() }; N_BLOCKS];

thread_local! {
    /// The names that this thread has interned last, by hash. Most are found here, without a lock.
    static RECENT: [Cell<(&'static str, u32)>; N_RECENT] =
        const { [const { Cell::new(("", 0)) }; N_RECENT] };
}

static NAMES: LazyLock<Names> = LazyLock::new(|| {
    let names = Names {
        shards: std::array::from_fn(|_| Mutex::default()),

        next: Mutex::new(0),
    };
    // The empty name is number 0, which is also the default.
    names.intern("");
    names
});

impl Name {
    /// Interns `text`.
    #[must_use]
    pub fn new(text: &str) -> Name {
        let slot = (FxBuildHasher.hash_one(text) >> 32) as usize % N_RECENT;
        RECENT.with(|recent| {
            if recent[slot].get().0 != text {
                let name = Name(NAMES.intern(text));
                recent[slot].set((name.as_str(), name.0));
            }
            Name(recent[slot].get().1)
        })
    }

    /// Returns the name's text.
    #[must_use]
    pub fn as_str(&self) -> &'static str {
        let (block, at) = place(self.0);
        // Only the default name can exist before its text does.
        BLOCKS[block]
            .get()
            .and_then(|block| block[at].get())
            .map_or("", |text| text)
    }

    /// Returns the name for `text` if it is already interned.
    pub(crate) fn find(text: &str) -> Option<Name> {
        NAMES.find(text).map(Name)
    }
}

/// The separator between a macro-bound variable's name and the number of the macro expansion. That
/// suffix keeps the variable distinct from others of the same name. The character is valid in
/// identifiers, but does not occur in real code.
pub(crate) const EXPANSION_MARK: char = '\u{b7}';

impl Name {
    /// Returns a variable's name as written in the source, without the expansion suffix.
    pub(crate) fn as_written(self) -> Name {
        self.as_str()
            .split_once(EXPANSION_MARK)
            .map_or(self, |(written, _)| written.into())
    }
}

/// Joins names into a `::`-separated path.
pub(crate) fn joined(names: &[Name]) -> Name {
    match names {
        [only] => *only,
        _ => names
            .iter()
            .map(Name::as_str)
            .collect::<Vec<_>>()
            .join("::")
            .into(),
    }
}

impl Names {
    fn shard(&self, hash: u64) -> &Mutex<Shard> {
        // Use the high bits, because the low bits select the bucket within the shard's own table.
        &self.shards[(hash >> 48) as usize % N_SHARDS]
    }

    fn find(&self, text: &str) -> Option<u32> {
        let hash = FxBuildHasher.hash_one(text);
        let shard = self
            .shard(hash)
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        shard
            .numbers
            .find(hash, |number| Name(*number).as_str() == text)
            .copied()
    }

    fn intern(&self, text: &str) -> u32 {
        let hash = FxBuildHasher.hash_one(text);
        let mut shard = self
            .shard(hash)
            .lock()
            .unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = shard
            .numbers
            .find(hash, |number| Name(*number).as_str() == text)
        {
            return *known;
        }
        let kept = shard.keep(text);
        let number = self.number(kept);
        shard.numbers.insert_unique(hash, number, |number| {
            FxBuildHasher.hash_one(Name(*number).as_str())
        });
        number
    }

    /// Allocates the next number and assigns `text` to it.
    fn number(&self, text: &'static str) -> u32 {
        let number = {
            let mut next = self.next.lock().unwrap_or_else(PoisonError::into_inner);
            let number = *next;
            *next = number
                .checked_add(1)
                .expect("fewer than four billion names");
            number
        };
        let (block, at) = place(number);
        let size = (FIRST_BLOCK as usize) << block;
        let block = BLOCKS[block]
            .get_or_init(|| std::iter::repeat_with(OnceLock::new).take(size).collect());
        block[at].set(text).expect("a number is given once");
        number
    }
}

/// Returns the block that holds `number`, and the offset within that block.
fn place(number: u32) -> (usize, usize) {
    let shifted = u64::from(number) + u64::from(FIRST_BLOCK);
    let block = shifted.ilog2() - FIRST_BLOCK.ilog2();
    let start = u64::from(FIRST_BLOCK) << block;
    (
        block as usize,
        usize::try_from(shifted - start).expect("a block fits in memory"),
    )
}

impl Shard {
    /// Copies `text` into storage that lives as long as the process.
    fn keep(&mut self, text: &str) -> &'static str {
        if text.len() > self.arena.len() {
            if text.len() > ARENA_BYTES / 8 {
                return Box::leak(text.to_owned().into_boxed_str());
            }
            self.arena = Box::leak(vec![0; ARENA_BYTES].into_boxed_slice());
        }
        let arena = std::mem::take(&mut self.arena);
        let (own, rest) = arena.split_at_mut(text.len());
        self.arena = rest;
        own.copy_from_slice(text.as_bytes());
        std::str::from_utf8(own).expect("the bytes are those of a text")
    }
}

impl Deref for Name {
    type Target = str;

    fn deref(&self) -> &str {
        self.as_str()
    }
}

impl AsRef<str> for Name {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl From<&str> for Name {
    fn from(text: &str) -> Name {
        Name::new(text)
    }
}

impl From<String> for Name {
    fn from(text: String) -> Name {
        Name::new(&text)
    }
}

impl Ord for Name {
    fn cmp(&self, other: &Name) -> Ordering {
        if self.0 == other.0 {
            Ordering::Equal
        } else {
            self.as_str().cmp(other.as_str())
        }
    }
}

impl PartialOrd for Name {
    fn partial_cmp(&self, other: &Name) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq<str> for Name {
    fn eq(&self, other: &str) -> bool {
        self.as_str() == other
    }
}

impl PartialEq<&str> for Name {
    fn eq(&self, other: &&str) -> bool {
        self.as_str() == *other
    }
}

impl PartialEq<Name> for str {
    fn eq(&self, other: &Name) -> bool {
        self == other.as_str()
    }
}

impl PartialEq<Name> for &str {
    fn eq(&self, other: &Name) -> bool {
        *self == other.as_str()
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.as_str())
    }
}

impl fmt::Debug for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self.as_str(), f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_texts_are_one_name() {
        assert_eq!(Name::new("a::b"), Name::from("a::b".to_owned()));
        assert_ne!(Name::new("a::b"), Name::new("a::c"));
        assert_eq!(Name::find("never a name before"), None);
    }

    #[test]
    fn the_default_is_empty() {
        assert_eq!(Name::default(), Name::new(""));
        assert_eq!(Name::default().as_str(), "");
    }

    #[test]
    fn the_order_is_that_of_texts() {
        let mut names = ["order z", "order a", "order m"].map(Name::new);
        names.sort();
        assert_eq!(
            names.map(|name| name.as_str()),
            ["order a", "order m", "order z"]
        );
    }

    #[test]
    fn numbers_fill_one_block_after_the_other() {
        assert_eq!(place(0), (0, 0));
        assert_eq!(place(FIRST_BLOCK - 1), (0, FIRST_BLOCK as usize - 1));
        assert_eq!(place(FIRST_BLOCK), (1, 0));
        assert_eq!(place(3 * FIRST_BLOCK), (2, 0));
        assert!(place(u32::MAX).0 < N_BLOCKS);
    }

    #[test]
    fn threads_agree_on_names() {
        let texts: Vec<String> = (0..5000)
            .map(|n| format!("shared {n} {}", "x".repeat(n)))
            .collect();
        let intern = || texts.iter().map(|text| Name::new(text)).collect::<Vec<_>>();
        let (one, other) = rayon::join(intern, intern);
        assert_eq!(one, other);
        assert!(
            one.iter()
                .zip(&texts)
                .all(|(name, text)| name == text.as_str())
        );
    }
}
