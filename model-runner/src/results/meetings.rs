//! The pairs of tests that could disturb each other in one process, judged by what each has used alone.

use std::collections::BTreeMap;
use std::path::Path;

use crate::protocol::dry_run::{DryRun, Resource, Use};

/// The number of pairs that are listed for one resource.
pub(crate) const PAIRS_MAX: usize = 1_000;
/// The crate whose attribute makes tests take turns.
const SERIAL_CRATE: &str = "serial_test";

/// The indices of two tests, the lower one first.
pub(crate) type Pair = [usize; 2];

/// The resources of one test, with its statics named.
pub(crate) struct Footprint {
    uses: BTreeMap<Resource, Use>,
    /// The lock that the test takes once, before it changes anything else.
    turn: Option<Resource>,
    crates: Vec<String>,
    pub(crate) work: u64,
}

/// A resource, and the pairs of tests that meet there.
pub(crate) struct Meeting {
    pub(crate) resource: Resource,
    /// The pairs that are worth trying. Each test has its first pair before any has its third.
    pub(crate) pairs: Vec<Pair>,
    /// The pairs that take turns, or that meet only inside a dependency. They very rarely fail.
    pub(crate) unlikely_pairs: Vec<Pair>,
}

impl Footprint {
    pub(crate) fn new(dry_run: &DryRun, statics: &BTreeMap<u64, String>) -> Footprint {
        let mut named = dry_run.uses.clone();
        for used in &mut named {
            if let Resource::Address(address) = used.resource
                && let Some(path) = statics.get(&address)
            {
                used.resource = Resource::Static(path.clone());
            }
        }
        let is_serial = named
            .iter()
            .any(|used| used.resource.krate() == Some(SERIAL_CRATE));
        let first = named
            .iter()
            .find(|used| used.writes && used.resource.is_own(&dry_run.crates));
        let turn = match first {
            _ if is_serial => Some(Resource::Static(SERIAL_CRATE.to_owned())),
            first => first
                .filter(|used| used.unlocks == 1)
                .map(|used| used.resource.clone()),
        };

        let mut uses = BTreeMap::<Resource, Use>::new();
        let lookups = Vec::from_iter(named.iter().flat_map(Use::lookups));
        for used in named.into_iter().chain(lookups) {
            let all = uses.entry(used.resource.clone()).or_insert(used.clone());
            all.reads |= used.reads;
            all.counts |= used.counts;
            all.writes |= used.writes;
        }
        Footprint {
            uses,
            turn,
            crates: dry_run.crates.clone(),
            work: dry_run.work,
        }
    }

    /// Returns the resources on which two tests meet, without those of dependencies if there are others.
    pub(crate) fn shared_with(&self, other: &Footprint) -> Vec<Resource> {
        let shared = self.uses.values().filter(|own| {
            other
                .uses
                .get(&own.resource)
                .is_some_and(|used| own.meets(used))
        });
        let (own, foreign): (Vec<_>, Vec<_>) = shared
            .map(|used| used.resource.clone())
            .partition(|it| it.is_own(&self.crates));
        if own.is_empty() { foreign } else { own }
    }

    /// Returns `true` if the test seems to use a resource only in its turn. It may have locked only its set-up, before
    /// it went to a server.
    fn has_turn_at(&self, resource: &Resource) -> bool {
        (self.turn.as_ref()).is_some_and(|turn| {
            !matches!(resource, Resource::Server(_))
                || *turn == Resource::Static(SERIAL_CRATE.to_owned())
        })
    }

    /// Returns `true` if the test changes a resource other than a dependency's.
    pub(crate) fn may_disturb(&self) -> bool {
        self.uses
            .values()
            .any(|used| (used.writes || used.counts) && used.resource.is_own(&self.crates))
    }
}

impl Use {
    /// Returns a read of each folder on the way to a file, which another test may rename or remove.
    fn lookups(&self) -> Vec<Use> {
        let Resource::File(path) = &self.resource else {
            return Vec::new();
        };
        // A path that ends in a slash stands for the folder's entries, not for its name.
        let folders = path.match_indices('/').map(|(end, _)| &path[..end]);
        Vec::from_iter(folders.filter(|it| !it.is_empty()).map(|folder| Use {
            resource: Resource::File(folder.to_owned()),
            reads: true,
            counts: false,
            writes: false,
            unlocks: 0,
        }))
    }

    /// A counter that only hands out numbers gives each test its own.
    fn meets(&self, other: &Use) -> bool {
        self.writes || other.writes || (self.counts && other.reads) || (self.reads && other.counts)
    }
}

impl Resource {
    /// Returns the resource in a user's words. A file below `root` is named from there.
    pub(crate) fn describe(&self, root: &Path) -> String {
        match self {
            Resource::Address(_) => "a static".to_owned(),
            Resource::Static(path) => {
                format!("the static `{}`", path.rsplit("::").next().unwrap_or(path))
            }
            Resource::Variable(name) => format!("the environment variable `{name}`"),
            Resource::Server(address) => format!("the server at {address}"),
            Resource::Directory => "the current directory".to_owned(),
            Resource::File(path) => {
                let noun = if path.ends_with('/') {
                    "folder"
                } else {
                    "file"
                };
                let path = Path::new(path);
                let below = path.strip_prefix(root).ok().filter(|_| path != root);
                format!("the {noun} `{}`", below.unwrap_or(path).display())
            }
        }
    }

