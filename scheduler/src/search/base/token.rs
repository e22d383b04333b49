//! Schedules, and their text: `is1:<granularity><runtime>[u][c][<policy>][<shift>]:<seed>:<deviation>,..`.
//!
//! The runtime is kept (`k`), gets workers (`p`), or gets them even with a paused clock (`z`).
//! A deviation is a letter for its kind, then its thread, index and value, separated by dots.
//! `u` lifts the limit on steps, and `c` keeps time from speeding up. A further letter names a
//! policy other than round robin, and a number is the plan's `limit_shift`.
//!
//! The seed may be followed by `x`, for the extended emulations; by `n` for new random numbers, with
//! their salt if the failure needs it; and by a dot and the day of the date, or `r` for the real one.
//! Before it, `o` marks a build with optimised libraries, and the seed of a shared set-up ends in `+`.
//! After the `o`, `g` marks a build of several members together, `t` varies the time of day, and `w` lets a program wait for ever. `v` ends an execution whose state
//! repeats, `p` lets a test wait for days, `m` mutes loggers, `k` is the plan's `keeps_workers`, `i` its
//! `interrupts_calls`, `h` its `watches_call`, `q` its `shares_thread_locals`, `l` with a digit is the plan's `slice_shift`,
//! `y` with a hexadecimal digit its `patience_shift`, and a number between two `j` its `hold_us`.
//! Then comes a scenario, between `s` and `_`; one with the long timeout begins with `S`.
//!
//! A schedule with faults has a fifth field, `<kinds>[m][t],<fault>,..`. It has a letter for each kind whose
//! points count, and `t` if the test tolerates faults. A fault is `<kind><index>.<variant>`.
//! Without `m`, the points are counted as if a module such as `load_test` were test code.

use crate::execution::{PATIENCE_SHIFT_MAX, SLICE_SHIFT_MAX};
use crate::faults::{Fault, FaultKind, FaultPlan};
use crate::script::Scenario;
use crate::shared::{
    Choice, Deviation, Emulation, Granularity, Key, Numbers, Plan, Policy, REAL_DAY, ScenarioPlan,
};

const VERSION: &str = "is1";
const GRANULARITIES: [(Granularity, char); Granularity::COUNT] = [
    (Granularity::Reduced, 'r'),
    (Granularity::Operations, 'o'),
    (Granularity::Around, 'a'),
    (Granularity::Inside, 'i'),
    (Granularity::Calls, 'c'),
];
const POLICIES: [(Policy, char); 4] = [
    (Policy::Newest, 'l'),
    (Policy::Oldest, 'f'),
    (Policy::Eager, 'e'),
    (Policy::Shuffled, 's'),
];
/// The highest `limit_shift` that overflows nothing.
const LIMIT_SHIFT_MAX: u8 = 40;
const KINDS: [(Choice, char); Choice::COUNT] = [
    (Choice::Run, 'r'),
    (Choice::Wake, 'w'),
    (Choice::Delay, 'd'),
    (Choice::Task, 't'),
    (Choice::Batch, 'b'),
    (Choice::Yield, 'y'),
    (Choice::Branch, 'j'),
];
const FAULT_KINDS: [(FaultKind, char); FaultKind::ALL.len()] = [
    (FaultKind::Io, 'i'),
    (FaultKind::Cancel, 'c'),
    (FaultKind::Capacity, 'q'),
];

/// A plan with the decisions that it prescribes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Schedule {
    pub(crate) plan: Plan,
    pub(crate) deviations: Vec<Deviation>,
}

impl Schedule {
    /// Returns the schedule that prescribes nothing.
    pub(crate) fn of(plan: Plan) -> Schedule {
        Schedule {
            plan,
            deviations: Vec::new(),
        }
    }

