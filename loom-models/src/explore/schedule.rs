//! The schedule of an execution: the option that the scheduler picked wherever it had more than
//! one.

/// The scheduling decisions of one execution. The text form omits decisions that equal the
/// [default](super::pick_request::PickRequest::default_pick).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Schedule {
    /// The seed for the random numbers that the tested code requests other than through `choose`.
    pub(crate) seed: u64,
    /// The scheduling decisions, each with the option that was picked and the default option.
    pub(crate) picks: Vec<Pick>,
    /// A hash of the options that were available at every decision.
    pub(crate) digest: u64,
}

/// One scheduling decision: the option that was picked, and the default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Pick {
    pub(crate) picked: u32,
    pub(crate) default_pick: u32,
}

impl Schedule {
    /// Resets the schedule, keeping its allocation.
    pub(crate) fn restart(&mut self, seed: u64) {
        self.seed = seed;
        self.picks.clear();
        self.digest = DIGEST_START;
    }

    /// Appends a pick and adds its options to the digest.
    pub(crate) fn push(
        &mut self,
        options: impl Iterator<Item = u32>,
        picked: u32,
        default_pick: u32,
    ) {
        for option in options {
            self.digest = digest(self.digest, option);
        }
        self.digest = digest(self.digest, u32::MAX);
        self.picks.push(Pick {
            picked,
            default_pick,
        });
    }

    /// Encodes the schedule as numbers separated by dots. The seed, the number of decisions and the
    /// digest come first. Each non-default decision then adds two numbers: how many default
    /// decisions directly precede it, and the option picked.
    pub(crate) fn text(&self) -> String {
        let mut text = format!("{:x}.{}.{:x}", self.seed, self.picks.len(), self.digest);
        let mut n_usual = 0;
        for pick in &self.picks {
            if pick.picked == pick.default_pick {
                n_usual += 1;
            } else {
                text.push_str(&format!(".{n_usual}.{}", pick.picked));
                n_usual = 0;
            }
        }
        text
    }
}

/// A schedule parsed from text, ready to be replayed.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ParsedSchedule {
    pub(crate) seed: u64,
    pub(crate) n_picks: usize,
    pub(crate) digest: u64,
    /// The position and value of each non-default pick, in order.
    pub(crate) non_default: Vec<(usize, u32)>,
}

impl ParsedSchedule {
    /// Parses the output of [`Schedule::text`].
    pub(crate) fn read(text: &str) -> Option<ParsedSchedule> {
        let mut parts = text.split('.');
        let seed = u64::from_str_radix(parts.next()?, 16).ok()?;
        let n_picks = parts.next()?.parse().ok()?;
        let digest = u64::from_str_radix(parts.next()?, 16).ok()?;
        let (mut non_default, mut at) = (Vec::new(), 0);
        while let Some(part) = parts.next() {
            let n_usual: usize = part.parse().ok()?;
            let pick = parts.next()?.parse().ok()?;
            at += n_usual;
            non_default.push((at, pick));
            at += 1;
        }
        (at <= n_picks).then_some(ParsedSchedule {
            seed,
            n_picks,
            digest,
            non_default,
        })
    }
}

const DIGEST_START: u64 = 0xcbf2_9ce4_8422_2325;

/// Performs one round of FNV-1a on a whole `u32` instead of a byte.
fn digest(so_far: u64, number: u32) -> u64 {
    (so_far ^ u64::from(number)).wrapping_mul(0x0100_0000_01b3)
}

/// Returns the n-th random number for a seed (SplitMix64). The result depends only on the seed and
/// the position.
pub(crate) fn draw(seed: u64, n: u64) -> u64 {
    let mut z = seed.wrapping_add(n.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
    z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    z ^ (z >> 31)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_way_is_read_as_it_was_written() {
        let mut schedule = Schedule::default();
        schedule.restart(0xabc);
        for (picked, default_pick) in [(0, 0), (2, 0), (1, 1), (1, 1), (0, 1), (3, 3)] {
            schedule.push([0, 1, 2, 3].into_iter(), picked, default_pick);
        }
        let text = schedule.text();
        assert_eq!(
            text.split('.').skip(3).collect::<Vec<_>>(),
            ["1", "2", "2", "0"]
        );
        let route = ParsedSchedule::read(&text).expect("it was written so");
        assert_eq!(
            (route.seed, route.n_picks, route.digest),
            (0xabc, 6, schedule.digest)
        );
        assert_eq!(route.non_default, [(1, 2), (4, 0)]);
    }

    #[test]
    fn a_broken_way_is_none() {
        for text in ["", "1", "1.2", "1.2.3.4", "x.2.3", "1.1.3.4.0"] {
            assert_eq!(ParsedSchedule::read(text), None, "{text}");
        }
    }
}
