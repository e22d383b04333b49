//! Explores two tests at a time in one process, as `cargo test` would run them, where they share something.
//!
//! The pairs of a binary have a counted budget. They are tried in *waves*, with one pair for each resource.
//! A resource gets no more after its first failure, since one careless test would fail with every partner.
//! If that failure is accepted, the other tests of the resource go on.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use super::dry_run::dry_run;
use super::explore::{ExploreEvent, ExploreOptions, TestLimits, explore};
use super::{RunOptions, is_wanted};
use crate::build::instrument::image::statics_at;
use crate::discover::{FoundModel, ModelId};
use crate::process::interrupt::is_interrupted;
use crate::protocol::accepted_failure::AcceptedFailure;
use crate::protocol::dry_run::{DryRun, Resource};
use crate::protocol::failure::Failure;
use crate::protocol::note::Note;
use crate::protocol::shard::Shard;
use crate::protocol::subject::tests_of_pair;
use crate::results::meetings::{Footprint, Meeting, PAIRS_MAX, Pair, meetings};
use crate::results::test_result::{TestOutcome, TestResult, Unexplored};

/// The part of the work of a binary's single tests that its pairs get, and the least that they get.
const SHARE_DIVISOR: u64 = 8;
const WORK_MIN: u64 = 1_500_000;
/// The work of starting a search, and the least that a pair's executions get.
const START_WORK: u64 = 20_000;
const PAIR_WORK: u64 = 80_000;
/// The numbers of executions that a pair may get. The last is the opening of a search.
const N_EXECUTIONS: [u64; 5] = [300, 100, 40, 20, 10];
/// The number of unlikely pairs that a binary gets.
const N_UNLIKELY: usize = 3;
/// The number of pairs on files, servers, variables and the directory that a binary gets beyond its budget. Few
/// tests share these on purpose.
const N_LIKELY: usize = 3;

const ADVICE: &str = "`cargo test` runs tests as threads of one process; let both \
    take one lock first, or write `pairs = 0` in interlock.toml if your tests never run side by side";

const LEFT_OVER: &str = "the pair failed, and since then one of its tests fails alone";

/// The request for the pairs of a run.
pub struct PairSearch<'a> {
    /// The tests that `cargo test` would run with the same filters.
    pub tests: &'a [FoundModel],
    /// The results of those that were explored alone. Each pair has one of them.
    pub results: &'a [TestResult],
    /// The options of that search.
    pub search: &'a ExploreOptions,
    /// The limits of each process.
    pub options: &'a RunOptions,
    /// The number of pairs for each binary, if not as many as the budget allows.
    pub n_pairs: Option<usize>,
    /// The full names of the pairs that have failed before. They are always tried and reported.
    pub known: &'a BTreeSet<String>,
    /// Tells whether a result that is no pass leaves the run green.
    pub is_accepted: &'a dyn Fn(&TestResult) -> bool,
}

/// The account of the pairs of a run.
#[derive(Clone, Debug, Default)]
pub struct PairCounts {
    /// The number of pairs that passed or failed.
    pub n_explored: usize,
    /// The number of pairs that were worth trying and have no verdict.
    pub n_left: usize,
    /// `true` if there may be more of those.
    pub has_more: bool,
    /// The things that those pairs share.
    pub left_on: BTreeSet<String>,
    /// The paths of the tests that use more things than a dry run can list.
    pub with_unlisted_uses: BTreeSet<String>,
}

/// The search among the tests of one binary that pass alone.
struct BinarySearch<'a> {
    request: &'a PairSearch<'a>,
    tests: Vec<&'a FoundModel>,
    footprints: Vec<Footprint>,
    /// For each test, `true` if it has been explored alone.
    is_explored: Vec<bool>,
    meetings: Vec<Meeting>,
    chosen: BTreeSet<Pair>,
    decided: BTreeSet<Pair>,
    /// The pairs that are left out, because one of their tests is in an accepted pair.
    barred: BTreeSet<Pair>,
    /// For each test, the entries of its own accepted failures.
    own_failures: Vec<Vec<AcceptedFailure>>,
    work_left: u64,
    /// The work for one pair's executions. Many bugs of pairs need two switches, which take some luck.
    pair_work: u64,
}

