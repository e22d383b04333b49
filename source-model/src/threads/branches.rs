//! Branches: bodies that one task runs by turns, as those of a `join!`.

use rustc_hash::FxHashMap as HashMap;

use crate::facts::{Body, Branch, PointKind};
use crate::workspace::Workspace;

/// Ways kept for one body.
const MAX_WAYS: usize = 8;

/// The branches that bodies run in.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    ways: HashMap<usize, Vec<Way>>,
}

/// A branch, and the position of the body that joins it with others.
type Way = (usize, Branch);

impl Branches {
    /// Carries each branch to all that it runs, by `callees`. Those that `comes_first` holds of are kept where there are
    /// too many.
    pub(crate) fn of(
        workspace: &Workspace,
        callees: &[Vec<usize>],
        comes_first: impl Fn(usize) -> bool,
    ) -> Branches {
        let of_body = |(at, body)| {
            branches(workspace, body).map(move |(target, branch)| (target, (at, branch)))
        };
        let mut open: Vec<(usize, Way)> = workspace
            .bodies()
            .iter()
            .enumerate()
            .flat_map(of_body)
            .collect();
        // The last one is taken first.
        open.sort_by_key(|(_, (joins, _))| comes_first(*joins));
        let mut branches = Branches::default();
        while let Some((at, way)) = open.pop() {
            let ways = branches.ways.entry(at).or_default();
            if ways.len() < MAX_WAYS && !ways.contains(&way) {
                ways.push(way);
                open.extend(
                    callees
                        .get(at)
                        .into_iter()
                        .flatten()
                        .map(|callee| (*callee, way)),
                );
            }
        }
        branches
    }

    /// Whether two bodies, by their positions, run in two branches of one join.
    pub(crate) fn are_joined(&self, first: usize, second: usize) -> bool {
        let ways = |at| self.ways.get(&at).into_iter().flatten();
        ways(first).any(|(joins, one)| {
            ways(second).any(|(other_joins, other)| joins == other_joins && one.is_beside(*other))
        })
    }
}

/// The bodies that a body runs as branches, by their positions.
fn branches<'a>(
    workspace: &'a Workspace,
    body: &'a Body,
) -> impl Iterator<Item = (usize, Branch)> + 'a {
    let calls = body.points.iter().filter_map(|point| match &point.kind {
        PointKind::Call(call) => call.branch.map(|branch| (call, branch)),
        _ => None,
    });
    calls.flat_map(move |(call, branch)| {
        call.targets
            .iter()
            .map(move |target| (workspace.position(*target), branch))
    })
}
