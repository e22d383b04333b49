//! The options that have the same name and meaning as cargo's.

use std::num::NonZero;
use std::path::PathBuf;

use clap::Args;
use interlock_model_runner::BuildOptions;
use interlock_source::internal::{packages_cfgs, platform_cfgs, profile_cfg, targets_cfg};
use interlock_source::{Membership, Project};

use crate::exit_code::UsageError;
use crate::run::package_names;

/// The options of every command that analyses or builds.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct CargoArgs {
    /// Features to enable, space or comma separated
    #[arg(long, short = 'F', value_name = "FEATURES", value_delimiter = ',')]
    pub(crate) features: Vec<String>,
    /// Enable all features
    #[arg(long)]
    pub(crate) all_features: bool,
    /// Do not enable the default features
    #[arg(long)]
    pub(crate) no_default_features: bool,
    /// Same as `--profile release`, which usually turns `debug_assertions` off
    #[arg(long, short, conflicts_with = "profile")]
    release: bool,
    /// Analyse and build with this profile of cargo
    #[arg(
        long,
        value_name = "NAME",
        default_value_if("release", "true", "release")
    )]
    pub(crate) profile: Option<String>,
    /// Same as cargo's `--locked`
    #[arg(long, default_value_if("frozen", "true", "true"))]
    pub(crate) locked: bool,
    /// Same as cargo's `--offline`
    #[arg(long, default_value_if("frozen", "true", "true"))]
    pub(crate) offline: bool,
    /// Same as --locked and --offline
    #[arg(long)]
    frozen: bool,
    /// The directory for the cache and for builds; by default cargo's
    #[arg(long, value_name = "DIR")]
    pub(crate) target_dir: Option<PathBuf>,
}

/// The options that select members, for every command that builds.
#[derive(Args, Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct PackageArgs {
    /// Only this package: NAME, NAME@VERSION or a pattern with `*` and `?`
    #[arg(long = "package", short, value_name = "PACKAGE")]
    pub(crate) packages: Vec<String>,
    /// All members of the workspace, even when run in a member's directory
    #[arg(long = "workspace")]
    pub(crate) whole_workspace: bool,
    /// Leave this package out
    #[arg(long, value_name = "PACKAGE")]
    pub(crate) exclude: Vec<String>,
}

/// The options that select targets.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct TargetArgs {
    /// Analyse only the libraries
    #[arg(long)]
    pub(super) lib: bool,
    /// Analyse the libraries and all binaries
    #[arg(long)]
    pub(super) bins: bool,
    /// Analyse the libraries and this binary
    #[arg(long, value_name = "NAME")]
    pub(super) bin: Vec<String>,
    /// Analyse the libraries and all unit and integration tests
    #[arg(long)]
    pub(super) tests: bool,
    /// Analyse the libraries and this integration test
    #[arg(long, value_name = "NAME")]
    pub(super) test: Vec<String>,
    /// Analyse the libraries and all examples
    #[arg(long)]
    pub(super) examples: bool,
    /// Analyse the libraries and this example
    #[arg(long, value_name = "NAME")]
    pub(super) example: Vec<String>,
    /// Analyse the libraries and all benchmarks
    #[arg(long)]
    pub(super) benches: bool,
    /// Analyse the libraries and this benchmark
    #[arg(long, value_name = "NAME")]
    pub(super) bench: Vec<String>,
}

/// The options that select the platform and the number of threads.
#[derive(Args, Clone, Debug, Default)]
pub(crate) struct BuildArgs {
    /// Analyse with the cfgs of this platform, which need not be installed
    #[arg(long = "target", value_name = "TRIPLE", value_parser = platform)]
    platform: Option<Platform>,
    /// Number of threads; by default the number of processors, from which a negative one counts
    #[arg(long = "jobs", short = 'j', value_name = "N", value_parser = jobs, allow_negative_numbers = true)]
    pub(crate) n_threads: Option<usize>,
}

#[derive(Clone, Debug)]
pub(crate) struct Platform {
    pub(crate) triple: String,
    pub(super) cfgs: Vec<String>,
}

impl CargoArgs {
    /// Returns the features, one by one.
    pub(crate) fn feature_names(&self) -> Vec<String> {
        let names = self.features.iter().flat_map(|own| own.split_whitespace());
        names.map(str::to_owned).collect()
    }

