//! Parses TOML into a manifest, recording each problem with its line and continuing after it.

use std::collections::BTreeMap;

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::event_rule::read_rules;
use super::read_method::{Defaults, method, restored_bug};
use super::table::{Document, Located, Table};
use super::terms::{Terms, read_account, read_fix, read_undos};
use super::{
    Assume, Assumed, Build, Change, Check, CheckKind, Claim, Control, ControlEdit, Manifest,
    ManifestError, Method, Override, Preface, Problem, Restoration, RestoredBug, Symbol, Target,
    TargetSource,
};
use crate::base::digests::sha256;
use crate::base::nearest::{did_you_mean, nearest};
use crate::manifest::VerdictKind;

/// The check kinds.
const KINDS: [&str; 11] = [
    "lint-absent",
    "lock-not-acquired-while",
    "lock-not-reachable",
    "call-absent-under-lock",
    "call-present",
    "acquired-before",
    "events",
    "order",
    "graph-acyclic",
    "model",
    "test",
];

/// The verdicts that an override can accept.
const OVERRIDABLE: [VerdictKind; 4] = [
    VerdictKind::Refuted,
    VerdictKind::Inconclusive,
    VerdictKind::Stale,
    VerdictKind::NotRun,
];

pub(super) fn manifest(file: &str, text: &str) -> Result<(Manifest, Terms), ManifestError> {
    let failed = |problems| ManifestError {
        file: file.to_owned(),
        problems,
    };

    let document = Document::new(text);
    let root =
        DeTable::parse(text).map_err(|error| failed(vec![syntax_problem(&document, &error)]))?;
    let mut terms = Terms::default();
    let (target, preface, assumes, claims) = {
        let table = Table::new("the manifest", 1, &document, root.get_ref());
        let mut defaults = Defaults {
            undos: read_undos(&table),
            ..Defaults::default()
        };
        let target = target(&table, &mut defaults);
        let assumes = table.tables("assume", "`[[assume]]`");
        let assumes: Vec<Assume> = assumes.iter().filter_map(assume).collect();
        terms.fix = read_fix(&table);
        let mut claims = claims(&table, &defaults, &mut terms);
        for claim in &mut claims {
            claim.assumes.extend(assumes.iter().cloned());
        }
        let preface = preface(&table, &mut terms).unwrap_or_default();
        table.reject_unknown_keys();
        (target, preface, assumes, claims)
    };

    let problems = document.into_problems();
    match target {
        Some((target, builds)) if problems.is_empty() => Ok((
            Manifest {
                file: file.to_owned(),
                digest: sha256(text),
                target,
                builds,
                claims,
                preface,
                assumes,
            },
            terms,
        )),
        _ => Err(failed(problems)),
    }
}

fn syntax_problem(document: &Document, error: &toml::de::Error) -> Problem {
    let line = document.line(error.span().unwrap_or(0..0));
    Problem {
        line,
        message: error.message().to_owned(),
    }
}

fn preface(root: &Table<'_>, terms: &mut Terms) -> Option<Preface> {
    let table = root.optional_table("audit", "`[audit]`")?;
    terms.is_lenient = table.flag("strict") == Some(false);
    let preface = Preface {
        title: table.optional("title"),
        about: table.optional("about"),
        not_claimed: table.texts("not_claimed"),
    };
    table.reject_unknown_keys();
    Some(preface)
}

fn target(root: &Table<'_>, defaults: &mut Defaults) -> Option<(Target, Vec<Build>)> {
    let table = root.table("target", "`[target]`")?;
    let source = target_source(&table);
    defaults.bug_variable = table.optional("bug_variable");
    let is_name = |name: &String| name.chars().all(|c| c.is_alphanumeric() || c == '_');
    if !defaults.bug_variable.iter().all(is_name) {
        let message = "`bug_variable` must be the name of an environment variable";
        table.document.problem(table.line, message);
    }
    let others = table.tables("build", "`[[target.build]]`");
    let packages = table.texts("packages");
    let builds_workspace = table.flag("workspace") == Some(true);
    let tables = std::iter::once(&table).chain(&others);
    let mut builds: Vec<Build> = tables.map(|own| build(own, &packages)).collect();
    // Tests run only in the first build.
    builds[0].builds_workspace = builds_workspace;
    defaults.build = builds[0].clone();
    Some((
        Target {
            source: source?,
            features: builds[0].features.clone(),
        },
        builds,
    ))
}

