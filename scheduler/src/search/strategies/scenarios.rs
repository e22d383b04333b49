//! The search of a test of `interlock-scenarios`: it draws scenarios, and gives each several schedules.
//!
//! For a list with `push`, `pop` and `close`, a scenario may be `push`, and then `pop` beside `close`. Most bugs
//! need two particular operations at once, so each pair gets a scenario before the search passes. A scenario keeps
//! getting schedules only while they show new orders or results.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::shrinking::Identity;
use super::sweep::Sweep;
use super::verdict::TruncationReason;
use super::{Halt, Search};
use crate::script::{Drawer, List, OperationId, State};
use crate::search::base::token::Schedule;
use crate::search::executor::budget::N_COMPLETE_MIN;
use crate::search::executor::run::{Ending, Run};
use crate::search::oracles::scenarios::{LIMIT_SHIFT, digest};
use crate::search::triage::{failure, further};
use crate::shared::{Plan, ScenarioPlan};

/// The number of schedules of one scenario: at most, and in a row without anything new.
const SCHEDULES_MAX: u64 = 60;
const STALE_SCHEDULES_MAX: u64 = 5;
/// One scenario in so many gets a sweep of its call sites.
const SWEEP_PERIOD: usize = 5;
/// The numbers of scenarios for each pair of operations: that an expensive test makes room for, and at most.
const ROUNDS_MIN: u64 = 3;
const ROUNDS_MAX: u64 = 60;
/// The number of executions of a test that has only one scenario.
const N_EXECUTIONS_OF_ONE: u64 = 500;
/// The number of scenarios for each operation from which a dry run learns what the list executes.
const N_DRY_RUNS: usize = 4;

/// The search of one list.
struct Campaign {
    list: Rc<List>,
    drawer: Drawer,
    /// The work after which a scenario gets no further schedule.
    share: u64,
    has_long_timeout: bool,
    /// The operations that are known to wait in vain beside timers or loops.
    long_waiters: BTreeSet<OperationId>,
    /// A passing schedule of each scenario, for the faults.
    passed: Vec<Schedule>,
    failures: Vec<(Identity, Run)>,
}

