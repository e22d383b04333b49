//! Branches: bodies that one task interleaves, such as the futures of a `join!`.

use rustc_hash::FxHashMap as HashMap;

use crate::analysis::workspace::Workspace;
use crate::body::facts::{Body, Branch, PointKind};

/// The maximum number of branches recorded for one body.
const MAX_BRANCHES: usize = 8;

/// The `join!` branches in which each body runs.
#[derive(Debug, Default)]
pub(crate) struct Branches {
    ways: HashMap<usize, Vec<JoinBranch>>,
}

/// One branch of a `join!`, with the index of the body that contains the `join!`.
type JoinBranch = (usize, Branch);

impl Branches {
    /// Finds the `join!` branches in which each body runs, following the calls in `callees`. Only
    /// `MAX_BRANCHES` are stored per body. `comes_first` receives the index of the body that
    /// contains a `join!`, and selects those to store first.
    pub(crate) fn of(
        workspace: &Workspace,
        callees: &[Vec<usize>],
        comes_first: impl Fn(usize) -> bool,
    ) -> Branches {
        let of_body = |(at, body)| {
            branches(workspace, body).map(move |(target, branch)| (target, (at, branch)))
        };
        let mut open: Vec<(usize, JoinBranch)> = workspace
            .bodies()
            .iter()
            .enumerate()
            .flat_map(of_body)
            .collect();
        // The list is used as a stack, so preferred joins are sorted last.
        open.sort_by_key(|(_, (joins, _))| comes_first(*joins));

        let mut branches = Branches::default();
        while let Some((at, way)) = open.pop() {
            let ways = branches.ways.entry(at).or_default();
            if ways.len() < MAX_BRANCHES && !ways.contains(&way) {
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

    /// Returns `true` if the bodies at the two positions run in different branches of one join.
    pub(crate) fn are_joined(&self, first: usize, second: usize) -> bool {
        let ways = |at| self.ways.get(&at).into_iter().flatten();
        ways(first).any(|(joins, one)| {
            ways(second)
                .any(|(other_joins, other)| joins == other_joins && one.is_concurrent_with(*other))
        })
    }
}

/// Returns the positions of the bodies that `body` runs as join branches.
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
