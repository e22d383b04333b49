//! The runner's request (`model-runner/src/protocol/mod.rs`) and the overlay's options.

use std::path::PathBuf;
use std::time::Duration;

use crate::explore_request::{ExploreRequest, PROGRAM_VARIABLE, SEARCH_VARIABLE};
use crate::faults::{FaultKind, FaultPlan};
use crate::json::Value;
use crate::shared::Backtraces;
use crate::subject::{MAIN, PAIR_SEPARATOR, Subject};

const OUT: &str = "INTERLOCK_MODEL_OUT";
const REQUEST: &str = "INTERLOCK_MODEL_REQUEST";
const OPTIONS: &str = "INTERLOCK_OVERLAY";
const HINTS: &str = "INTERLOCK_OVERLAY_HINTS";
const KEEP_ORDER: &str = "INTERLOCK_OVERLAY_KEEP_ORDER";
const REPLAY: &str = "INTERLOCK_OVERLAY_REPLAY";
/// The variable with which this repository's tests ask for the traces of failures.
const SAVED_TRACES: &str = "INTERLOCK_SAVED_TRACES";

/// The variables of the environment that every request sets, and all that one may set.
pub(crate) const REQUIRED_VARIABLES: [&str; 3] = [OUT, REQUEST, OPTIONS];
pub(crate) const VARIABLES: [&str; 9] = [
    SAVED_TRACES,
    PROGRAM_VARIABLE,
    REPLAY,
    OUT,
    REQUEST,
    OPTIONS,
    HINTS,
    KEEP_ORDER,
    SEARCH_VARIABLE,
];

/// The settings of one search.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings {
    pub(crate) subject: Subject,
    /// The test's path in its binary, the name of a pair, or `main`.
    pub(crate) test: String,
    /// The file for the protocol's lines.
    pub(crate) out: PathBuf,
    /// The schedule to replay, if no search is requested.
    pub(crate) token: Option<String>,
    /// `true` if a replay only checks that the failure recurs, and needs no steps.
    pub(crate) only_confirms: bool,
    /// The options of a replay that a user has asked for.
    pub(crate) replay: Option<Replay>,
    /// The outer limit on time.
    pub(crate) budget: Duration,
    /// The longest time for which threads may be held back in an execution that counts.
    pub(crate) max_delay_ns: u64,
    /// `true` if tokio runtimes are built exactly as the test asks, and keep their order of tasks.
    pub(crate) keeps_runtime: bool,
    /// `true` if loggers take no steps in most executions.
    pub(crate) mutes_loggers: bool,
    /// The crates that are never treated as trusted libraries. The last one is the test's.
    pub(crate) tested_crates: Vec<String>,
    /// The directories whose files appear in steps, each with the prefix that replaces it. A
    /// directory without a prefix is left out.
    pub(crate) sources: Vec<(PathBuf, Option<String>)>,
    /// `true` if the test links code in another language.
    pub(crate) has_native_code: bool,
    /// `true` if the build has optimised libraries.
    pub(crate) is_optimised: bool,
    /// `true` if it has the features of several members.
    pub(crate) is_built_together: bool,
    /// The command that finds the lines of addresses.
    pub(crate) symbolizer: Vec<String>,
    /// For the canary: the parts of libraries whose known functions the test must enter.
    pub(crate) roll_call: Vec<String>,
    /// The file with the analyser's hints.
    pub(crate) hints: Option<PathBuf>,
    /// The folder that gets the trace of a failure.
    pub(crate) saved_traces: Option<PathBuf>,
    pub(crate) search: ExploreRequest,
    /// The kinds of fault that the search asks for, and whether the test tolerates them.
    pub(crate) faults: FaultPlan,
}

/// The options of a user's replay (`model-runner/src/run/replay.rs`).
#[derive(Clone, Debug)]
pub(crate) struct Replay {
    /// The files for all of the test's output, and for all its steps.
    pub(crate) output: PathBuf,
    pub(crate) trace: Option<PathBuf>,
    pub(crate) backtraces: Backtraces,
}

