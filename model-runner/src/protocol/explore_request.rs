//! The request for the search of one test. The scheduler includes this file, so it needs only `std`.

use std::fmt::{self, Display};
use std::str::FromStr;

use super::accepted_failure::AcceptedFailure;

/// The environment variable that has the request, with a line `NAME VALUE` for each field.
pub(crate) const SEARCH_VARIABLE: &str = "INTERLOCK_OVERLAY_SEARCH";

/// The variable that marks a program. It has the name of the program's crate.
pub(crate) const PROGRAM_VARIABLE: &str = "INTERLOCK_OVERLAY_PROGRAM";
/// The number of lines that the file of [`ExploreRequest::changes`] may have.
pub(crate) const CHANGED_FUNCTIONS_MAX: usize = 1 << 14;
/// The number of failures after which [`ExploreRequest::accepts_all`] ends a search at the next.
pub(crate) const FURTHER_FAILURES_MAX: usize = 32;

/// The variable that is set for a plain run whose test is known to do without io_uring.
pub(crate) const FALLBACK_VARIABLE: &str = "INTERLOCK_OVERLAY_HAS_FALLBACK";

/// The line that asks the symbolizer for the thread-locals of its binary.
pub(crate) const THREAD_LOCALS_REQUEST: &str = "thread-locals";

/// The budget and the strategy of a search. A field that is `None` has the scheduler's default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExploreRequest {
    pub(crate) seed: u64,
    /// The number of whole executions to run.
    pub(crate) executions: Option<u64>,
    /// The number of whole executions that a pass needs.
    pub(crate) least: Option<u64>,
    /// The limit on the steps of all executions.
    pub(crate) steps: Option<u64>,
    /// The bound of a systematic search that replaces all other strategies.
    pub(crate) preemptions: Option<u32>,
    /// The longest delay of a thread, if not that of the whole build.
    pub(crate) max_delay_ns: Option<u64>,
    /// `true` if longer delays are tried too, for a note.
    pub(crate) probes_delays: bool,
    /// `true` if a plain run has a failure that an earlier search has missed.
    pub(crate) follows_plain_failure: bool,
    /// `true` if a plain run has ended, although the first execution seems endless.
    pub(crate) trusts_end: bool,
    /// `true` if a test without any choice is set aside, and is no pass.
    pub(crate) needs_choice: bool,
    /// The tokens of the schedules to try first.
    pub(crate) first: Vec<String>,
    /// The ids of the kinds of fault to inject.
    pub(crate) faults: Vec<String>,
    /// `true` if the test's assertions must hold after a fault too.
    pub(crate) tolerates_faults: bool,
    /// `true` if a search of scenarios goes on after a failure.
    pub(crate) all_failures: bool,
    /// The failures after which the search goes on.
    pub(crate) accepted: Vec<AcceptedFailure>,
    /// `true` if it goes on after any failure, and reports them all.
    pub(crate) accepts_all: bool,
    /// `true` if a failure that was accepted before is reported without its steps and story.
    pub(crate) omits_accepted_steps: bool,
    /// `true` if the first execution lists the statics, variables and files that it uses.
    pub(crate) lists_uses: bool,
    /// `true` if that execution is the only one, and notes which changed functions it enters.
    pub(crate) is_dry_run: bool,
    /// The file with the addresses of the changed functions, which a dry run watches.
    pub(crate) changes: Option<String>,
    /// The file and the symbol of a function. Only the first schedule is then run, for its steps in that function.
    pub(crate) follows: Option<(String, String)>,
}

impl Display for ExploreRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_field(f, "seed", [self.seed])?;
        write_field(f, "executions", self.executions)?;
        write_field(f, "least", self.least)?;
        write_field(f, "steps", self.steps)?;
        write_field(f, "preemptions", self.preemptions)?;
        write_field(f, "max_delay_ns", self.max_delay_ns)?;
        write_field(f, "probes_delays", [self.probes_delays])?;
        write_field(f, "follows_plain_failure", [self.follows_plain_failure])?;
        write_field(f, "trusts_end", [self.trusts_end])?;
        write_field(f, "needs_choice", [self.needs_choice])?;
        // Tokens come from the user's files. A sound one has nothing to escape.
        let tokens = self.first.iter().map(|token| token.trim().escape_default());
        write_field(f, "first", tokens)?;
        write_field(f, "all_failures", [self.all_failures])?;
        write_field(f, "accepted", &self.accepted)?;
        write_field(f, "accepts_all", [self.accepts_all])?;
        write_field(f, "omits_accepted_steps", [self.omits_accepted_steps])?;
        write_field(f, "lists_uses", [self.lists_uses])?;
        write_field(f, "only_surveys", [self.is_dry_run])?;
        write_field(f, "changes", &self.changes)?;
        let followed = self
            .follows
            .iter()
            .map(|(file, symbol)| format!("{file}\t{symbol}"));
        write_field(f, "follows", followed)?;
        write_field(f, "faults", &self.faults)?;
        write_field(f, "tolerates_faults", [self.tolerates_faults])
    }
}

