//! The configuration in `interlock.toml` or `[workspace.metadata.interlock]`: lint levels, the
//! failure threshold, the user's library models, orders of calls and of locks, and the tests that
//! `cargo interlock model` runs.

mod ci;
pub(crate) mod lock_orders;
mod locks_page;
mod single_tests;
mod suites;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use interlock_lints::{Config, Level, find, lints_after, normalised_id};
use interlock_model_runner::Suite;
use interlock_model_runner::internal::TestLimits;
use interlock_source::{DeclaredOrder, LockOrder, Sources, UserModel};
use serde::Deserialize;
use toml::Spanned;

pub(crate) use self::ci::CiSettings;
use self::lock_orders::RawLockOrder;
use self::single_tests::RawTest;
use self::suites::{RawSuite, suite};
use crate::exit_code::UsageError;
use crate::input::{read_optional, read_text};

/// The user's configuration.
#[derive(Debug)]
pub(crate) struct Settings {
    pub(crate) lints: Config,
    pub(crate) fail_on: Level,
    /// The file that holds the configuration, if any.
    pub(crate) file: Option<PathBuf>,
    /// `true` if the configuration sets `fail-on` explicitly.
    pub(crate) has_fail_on: bool,
    /// The release that `lints-as-of` names, and the ids of the newer lints, which are lowered to
    /// notes.
    pub(crate) as_of: Option<(String, Vec<&'static str>)>,
    /// The lint levels of individual packages, by package name.
    pub(crate) packages: BTreeMap<String, BTreeMap<String, Level>>,
    pub(crate) models: Vec<UserModel>,
    pub(crate) orders: Vec<DeclaredOrder>,
    pub(crate) lock_orders: Vec<LockOrder>,
    pub(crate) suites: Vec<Suite>,
    /// The overlaid tests whose tasks run in tokio's own order.
    pub(crate) keeps_task_order: Vec<String>,
    /// The tests whose assertions must hold after an injected fault too.
    pub(crate) tolerates_faults: Vec<String>,
    /// The number of pairs of tests that are explored together, if the budget does not decide.
    pub(crate) n_pairs: Option<usize>,
    /// `false` if no stress loop follows a thin search.
    pub(crate) has_stress_loop: bool,
    /// The limits of single tests, by their names.
    pub(crate) test_limits: BTreeMap<String, TestLimits>,
    /// The patterns of the features that the second pass leaves off.
    pub(crate) skipped_features: Vec<String>,
    pub(crate) ci: CiSettings,
}

impl Settings {
    /// Returns `true` if `lints-as-of` names a release before this one.
    pub(crate) fn is_before(&self, release: (u32, u32)) -> bool {
        self.release().is_some_and(|own| own < release)
    }

    /// Returns the major and minor version that `lints-as-of` names.
    pub(crate) fn release(&self) -> Option<(u32, u32)> {
        release_numbers(&self.as_of.as_ref()?.0)
    }

    /// Returns the sources with the user's library models and declared orders.
    pub(crate) fn apply_to(&self, sources: Sources) -> Sources {
        sources
            .with_models(self.models.clone())
            .with_orders(self.orders.clone())
            .with_lock_orders(self.lock_orders.clone())
    }
}

#[derive(Debug, Default, Deserialize)]
struct RawConfig {
    #[serde(default)]
    lints: BTreeMap<String, String>,
    #[serde(rename = "fail-on")]
    fail_on: Option<String>,
    #[serde(default)]
    model: Vec<RawLibraryModel>,
    #[serde(default)]
    order: Vec<RawOrder>,
    #[serde(default, rename = "lock-order")]
    lock_orders: Vec<Spanned<RawLockOrder>>,
    #[serde(default, rename = "model-suite")]
    suites: Vec<RawSuite>,
    #[serde(default, rename = "keep-task-order")]
    keeps_task_order: Vec<String>,
    #[serde(default, rename = "tolerate-faults")]
    tolerates_faults: Vec<String>,
    pairs: Option<usize>,
    #[serde(rename = "stress-loop")]
    has_stress_loop: Option<bool>,
    #[serde(default, rename = "skip-features")]
    skipped_features: Vec<String>,
    #[serde(rename = "lints-as-of")]
    as_of: Option<String>,
    #[serde(default)]
    package: BTreeMap<String, RawPackage>,
    #[serde(default)]
    test: BTreeMap<String, RawTest>,
    #[serde(default)]
    ci: CiSettings,
}

/// A `[package.NAME]` table.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct RawPackage {
    #[serde(default)]
    lints: BTreeMap<String, String>,
}