impl Settings {
    pub(crate) fn from_environment() -> Result<Settings, String> {
        const MALFORMED: &str = "the request is no JSON";
        let out = std::env::var_os(OUT).ok_or(MALFORMED)?;
        let request = json_variable(REQUEST).ok_or(MALFORMED)?;
        let options = json_variable(OPTIONS).ok_or(MALFORMED)?;
        if request["protocol"].as_u64() != Some(1) {
            return Err(format!("protocol {} is unknown", request["protocol"]));
        }

        let search: ExploreRequest = std::env::var(SEARCH_VARIABLE).unwrap_or_default().parse()?;
        let program = std::env::var(PROGRAM_VARIABLE).ok();
        let (subject, test) = match program {
            Some(_) => (Subject::Program, MAIN.to_owned()),
            None => named_tests(),
        };
        Ok(Settings {
            subject,
            test,
            out: out.into(),
            token: text(&request["token"]),
            replay: Replay::from_environment(),
            only_confirms: request["confirms"] == true,
            budget: Duration::from_millis(request["budget_ms"].as_u64().unwrap_or(60_000)),
            max_delay_ns: search
                .max_delay_ns
                .or(options["max_delay_ns"].as_u64())
                .unwrap_or_default(),
            // The search of each test alone has varied the order of its tasks.
            keeps_runtime: subject == Subject::Pair
                || options["keep_runtime"] == true
                || std::env::var_os(KEEP_ORDER).is_some(),
            mutes_loggers: options["mutes_loggers"] == true,
            hints: std::env::var_os(HINTS).map(PathBuf::from),
            saved_traces: std::env::var_os(SAVED_TRACES).map(PathBuf::from),
            faults: fault_plan(&search)?,
            search,
            tested_crates: options["crates"]
                .elements()
                .filter_map(text)
                // Like a library, a program is code under test, and no helper of a test.
                .chain(program.clone())
                .chain(program.or_else(test_crate))
                .collect(),
            symbolizer: options["symbolizer"].elements().filter_map(text).collect(),
            roll_call: options["roll_call"].elements().filter_map(text).collect(),
            is_optimised: options["optimised"] == true,
            is_built_together: options["together"] == true,
            has_native_code: options["native_code"] == true,
            sources: options["sources"]
                .elements()
                .filter_map(|pair| Some((text(&pair[0])?.into(), text(&pair[1]))))
                .collect(),
        })
    }
}

impl Replay {
    fn from_environment() -> Option<Replay> {
        let replay = json_variable(REPLAY)?;
        Some(Replay {
            output: replay["output"].as_str()?.into(),
            trace: replay["trace"].as_str().map(PathBuf::from),
            backtraces: match replay["backtrace"].as_str() {
                None | Some("0") => Backtraces::Off,
                Some("full") => Backtraces::Full,
                Some(_) => Backtraces::Short,
            },
        })
    }
}

/// Returns the test or the pair that libtest's arguments select.
fn named_tests() -> (Subject, String) {
    let mut words = std::env::args()
        .skip_while(|word| word != "--exact")
        .skip(1);
    let first = words.next().unwrap_or_default();
    match words.next().filter(|word| !word.starts_with('-')) {
        Some(second) => (Subject::Pair, [first, second].join(PAIR_SEPARATOR)),
        None => (Subject::Test, first),
    }
}

fn fault_plan(search: &ExploreRequest) -> Result<FaultPlan, String> {
    let mut plan = FaultPlan {
        is_tolerated: search.tolerates_faults,
        ..FaultPlan::default()
    };
    for id in &search.faults {
        let kind = FaultKind::ALL.into_iter().find(|kind| id == kind.id());
        plan.kinds
            .add(kind.ok_or_else(|| format!("the kind of fault {id} is unknown"))?);
    }
    Ok(plan)
}

fn json_variable(name: &str) -> Option<Value> {
    Value::parse(&std::env::var(name).ok()?)
}

fn text(value: &Value) -> Option<String> {
    value.as_str().map(str::to_owned)
}

/// Returns the name of the test's own crate, which may be that of a trusted library.
pub(crate) fn test_crate() -> Option<String> {
    let program = std::env::current_exe().ok()?;
    // Cargo names a test binary `<crate>-<hash>`.
    let (name, _hash) = program.file_name()?.to_str()?.rsplit_once('-')?;
    Some(name.to_owned())
}