fn build(table: &Table<'_>, packages: &[String]) -> Build {
    let no_default_features = table.flag("default_features") == Some(false);
    let build = Build {
        features: table.texts("features"),
        cfgs: table.texts("cfg"),
        no_default_features,
        packages: packages.to_vec(),
        builds_workspace: false,
        all_features: table.flag("all_features") == Some(true),
        profile: table.optional("profile"),
    };
    table.reject_unknown_keys();
    build
}

fn assume(table: &Table<'_>) -> Option<Assume> {
    let about = match (table.text("call"), table.text("cfg")) {
        (Some(call), None)
            if call.value.contains(char::is_alphanumeric) && !call.value.contains('*') =>
        {
            Some(Assumed::Call(call.value))
        }
        (None, Some(predicate)) => Some(Assumed::Cfg(predicate.value)),
        _ => None,
    };
    if about.is_none() {
        table.document.problem(
            table.line,
            "`[[claim.assume]]` needs either `call`, a name without `*`, or `cfg`",
        );
    }
    let reason = table.required("reason").value;
    table.reject_unknown_keys();
    Some(Assume {
        line: table.line,
        about: about?,
        reason,
    })
}

fn target_source(table: &Table<'_>) -> Option<TargetSource> {
    let path = table.text("path").map(|path| path.value);
    let repository = table.text("repository").map(|repository| repository.value);
    let commit = table.text("commit").map(|commit| commit.value);
    match (path, repository, commit) {
        (Some(path), None, None) => Some(TargetSource::Path(path)),
        (None, Some(repository), Some(commit)) => Some(TargetSource::Commit { repository, commit }),
        _ => {
            let message = "`[target]` needs either `path`, or `repository` and `commit`";
            table.document.problem(table.line, message);
            None
        }
    }
}

fn claims(root: &Table<'_>, defaults: &Defaults, terms: &mut Terms) -> Vec<Claim> {
    let mut lines: BTreeMap<String, usize> = BTreeMap::new();
    let mut claims = Vec::new();
    for table in root.tables("claim", "`[[claim]]`") {
        let account = read_account(&table);
        let claim = claim(&table, defaults);
        terms.accounts.insert(claim.id.clone(), account);
        if let Some(first) = lines.insert(claim.id.clone(), table.line) {
            let message = format!("claim `{}` is already defined on line {first}", claim.id);
            table.document.problem(table.line, message);
        }
        claims.push(claim);
    }
    if claims.is_empty() && terms.fix.as_ref().is_none_or(|fix| fix.watches.is_empty()) {
        root.document
            .problem(root.line, "the manifest has no `[[claim]]`");
    }
    claims
}

fn claim(table: &Table<'_>, defaults: &Defaults) -> Claim {
    let optional = |key| table.optional(key);
    let checks = table.tables("check", "`[[claim.check]]`");
    let (checks, methods) = checks.iter().map(|own| check(own, defaults)).unzip();
    let controls = table.tables("control", "`[[claim.control]]`");
    let (controls, bugs) = controls.iter().map(|own| control(own, defaults)).unzip();
    let claim = Claim {
        id: table.required("id").value,
        title: table.required("title").value,
        symptom: optional("symptom"),
        root_cause: optional("root_cause"),
        origin: optional("origin"),
        notes: optional("notes"),
        scope: table
            .array("scope", "an array of symbols")
            .into_iter()
            .filter_map(|value| scope(table, value))
            .collect(),
        checks,
        methods,
        controls,
        bugs,
        fix: optional("fix"),
        limits: optional("limits"),
        overridden: overridden(table),
        assumes: table
            .tables("assume", "`[[claim.assume]]`")
            .iter()
            .filter_map(assume)
            .collect(),
    };

    if claim.checks.is_empty() {
        table
            .document
            .problem(table.line, "`[[claim]]` has no `[[claim.check]]`");
    }
    reject_unknown_checks(table, &claim);
    table.reject_unknown_keys();
    claim
}

