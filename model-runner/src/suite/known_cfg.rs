//! The `cfg` options of a suite whose values are known without building it.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use cargo_metadata::{Package, Target};
use interlock_source::internal::configuration_files;
use interlock_source::{CfgExpr, CfgSet};

use crate::suite::features;
use crate::suite::{ModelWorkspace, Suite, configuration_at, folder};

/// The options that describe the platform, which is this one without `--target`.
const PLATFORM: [&str; 7] = [
    "unix",
    "windows",
    "target_arch",
    "target_endian",
    "target_family",
    "target_os",
    "target_pointer_width",
];
/// The options that only other tools set.
const OF_OTHER_TOOLS: [&str; 4] = ["clippy", "doc", "doctest", "miri"];
/// The prefixes of the remaining options that the compiler derives from its settings.
const OF_COMPILER: [&str; 6] = [
    "debug_assertions",
    "overflow_checks",
    "panic",
    "proc_macro",
    "sanitize",
    "target_",
];

/// The settings that decide a suite's `cfg` options.
pub(crate) struct KnownCfg {
    /// The options that are certainly set.
    set: CfgSet,
    /// `true` if a dependency of the package depends on the package, and may enable its features.
    has_dependents: bool,
    has_build_script: bool,
    is_for_host: bool,
    /// The compiler flags of the environment, cargo's configuration files and the build script, as
    /// plain text without backslashes.
    flags: String,
}

impl KnownCfg {
    pub(crate) fn of(workspace: &ModelWorkspace, package: &Package, suite: &Suite) -> KnownCfg {
        let mut set = CfgSet::host().with_flag("test");
        for feature in features::enabled(package, suite) {
            set = set.with_feature(&feature);
        }
        for cfg in &suite.cfgs {
            set = set.with_flag(cfg);
        }

        let scripts = package
            .targets
            .iter()
            .filter(|target| target.is_custom_build());
        let scripts = scripts.filter_map(|target| std::fs::read_to_string(&target.src_path).ok());
        let flags = flags(&workspace.root) + &scripts.collect::<String>();
        KnownCfg {
            set,
            has_dependents: has_dependents(workspace, package),
            has_build_script: package.targets.iter().any(Target::is_custom_build),
            is_for_host: workspace.flags.target.is_none(),
            flags: flags.replace('\\', ""),
        }
    }

    /// Returns the value of a single option, or `None` if only a build can tell.
    pub(crate) fn value(&self, option: &CfgExpr) -> Option<bool> {
        let (CfgExpr::Flag(name) | CfgExpr::KeyValue(name, _)) = option else {
            return None;
        };
        let is_set = self.set.matches(option);
        let is_known = match name.as_str() {
            name if PLATFORM.contains(&name) => self.is_for_host,
            name if OF_OTHER_TOOLS.contains(&name) => is_set || !self.may_set(name),
            name if OF_COMPILER.iter().any(|prefix| name.starts_with(prefix)) => false,
            _ if is_set => true,
            "feature" => !self.has_dependents && !self.flags.contains("feature=\""),
            name => !self.has_build_script && !self.flags.contains(name),
        };
        is_known.then_some(is_set)
    }

    /// Returns `true` if the flags have `cfg`, followed by the word `name`.
    fn may_set(&self, name: &str) -> bool {
        let words = self.flags.split(|char: char| !char.is_alphanumeric());
        let words = words.filter(|word| !word.is_empty());
        let mut pairs = words.clone().zip(words.skip(1));
        pairs.any(|pair| pair == ("cfg", name))
    }
}

fn has_dependents(workspace: &ModelWorkspace, package: &Package) -> bool {
    let built: BTreeSet<PathBuf> = workspace.source_folders(&package.name);
    let others = workspace
        .packages
        .iter()
        .filter(|other| built.contains(&folder(other)));
    others
        .flat_map(|other| &other.dependencies)
        .any(|dependency| dependency.name == *package.name && dependency.path.is_some())
}

/// Returns all text from which cargo may take compiler flags when it runs in `root`.
fn flags(root: &Path) -> String {
    let variables = std::env::vars_os()
        .filter(|(name, _)| name.to_string_lossy().ends_with("RUSTFLAGS"))
        .map(|(_, value)| value.to_string_lossy().into_owned());

    let files = configuration_files(root, &configuration_at(root))
        .into_iter()
        .filter(|file| file.is_file())
        .filter_map(|file| std::fs::read_to_string(file).ok());
    variables.chain(files).collect::<Vec<_>>().join("\n")
}
