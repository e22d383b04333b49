//! Shards: the parts into which `--shard i/n` splits a run, numbered from 0.
//!
//! `executions` counts only this shard's executions. `prefixes` counts executions that ran just to
//! identify other shards' work; it is never summed.
//!
//! - **bounded:** schedules are assigned to shards round-robin, by their first choices (the
//!   prefix). For each preemption bound, the shards' executions add up to an unsharded run's. Every
//!   shard runs to the last bound. The merged search is complete at the first bound that excludes
//!   no schedule, which every shard then reports as `"bounded": false`. Later bounds are not
//!   summed.
//! - **delays:** as for bounded, but a prefix ends where the schedule first skips a task. Every
//!   shard runs the schedules that skip none. It counts those that belong to other shards under
//!   `prefixes`.
//! - **portfolio:** batches of 100 schedules are distributed round-robin and add up exactly. Each
//!   shard then runs a bounded search of at most as many executions as it sampled; these counts do
//!   not add up.
//! - **loom:** shard 0 does everything; the others report `complete` with zero executions.

use std::str::FromStr;

use sha2::{Digest, Sha256};

/// One part of a run that is split across machines: number `index` of `count` parts, starting at 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Shard {
    /// The index of the shard, starting at 0.
    pub index: u32,
    /// The number of shards.
    pub count: u32,
}

impl Shard {
    /// The whole run, as a single shard.
    pub const WHOLE: Shard = Shard { index: 0, count: 1 };

    /// Returns `true` if this shard is the whole run.
    #[must_use]
    pub fn is_whole(self) -> bool {
        self.count == 1
    }

    /// Returns `true` if this shard runs the job named `key`. A job that cannot be split is
    /// assigned to exactly one shard, by the hash of its key.
    #[doc(hidden)]
    #[must_use]
    pub fn has(self, key: &str) -> bool {
        let digest = Sha256::digest(key.as_bytes());
        let number = digest
            .iter()
            .take(8)
            .fold(0_u64, |number, byte| (number << 8) | u64::from(*byte));
        number % u64::from(self.count) == u64::from(self.index)
    }
}

impl Default for Shard {
    fn default() -> Shard {
        Shard::WHOLE
    }
}

impl FromStr for Shard {
    type Err = String;

    fn from_str(text: &str) -> Result<Shard, String> {
        let numbers = text
            .split_once('/')
            .and_then(|(index, count)| Some((index.parse().ok()?, count.parse().ok()?)));
        match numbers {
            Some((index, count)) if index < count => Ok(Shard { index, count }),
            Some((_, 0)) => Err("the number of shards must be at least 1".to_owned()),
            Some((_, count)) => Err(format!(
                "shards are counted from 0: the last is {}/{count}",
                count - 1
            )),
            None => Err("write it as i/n, such as 0/4".to_owned()),
        }
    }
}

impl std::fmt::Display for Shard {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.index, self.count)
    }
}

/// The way in which the shards of one model fail to add up to its search.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ShardGap {
    /// No shard has the run.
    Absent,
    /// These shards are missing.
    Missing(Vec<Shard>),
    /// A shard is there more than once.
    Duplicate,
    /// The shards were built from different sources.
    DifferentSources,
    /// The shards describe different searches.
    DifferentBounds,
    /// The shards disagree on their number.
    DifferentCounts,
}

impl std::fmt::Display for ShardGap {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            ShardGap::Absent => f.write_str("none of the shards has a result for it"),
            ShardGap::Missing(shards) if shards.len() == 1 => {
                write!(f, "shard {} is missing", shards[0])
            }
            ShardGap::Missing(shards) => {
                let names = Vec::from_iter(shards.iter().map(Shard::to_string));
                write!(f, "shards {} are missing", names.join(", "))
            }
            ShardGap::Duplicate => f.write_str("the results of one of its shards were given twice"),
            ShardGap::DifferentSources => {
                f.write_str("its shards were built from different sources")
            }
            ShardGap::DifferentBounds => f.write_str("its shards had different bounds"),
            ShardGap::DifferentCounts => f.write_str("it was split in different ways"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_counted_from_0() {
        assert_eq!("3/4".parse(), Ok(Shard { index: 3, count: 4 }));
        assert_eq!(
            "4/4".parse::<Shard>().unwrap_err(),
            "shards are counted from 0: the last is 3/4"
        );
        assert!(
            "4".parse::<Shard>().is_err()
                && "0/0".parse::<Shard>().is_err()
                && "a/2".parse::<Shard>().is_err()
        );
    }

    #[test]
    fn every_key_is_in_exactly_one_shard() {
        for key in ["hand_off", "hand_off+M-01", "sweep", ""] {
            let holders = (0..7)
                .filter(|index| {
                    Shard {
                        index: *index,
                        count: 7,
                    }
                    .has(key)
                })
                .count();
            assert_eq!(holders, 1, "{key}");
            assert!(Shard::WHOLE.has(key));
        }
    }
}