    pub(crate) fn token(&self) -> String {
        let Plan {
            seed,
            granularity,
            is_parallel,
            ..
        } = self.plan;
        let deviations: Vec<String> = self.deviations.iter().map(format_deviation).collect();
        let runtime = match (is_parallel, self.plan.may_pause_clock) {
            (true, true) => 'z',
            (true, false) => 'p',
            (false, _) => 'k',
        };
        let limit = if self.plan.is_unlimited { "u" } else { "" };
        let pace = if self.plan.has_steady_clock { "c" } else { "" };
        let order = format_policy_and_shift(&self.plan);
        let set_up = self
            .plan
            .set_up_seed
            .map_or_else(String::new, |seed| format!("{seed:x}+"));
        let build = if self.plan.is_optimised { "o" } else { "" };
        let members = if self.plan.is_built_together { "g" } else { "" };
        let date = if self.plan.varies_date { "t" } else { "" };
        let rest = if self.plan.may_rest { "w" } else { "" };
        let repetition = if self.plan.seeks_repetition { "v" } else { "" };
        let patience = if self.plan.is_patient { "p" } else { "" };
        let loggers = if self.plan.mutes_loggers { "m" } else { "" };
        let workers = if self.plan.keeps_workers { "k" } else { "" };
        let calls = if self.plan.interrupts_calls { "i" } else { "" };
        let watch = if self.plan.watches_call { "h" } else { "" };
        let locals = if self.plan.shares_thread_locals {
            "q"
        } else {
            ""
        };
        let slice = format_shift('l', self.plan.slice_shift);
        let wait = format_shift('y', self.plan.patience_shift);
        let hold = format_hold(self.plan.hold_us);
        let scenario = format_scenario(&self.plan.scenario);
        let system = format_surroundings(&self.plan);
        let faults = format_faults(&self.plan.faults);
        format!(
            "{VERSION}:{}{runtime}{limit}{pace}{order}:{build}{members}{date}{rest}{repetition}{patience}{loggers}{workers}{calls}{watch}{locals}{slice}{wait}{hold}{scenario}{set_up}{seed:x}{system}:{}{faults}",
            GRANULARITIES[granularity as usize].1,
            deviations.join(",")
        )
    }

    pub(crate) fn parse(token: &str) -> Option<Schedule> {
        // The rest is the signature of the failure (`signature.rs`).
        let token = token.split('~').next()?;
        let [VERSION, mode, seed, deviations, ref rest @ ..] =
            token.trim().split(':').collect::<Vec<_>>()[..]
        else {
            return None;
        };
        let faults = match rest {
            [] => FaultPlan::default(),
            [faults] => parse_faults(faults)?,
            _ => return None,
        };
        let (mode, policy, limit_shift) = split_policy_and_shift(mode)?;
        let (granularity, runtime) = letter(&GRANULARITIES, mode)?;
        let (is_parallel, flags @ ("" | "u" | "c" | "uc")) =
            letter(&[(true, 'p'), (true, 'z'), (false, 'k')], runtime)?
        else {
            return None;
        };
        let (is_optimised, seed) = letter(&[(true, 'o')], seed).unwrap_or((false, seed));
        let (is_built_together, seed) = letter(&[(true, 'g')], seed).unwrap_or((false, seed));
        let (varies_date, seed) = letter(&[(true, 't')], seed).unwrap_or((false, seed));
        let (may_rest, seed) = letter(&[(true, 'w')], seed).unwrap_or((false, seed));
        let (seeks_repetition, seed) = letter(&[(true, 'v')], seed).unwrap_or((false, seed));
        let (is_patient, seed) = letter(&[(true, 'p')], seed).unwrap_or((false, seed));
        let (mutes_loggers, seed) = letter(&[(true, 'm')], seed).unwrap_or((false, seed));
        let (keeps_workers, seed) = letter(&[(true, 'k')], seed).unwrap_or((false, seed));
        let (interrupts_calls, seed) = letter(&[(true, 'i')], seed).unwrap_or((false, seed));
        let (watches_call, seed) = letter(&[(true, 'h')], seed).unwrap_or((false, seed));
        let (shares_thread_locals, seed) = letter(&[(true, 'q')], seed).unwrap_or((false, seed));
        let (slice_shift, seed) = split_shift('l', SLICE_SHIFT_MAX, seed)?;
        let (patience_shift, seed) = split_shift('y', PATIENCE_SHIFT_MAX, seed)?;
        let (hold_us, seed) = split_hold(seed)?;
        let (scenario, seed) = split_scenario(seed)?;
        let (set_up_seed, seed) = match seed.split_once('+') {
            Some((set_up, seed)) => (Some(u64::from_str_radix(set_up, 16).ok()?), seed),
            None => (None, seed),
        };
        let (seed, emulation, numbers, day) = split_surroundings(seed)?;
        let plan = Plan {
            scenario,
            set_up_seed,
            is_optimised,
            is_built_together,
            varies_date,
            may_rest,
            seeks_repetition,
            is_patient,
            mutes_loggers,
            keeps_workers,
            interrupts_calls,
            watches_call,
            shares_thread_locals,
            slice_shift,
            patience_shift,
            hold_us,
            emulation,
            numbers,
            day,
            faults,
            seed: u64::from_str_radix(seed, 16).ok()?,
            is_unlimited: flags.contains('u'),
            has_steady_clock: flags.contains('c'),
            policy,
            limit_shift,
            granularity,
            is_parallel,
            may_pause_clock: runtime.starts_with('z'),
            ..Plan::default()
        };
        let deviations = deviations
            .split_terminator(',')
            .map(parse_deviation)
            .collect::<Option<_>>()?;
        Some(Schedule { plan, deviations })
    }
}

