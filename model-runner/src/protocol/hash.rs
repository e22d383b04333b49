//! The hashes in tokens and fingerprints, which no release may change. The scheduler includes this file.

/// Returns a hash of two numbers.
pub(crate) fn mix(first: u64, second: u64) -> u64 {
    let mut hash = first.wrapping_add(second.wrapping_mul(0xd6e8_feb8_6659_fd93));
    hash = (hash ^ (hash >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    hash = (hash ^ (hash >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    hash ^ (hash >> 31)
}

pub(crate) fn hash_of(seed: u64, text: &str) -> u32 {
    text.bytes().fold(seed, |hash, byte| mix(hash, byte.into())) as u32
}