impl FromStr for ExploreRequest {
    type Err = String;

    fn from_str(text: &str) -> Result<ExploreRequest, String> {
        let mut request = ExploreRequest::default();
        for line in text.lines() {
            request
                .read_field(line)
                .ok_or_else(|| format!("the request has the unknown line `{line}`"))?;
        }
        Ok(request)
    }
}

impl ExploreRequest {
    fn read_field(&mut self, line: &str) -> Option<()> {
        let (name, value) = line.split_once(' ')?;
        match name {
            "seed" => self.seed = value.parse().ok()?,
            "executions" => self.executions = Some(value.parse().ok()?),
            "least" => self.least = Some(value.parse().ok()?),
            "steps" => self.steps = Some(value.parse().ok()?),
            "preemptions" => self.preemptions = Some(value.parse().ok()?),
            "max_delay_ns" => self.max_delay_ns = Some(value.parse().ok()?),
            "probes_delays" => self.probes_delays = value.parse().ok()?,
            "follows_plain_failure" => self.follows_plain_failure = value.parse().ok()?,
            "trusts_end" => self.trusts_end = value.parse().ok()?,
            "needs_choice" => self.needs_choice = value.parse().ok()?,
            "first" => self.first.push(value.to_owned()),
            "faults" => self.faults.push(value.to_owned()),
            "tolerates_faults" => self.tolerates_faults = value.parse().ok()?,
            "all_failures" => self.all_failures = value.parse().ok()?,
            "accepted" => self.accepted.push(AcceptedFailure::parse(value)?),
            "accepts_all" => self.accepts_all = value.parse().ok()?,
            "omits_accepted_steps" => self.omits_accepted_steps = value.parse().ok()?,
            "lists_uses" => self.lists_uses = value.parse().ok()?,
            "only_surveys" => self.is_dry_run = value.parse().ok()?,
            "changes" => self.changes = Some(value.to_owned()),
            "follows" => {
                let (file, symbol) = value.rsplit_once('\t')?;
                self.follows = Some((file.to_owned(), symbol.to_owned()));
            }
            _ => return None,
        }
        Some(())
    }
}

fn write_field(
    f: &mut fmt::Formatter<'_>,
    name: &str,
    values: impl IntoIterator<Item = impl Display>,
) -> fmt::Result {
    let mut values = values.into_iter();
    values.try_for_each(|value| writeln!(f, "{name} {value}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_field_arrives_and_a_token_sets_no_other() {
        let mut request = ExploreRequest {
            seed: u64::MAX,
            executions: Some(1),
            least: Some(2),
            steps: Some(3),
            preemptions: Some(4),
            max_delay_ns: Some(5),
            probes_delays: true,
            follows_plain_failure: true,
            trusts_end: true,
            needs_choice: true,
            first: vec!["is1:ok:1:r0.1.2~p1".to_owned(), String::new()],
            faults: vec!["io".to_owned()],
            tolerates_faults: true,
            lists_uses: true,
            all_failures: true,
            accepted: Vec::from_iter(
                ["0 7", "1 8 io io", "2 any"].map(|it| AcceptedFailure::parse(it).unwrap()),
            ),
            accepts_all: true,
            omits_accepted_steps: true,
            is_dry_run: true,
            changes: Some("a file".to_owned()),
            follows: Some(("src/a b.rs".to_owned(), "Pool::drop".to_owned())),
        };
        assert_eq!(request.to_string().parse(), Ok(request.clone()));

        request.first = vec!["is1\nsteps 9".to_owned()];
        let read = request.to_string().parse::<ExploreRequest>();
        assert_eq!(read.map(|read| read.steps), Ok(Some(3)));
    }
}