impl PairSearch<'_> {
    /// Explores the pairs. Only those that have failed once or are known get the event `Finished`.
    ///
    /// # Errors
    /// A test binary cannot be read.
    pub fn run(&self, on_event: &mut dyn FnMut(ExploreEvent<'_>)) -> io::Result<PairCounts> {
        let results =
            BTreeMap::from_iter(self.results.iter().map(|result| (&result.run.id, result)));
        let mut binaries = BTreeMap::<_, Vec<&FoundModel>>::new();
        for test in self
            .tests
            .iter()
            .filter(|test| is_wanted(test) && !test.runs_alone())
        {
            if results
                .get(&test.id)
                .is_none_or(|result| self.can_be_paired(result))
            {
                binaries.entry(test.executable()).or_default().push(test);
            }
        }
        let mut counts = PairCounts::default();
        for tests in binaries.into_values().filter(|tests| tests.len() > 1) {
            let dry_runs = self.dry_runs(&tests, &results)?;
            let cut = dry_runs.iter().filter(|(_, dry_run)| dry_run.has_more_uses);
            counts
                .with_unlisted_uses
                .extend(cut.map(|(test, _)| test.id.path.clone()));
            let mut search = BinarySearch::new(self, &dry_runs, &results)?;
            search.run(on_event);
            search.count(&mut counts);
        }
        Ok(counts)
    }

    /// Returns `true` if a test passes alone, or has only accepted failures that a pair's can be told from.
    fn can_be_paired(&self, result: &TestResult) -> bool {
        let failure =
            (result.run.failure.as_ref()).filter(|_| result.outcome == TestOutcome::Failed);
        result.has_passed()
            || (failure.is_some_and(|it| !it.fingerprints.is_empty()) && (self.is_accepted)(result))
    }

    /// Returns the dry runs of one binary's tests. Those of other shards are run only if they may be needed.
    fn dry_runs<'t>(
        &self,
        tests: &[&'t FoundModel],
        results: &BTreeMap<&ModelId, &TestResult>,
    ) -> io::Result<Vec<(&'t FoundModel, DryRun)>> {
        let (mut dry_runs, mut unknown) = (Vec::new(), Vec::new());
        for test in tests {
            let own = results
                .get(&test.id)
                .and_then(|result| result.run.exploration.dry_run.as_ref());
            match own.or(self.search.reach.dry_runs.get(&test.id)) {
                Some(dry_run) => dry_runs.push((*test, dry_run.clone())),
                None => unknown.push(*test),
            }
        }
        if !unknown.is_empty() && footprints(&dry_runs)?.iter().any(Footprint::may_disturb) {
            let mut further = dry_run(&unknown, &|_| None, self.options);
            dry_runs.extend(
                unknown
                    .iter()
                    .filter_map(|test| Some((*test, further.remove(&test.id)?))),
            );
        }
        dry_runs.retain(|(_, dry_run)| dry_run.passed && !dry_run.has_scenarios);
        dry_runs.sort_by_key(|(test, _)| &test.id);
        Ok(dry_runs)
    }
}

fn footprints(dry_runs: &[(&FoundModel, DryRun)]) -> io::Result<Vec<Footprint>> {
    let uses = dry_runs.iter().flat_map(|(_, dry_run)| &dry_run.uses);
    let addresses = BTreeSet::from_iter(uses.filter_map(|used| match used.resource {
        Resource::Address(address) => Some(address),
        _ => None,
    }));
    let statics = match dry_runs.first() {
        Some((test, _)) if !addresses.is_empty() => statics_at(test.executable(), &addresses)?,
        _ => BTreeMap::new(),
    };
    Ok(dry_runs
        .iter()
        .map(|(_, dry_run)| Footprint::new(dry_run, &statics))
        .collect())
}

