//! Replays one execution from its schedule.

use super::pick_request::PickRequest;
use super::policy::{Next, Policy};
use super::record::Record;
use super::schedule::ParsedSchedule;

/// A policy that follows a recorded schedule once.
#[derive(Debug)]
pub(crate) struct Replay {
    route: ParsedSchedule,
    /// The number of scheduling decisions so far. `next_non_default` is the index of the next
    /// recorded decision that differs from the default.
    n_picks: usize,
    next_non_default: usize,
    begun: bool,
}

impl Replay {
    pub(crate) fn new(route: ParsedSchedule) -> Replay {
        Replay {
            route,
            n_picks: 0,
            next_non_default: 0,
            begun: false,
        }
    }

    /// Returns the recorded decision at this position, or `None` if the default applies. The
    /// default always applies after the end of the schedule, while a failure unwinds.
    fn non_default(&mut self) -> Option<u32> {
        let (at, pick) = *self.route.non_default.get(self.next_non_default)?;
        let is_here = at == self.n_picks;
        self.next_non_default += usize::from(is_here);
        is_here.then_some(pick)
    }
}

impl Policy for Replay {
    fn next_execution(&mut self, _: &mut Record) -> Option<Next> {
        let is_first = !std::mem::replace(&mut self.begun, true);
        is_first.then_some(Next {
            seed: self.route.seed,
            is_foreign: false,
        })
    }

    fn pick(&mut self, ask: &PickRequest<'_>, _: &mut Record) -> Option<u32> {
        let picked = if ask.tasks.len() > 1 {
            self.non_default()
        } else {
            None
        };
        self.n_picks += usize::from(ask.tasks.len() > 1);
        Some(picked.unwrap_or_else(|| ask.default_pick()))
    }

    fn choose(&mut self, n: u32, _: &mut Record) -> u32 {
        let chosen = self.non_default().unwrap_or(0);
        self.n_picks += 1;
        chosen.min(n - 1)
    }
}