/// A `[[model]]` table: declarations that describe a library's locks, given inline or in files.
#[derive(Debug, Deserialize)]
struct RawLibraryModel {
    #[serde(rename = "crate")]
    krate: String,
    source: Option<Spanned<String>>,
    #[serde(default)]
    files: Vec<String>,
}

/// An `[[order]]` table: calls that must come between two others.
#[derive(Debug, Deserialize)]
struct RawOrder {
    id: String,
    after: Option<String>,
    require: Vec<String>,
    before: Option<String>,
    within: Option<String>,
    reason: Option<String>,
}

/// A manifest that may hold the configuration.
#[derive(Debug, Default, Deserialize)]
struct Manifest {
    workspace: Option<Section>,
    package: Option<Section>,
}

#[derive(Debug, Deserialize)]
struct Section {
    metadata: Option<Metadata>,
}

#[derive(Debug, Deserialize)]
struct Metadata {
    interlock: Option<RawConfig>,
}

/// The tables of a manifest whose `metadata.interlock` may hold the configuration.
const SECTIONS: [&str; 2] = ["workspace", "package"];

const KEYS: [&str; 15] = [
    "ci",
    "keep-task-order",
    "lints",
    "fail-on",
    "lints-as-of",
    "lock-order",
    "model",
    "model-suite",
    "order",
    "package",
    "pairs",
    "skip-features",
    "stress-loop",
    "test",
    "tolerate-faults",
];
const SUITE_KEYS: [&str; 7] = [
    "package",
    "cfg",
    "features",
    "no-default-features",
    "test",
    "lib",
    "own-tests",
];
const ORDER_KEYS: [&str; 6] = ["id", "after", "require", "before", "within", "reason"];
const MODEL_KEYS: [&str; 3] = ["crate", "source", "files"];

/// Reads the configuration of a workspace. An unknown key, lint or attribute is an error with a
/// suggestion.
pub(crate) fn load(root: &Path) -> anyhow::Result<Settings> {
    let (own, manifest) = (file_in(root), root.join("Cargo.toml"));
    if let Some(text) = read_optional(&own)? {
        lock_orders::refuse_hidden(&manifest, &SECTIONS, "interlock.toml")?;
        return settings(&text, &own);
    }

    let text = std::fs::read_to_string(&manifest).unwrap_or_default();
    let table: toml::Table = text.parse().unwrap_or_default();
    let section = |name: &str| {
        table
            .get(name)?
            .get("metadata")?
            .get("interlock")?
            .as_table()
    };
    let Some(written) = section("workspace").or_else(|| section("package")) else {
        return Ok(Settings {
            file: None,
            ..settings_from_raw(RawConfig::default(), "", &manifest)?
        });
    };

    if section("workspace").is_some() {
        lock_orders::refuse_hidden(&manifest, &["package"], "`workspace.metadata.interlock`")?;
    }
    check_keys(written, &manifest)?;
    let parsed: Manifest =
        toml::from_str(&text).map_err(|error| bad(&manifest, &error.to_string()))?;
    let interlock = |section: Option<Section>| section?.metadata?.interlock;
    let written = interlock(parsed.workspace).or_else(|| interlock(parsed.package));
    settings_from_raw(written.unwrap_or_default(), &text, &manifest)
}

