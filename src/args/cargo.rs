//! The options that have the same name and meaning as cargo's.

use std::num::NonZero;
use std::path::PathBuf;

use clap::Args;
use interlock_source::internal::{RELEASE_CFG, platform_cfgs, targets_cfg};

/// The options of every command that analyses or builds.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct CargoArgs {
    /// Same as --locked and --offline
    #[arg(long)]
    frozen: bool,
    /// The directory for the cache and for builds; by default cargo's
    #[arg(long, value_name = "DIR")]
    pub(super) target_dir: Option<PathBuf>,
}

/// The options that select targets.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TargetArgs {
    /// Analyse only the libraries
    #[arg(long)]
    lib: bool,
    /// Analyse the libraries and all binaries
    #[arg(long)]
    bins: bool,
    /// Analyse the libraries and this binary
    #[arg(long, value_name = "NAME")]
    bin: Vec<String>,
    /// Analyse the libraries and all unit and integration tests
    #[arg(long)]
    tests: bool,
    /// Analyse the libraries and this integration test
    #[arg(long, value_name = "NAME")]
    test: Vec<String>,
    /// Analyse the libraries and all examples
    #[arg(long)]
    examples: bool,
    /// Analyse the libraries and this example
    #[arg(long, value_name = "NAME")]
    example: Vec<String>,
    /// Analyse the libraries and all benchmarks
    #[arg(long)]
    benches: bool,
    /// Analyse the libraries and this benchmark
    #[arg(long, value_name = "NAME")]
    bench: Vec<String>,
}

/// The options that select the platform, the profile and the number of threads.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct BuildArgs {
    /// Analyse with the cfgs of this platform, which need not be installed
    #[arg(long = "target", value_name = "TRIPLE", value_parser = platform)]
    platform: Option<Platform>,
    /// Analyse with the cfgs of the release profile, usually without `debug_assertions`
    #[arg(long, short)]
    release: bool,
    /// Number of threads; by default the number of processors, from which a negative one counts
    #[arg(long = "jobs", short = 'j', value_name = "N", value_parser = jobs, allow_negative_numbers = true)]
    pub(crate) n_threads: Option<usize>,
}

#[derive(Clone, Debug)]
struct Platform {
    triple: String,
    cfgs: Vec<String>,
}

impl TargetArgs {
    /// Returns the options as arguments of cargo.
    pub(crate) fn flags(&self) -> Vec<String> {
        let mut flags = Vec::from_iter(self.lib.then(|| "--lib".to_owned()));
        for (all, is_all, one, names) in [
            ("--bins", self.bins, "--bin", &self.bin),
            ("--tests", self.tests, "--test", &self.test),
            ("--examples", self.examples, "--example", &self.example),
            ("--benches", self.benches, "--bench", &self.bench),
        ] {
            flags.extend(is_all.then(|| all.to_owned()));
            flags.extend(names.iter().map(|name| format!("{one}={name}")));
        }
        flags
    }

    /// Returns a remark if cargo would build the selection both with and without `cfg(test)`.
    pub(crate) fn remark(&self) -> Option<String> {
        let has_tests =
            self.tests || self.benches || !self.test.is_empty() || !self.bench.is_empty();
        has_tests.then(|| {
            "code under `cfg(not(test))` is left out; a run that selects no test reads it"
                .to_owned()
        })
    }

    pub(super) fn cfgs(&self) -> Vec<String> {
        self.flags().iter().map(|flag| targets_cfg(flag)).collect()
    }
}

impl BuildArgs {
    /// Returns the options as arguments of cargo.
    pub(crate) fn flags(&self) -> impl Iterator<Item = String> {
        let target = self
            .platform
            .iter()
            .map(|own| format!("--target={}", own.triple));
        target
            .chain(self.release.then(|| "--release".to_owned()))
            .chain(self.n_threads.map(|n_jobs| format!("--jobs={n_jobs}")))
    }

    /// Returns the cfgs by which the build differs from a debug build for this machine.
    pub(crate) fn cfgs(&self) -> Vec<String> {
        let mut cfgs = Vec::from_iter(self.platform.iter().flat_map(|own| own.cfgs.clone()));
        if self.release {
            cfgs.push(RELEASE_CFG.to_owned());
        }
        cfgs
    }
}

fn platform(triple: &str) -> Result<Platform, String> {
    Ok(Platform {
        triple: triple.to_owned(),
        cfgs: platform_cfgs(triple)?,
    })
}

/// Parses a number of jobs. More threads than processors would only cost memory.
fn jobs(text: &str) -> Result<usize, String> {
    let n_processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    match text.parse::<isize>() {
        Ok(n_jobs @ 1..) => Ok(n_processors.min(n_jobs.unsigned_abs())),
        Ok(n_jobs @ ..=-1) => Ok(n_processors.saturating_add_signed(n_jobs).max(1)),
        _ if text == "default" => Ok(n_processors),
        _ => Err("write a number other than 0, or `default`".to_owned()),
    }
}
