//! Decides what a change has done to a bug, from the records of that bug on both sides. Nothing here
//! needs a workspace or a build.

use std::collections::BTreeSet;

use interlock_lints::Level;

/// The facts that make two findings the same bug, in one version or in two.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct BugId {
    /// The lint. All those about a second acquisition share one.
    pub(super) kind: &'static str,
    /// The locks, or else the function and the subject.
    pub(super) objects: Vec<String>,
    /// For a cycle, each held lock with the one that is taken under it.
    pub(super) edges: BTreeSet<Edge>,
}

pub(super) type Edge = (String, String);

/// One way in which the code runs into a bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct BugPath {
    /// The function in which it starts.
    pub(super) function: String,
    /// The operations of its steps, without their places.
    pub(super) code: String,
    /// The edge of a cycle that it makes.
    pub(super) edge: Option<Edge>,
    pub(super) level: Level,
    /// `true` if its finding rests on an assumption, such as that two locks are one.
    pub(super) is_assumed: bool,
    /// `true` if the change removes or rewrites a step of this old path, or runs one in other circumstances.
    pub(super) is_edited: bool,
    /// `true` if a comment, a baseline or a level accepts its finding.
    pub(super) is_accepted: bool,
}

/// The way in which a test fails.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Symptom {
    Hang,
    Panic {
        /// The words of its message.
        words: String,
        /// The assertion or call, if the run shows it.
        code: Option<String>,
    },
}

/// The evidence of a bug in one version.
#[derive(Clone, Debug, Default)]
pub(super) struct Side {
    pub(super) paths: Vec<BugPath>,
    pub(super) failure: Option<Symptom>,
}

/// The effect of a change on a bug.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Progress {
    Fixed,
    /// The change is aimed at the bug, and leaves it.
    Incomplete {
        /// The indices of the old paths that it removes.
        gone: Vec<usize>,
        /// The indices of the new paths that refute it, the nearest to the change first.
        left: Vec<usize>,
    },
    /// Something is still found, but that refutes nothing.
    Remains,
    New,
}

impl Symptom {
    /// Returns the symptom of a panic. Numbers differ between schedules, and paths and lines between versions.
    pub(super) fn of_panic(message: &str, code: Option<&str>) -> Symptom {
        let headline = message.lines().next().unwrap_or_default();
        let words = headline
            .split_whitespace()
            .filter(|word| !word.contains(['/', '\\']));
        Symptom::Panic {
            words: words
                .flat_map(str::chars)
                .filter(|sign| sign.is_alphabetic())
                .collect(),
            code: code.map(str::to_owned),
        }
    }

    /// Returns `true` if two runs fail in the same way. The words of every `assert_eq!` are alike.
    pub(super) fn is_like(&self, other: &Symptom) -> bool {
        match (self, other) {
            (
                Symptom::Panic {
                    code: Some(one), ..
                },
                Symptom::Panic {
                    code: Some(other), ..
                },
            ) => one == other,
            (Symptom::Panic { words: one, .. }, Symptom::Panic { words: other, .. }) => {
                one == other
            }
            _ => self == other,
        }
    }
}

impl Side {
    fn is_empty(&self) -> bool {
        self.paths.is_empty() && self.failure.is_none()
    }
}