/// Returns the path of the workspace's `interlock.toml`, matched case-insensitively as on macOS and
/// Windows.
pub(crate) fn file_in(root: &Path) -> PathBuf {
    let plain = root.join("interlock.toml");
    let entries = std::fs::read_dir(root).into_iter().flatten().flatten();
    let others = entries.filter(|entry| entry.file_name().eq_ignore_ascii_case("interlock.toml"));
    others
        .map(|entry| entry.path())
        .min()
        .filter(|_| !plain.exists())
        .unwrap_or(plain)
}

/// Parses the text of an `interlock.toml`.
fn settings(text: &str, file: &Path) -> anyhow::Result<Settings> {
    let table: toml::Table = text
        .parse()
        .map_err(|error: toml::de::Error| bad(file, &error.to_string()))?;
    check_keys(&table, file)?;
    let written: RawConfig = toml::from_str(text).map_err(|error| bad(file, &error.to_string()))?;
    settings_from_raw(written, text, file)
}

fn check_keys(table: &toml::Table, file: &Path) -> Result<(), UsageError> {
    let unknown = |key: &str, known: &[&str]| {
        bad(
            file,
            &format!("unknown key `{key}`{}", suggestion(key, known)),
        )
    };
    if let Some(key) = table.keys().find(|key| !KEYS.contains(&key.as_str())) {
        return Err(unknown(key, &KEYS));
    }

    for (list, known) in [
        ("lock-order", lock_orders::KEYS.as_slice()),
        ("model", MODEL_KEYS.as_slice()),
        ("model-suite", SUITE_KEYS.as_slice()),
        ("order", ORDER_KEYS.as_slice()),
    ] {
        let tables = table
            .get(list)
            .and_then(toml::Value::as_array)
            .into_iter()
            .flatten();
        let mut keys = tables
            .filter_map(toml::Value::as_table)
            .flat_map(toml::Table::keys);
        if let Some(key) = keys.find(|key| !known.contains(&key.as_str())) {
            return Err(unknown(key, known));
        }
    }
    Ok(())
}

fn settings_from_raw(mut written: RawConfig, text: &str, file: &Path) -> anyhow::Result<Settings> {
    let mut levels = levels_of(&written.lints, file)?;
    // Declaring an order asks for its lint, so an upgrade cannot bring that as a surprise.
    let asked_for = (!written.lock_orders.is_empty()).then_some(lock_orders::LINT_ID);
    let as_of = written
        .as_of
        .map(|release| lower_newer_lints(release, asked_for, &mut levels, file))
        .transpose()?;
    let packages = written
        .package
        .iter()
        .map(|(name, package)| Ok((name.clone(), levels_of(&package.lints, file)?)));
    let (packages, has_fail_on) = (
        packages.collect::<Result<_, UsageError>>()?,
        written.fail_on.is_some(),
    );
    let fail_on = match written.fail_on {
        Some(level) => parse_level(&level).map_err(|error| bad(file, &error.0))?,
        None => Level::Deny,
    };

    let mut models = Vec::new();
    let breaks = Vec::from_iter(text.match_indices('\n').map(|(at, _)| at));
    for model in &written.model {
        models.extend(read_model(model, (text, &breaks), file)?);
    }
    for model in &models {
        check_model(model)?;
    }

    for (name, test) in &written.test {
        written
            .keeps_task_order
            .extend(test.keep_task_order.then(|| name.clone()));
        written
            .tolerates_faults
            .extend(test.tolerate_faults.then(|| name.clone()));
    }
    let suites = written.suites.into_iter().map(suite).collect();
    Ok(Settings {
        lints: Config { levels },
        fail_on,
        file: Some(file.to_owned()),
        has_fail_on,
        as_of,
        packages,
        models,
        orders: orders_of(written.order, file)?,
        lock_orders: lock_orders::read(&written.lock_orders, text, file)?,
        suites,
        keeps_task_order: written.keeps_task_order,
        tolerates_faults: written.tolerates_faults,
        n_pairs: written.pairs,
        has_stress_loop: written.has_stress_loop != Some(false),
        test_limits: single_tests::limits(&written.test, file)?,
        skipped_features: written.skipped_features,
        ci: written.ci,
    })
}

