//! Sets of a fixed size, which can live in shared memory.

/// The size of a [`HashBits`], in words.
const HASH_WORDS: usize = 1 << 11;
/// The number of addresses that one note is made from.
const NOTED_MAX: usize = 32;

/// A set of hashes with one bit for each, so it may seem to hold some that were never added.
pub(crate) struct HashBits(pub(crate) [u64; HASH_WORDS]);

impl HashBits {
    pub(crate) fn contains(&self, hash: u64) -> bool {
        self.0[hash as usize / 64 % HASH_WORDS] & (1 << (hash % 64)) != 0
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    pub(crate) fn insert(&mut self, hash: u64) {
        self.0[hash as usize / 64 % HASH_WORDS] |= 1 << (hash % 64);
    }

    /// Returns the number of hashes that `other` lacks.
    pub(crate) fn count_without(&self, other: &HashBits) -> u64 {
        let words = self.0.iter().zip(&other.0);
        words
            .map(|(own, other)| u64::from((own & !other).count_ones()))
            .sum()
    }

    pub(crate) fn clear(&mut self) {
        self.0.fill(0);
    }
}

/// A small set of addresses in the test's code.
pub(crate) struct CodeAddresses {
    n_addresses: usize,
    addresses: [usize; NOTED_MAX],
    /// `true` if an address found no room.
    pub(crate) is_cut: bool,
}

impl CodeAddresses {
    pub(crate) fn all(&self) -> &[usize] {
        &self.addresses[..self.n_addresses]
    }

    pub(crate) fn add(&mut self, address: usize) {
        if self.all().contains(&address) {
            return;
        }
        if self.n_addresses == NOTED_MAX {
            self.is_cut = true;
        } else {
            self.addresses[self.n_addresses] = address;
            self.n_addresses += 1;
        }
    }
}