/// Compares the evidence of one bug before and after a change.
pub(super) fn progress(before: &Side, after: &Side) -> Progress {
    if after.is_empty() {
        return Progress::Fixed;
    } else if before.is_empty() {
        return Progress::New;
    }

    let (old, new) = (&before.paths, &after.paths);
    let (mut gone, added) = unpaired(old, new);
    gone.retain(|idx| old[*idx].level >= Level::Warn);
    let lost = Vec::from_iter(gone.iter().map(|idx| &old[*idx]));
    let edited = old
        .iter()
        .filter(|path| path.is_edited && path.level >= Level::Warn);
    let aims = Vec::from_iter(edited.chain(lost.iter().copied()));
    // A path in whose place the change puts another is not shown as gone.
    for successor in added.iter().map(|idx| &new[*idx]) {
        let alike = (0..gone.len()).filter(|at| old[gone[*at]].edge == successor.edge);
        if let Some(at) = alike.min_by_key(|at| old[gone[*at]].function != successor.function) {
            gone.remove(at);
        }
    }

    let refutes = |path: &BugPath| match path.level {
        _ if path.is_accepted => false,
        Level::Deny => aims.iter().any(|aim| aim.edge == path.edge),
        // A warning may be about another instance, unless the author has just removed its like.
        Level::Warn => lost.iter().any(|removed| {
            // Elsewhere, an assumed second acquisition has only the class of its lock in common with that.
            let is_alike =
                removed.level == Level::Warn && (path.edge.is_some() || !path.is_assumed);
            removed.edge == path.edge && (is_alike || removed.function == path.function)
        }),
        Level::Note | Level::Allow => false,
    };
    let mut left = Vec::from_iter((0..new.len()).filter(|idx| refutes(&new[*idx])));
    left.sort_by_key(|idx| {
        let is_apart = |other: &BugPath| {
            (&other.function, &other.edge) != (&new[*idx].function, &new[*idx].edge)
        };
        (
            gone.iter().all(|removed| is_apart(&old[*removed])),
            aims.iter().copied().all(is_apart),
        )
    });

    let failures = before.failure.as_ref().zip(after.failure.as_ref());
    let fails_as_before = failures.is_some_and(|(old, new)| old.is_like(new));
    if fails_as_before || !left.is_empty() {
        Progress::Incomplete { gone, left }
    } else {
        Progress::Remains
    }
}

/// Like [`progress`], for a bug that a commit within the change has fixed in whole or in part. It may be back.
pub(super) fn progress_of_aim(before: &Side, after: &Side) -> Progress {
    let refutes =
        |idx: &usize| after.paths[*idx].level >= Level::Warn && !after.paths[*idx].is_accepted;
    let left = Vec::from_iter((0..after.paths.len()).filter(refutes));
    match progress(before, after) {
        Progress::Remains if !left.is_empty() => Progress::Incomplete {
            gone: Vec::new(),
            left,
        },
        progress => progress,
    }
}