impl<'a> BinarySearch<'a> {
    fn new(
        request: &'a PairSearch<'a>,
        dry_runs: &[(&'a FoundModel, DryRun)],
        results: &BTreeMap<&ModelId, &TestResult>,
    ) -> io::Result<BinarySearch<'a>> {
        let tests = Vec::from_iter(dry_runs.iter().map(|(test, _)| *test));
        let footprints = footprints(dry_runs)?;
        let is_explored = Vec::from_iter(tests.iter().map(|test| results.contains_key(&test.id)));
        let own_failures = Vec::from_iter(tests.iter().map(|test| {
            let failure = results.get(&test.id).and_then(|it| it.run.failure.as_ref());
            let mut entries = failure.map(Failure::entries).unwrap_or_default();
            entries.extend(
                request
                    .search
                    .accepted
                    .get(&test.name)
                    .into_iter()
                    .flatten()
                    .cloned(),
            );
            entries.retain(|it| it.fingerprint.is_some());
            entries
        }));
        let searches = tests
            .iter()
            .filter_map(|test| results.get(&test.id)?.run.exploration.result);
        let work: u64 = searches.map(|search| START_WORK + search.work).sum();
        let work_left = (work / SHARE_DIVISOR).max(WORK_MIN);
        let meetings = meetings(&footprints, |[a, b]| is_explored[a] || is_explored[b]);
        let n_pairs =
            BTreeSet::from_iter(meetings.iter().flat_map(|meeting| &meeting.pairs)).len() as u64;
        Ok(BinarySearch {
            pair_work: (work_left / n_pairs.max(1))
                .saturating_sub(START_WORK)
                .max(PAIR_WORK),
            request,
            meetings,
            tests,
            footprints,
            is_explored,
            chosen: BTreeSet::new(),
            decided: BTreeSet::new(),
            barred: BTreeSet::new(),
            own_failures,
            work_left,
        })
    }

    fn run(&mut self, on_event: &mut dyn FnMut(ExploreEvent<'_>)) {
        let known = self.known_pairs();
        self.chosen.extend(&known);
        self.explore_wave(&known, on_event);
        while !is_interrupted() {
            let wave = self.next_wave();
            if wave.is_empty() {
                break;
            }
            self.explore_wave(&wave, on_event);
        }
        for _ in 0..N_LIKELY {
            let likely = Vec::from_iter(
                self.likely_pair()
                    .filter(|_| self.request.n_pairs.is_none() && !is_interrupted()),
            );
            self.chosen.extend(&likely);
            self.explore_wave(&likely, on_event);
        }
        self.pair_work = PAIR_WORK;
        let unlikely = self.unlikely_wave();
        self.explore_wave(&unlikely, on_event);
    }

    fn known_pairs(&self) -> Vec<Pair> {
        let position = |name: String| self.tests.iter().position(|test| test.name == name);
        let pairs = self.request.known.iter().filter_map(|name| {
            let [a, b] = tests_of_pair(name)?.map(position);
            Some([a?, b?])
        });
        pairs
            .filter(|&[a, b]| a < b && (self.is_explored[a] || self.is_explored[b]))
            .collect()
    }

    fn next_wave(&mut self) -> Vec<Pair> {
        let meetings = std::mem::take(&mut self.meetings);
        let next = meetings.iter().filter_map(|meeting| {
            meeting
                .pairs
                .iter()
                .copied()
                .find(|pair| self.choose(*pair))
        });
        let mut wave = Vec::from_iter(next);
        // One pair is tried at any price, so that two named tests always meet.
        if self.chosen.is_empty() {
            wave.extend(
                meetings
                    .iter()
                    .flat_map(|meeting| &meeting.pairs)
                    .min_by_key(|pair| self.rough_cost(**pair)),
            );
            self.chosen.extend(&wave);
        }
        self.meetings = meetings;
        wave
    }

    fn likely_pair(&self) -> Option<Pair> {
        let outside = self
            .meetings
            .iter()
            .filter(|it| !matches!(it.resource, Resource::Static(_) | Resource::Address(_)));
        // No resource gets a second pair before each has had one.
        let n_tried = |meeting: &Meeting| {
            meeting
                .pairs
                .iter()
                .filter(|it| self.chosen.contains(*it))
                .count()
        };
        let open = outside.filter(|meeting| n_tried(meeting) < meeting.pairs.len());
        let pairs = open
            .min_by_key(|meeting| n_tried(meeting))?
            .pairs
            .iter()
            .copied();
        pairs
            .filter(|pair| !self.chosen.contains(pair))
            .min_by_key(|pair| self.rough_cost(*pair))
    }

    fn unlikely_wave(&mut self) -> Vec<Pair> {
        let all = self
            .meetings
            .iter()
            .flat_map(|meeting| meeting.unlikely_pairs.iter().copied().enumerate());
        let mut all = Vec::from_iter(all.filter(|(_, pair)| {
            self.request.n_pairs.is_some() || self.cost(*pair) <= START_WORK + PAIR_WORK
        }));
        all.sort_unstable();
        let n_pairs = self.request.n_pairs.unwrap_or(N_UNLIKELY);
        all.into_iter()
            .map(|(_, pair)| pair)
            .filter(|pair| self.choose(*pair))
            .take(n_pairs)
            .collect()
    }

    /// Pays for a pair, if it is new and can be afforded.
    fn choose(&mut self, pair: Pair) -> bool {
        let cost = self.cost(pair);
        let is_affordable = match self.request.n_pairs {
            Some(n_pairs) => self.chosen.len() < n_pairs,
            None => cost <= self.work_left,
        };
        let is_chosen = is_affordable && self.chosen.insert(pair);
        if is_chosen {
            self.work_left = self.work_left.saturating_sub(cost);
        }
        is_chosen
    }

    fn work_per_execution(&self, [a, b]: Pair) -> u64 {
        self.footprints[a].work + self.footprints[b].work
    }

    fn n_executions(&self, pair: Pair) -> u64 {
        let [.., least] = N_EXECUTIONS;
        N_EXECUTIONS
            .into_iter()
            .find(|n| n * self.work_per_execution(pair) <= self.pair_work)
            .unwrap_or(least)
    }

    fn cost(&self, pair: Pair) -> u64 {
        START_WORK + self.n_executions(pair) * self.work_per_execution(pair)
    }

    /// Among pairs of about one cost, neighbours come first, and not those that a server has answered sooner.
    fn rough_cost(&self, pair: Pair) -> u32 {
        self.cost(pair).ilog2()
    }

    fn explore_wave(&mut self, pairs: &[Pair], on_event: &mut dyn FnMut(ExploreEvent<'_>)) {
        let models = Vec::from_iter(
            pairs
                .iter()
                .map(|[a, b]| self.tests[*a].paired_with(self.tests[*b])),
        );
        let limits = (models.iter().zip(pairs))
            .map(|(model, pair)| (model.id.clone(), self.limits_of(*pair)));
        let accepted = (models.iter().zip(pairs)).map(|(model, pair)| {
            let mut entries = self.own_failures_of(*pair);
            let of_pair = self.request.search.accepted.get(&model.name);
            entries.extend(of_pair.into_iter().flatten().cloned());
            (model.name.clone(), entries)
        });
        let search = ExploreOptions {
            limits: limits.collect(),
            accepted: accepted.collect(),
            accepts_all: self.request.search.accepts_all,
            ..self.plain_search()
        };
        let results = self.explore_quietly(&models, &search, on_event);
        for (pair, mut result) in pairs.iter().zip(results) {
            let has_verdict = result.has_passed() || result.outcome == TestOutcome::Failed;
            let has_failed = self.settle(*pair, &mut result, on_event);
            if has_failed {
                let mut shared = self.footprints[pair[0]].shared_with(&self.footprints[pair[1]]);
                shared.sort_by_cached_key(|resource| {
                    let meeting = self.meetings.iter().find(|it| it.resource == *resource);
                    meeting.map_or(usize::MAX, |it| it.pairs.len())
                });
                self.close(*pair, &shared, (self.request.is_accepted)(&result));
                result.shared = shared
                    .iter()
                    .map(|it| it.describe(&self.request.options.root))
                    .collect();
                result.run.notes.insert(0, Note::about("pair", ADVICE));
            }
            if has_failed || has_verdict {
                self.decided.insert(*pair);
            }
            if has_failed || (result.has_passed() && self.request.known.contains(&result.run.name))
            {
                on_event(ExploreEvent::Finished(&mut result));
            }
        }
    }

    fn own_failures_of(&self, pair: Pair) -> Vec<AcceptedFailure> {
        pair.map(|at| &self.own_failures[at][..]).concat()
    }

    /// Leaves out the pairs that would fail as this one has.
    fn close(&mut self, failed: Pair, shared: &[Resource], is_accepted: bool) {
        if !is_accepted {
            return (self.meetings).retain(|meeting| !shared.contains(&meeting.resource));
        }
        let is_suspect = |pair: &mut Pair| pair.iter().any(|at| failed.contains(at));
        for meeting in &mut self.meetings {
            if shared.contains(&meeting.resource) {
                self.barred.extend(meeting.pairs.extract_if(.., is_suspect));
                meeting.unlikely_pairs.retain_mut(|pair| !is_suspect(pair));
            }
        }
    }

    fn limits_of(&self, pair: Pair) -> TestLimits {
        let search = self.request.search;
        let [first, second] = pair.map(|at| search.limits_of(&self.tests[at].id));
        let usual_delay = self.tests[pair[0]].binary.max_delay;
        TestLimits {
            executions: search.executions.or(Some(self.n_executions(pair))),
            steps: first.steps.max(second.steps),
            // A delay that only one test allows could fail the other.
            max_delay: [first, second]
                .iter()
                .map(|it| it.max_delay.unwrap_or(usual_delay))
                .min(),
            time_limit: first.time_limit.max(second.time_limit),
        }
    }

    /// Returns `true` if a pair has failed, and withdraws a failure that cannot be confirmed. One of a test that was not
    /// selected does not count, if that test has it alone too.
    fn settle(
        &self,
        pair: Pair,
        result: &mut TestResult,
        on_event: &mut dyn FnMut(ExploreEvent<'_>),
    ) -> bool {
        if result.outcome != TestOutcome::Failed {
            return result.outcome == TestOutcome::NotExplored(Unexplored::NotRepeatable);
        }
        let own = result.run.failure.as_ref();
        if own.is_some_and(|it| it.is_among(&self.own_failures_of(pair))) {
            return false;
        }
        let again = dry_run(
            &pair.map(|at| self.tests[at]),
            &|_| None,
            self.request.options,
        );
        if again.values().any(|dry_run| !dry_run.passed) {
            result.outcome = TestOutcome::NotExplored(Unexplored::Other(LEFT_OVER.to_owned()));
            return true;
        }
        let unexplored = pair.into_iter().filter(|at| !self.is_explored[*at]);
        let tests = Vec::from_iter(unexplored.map(|at| self.tests[at].clone()));
        let results = self.explore_quietly(&tests, &self.plain_search(), on_event);
        let own = result.run.failure.as_ref();
        let is_the_same = |alone: &Failure| own.is_some_and(|own| own.is_like(alone));
        !(results.iter()).any(|alone| alone.run.failure.as_ref().is_some_and(is_the_same))
    }

    /// Returns the options of the single tests, without faults and plain runs.
    fn plain_search(&self) -> ExploreOptions {
        let alone = self.request.search;
        ExploreOptions {
            seed: alone.seed,
            steps: alone.steps,
            limits: alone.limits.clone(),
            first: alone.first.clone(),
            accepted: alone.accepted.clone(),
            skips_plain_runs: true,
            ..ExploreOptions::default()
        }
    }

    /// Explores, and reports only the progress.
    fn explore_quietly(
        &self,
        models: &[FoundModel],
        search: &ExploreOptions,
        on_event: &mut dyn FnMut(ExploreEvent<'_>),
    ) -> Vec<TestResult> {
        let options = RunOptions {
            shard: Shard::WHOLE,
            ..self.request.options.clone()
        };
        explore(models, search, &options, None, &mut |event| match event {
            ExploreEvent::Finished(result) => on_event(ExploreEvent::Paused {
                name: result.run.name.clone(),
            }),
            event => on_event(event),
        })
    }

    fn count(&self, counts: &mut PairCounts) {
        let mut left = BTreeSet::<&Pair>::new();
        for meeting in &self.meetings {
            let mut undecided = meeting
                .pairs
                .iter()
                .filter(|pair| !self.decided.contains(*pair))
                .peekable();
            if undecided.peek().is_some() {
                counts
                    .left_on
                    .insert(meeting.resource.describe(&self.request.options.root));
            }
            left.extend(undecided);
            counts.has_more |= meeting.pairs.len() == PAIRS_MAX;
        }
        // A known, unlikely or barred pair is in none of those lists.
        let others = self.chosen.union(&self.barred);
        for pair in others.filter(|pair| !self.decided.contains(*pair)) {
            let shared = self.footprints[pair[0]].shared_with(&self.footprints[pair[1]]);
            counts.left_on.extend(
                shared
                    .iter()
                    .map(|it| it.describe(&self.request.options.root)),
            );
            left.insert(pair);
        }
        counts.n_explored += self.decided.len();
        counts.n_left += left.len();
    }
}
