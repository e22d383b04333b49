//! The runner's request (`model-runner/src/protocol.rs`) and the overlay's options.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::Value;

const OUT: &str = "INTERLOCK_MODEL_OUT";
const REQUEST: &str = "INTERLOCK_MODEL_REQUEST";
const OPTIONS: &str = "INTERLOCK_OVERLAY";

/// The numbers of sampled schedules at the scales `ci` and `full`.
const N_SCHEDULES: u64 = 1_000;
const N_SCHEDULES_FULL: u64 = 20_000;

/// The settings of one search.
#[derive(Clone, Debug, Default)]
pub(crate) struct Settings {
    /// The test's path in its binary.
    pub(crate) test: String,
    /// The file for the protocol's lines.
    pub(crate) out: PathBuf,
    /// The schedule to replay, if no search is requested.
    pub(crate) token: Option<String>,
    pub(crate) budget: Duration,
    pub(crate) n_schedules: u64,
    /// The bound of a systematic search that replaces sampling.
    pub(crate) preemptions: Option<u32>,
    /// The longest time for which threads may be held back in an execution that counts.
    pub(crate) max_delay_ns: u64,
    /// `true` if tokio runtimes are built exactly as the test asks.
    pub(crate) keeps_runtime: bool,
    /// The crates that are never treated as trusted libraries.
    pub(crate) tested_crates: Vec<String>,
    /// The directories whose files appear in steps, each with the prefix that replaces it. A
    /// directory without a prefix is left out.
    pub(crate) sources: Vec<(PathBuf, Option<String>)>,
    /// `true` if the test links code in another language.
    pub(crate) has_native_code: bool,
}

impl Settings {
    /// Reads the settings, or returns `None` if the binary was started without a request.
    pub(crate) fn from_environment() -> Option<Result<Settings, String>> {
        let json = |name| serde_json::from_str::<Value>(&std::env::var(name).ok()?).ok();
        let (out, request, options) = (std::env::var_os(OUT)?, json(REQUEST)?, json(OPTIONS)?);
        if request["protocol"] != 1 {
            return Some(Err(format!("protocol {} is unknown", request["protocol"])));
        }

        let text = |value: &Value| value.as_str().map(str::to_owned);
        let list = |name: &str| options[name].as_array().into_iter().flatten();
        let by_scale = if request["scale"] == "full" {
            N_SCHEDULES_FULL
        } else {
            N_SCHEDULES
        };
        let test = std::env::args().skip_while(|word| word != "--exact").nth(1);
        Some(Ok(Settings {
            test: test.unwrap_or_default(),
            out: out.into(),
            token: text(&request["token"]),
            budget: Duration::from_millis(request["budget_ms"].as_u64().unwrap_or(60_000)),
            n_schedules: options["schedules"].as_u64().unwrap_or(by_scale),
            preemptions: options["preemptions"]
                .as_u64()
                .and_then(|n| n.try_into().ok()),
            max_delay_ns: options["max_delay_ns"].as_u64().unwrap_or_default(),
            keeps_runtime: options["keep_runtime"] == true,
            tested_crates: list("crates").filter_map(text).chain(own_crate()).collect(),
            has_native_code: options["native_code"] == true,
            sources: list("sources")
                .filter_map(|pair| Some((text(&pair[0])?.into(), text(&pair[1]))))
                .collect(),
        }))
    }

    /// Removes the request from the environment, so that programs which the test starts do not
    /// answer it too.
    ///
    /// # Safety
    /// The process must have only one thread.
    pub(crate) unsafe fn hide_from_test() {
        for name in [OUT, REQUEST, OPTIONS] {
            // SAFETY: no other thread reads the environment.
            unsafe { std::env::remove_var(name) };
        }
        // SAFETY: as above. A backtrace takes longer than a hundred executions.
        unsafe { std::env::set_var("RUST_BACKTRACE", "0") };
    }
}

/// Returns the name of the test's own crate, which may be that of a trusted library.
fn own_crate() -> Option<String> {
    let program = std::env::current_exe().ok()?;
    Some(
        program
            .file_name()?
            .to_str()?
            .rsplit_once('-')?
            .0
            .to_owned(),
    )
}