/// Returns the indices of the old paths and of the new ones that have no equal on the other side.
fn unpaired(old: &[BugPath], new: &[BugPath]) -> (Vec<usize>, Vec<usize>) {
    let (mut gone, mut added) = (Vec::from_iter(0..old.len()), Vec::from_iter(0..new.len()));
    // Of two paths with the same code, the edited one is gone.
    gone.sort_by_key(|idx| old[*idx].is_edited);
    // The second round pairs the paths of a renamed function.
    for needs_same_function in [true, false] {
        gone.retain(|idx| {
            let path = &old[*idx];
            let equal = added.iter().map(|other| &new[*other]).position(|other| {
                (&other.code, &other.edge) == (&path.code, &path.edge)
                    && (other.function == path.function || !needs_same_function)
            });
            equal.map(|at| added.remove(at)).is_none()
        });
    }
    gone.sort_unstable();
    (gone, added)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads records such as `deny sell lock a>b edited; warn count get`: a level, a function, the code,
    /// and further facts.
    fn side(records: &str) -> Side {
        let path = |record: &str| {
            let words = Vec::from_iter(record.split_whitespace());
            let edge = words.iter().find_map(|word| word.split_once('>'));
            BugPath {
                level: Level::from_name(words[0]).unwrap(),
                function: words[1].to_owned(),
                code: words[2].to_owned(),
                edge: edge.map(|(held, wanted)| (held.to_owned(), wanted.to_owned())),
                is_assumed: words.contains(&"assumed"),
                is_edited: words.contains(&"edited"),
                is_accepted: words.contains(&"accepted"),
            }
        };
        Side {
            paths: records.split_terminator(';').map(path).collect(),
            failure: None,
        }
    }

    fn of_paths(before: &str, after: &str) -> Progress {
        progress(&side(before), &side(after))
    }

    fn incomplete(gone: &[usize], left: &[usize]) -> Progress {
        Progress::Incomplete {
            gone: gone.to_vec(),
            left: left.to_vec(),
        }
    }

    #[test]
    fn a_bug_on_one_side_is_fixed_or_new() {
        assert_eq!(of_paths("deny sell x", ""), Progress::Fixed);
        assert_eq!(of_paths("", "deny sell x"), Progress::New);
    }

    #[test]
    fn removing_one_of_two_paths_is_incomplete() {
        assert_eq!(
            of_paths("deny sell x; deny count y", "deny count y"),
            incomplete(&[0], &[0])
        );
        assert_eq!(
            of_paths("deny sell x edited; deny sell x", "deny sell x"),
            incomplete(&[0], &[0])
        );
        assert_eq!(
            of_paths("warn sell x; warn sell y", "warn sell x"),
            incomplete(&[1], &[0])
        );
    }

    #[test]
    fn only_the_edge_that_the_change_is_aimed_at_is_left() {
        let rest = "warn count z a>b; warn refund y b>a; warn sell y b>a";
        assert_eq!(
            of_paths(&format!("warn sell x b>a; {rest}"), rest),
            incomplete(&[0], &[2, 1])
        );
    }

    #[test]
    fn a_rewritten_path_refutes_and_so_does_a_denied_one_in_other_circumstances() {
        assert_eq!(
            of_paths("warn sell x", "warn sell y"),
            incomplete(&[], &[0])
        );
        assert_eq!(
            of_paths("deny sell x edited", "deny sell x"),
            incomplete(&[], &[0])
        );
        assert_eq!(
            of_paths("warn sell x edited", "warn sell x"),
            Progress::Remains
        );
    }

    #[test]
    fn an_untouched_accepted_or_uncertain_path_refutes_nothing() {
        for (before, after) in [
            ("deny sell x", "deny sell x"),
            ("deny sell x", "deny renamed x"),
            ("deny sell x; deny sell y", "deny sell y accepted"),
            ("deny sell x; warn count y", "warn count y"),
            ("warn sell x; warn count y assumed", "warn count y assumed"),
            ("deny sell x; note sell y", "note sell y"),
            ("note sell x; deny count y", "deny count y"),
        ] {
            assert_eq!(of_paths(before, after), Progress::Remains, "{before}");
        }
    }

    #[test]
    fn a_bug_that_is_back_at_the_end_of_a_range_is_not_fixed() {
        let aim = |before, after| progress_of_aim(&side(before), &side(after));
        assert_eq!(aim("warn sell x", "warn sell x"), incomplete(&[], &[0]));
        assert_eq!(
            aim("deny sell x", "deny sell x accepted"),
            Progress::Remains
        );
        assert_eq!(aim("deny sell x", ""), Progress::Fixed);
    }

    #[test]
    fn two_assertions_are_told_apart_by_their_code() {
        let of = |message, code| Symptom::of_panic(message, Some(code));
        assert!(
            !of("left: 1", "assert_eq!(sold, 2)").is_like(&of("left: 10", "assert_eq!(paid, 11)"))
        );
        assert!(of("lost by Ann", "assert!(done)").is_like(&of("lost by Bob", "assert!(done)")));
    }

    #[test]
    fn a_test_that_fails_as_before_refutes_although_the_finding_is_gone() {
        let failing = |paths, symptom| Side {
            failure: Some(symptom),
            ..side(paths)
        };
        let before = failing(
            "deny sell x",
            Symptom::of_panic("3 sales are lost (lib.rs:9)", None),
        );
        let after = |symptom| progress(&before, &failing("", symptom));
        assert_eq!(
            after(Symptom::of_panic("12 sales are lost (lib.rs:11)", None)),
            incomplete(&[0], &[])
        );
        assert_eq!(
            after(Symptom::of_panic("too slow (lib.rs:9)", None)),
            Progress::Remains
        );
        assert_eq!(after(Symptom::Hang), Progress::Remains);
    }
}