fn overridden(claim: &Table<'_>) -> Option<Override> {
    let table = claim.optional_table("override", "`[claim.override]`")?;
    let written = table.required("accepts");
    let accepts = written.value.trim().to_uppercase().replace(['-', '_'], " ");
    let words = OVERRIDABLE.map(VerdictKind::word);
    if !accepts.is_empty() && !words.contains(&accepts.as_str()) {
        let message = format!("`accepts` must be one of {}", words.join(", "));
        table.document.problem(written.line, message);
    }
    let overridden = Override {
        accepts,
        by: table.required("by").value,
        reason: table.required("reason").value,
        until: table.day("until"),
    };
    table.reject_unknown_keys();
    Some(overridden)
}

fn reject_unknown_checks(table: &Table<'_>, claim: &Claim) {
    for control in &claim.controls {
        for check in control
            .checks
            .iter()
            .filter(|check| **check >= claim.checks.len())
        {
            let n_checks = claim.checks.len();
            let message = format!(
                "`[[claim.control]]` names check {}, but the claim has only {n_checks}",
                check + 1
            );
            table.document.problem(control.line, message);
        }
    }
}

/// Parses an entry of `scope`: a symbol, or `{ symbol = "..", matches = n }`.
fn scope<'a>(claim: &Table<'a>, value: &'a Spanned<DeValue<'a>>) -> Option<Symbol> {
    let line = claim.document.line(value.span());
    if let Some(pattern) = value.get_ref().as_str() {
        let located = Located {
            value: pattern.to_owned(),
            line,
        };
        return Some(counted_symbol(claim, located, None));
    }
    let Some(table) = claim.nested("an entry of `scope`", value) else {
        claim.document.problem(
            line,
            "an entry of `scope` must be a string or `{ symbol = \"..\", matches = n }`",
        );
        return None;
    };
    let symbol = table.required("symbol");
    let matches = table.count("matches");
    table.reject_unknown_keys();
    Some(counted_symbol(&table, symbol, matches))
}

fn counted_symbol(table: &Table<'_>, symbol: Located<String>, matches: Option<usize>) -> Symbol {
    if symbol.value.contains('*') && matches.is_none() {
        let message = format!(
            "`{}` is a pattern: state how many functions it matches, as `matches = n`",
            symbol.value
        );
        table.document.problem(symbol.line, message);
    }
    Symbol {
        pattern: symbol.value,
        matches: matches.unwrap_or(1),
    }
}

pub(super) fn symbol(table: &Table<'_>, key: &'static str) -> Symbol {
    let pattern = table.required(key);
    let matches = table.count("matches");
    counted_symbol(table, pattern, matches)
}

fn check(table: &Table<'_>, defaults: &Defaults) -> (Check, Method) {
    let mut method = unguarded(table, defaults);
    if table.has("doubts") && !method.is_executed() && !method.is_incomplete() {
        method = Method::Guarded {
            check: Box::new(method),
            doubts: table.texts("doubts"),
        };
    }
    let (line, kind) = (table.line, method.kind());
    (Check { line, kind }, method)
}

fn unguarded(table: &Table<'_>, defaults: &Defaults) -> Method {
    let kind = table.required("kind");
    let method = match kind.value.as_str() {
        "acquired-before" => Method::AcquiredBefore {
            first: lock(table, "first"),
            second: lock(table, "second"),
            within: symbol(table, "within"),
        },
        "events" => Method::Events {
            within: symbol(table, "within"),
            rules: read_rules(table),
        },
        "lint-absent" if table.has("lock") => Method::LintAbsentFor {
            lint: lint(table),
            lock: lock(table, "lock"),
            within: symbol(table, "within"),
        },
        other => match function_kind(table, other) {
            Some(kind) => Method::Function(kind),
            None => {
                reject_unknown_kind(table, &kind);
                return method(table, &kind.value, defaults);
            }
        },
    };
    table.has("doubts");
    table.reject_unknown_keys();
    method
}

fn function_kind(table: &Table<'_>, kind: &str) -> Option<CheckKind> {
    Some(match kind {
        "lint-absent" => CheckKind::LintAbsent {
            lint: lint(table),
            within: symbol(table, "within"),
        },
        "lock-not-acquired-while" => CheckKind::LockNotAcquiredWhile {
            lock: lock(table, "lock"),
            within: symbol(table, "within"),
        },
        "lock-not-reachable" => CheckKind::LockNotReachable {
            lock: lock(table, "lock"),
            from: symbol(table, "from"),
        },
        "call-absent-under-lock" => CheckKind::CallAbsentUnderLock {
            call: table.required("call").value,
            lock: lock(table, "lock"),
            within: symbol(table, "within"),
        },
        "call-present" => CheckKind::CallPresent {
            call: table.required("call").value,
            within: symbol(table, "within"),
        },
        _ => return None,
    })
}

