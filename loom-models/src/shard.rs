//! A shard: one machine's part of a search.

/// One part of a search that is split across machines: number `index` of `count` parts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Shard {
    /// The index of the shard, starting at 0.
    pub index: u32,
    /// The number of shards, at least 1.
    pub count: u32,
}

impl Shard {
    /// The whole search.
    pub const WHOLE: Shard = Shard { index: 0, count: 1 };

    /// Returns `true` if this shard is responsible for the piece of work numbered `part`. Pieces
    /// are assigned to shards round-robin.
    pub fn has(self, part: u64) -> bool {
        part % u64::from(self.count) == u64::from(self.index)
    }

    /// Returns `true` if this shard is the whole search.
    pub fn is_whole(self) -> bool {
        self.count == 1
    }
}