/// Reads the levels in `[package.metadata.interlock.lints]` of a member's manifest.
pub(crate) fn levels_of_member(manifest: &Path) -> Result<BTreeMap<String, Level>, UsageError> {
    let text = std::fs::read_to_string(manifest)
        .ok()
        .filter(|text| text.contains("interlock"));
    let table: toml::Table = text.and_then(|text| text.parse().ok()).unwrap_or_default();
    let lints = || {
        table
            .get("package")?
            .get("metadata")?
            .get("interlock")?
            .get("lints")
            .cloned()
    };
    let written = lints()
        .map(toml::Value::try_into)
        .transpose()
        .map_err(|error| bad(manifest, &error.to_string()))?;
    levels_of(&written.unwrap_or_default(), manifest)
}

fn levels_of(
    written: &BTreeMap<String, String>,
    file: &Path,
) -> Result<BTreeMap<String, Level>, UsageError> {
    let mut levels = BTreeMap::new();
    for (id, level) in written {
        let lint = find(&normalised_id(id)).map_err(|unknown| bad(file, &unknown.to_string()))?;
        let level = parse_level(level).map_err(|error| bad(file, &format!("`{id}`: {error}")))?;
        if levels.insert(lint.id.to_owned(), level).is_some() {
            return Err(bad(
                file,
                &format!("`{}` is set twice, in two spellings", lint.id),
            ));
        }
    }
    Ok(levels)
}

/// Lowers the lints that were added after `release` to notes, except `asked_for` and those with an
/// explicit level.
fn lower_newer_lints(
    release: String,
    asked_for: Option<&str>,
    levels: &mut BTreeMap<String, Level>,
    file: &Path,
) -> Result<(String, Vec<&'static str>), UsageError> {
    let Some((major, minor)) = release_numbers(&release) else {
        return Err(bad(
            file,
            &format!(
                "`lints-as-of = \"{release}\"` is not a release of this tool: write it like \"0.1\""
            ),
        ));
    };

    // In 0.1, this lint gave only notes.
    let raised = find("dropped-task-handle").ok();
    let newer: Vec<_> = lints_after((major, minor))
        .chain(raised.filter(|_| (major, minor) == (0, 1)))
        .filter(|lint| !levels.contains_key(lint.id) && Some(lint.id) != asked_for)
        .collect();
    levels.extend(
        newer
            .iter()
            .map(|lint| (lint.id.to_owned(), lint.level.min(Level::Note))),
    );
    Ok((release, newer.iter().map(|lint| lint.id).collect()))
}

/// Parses a release into its major and minor version.
fn release_numbers(release: &str) -> Option<(u32, u32)> {
    let parts = release.trim().trim_start_matches('v').split('.');
    let numbers: Option<Vec<u32>> = parts.map(|part| part.parse().ok()).collect();
    match numbers?[..] {
        [major, minor] | [major, minor, _] => Some((major, minor)),
        _ => None,
    }
}

fn orders_of(written: Vec<RawOrder>, file: &Path) -> Result<Vec<DeclaredOrder>, UsageError> {
    let mut orders: Vec<DeclaredOrder> = Vec::new();
    for RawOrder {
        id,
        after,
        require,
        before,
        within,
        reason,
    } in written
    {
        let order = DeclaredOrder {
            id,
            after,
            require,
            before,
            within,
            reason,
        };
        let is_blank = |name: &str| name.trim().is_empty();
        let problem = if is_blank(&order.id) || order.events().any(is_blank) {
            "has an empty name"
        } else if order.require.is_empty() {
            "requires nothing: list at least one call in `require`"
        } else if order.after.is_none() && order.before.is_none() {
            "needs `after`, `before` or both"
        } else if orders.iter().any(|known| known.id == order.id) {
            "is declared twice"
        } else {
            orders.push(order);
            continue;
        };
        return Err(bad(file, &format!("the order `{}` {problem}", order.id)));
    }
    Ok(orders)
}