/// Returns the value of the text's first letter, and the rest of the text.
fn letter<'a, T: Copy>(letters: &[(T, char)], text: &'a str) -> Option<(T, &'a str)> {
    letters
        .iter()
        .find_map(|(value, letter)| Some((*value, text.strip_prefix(*letter)?)))
}

fn format_policy_and_shift(plan: &Plan) -> String {
    let policy = POLICIES.iter().find(|(policy, _)| *policy == plan.policy);
    let mut text = String::from_iter(policy.map(|(_, letter)| letter));
    if plan.limit_shift > 0 {
        text += &plan.limit_shift.to_string();
    }
    text
}

/// Returns the rest of a token's mode, and the policy and the `limit_shift` at its end.
fn split_policy_and_shift(mode: &str) -> Option<(&str, Policy, u8)> {
    let letters = mode.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let shift = match &mode[letters.len()..] {
        "" => 0,
        digits => digits
            .parse()
            .ok()
            .filter(|shift| *shift <= LIMIT_SHIFT_MAX)?,
    };
    for (policy, letter) in POLICIES {
        if let Some(rest) = letters.strip_suffix(letter) {
            return Some((rest, policy, shift));
        }
    }
    Some((letters, Policy::RoundRobin, shift))
}

fn format_shift(letter: char, shift: u8) -> String {
    String::from_iter((shift > 0).then(|| format!("{letter}{shift:x}")))
}

fn split_shift(letter: char, shift_max: u8, seed: &str) -> Option<(u8, &str)> {
    let Some(rest) = seed.strip_prefix(letter) else {
        return Some((0, seed));
    };
    let (digit, rest) = rest.split_at_checked(1)?;
    let shift = u8::from_str_radix(digit, 16).ok();
    Some((shift.filter(|it| (1..=shift_max).contains(it))?, rest))
}

fn format_hold(hold_us: u32) -> String {
    String::from_iter((hold_us > 0).then(|| format!("j{hold_us}j")))
}

fn split_hold(seed: &str) -> Option<(u32, &str)> {
    let Some(rest) = seed.strip_prefix('j') else {
        return Some((0, seed));
    };
    let (hold_us, rest) = rest.split_once('j')?;
    Some((hold_us.parse().ok()?, rest))
}

fn format_scenario(plan: &ScenarioPlan) -> String {
    let letter = if plan.has_long_timeout { 'S' } else { 's' };
    String::from_iter((!plan.calls.is_empty()).then(|| format!("{letter}{}_", plan.calls.token())))
}

fn split_scenario(seed: &str) -> Option<(ScenarioPlan, &str)> {
    let Some((has_long_timeout, rest)) = letter(&[(true, 'S'), (false, 's')], seed) else {
        return Some((ScenarioPlan::default(), seed));
    };
    let (calls, seed) = rest.split_once('_')?;
    Some((
        ScenarioPlan {
            calls: Scenario::from_token(calls)?,
            has_long_timeout,
            retried: None,
        },
        seed,
    ))
}

fn format_surroundings(plan: &Plan) -> String {
    let mut text = String::from_iter((plan.emulation == Emulation::Extended).then_some('x'));
    match plan.numbers {
        Numbers::Any | Numbers::Seeded => {}
        Numbers::Fresh => text += "n",
        Numbers::Salted(salt) => text += &format!("n{salt:x}"),
    }
    if plan.day == REAL_DAY {
        text += ".r";
    } else if plan.day > 0 {
        text += &format!(".{}", plan.day);
    }
    text
}

/// Returns the digits of a token's seed, and the emulations, numbers and day that follow them.
fn split_surroundings(seed: &str) -> Option<(&str, Emulation, Numbers, u16)> {
    let (seed, day) = seed.split_once('.').unwrap_or((seed, "0"));
    let day = if day == "r" {
        REAL_DAY
    } else {
        day.parse().ok()?
    };
    let (seed, numbers) = match seed.split_once('n') {
        None => (seed, Numbers::Seeded),
        Some((seed, "")) => (seed, Numbers::Fresh),
        Some((seed, salt)) => (seed, Numbers::Salted(u64::from_str_radix(salt, 16).ok()?)),
    };
    Some(match seed.strip_suffix('x') {
        Some(seed) => (seed, Emulation::Extended, numbers, day),
        None => (seed, Emulation::Basic, numbers, day),
    })
}

fn format_faults(plan: &FaultPlan) -> String {
    if plan.kinds.is_empty() {
        return String::new();
    }
    let mut text = ":".to_owned();
    text.extend(plan.kinds.iter().map(|kind| FAULT_KINDS[kind as usize].1));
    text.extend((!plan.has_wide_test_code).then_some('m'));
    text.extend(plan.is_tolerated.then_some('t'));
    for fault in plan.given.iter() {
        let (_, letter) = FAULT_KINDS[fault.kind as usize];
        text += &format!(",{letter}{}.{}", fault.index, fault.variant);
    }
    text
}

