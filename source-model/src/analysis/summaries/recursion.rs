//! Summarises a group of mutually recursive bodies, by iterating to a fixed point.

use rayon::prelude::*;
use rustc_hash::FxHashMap as HashMap;

use super::Summaries;
use crate::analysis::branches::conditional_acquisitions;
use crate::analysis::cuts::TruncatedSearches;
use crate::analysis::guards::solve::{Solved, solve};
use crate::analysis::objects::Objects;
use crate::base::locks::BodyId;
use crate::body::built::BuiltBody;
use crate::body::flow::graph::RawBody;

/// The maximum number of iterations over a group of mutually recursive bodies.
const MAX_ROUNDS: usize = 8;

impl Summaries {
    /// Analyses mutually recursive bodies repeatedly until their summaries stop changing, but at
    /// most `MAX_ROUNDS` times.
    pub(super) fn solve_group(
        &mut self,
        members: &[&BuiltBody],
        objects: &Objects,
        cuts: &TruncatedSearches,
    ) {
        let group: Vec<RawBody> = members
            .par_iter()
            .map(|member| objects.named(member.decode()))
            .collect();
        let mut solved: HashMap<BodyId, Solved> = HashMap::default();
        let mut changed_at: HashMap<BodyId, usize> = HashMap::default();
        let turns = members
            .iter()
            .zip(&group)
            .cycle()
            .take(MAX_ROUNDS * group.len());
        for (turn, (member, body)) in turns.enumerate() {
            // A body is solved again only if a callee has changed since its last turn.
            let mut changes = member
                .callees
                .iter()
                .filter_map(|callee| changed_at.get(&self.run_by(*callee)?));
            if turn < group.len() || changes.any(|at| at + group.len() >= turn) {
                let found = solve(body, self);
                changed_at.extend(self.summarise(body.id, &found).then_some((body.id, turn)));
                solved.insert(body.id, found);
            }
        }

        if changed_at
            .values()
            .any(|turn| turn / group.len() + 1 == MAX_ROUNDS)
        {
            cuts.count("locks in recursive functions", group[0].span);
        }

        for body in &group {
            self.conditional_acquisitions
                .extend(conditional_acquisitions(body));
            let summary = *self.summaries.get(&body.id).cloned().unwrap_or_default();
            let found = self.kept(
                body.id,
                summary,
                false,
                solved.remove(&body.id).unwrap_or_default(),
            );
            self.put(found);
        }
    }

    /// Adds the lock acquisitions in `solved` to the summary of `body`. Returns `true` if the
    /// summary changed.
    fn summarise(&mut self, body: BodyId, solved: &Solved) -> bool {
        let before = *self.summaries.remove(&body).unwrap_or_default();
        let n_before = before.counts();
        let (summary, is_cut_off) = self.summarised(body, before, solved);
        let changed = n_before != summary.counts();
        self.put_summary(body, summary, is_cut_off);
        changed
    }
}