/// Reads the declarations that a `[[model]]` table gives inline or in files. Each text comes with
/// its file and line, for error messages. `breaks` has the offsets of the line breaks in `text`.
fn read_model(
    model: &RawLibraryModel,
    (text, breaks): (&str, &[usize]),
    file: &Path,
) -> anyhow::Result<Vec<UserModel>> {
    let krate = model.krate.replace('-', "_");
    let mut models = Vec::new();
    if let Some(source) = &model.source {
        let n_before = breaks.partition_point(|at| *at < source.span().start);
        // A line break right after the opening quotes is not part of the text.
        let opened = text[source.span()]
            .trim_start_matches(['"', '\''])
            .starts_with(['\n', '\r']);
        let line = u32::try_from(n_before).unwrap_or(0) + 1 + u32::from(opened);
        let text = source.get_ref().clone();
        models.push(UserModel {
            krate: krate.as_str().into(),
            file: file.display().to_string(),
            line,
            text,
        });
    }

    for name in &model.files {
        let path = file.parent().unwrap_or(Path::new("")).join(name);
        let text = read_text(&path).map_err(|error| {
            bad(
                file,
                &format!(
                    "the library model of `{krate}` names `{name}`, which cannot be read: {}",
                    error.root_cause()
                ),
            )
        })?;
        models.push(UserModel {
            krate: krate.as_str().into(),
            file: path.display().to_string(),
            line: 1,
            text,
        });
    }

    if models.is_empty() {
        let hint = "give it `source = \"\"\"..\"\"\"` or `files = [..]`";
        return Err(bad(
            file,
            &format!("the library model of `{krate}` has no declarations; {hint}"),
        )
        .into());
    }
    Ok(models)
}

fn check_model(model: &UserModel) -> Result<(), UsageError> {
    let Some(error) = model.errors().into_iter().next() else {
        return Ok(());
    };
    let near = error
        .unknown
        .as_ref()
        .map(|(word, known)| suggestion(word, known))
        .unwrap_or_default();
    let what = format!(
        "{}:{}: library model of `{}`: {}{near}",
        model.file, error.line, model.krate, error.problem
    );
    Err(UsageError(format!(
        "{what} (docs/library-models.md lists the attributes)"
    )))
}

fn bad(file: &Path, what: &str) -> UsageError {
    UsageError(format!("{}: {what}", file.display()))
}

/// Parses a level from its name.
pub(crate) fn parse_level(text: &str) -> Result<Level, UsageError> {
    Level::from_name(text).ok_or_else(|| {
        UsageError(format!(
            "`{text}` is not a level: write allow, note, warn or deny"
        ))
    })
}

/// Returns "; did you mean .." if a known word is similar to `word`, and otherwise an empty string.
pub(crate) fn suggestion(word: &str, known: &[&str]) -> String {
    // Symbols are paths, and the user may have typed only the last segments.
    let score = |candidate: &str| {
        let n_segments = word.split("::").count();
        let tail: Vec<&str> = candidate.rsplit("::").take(n_segments).collect();
        let tail = tail.into_iter().rev().collect::<Vec<_>>().join("::");
        strsim::jaro_winkler(&word.to_lowercase(), &candidate.to_lowercase())
            .max(strsim::jaro_winkler(word, &tail))
    };
    let scored = known.iter().map(|candidate| (score(candidate), candidate));
    let best = scored
        .max_by(|a, b| a.0.total_cmp(&b.0))
        .filter(|(score, _)| *score > 0.75);
    best.map_or_else(String::new, |(_, candidate)| {
        format!("; did you mean `{candidate}`?")
    })
}

#[cfg(test)]
mod tests {
    use interlock_model_runner::ModelKind;