fn reject_unknown_kind(table: &Table<'_>, kind: &Located<String>) {
    let is_missing = kind.value.is_empty();
    if !is_missing && !KINDS.contains(&kind.value.as_str()) {
        let near = nearest(&kind.value, KINDS.into_iter(), 1);
        let message = format!("unknown check kind `{}`{}", kind.value, did_you_mean(&near));
        table.document.problem(kind.line, message);
    }
}

fn lint(table: &Table<'_>) -> String {
    let lint = table.required("lint");
    if let Err(unknown) = interlock_lints::find(&lint.value)
        && !lint.value.is_empty()
    {
        table.document.problem(lint.line, unknown.to_string());
    }
    lint.value
}

fn lock(table: &Table<'_>, key: &'static str) -> String {
    let lock = table.required(key);
    if lock.value.contains('*') {
        table.document.problem(
            lock.line,
            format!("`{key}` must name a single lock, so it may not contain `*`"),
        );
    }
    lock.value
}

fn control(table: &Table<'_>, defaults: &Defaults) -> (Control, RestoredBug) {
    let bug = restored_bug(table, defaults);
    let edits = if bug.by != Restoration::Edits {
        Vec::new()
    } else if table.has("edits") {
        table
            .tables("edits", "an entry of `edits`")
            .iter()
            .map(edit_table)
            .collect()
    } else {
        vec![control_edit(table)]
    };
    let control = Control {
        line: table.line,
        title: table.text("title").map(|title| title.value),
        edits: edits.into_iter().flatten().collect(),
        checks: named_checks(table),
    };
    table.reject_unknown_keys();
    (control, bug)
}

/// Parses an entry of `edits`, which is a table of its own.
fn edit_table(table: &Table<'_>) -> Option<ControlEdit> {
    let edit = control_edit(table);
    table.reject_unknown_keys();
    edit
}

/// Parses `check = n` or `checks = [..]`, converting the manifest's 1-based numbers to 0-based
/// indices.
fn named_checks(table: &Table<'_>) -> Vec<usize> {
    let mut checks = table.counts("checks");
    checks.extend(table.count("check"));
    checks.sort_unstable();
    checks.dedup();
    checks.into_iter().map(|check| check - 1).collect()
}

fn control_edit(table: &Table<'_>) -> Option<ControlEdit> {
    let symbol = table.required("edit");
    let change = change(table);
    let matches = table.count("matches");
    if symbol.value.contains('*') && matches.is_none() {
        let message = format!(
            "`{}` is a pattern: state how many places the edit changes, as `matches = n`",
            symbol.value
        );
        table.document.problem(symbol.line, message);
    }
    Some(ControlEdit {
        symbol: symbol.value,
        change: change?,
        matches: matches.unwrap_or(1),
    })
}

fn change(table: &Table<'_>) -> Option<Change> {
    const KEYS: [&str; 5] = [
        "replace",
        "insert_before",
        "insert_after",
        "insert_at_start",
        "insert_at_end",
    ];
    let present: Vec<&str> = KEYS.into_iter().filter(|key| table.has(key)).collect();
    let [key] = present[..] else {
        let message = format!("an edit needs one of `{}`", KEYS.join("`, `"));
        table.document.problem(table.line, message);
        return None;
    };

    let text = table
        .text(KEYS.into_iter().find(|known| *known == key)?)?
        .value;
    Some(match key {
        "insert_at_start" => Change::InsertAtStart(text),
        "insert_at_end" => Change::InsertAtEnd(text),
        "replace" => Change::Replace {
            pattern: text,
            with: replacement(table),
        },
        "insert_before" => Change::InsertBefore {
            pattern: text,
            with: table.required("with").value,
        },
        _ => Change::InsertAfter {
            pattern: text,
            with: table.required("with").value,
        },
    })
}

/// Reads the `with` key of a replacement. An empty value removes the matched code.
fn replacement(table: &Table<'_>) -> String {
    if !table.has("with") {
        table.missing("with");
    }
    table
        .any_text("with")
        .map_or(String::new(), |with| with.value)
}
