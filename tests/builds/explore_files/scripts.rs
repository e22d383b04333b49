//! Generates tests that change files and folders. The functions that they call are in
//! `fixtures/isolation/src/files.rs`.

use rand::Rng;
use rand::rngs::SmallRng;
use rand::seq::SliceRandom;

/// The paths of `tree::plant`, some free ones, and some in `TMPDIR`.
const PATHS: [&str; 19] = [
    "a", "b", "d", "d/c", "d/e", "d/e/f", "empty", "link", "x", "x/c", "x/e", "d/y", "empty/y",
    "~t", "~t/c", "~u", "d/../b", "x/", "link/.",
];
const OF_ONE_PATH: [&str; 11] = [
    "read",
    "list",
    "inspect",
    "remove_empty",
    "write",
    "append",
    "remove",
    "make_folder",
    "restrict",
    "truncate",
    "touch",
];
const OF_TWO_PATHS: [&str; 7] = [
    "rename",
    "rename",
    "rename",
    "copy",
    "hard_link",
    "symlink",
    "exchange",
];
const ENDS: [End; 5] = [End::Fails, End::Hangs, End::IsCut, End::Passes, End::Passes];

/// A generated test.
pub(super) struct Script {
    pub(super) name: String,
    calls: Vec<String>,
    /// `true` if a child process makes the calls.
    forks: bool,
    pub(super) end: End,
}

/// The way in which a test ends, after its calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    /// It fails under some schedules, and passes under others.
    Fails,
    /// It deadlocks under some schedules.
    Hangs,
    IsCut,
    /// It passes, also when a fault is injected into one of its calls.
    Passes,
}

/// Returns a test for every order of a change, an append, a move and a removal, of a file or of its
/// folder. `n_random` further ones make any calls.
pub(super) fn draw(random: &mut SmallRng, n_random: usize) -> Vec<Script> {
    let mut all = Vec::new();
    for order in orders(&["write", "append", "rename", "remove"]) {
        let (mut path, file) = *[("a", ""), ("d", "/c")]
            .choose(random)
            .expect("there are two");
        let calls = order.into_iter().map(|call| match call {
            "rename" => format!("rename({:?}, \"x\")", std::mem::replace(&mut path, "x")),
            "remove" => format!("remove({path:?})"),
            _ => format!("{call}(\"{path}{file}\")"),
        });
        all.push(Vec::from_iter(calls));
    }
    for _ in 0..n_random {
        let n_calls = random.gen_range(1..40);
        all.push(Vec::from_iter((0..n_calls).map(|_| draw_call(random))));
    }

    let scripts = all.into_iter().enumerate().map(|(number, mut calls)| {
        let end = *ENDS.choose(random).expect("there are five");
        // New files stay only beside a change to an older one.
        if end == End::Passes {
            // Nothing comes back while a file is left in `TMPDIR`.
            calls.push("remove(\"~t\"); remove(\"~u\")".to_owned());
            calls.push("write(\"snapshot\"); remove(\"b\"); refill()".to_owned());
        }
        Script {
            name: format!("script_{number:03}"),
            calls,
            forks: random.gen_ratio(1, 3),
            end,
        }
    });
    scripts.collect()
}

impl Script {
    pub(super) fn source(&self) -> String {
        let end = match self.end {
            End::Fails => "fail_sometimes();",
            End::Hangs => "hang_sometimes();",
            End::IsCut => "work_for_ever();",
            End::Passes => "",
        };
        let (name, calls) = (&self.name, self.calls.join("; "));
        let way = if self.forks { "in_a_child" } else { "directly" };
        format!("#[test] fn {name}() {{ enter({name:?}); {way}(|| {{ {calls} }}); {end} }}\n")
    }
}

impl End {
    /// Returns the result in the report's JSON.
    pub(super) fn outcome(self) -> &'static str {
        match self {
            End::Fails | End::Hangs => "failed",
            End::IsCut => "not-explored",
            End::Passes => "ok",
        }
    }
}

fn draw_call(random: &mut SmallRng) -> String {
    let mut draw = |words: &[&'static str]| *words.choose(random).expect("no list is empty");
    let (first, second) = (draw(&PATHS), draw(&PATHS));
    match draw(&[&OF_ONE_PATH[..], &OF_TWO_PATHS].concat()) {
        call if OF_ONE_PATH.contains(&call) => format!("{call}({first:?})"),
        call => format!("{call}({first:?}, {second:?})"),
    }
}

fn orders(words: &[&'static str]) -> Vec<Vec<&'static str>> {
    if words.is_empty() {
        return vec![Vec::new()];
    }
    let mut all = Vec::new();
    for first in words {
        let rest = Vec::from_iter(words.iter().copied().filter(|word| word != first));
        all.extend(
            orders(&rest)
                .into_iter()
                .map(|order| [vec![*first], order].concat()),
        );
    }
    all
}