    use super::*;

    fn read(text: &str) -> Result<Settings, String> {
        settings(text, Path::new("interlock.toml")).map_err(|error| error.to_string())
    }

    #[test]
    fn an_unknown_key_is_an_error_with_a_suggestion() {
        let error = read("[lint]\nreentrant-lock = 'warn'\n").unwrap_err();
        assert_eq!(
            error,
            "interlock.toml: unknown key `lint`; did you mean `lints`?"
        );
    }

    #[test]
    fn an_unknown_lint_is_an_error_with_a_suggestion() {
        let error = read("[lints]\nreentrant-locks = 'warn'\n").unwrap_err();
        assert_eq!(
            error,
            "interlock.toml: no lint is called `reentrant-locks`; did you mean `reentrant-lock`?"
        );
    }

    #[test]
    fn levels_and_threshold_are_read() {
        let settings = read("fail-on = 'warn'\n[lints]\nreentrant-lock = 'allow'\n").unwrap();
        assert_eq!(settings.fail_on, Level::Warn);
        assert_eq!(settings.lints.levels["reentrant-lock"], Level::Allow);
        assert!(
            read("fail-on = 'loud'\n")
                .unwrap_err()
                .contains("is not a level")
        );
    }

    #[test]
    fn an_error_in_a_model_names_its_line_and_what_to_write() {
        let model = |source: &str| {
            format!(
                "fail-on = 'deny'\n[[model]]\ncrate = 'store'\nsource = \"\"\"\n{source}\n\"\"\"\n"
            )
        };
        let error = read(&model(
            "#[lock(mutex)] pub struct Cell<T>;\nimpl<T> Cell<T> {\n    #[aquire(exclusive)] pub fn take(&self) {}\n}",
        ));
        let expected = "interlock.toml:7: library model of `store`: unknown attribute `aquire`; did you mean `acquire`? \
                        (docs/library-models.md lists the attributes)";
        assert_eq!(error.unwrap_err(), expected);
        let error = read(&model("#[lock(mutx)] pub struct Cell<T>;")).unwrap_err();
        assert!(
            error.starts_with(
                "interlock.toml:5: library model of `store`: `#[lock]` has no `mutx`; did you mean `mutex`?"
            ),
            "{error}"
        );
        let error = read(&model("pub struct Cell<T>;\npub fnn make() {}")).unwrap_err();
        assert!(
            error.starts_with(
                "interlock.toml:6: library model of `store`: not read as Rust declarations"
            ),
            "{error}"
        );
    }

    #[test]
    fn a_suite_with_a_cfg_takes_every_test() {
        let text = "[[model-suite]]\npackage = 'queue'\ncfg = ['queue_loom']\ntest = ['loom']\n";
        let suites = read(text).unwrap().suites;
        assert_eq!(
            (suites[0].cfgs.as_slice(), suites[0].kind),
            (["queue_loom".to_owned()].as_slice(), ModelKind::OwnTest)
        );
        let error = read("[[model-suite]]\npackage = 'queue'\ncfgs = ['loom']\n").unwrap_err();
        assert_eq!(
            error,
            "interlock.toml: unknown key `cfgs`; did you mean `cfg`?"
        );
    }

    #[test]
    fn a_model_needs_declarations_and_known_keys() {
        let error = read("[[model]]\ncrate = 'store'\n").unwrap_err();
        assert!(
            error.contains("the library model of `store` has no declarations; give it `source"),
            "{error}"
        );
        let error = read("[[model]]\ncrate = 'store'\nfile = ['a.rs']\n").unwrap_err();
        assert_eq!(
            error,
            "interlock.toml: unknown key `file`; did you mean `files`?"
        );
        let error = read("[[model]]\ncrate = 'store'\nfiles = ['not-there.rs']\n").unwrap_err();
        assert!(
            error.contains("names `not-there.rs`, which cannot be read"),
            "{error}"
        );
    }
}