fn parse_faults(text: &str) -> Option<FaultPlan> {
    let mut plan = FaultPlan::default();
    let mut parts = text.split(',');
    let mut flags = parts.next()?;
    while let Some((kind, rest)) = letter(&FAULT_KINDS, flags) {
        plan.kinds.add(kind);
        flags = rest;
    }
    (plan.has_wide_test_code, flags) = letter(&[(false, 'm')], flags).unwrap_or((true, flags));
    plan.is_tolerated = flags == "t";
    for part in parts {
        let (kind, numbers) =
            letter(&FAULT_KINDS, part).filter(|(kind, _)| plan.kinds.has(*kind))?;
        let (index, variant) = numbers.split_once('.')?;
        plan.given.push(Fault {
            kind,
            variant: variant.parse().ok()?,
            index: index.parse().ok()?,
            ..Fault::default()
        });
    }
    (matches!(flags, "" | "t") && !plan.kinds.is_empty() && !plan.given.is_cut).then_some(plan)
}

fn format_deviation(Deviation { key, value }: &Deviation) -> String {
    let (_, letter) = KINDS[key.kind as usize];
    format!("{letter}{}.{}.{value}", key.thread, key.index)
}

fn parse_deviation(text: &str) -> Option<Deviation> {
    let (kind, numbers) = letter(&KINDS, text)?;
    let [thread, index, value] = numbers.split('.').collect::<Vec<_>>()[..] else {
        return None;
    };
    let key = Key {
        kind,
        thread: thread.parse().ok()?,
        index: index.parse().ok()?,
    };
    Some(Deviation {
        key,
        value: value.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::random::Random;

    fn draw_faults(random: &mut Random) -> FaultPlan {
        let mut plan = FaultPlan::default();
        for _ in 0..random.below(3) {
            let kind = random.among(&FaultKind::ALL);
            plan.kinds.add(kind);
            plan.has_wide_test_code = random.one_in(2);
            plan.is_tolerated = random.one_in(2);
            plan.given.push(Fault {
                kind,
                variant: random.next() as u8,
                index: random.next() as u32,
                ..Fault::default()
            });
        }
        plan
    }

    #[test]
    fn a_token_gives_its_schedule_back_and_a_damaged_one_another_or_none() {
        let mut random = Random(7);
        for _ in 0..2_000 {
            let is_parallel = random.one_in(2);
            let plan = Plan {
                seed: random.next(),
                set_up_seed: random.one_in(2).then(|| random.next()),
                emulation: random.among(&[Emulation::Basic, Emulation::Extended]),
                numbers: random.among(&[Numbers::Seeded, Numbers::Fresh, Numbers::Salted(0xa7)]),
                day: random.among(&[0, 20_817, REAL_DAY]),
                granularity: random.among(&GRANULARITIES).0,
                is_optimised: random.one_in(2),
                is_built_together: random.one_in(2),
                seeks_repetition: random.one_in(2),
                is_patient: random.one_in(2),
                mutes_loggers: random.one_in(2),
                keeps_workers: random.one_in(2),
                interrupts_calls: random.one_in(2),
                watches_call: random.one_in(2),
                shares_thread_locals: random.one_in(2),
                slice_shift: random.among(&[0, 3, SLICE_SHIFT_MAX]),
                patience_shift: random.among(&[0, 1, PATIENCE_SHIFT_MAX]),
                hold_us: random.among(&[0, 100, u32::MAX]),
                is_parallel,
                may_pause_clock: is_parallel && random.one_in(2),
                is_unlimited: random.one_in(2),
                has_steady_clock: random.one_in(2),
                policy: POLICIES
                    .get(random.below(5))
                    .map_or(Policy::RoundRobin, |entry| entry.0),
                limit_shift: random.among(&[0, 1, 12]),
                faults: draw_faults(&mut random),
                ..Plan::default()
            };
            let n = random.below(4);
            let deviation = |_| Deviation {
                key: Key {
                    kind: random.among(&KINDS).0,
                    thread: random.next() as u16,
                    index: random.next() as u32,
                },
                value: random.next(),
            };
            let schedule = Schedule {
                plan,
                deviations: (0..n).map(deviation).collect(),
            };
            let mut token = schedule.token();
            assert_eq!(Schedule::parse(&token).as_ref(), Some(&schedule));
            token.remove(random.below(token.len()));
            assert_ne!(Schedule::parse(&token), Some(schedule), "{token}");
        }
    }
}