    /// Returns the options that decide which code is built, as arguments of cargo or of this tool.
    pub(crate) fn code_flags(&self) -> Vec<String> {
        let mut flags = with_values("--features", &self.features);
        flags.extend(self.all_features.then(|| "--all-features".to_owned()));
        flags.extend(
            self.no_default_features
                .then(|| "--no-default-features".to_owned()),
        );
        flags.extend(with_values("--profile", self.profile.as_slice()));
        flags
    }

    /// Returns all options but the target directory, which is passed on in the environment.
    pub(crate) fn flags(&self) -> Vec<String> {
        let mut flags = self.code_flags();
        flags.extend(self.locked.then(|| "--locked".to_owned()));
        flags.extend(self.offline.then(|| "--offline".to_owned()));
        flags
    }

    pub(crate) fn build_options(&self, quiet: bool) -> BuildOptions {
        BuildOptions {
            locked: self.locked,
            offline: self.offline,
            quiet,
        }
    }

    pub(super) fn cfgs(&self) -> Vec<String> {
        Vec::from_iter(self.profile.as_deref().map(profile_cfg))
    }
}

impl PackageArgs {
    /// Returns the values of `--package`, which `--workspace` overrides.
    pub(crate) fn named(&self) -> &[String] {
        if self.whole_workspace {
            &[]
        } else {
            &self.packages
        }
    }

    /// Returns `true` if the options may leave a member out.
    pub(crate) fn narrows(&self) -> bool {
        !self.named().is_empty() || !self.exclude.is_empty()
    }

    /// Returns the names of the selected members, of which there is at least one.
    pub(crate) fn members(&self, project: &Project) -> Result<Vec<String>, UsageError> {
        let mut project = project.clone();
        project
            .packages
            .retain(|own| own.membership == Membership::Member);
        let (named, excluded) = (
            package_names(&project, self.named())?,
            package_names(&project, &self.exclude)?,
        );

        let mut names = Vec::from_iter(project.packages.into_iter().map(|own| own.name));
        names.retain(|own| (named.is_empty() || named.contains(own)) && !excluded.contains(own));
        match names.is_empty() {
            true => Err(UsageError("--exclude leaves no package".to_owned())),
            false => Ok(names),
        }
    }

    /// Returns the options as arguments of cargo or of this tool.
    pub(crate) fn flags(&self) -> Vec<String> {
        let mut flags = with_values("--package", &self.packages);
        flags.extend(self.whole_workspace.then(|| "--workspace".to_owned()));
        flags.extend(with_values("--exclude", &self.exclude));
        flags
    }

    pub(super) fn cfgs(&self) -> Vec<String> {
        packages_cfgs(self.named(), &self.exclude)
    }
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
            "code under `cfg(not(test))` was not analysed, because tests or benchmarks are \
             selected; run again without them to check it"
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
        let jobs = self.n_threads.map(|n_jobs| format!("--jobs={n_jobs}"));
        self.platform_flag().into_iter().chain(jobs)
    }

    /// Returns `--target` with its value, if it was given.
    pub(crate) fn platform_flag(&self) -> Option<String> {
        Some(format!("--target={}", self.platform.as_ref()?.triple))
    }

    /// Returns the cfgs by which the build differs from one for this machine.
    pub(crate) fn cfgs(&self) -> Vec<String> {
        Vec::from_iter(self.platform.iter().flat_map(|own| own.cfgs.clone()))
    }
}

fn with_values(option: &str, values: &[String]) -> Vec<String> {
    values
        .iter()
        .flat_map(|value| [option.to_owned(), value.clone()])
        .collect()
}

pub(super) fn platform(triple: &str) -> Result<Platform, String> {
    Ok(Platform {
        triple: triple.to_owned(),
        cfgs: platform_cfgs(triple)?,
    })
}

/// Parses a number of jobs. More threads than processors would only cost memory.
pub(super) fn jobs(text: &str) -> Result<usize, String> {
    let n_processors = std::thread::available_parallelism().map_or(1, NonZero::get);
    match text.parse::<isize>() {
        Ok(n_jobs @ 1..) => Ok(n_processors.min(n_jobs.unsigned_abs())),
        Ok(n_jobs @ ..=-1) => Ok(n_processors.saturating_add_signed(n_jobs).max(1)),
        _ if text == "default" => Ok(n_processors),
        _ => Err("write a number other than 0, or `default`".to_owned()),
    }
}