impl Search<'_> {
    /// Searches a list. `first` is the execution that has shown it.
    pub(super) fn search_scenarios(&mut self, first: &Run) -> Result<(), Halt> {
        let unreadable = Halt::CutOff(TruncationReason::Unsupported(
            "a newer interlock-scenarios".to_owned(),
        ));
        let list = self.oracle.list().ok_or(unreadable)?;
        let n_pairs = Drawer::default().n_untried_pairs(&list) as u64;
        let mut campaign = Campaign {
            list,
            drawer: Drawer::default(),
            share: self.budget.steps / (ROUNDS_MIN * n_pairs),
            has_long_timeout: false,
            long_waiters: BTreeSet::new(),
            passed: Vec::new(),
            failures: Vec::new(),
        };
        self.set_up = None;
        self.work_max = self.budget.steps;
        self.totals.n_complete = 0;

        let searched = self.run_campaign(first, &mut campaign, n_pairs);
        let has_untried_pairs =
            campaign.list.only.is_none() && campaign.drawer.n_untried_pairs(&campaign.list) > 0;
        self.oracle.may_have_further_failures =
            self.settings.search.goes_on() && (searched.is_err() || has_untried_pairs);
        let mut failures = campaign.failures.drain(..).map(|(_, run)| run);
        if let Some(failed) = failures.next() {
            failure::begin_report(&mut self.oracle, &failed, self.totals.n_truncated);
            for other in failures {
                further::add(&mut self.oracle, &other);
            }
            // The report reads the output of the last execution.
            self.oracle.run(&failed.schedule);
            return Err(Halt::Failed(Box::new(failed)));
        }
        drop(failures);
        searched?;
        self.check_coverage(&campaign)?;
        match self.inject_faults_into(&campaign.passed) {
            Err(Halt::Failed(run)) if !self.is_regression => {
                Err(Halt::Failed(Box::new(self.shrink(first, *run))))
            }
            result => result,
        }
    }

    /// Runs a few scenarios, so that a dry run sees the functions which the operations execute.
    pub(super) fn dry_run_scenarios(&mut self, first: &Run) -> Option<()> {
        let (list, mut drawer) = (self.oracle.list()?, Drawer::default());
        self.set_up = None;
        for _ in 0..N_DRY_RUNS * list.operations.len() {
            let calls = drawer.draw(&list, &mut |n| self.random.below(n));
            let plan = self.draw_schedule(
                first,
                ScenarioPlan {
                    calls,
                    ..ScenarioPlan::default()
                },
                0,
            );
            let run = self.oracle.run(&Schedule::of(plan))?;
            drawer.learn(&calls, &run.history());
        }
        Some(())
    }

    fn run_campaign(
        &mut self,
        first: &Run,
        campaign: &mut Campaign,
        n_pairs: u64,
    ) -> Result<(), Halt> {
        let request = &self.settings.search;
        let has_own_budget = request.executions.is_some() || request.steps.is_some();
        while !self.is_campaign_spent() {
            let is_enough = match campaign.list.only {
                Some(_) => self.oracle.runs.n_executions >= N_EXECUTIONS_OF_ONE,
                None => self.oracle.scenarios.n_scenarios >= ROUNDS_MAX * n_pairs,
            };
            if is_enough && !has_own_budget {
                break;
            }
            let Err(halt) = self.explore_scenario(first, campaign) else {
                continue;
            };
            let Halt::Failed(run) = halt else {
                return Err(halt);
            };
            let identity = Identity::of_last_execution(&mut self.oracle.runs, &run);
            if campaign
                .failures
                .iter()
                .all(|(known, _)| *known != identity)
            {
                let shrunk = self.shrink(first, *run);
                campaign.failures.push((identity, shrunk));
            }
            if !request.goes_on() {
                break;
            }
        }
        Ok(())
    }

    fn is_campaign_spent(&self) -> bool {
        let request = &self.settings.search;
        let has_work_limit = request.executions.is_none() || request.steps.is_some();
        // The first execution has only shown the list.
        request
            .executions
            .is_some_and(|n| self.oracle.runs.n_executions > n)
            || (has_work_limit && self.oracle.runs.work >= self.budget.steps)
    }

    /// Draws a scenario, and gives it schedules while they show new orders or results.
    fn explore_scenario(&mut self, first: &Run, campaign: &mut Campaign) -> Result<(), Halt> {
        let calls = campaign
            .drawer
            .draw(&campaign.list, &mut |n| self.random.below(n));
        let is_only = campaign.list.only.is_some();
        let n_scenarios = &mut self.oracle.scenarios.n_scenarios;
        let is_new = !is_only || *n_scenarios == 0;
        *n_scenarios += u64::from(is_new);
        if is_new {
            self.sweep = Sweep::finished();
            if is_only || self.random.one_in(SWEEP_PERIOD) {
                self.restart_sweep();
            }
        }

        let until = self.oracle.runs.work + campaign.share;
        let (mut outcomes, mut n_stale) = (BTreeSet::new(), 0);
        for n_earlier in 0..SCHEDULES_MAX {
            let scenario = ScenarioPlan {
                calls,
                has_long_timeout: campaign.has_long_timeout,
                retried: None,
            };
            let plan = self.draw_schedule(first, scenario, n_earlier);
            let run = self.run_sample(plan)?;
            self.learn_from(campaign, &run)?;
            if n_earlier == 0
                && run.ending == Ending::Passed
                && !self.settings.faults.kinds.is_empty()
            {
                campaign.passed.push(run.schedule.clone());
            }

            let is_new = outcomes.insert(outcome_of(&run)) || run.outcome.has_new_order;
            n_stale = if is_new { 0 } else { n_stale + 1 };
            let is_stale = n_stale >= STALE_SCHEDULES_MAX && self.sweep.next().is_none();
            // A call that prepares the race may already wait for ever.
            let has_raced = calls
                .groups()
                .any(|it| it.len() > 1 && run.history().has_ended(it.start));
            if is_stale
                || self.oracle.runs.work >= until
                || self.is_campaign_spent()
                || !(has_raced || is_only)
            {
                break;
            }
        }
        Ok(())
    }

    fn learn_from(&mut self, campaign: &mut Campaign, run: &Run) -> Result<(), Halt> {
        let Some(scenario_run) = &run.scenario_run else {
            return Ok(());
        };
        campaign
            .drawer
            .learn(run.scenario(), &scenario_run.log.history);
        self.oracle.scenarios.n_undecided += u64::from(scenario_run.is_undecided);
        // An operation that is merely slow would seem to wait in each reference too.
        let waiting = scenario_run.log.history.calls_in(State::Running);
        let waiting = BTreeSet::from_iter(waiting.map(|at| run.scenario().calls()[at].operation));
        if scenario_run.log.timed_out_early && !waiting.is_subset(&campaign.long_waiters) {
            campaign.long_waiters.extend(waiting);
            campaign.has_long_timeout = self
                .oracle
                .needs_longer_timeout(run)
                .ok_or(Halt::OutOfTime)?;
        }
        Ok(())
    }

    pub(super) fn restart_sweep(&mut self) {
        self.sweep = Sweep::of_stacks();
        self.oracle.runs.server.shared().tried_stalls.clear();
    }

    /// Draws a scenario's next plan. The sweep waits for the first two, which show where the threads meet.
    pub(super) fn draw_schedule(
        &mut self,
        first: &Run,
        scenario: ScenarioPlan,
        n_earlier: u64,
    ) -> Plan {
        let plan = match self.sweep.next().filter(|_| n_earlier >= 2) {
            Some((sites, policy)) => self.draw_sweep(first, sites, policy),
            None => self.draw_for_few_calls(n_earlier),
        };
        Plan {
            scenario,
            limit_shift: LIMIT_SHIFT,
            work_max: self.work_max,
            ..plan
        }
    }

    /// Halts a search that has not tried enough for a pass.
    fn check_coverage(&mut self, campaign: &Campaign) -> Result<(), Halt> {
        let Campaign { list, drawer, .. } = campaign;
        let drops = Some(OperationId::DROP_KEPT).filter(|id| drawer.has_waited(*id));
        let mut operations = list.operations.iter().map(|it| it.id()).chain(drops);
        let stuck = operations
            .find(|id| !drawer.has_returned(*id))
            .and_then(|id| list.name(id));
        let cut = match (drawer.n_untried_pairs(list), stuck) {
            _ if self.totals.n_complete < N_COMPLETE_MIN => TruncationReason::Executions,
            _ if 2 * self.oracle.scenarios.n_undecided > self.totals.n_complete => {
                TruncationReason::UndecidedScenarios
            }
            _ if list.only.is_some() => return Ok(()),
            (0, None) => return Ok(()),
            (0, Some(name)) => TruncationReason::NeverReturns(name.to_owned()),
            (n_pairs, _) => TruncationReason::UntriedPairs(n_pairs),
        };
        Err(Halt::CutOff(cut))
    }
}

/// Returns a hash of the calls' fates, without their order.
fn outcome_of(run: &Run) -> u64 {
    let mut outcome = crate::script::History::default();
    for (slot, record) in outcome.records.iter_mut().zip(run.history().records) {
        (slot.state, slot.result) = (record.state, record.result);
    }
    digest(&outcome)
}