    fn krate(&self) -> Option<&str> {
        match self {
            Resource::Static(path) => Some(path.split_once("::")?.0),
            _ => None,
        }
    }

    fn is_own(&self, crates: &[String]) -> bool {
        self.krate()
            .is_none_or(|name| crates.iter().any(|own| own == name))
    }
}

/// Returns the meetings of some tests of one binary, with only the pairs that are wanted. The smallest come first:
/// what all tests use, such as their program's log, is shared on purpose.
pub(crate) fn meetings(tests: &[Footprint], is_wanted: impl Fn(Pair) -> bool) -> Vec<Meeting> {
    let mut users = BTreeMap::<&Resource, Vec<(usize, &Use)>>::new();
    for (at, test) in tests.iter().enumerate() {
        for used in test.uses.values() {
            users.entry(&used.resource).or_default().push((at, used));
        }
    }

    let mut meetings = Vec::new();
    for (resource, users) in users {
        if users.len() < 2 || !users.iter().any(|(_, used)| used.writes || used.counts) {
            continue;
        }
        let is_own = resource.is_own(&tests[0].crates);
        let (mut pairs, mut unlikely_pairs) = (Vec::new(), Vec::new());
        // The harness starts tests in this order, so neighbours are the likeliest to overlap.
        let by_distance =
            (1..users.len()).flat_map(|distance| users.iter().zip(&users[distance..]));
        for (&(a, first), &(b, second)) in by_distance {
            if !first.meets(second) || !is_wanted([a, b]) {
                continue;
            }
            let take_turns = tests[a].has_turn_at(resource) && tests[a].turn == tests[b].turn;
            let list = if is_own && !take_turns {
                &mut pairs
            } else {
                &mut unlikely_pairs
            };
            if list.len() < PAIRS_MAX {
                list.push([a, b]);
            } else if !take_turns {
                break;
            }
        }
        meetings.push(Meeting {
            resource: resource.clone(),
            pairs,
            unlikely_pairs,
        });
    }
    meetings.sort_by_key(|meeting| meeting.pairs.len());
    meetings
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each word is a static after its use: `r` reads, `c` counts, `w` writes, and `l` locks once.
    fn footprint(words: &str) -> Footprint {
        let uses = words
            .split(' ')
            .map(|word| word.split_at(1))
            .map(|(kind, path)| Use {
                resource: Resource::Static(path[1..].to_owned()),
                reads: kind == "r",
                counts: kind == "c",
                writes: matches!(kind, "w" | "l"),
                unlocks: u32::from(kind == "l"),
            });
        let dry_run = DryRun {
            uses: uses.collect(),
            crates: vec!["app".to_owned()],
            ..DryRun::default()
        };
        Footprint::new(&dry_run, &BTreeMap::new())
    }

    fn likely_pairs(tests: &[&str]) -> Vec<Pair> {
        let tests = Vec::from_iter(tests.iter().copied().map(footprint));
        meetings(&tests, |_| true)
            .into_iter()
            .flat_map(|meeting| meeting.pairs)
            .collect()
    }

    #[test]
    fn a_writer_meets_every_user_and_neighbours_come_first() {
        assert_eq!(
            likely_pairs(&["r:app::A", "r:app::A", "w:app::A", "w:app::B"]),
            [[1, 2], [0, 2]]
        );
    }

    #[test]
    fn a_test_that_moves_a_folder_meets_the_users_of_its_files() {
        let tests = [
            ("/app/data", true),
            ("/app/data/deep/file", false),
            ("/app/database/file", true),
        ]
        .map(|(path, writes)| {
            let used = Use {
                resource: Resource::File(path.to_owned()),
                reads: !writes,
                counts: false,
                writes,
                unlocks: 0,
            };
            let dry_run = DryRun {
                uses: vec![used],
                ..DryRun::default()
            };
            Footprint::new(&dry_run, &BTreeMap::new())
        });
        let pairs = meetings(&tests, |_| true)
            .into_iter()
            .flat_map(|it| it.pairs);
        assert_eq!(Vec::from_iter(pairs), [[0, 1]]);
    }

    #[test]
    fn a_counter_matters_only_to_a_test_that_reads_it() {
        assert_eq!(
            likely_pairs(&["c:app::N", "c:app::N", "r:app::N"]),
            [[1, 2], [0, 2]]
        );
    }

    #[test]
    fn only_a_test_without_the_common_lock_is_suspect() {
        for turn in ["l:app::TURN w:app::A", "w:serial_test::LOCKS w:app::A"] {
            assert_eq!(likely_pairs(&[turn, turn, "r:app::A"]), [[1, 2], [0, 2]]);
        }
    }
}
