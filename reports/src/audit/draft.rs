//! A drafted audit manifest, as TOML.

use std::collections::BTreeMap;

use interlock_claims::internal::{Build, FixOutline, LeftFindings, ListedLine, Undo, Watch};
use interlock_claims::{
    Assumed, Bound, CheckKind, Draft, DraftClaim, DraftControl, EventRule, Method, OrderRule,
};
use interlock_lints::Level;

use crate::story::parting::parting_sentences;
use crate::text::visible::visible_line;

const LENIENT: &str = "\
[audit]
# With `true`, the audit also fails on new code that it cannot follow, or if it no longer catches the old bug.
strict = false
";

/// Renders a manifest for the workspace at `path`. Offered tests and assumptions are commented out.
#[must_use]
pub fn audit_draft(draft: &Draft, path: &str, build: &Build) -> String {
    let mut target = "# A draft by `cargo interlock audit`. Keep the claims that you mean.\n\
                      [target]\n"
        .to_owned();
    target += &key("path", path);
    target += &build_keys(build);
    target += &list("packages", &build.packages);
    if build.builds_workspace {
        target += "workspace = true\n";
    }
    if let Some(second) = draft.fix.as_ref().and_then(|fix| fix.second_build.as_ref()) {
        target += &format!("\n[[target.build]]\n{}", build_keys(second));
    }

    let mut parts = vec![target, LENIENT.to_owned()];
    parts.extend(draft.fix.iter().map(outline));
    parts.extend(draft.claims.iter().map(|own| claim(own, build)));
    parts.push(offered_tests(draft, build));
    parts.push(comment(&draft.remarks.join("\n")));
    parts.extend(old_code(draft));
    parts.extend(draft.fix.iter().map(|fix| audit_watches(&fix.watches)));
    parts.retain(|part| !part.is_empty());
    parts.join("\n")
}

/// Renders the `[[watch]]` tables of a manifest.
#[must_use]
pub fn audit_watches(watches: &[Watch]) -> String {
    let table = |watch: &Watch| {
        let mut text = "[[watch]]\n".to_owned();
        text += &key("function", &watch.function);
        text += &key("file", &watch.file);
        text += &key("change", &watch.change);
        text += &key("code", &watch.code);
        text.extend(watch.old_digest.as_ref().map(|it| key("old_digest", it)));
        text.extend(watch.new_digest.as_ref().map(|it| key("new_digest", it)));
        text.extend(watch.old_shape.as_ref().map(|it| key("old_shape", it)));
        if !watch.lookalikes.is_empty() {
            text += &list("lookalikes", &watch.lookalikes);
        }
        for (name, count) in [
            ("fields", watch.n_fields),
            ("old_calls", watch.n_old_calls),
            ("old_functions", watch.n_old_functions),
        ] {
            text.extend((count > 0).then(|| format!("{name} = {count}\n")));
        }
        if !watch.fails {
            text += "fails = false\n";
        }
        text.extend(
            watch
                .diff
                .as_ref()
                .map(|diff| source("diff", &diff.to_string())),
        );
        for bug in &watch.bugs {
            text += &format!("\n[[watch.bug]]\n{}", key("lint", &bug.lint));
            text.extend((bug.level < Level::Deny).then_some("warnings = true\n"));
            text += &list("locks", &bug.locks);
            for (keys, counts, usual) in [
                (LeftFindings::KEYS, bug.left.counts(), [0; 3]),
                (
                    LeftFindings::KEYS_WITH_FEATURES,
                    bug.left_with_features.counts(),
                    bug.left.counts(),
                ),
            ] {
                let unusual = (0..keys.len()).filter(|idx| counts[*idx] != usual[*idx]);
                text.extend(unusual.map(|idx| format!("{} = {}\n", keys[idx], counts[idx])));
            }
        }
        for object in &watch.objects {
            text += &format!("\n[[watch.object]]\n{}", key("name", &object.name));
            text += &(list("old", &object.old) + &list("new", &object.new));
            text.extend(object.was_locked.then_some("locked = true\n"));
            text.extend(object.was_repeated.then_some("in_loop = true\n"));
            for (name, count) in [
                ("old_places", object.n_lost),
                ("new_places", object.n_gained),
                ("cures", object.n_cures),
            ] {
                text.extend((count > 0).then(|| format!("{name} = {count}\n")));
            }
        }
        for line in &watch.removed_lines {
            text += &format!("\n[[watch.removed]]\n{}", paragraph("code", &line.code));
            text.extend(line.replacement.as_ref().map(|it| key("replacement", it)));
            text += &list("also_in", &line.also_in);
            text.extend(line.is_claimed.then_some("claimed = true\n"));
            for (name, count, usual) in [
                ("replacements", line.n_replacements, 1),
                ("kept", line.n_kept, 0),
                ("in_file", line.n_in_file, 0),
            ] {
                text.extend((count > usual).then(|| format!("{name} = {count}\n")));
            }
            if let Some(alike) = line.alike {
                text += "any_names = true\n";
                for (name, count) in [
                    ("alike_kept", alike.n_kept),
                    ("alike_in_file", alike.n_in_file),
                    ("alike_replacements", alike.n_replacements),
                ] {
                    text.extend((count > 0).then(|| format!("{name} = {count}\n")));
                }
            }
        }
        text
    };
    if watches.is_empty() {
        return String::new();
    }
    let intro = "The changed functions. The audit fails if the old code of one is back, which is marked `+`.\n\
                 With `fails = false`, that is only a remark.";
    comment(intro) + &Vec::from_iter(watches.iter().map(table)).join("\n")
}

/// Renders the claims that run a test, commented out.
#[must_use]
pub fn audit_draft_tests(draft: &Draft) -> String {
    offered_tests(draft, &Build::default())
}

fn build_keys(build: &Build) -> String {
    let mut text = list("features", &build.features);
    text += &list("cfg", &build.cfgs);
    text.extend(build.profile.as_ref().map(|name| key("profile", name)));
    if build.all_features {
        text += "all_features = true\n";
    }
    if build.no_default_features {
        text += "default_features = false\n";
    }
    text
}

fn offered_tests(draft: &Draft, build: &Build) -> String {
    let intro = "A test that the commit added. Uncommented, it makes the audit build and run code.";
    let offered = |test| comment(&format!("# {intro}\n{}", claim(test, build)));
    let tests: Vec<String> = draft.tests.iter().map(offered).collect();
    tests.join("\n")
}

fn claim(claim: &DraftClaim, build: &Build) -> String {
    let mut text = comment(&claim.advice.join("\n")) + "[[claim]]\n";
    text += &key("id", &claim.id);
    text += &key("title", &visible_line(&claim.title));
    let prose = [
        ("bug_kind", &claim.account.kind),
        ("bug", &claim.account.bug),
        ("effect", &claim.account.effect),
        ("symptom", &claim.symptom),
        ("root_cause", &claim.root_cause),
        ("fix", &claim.fix),
        ("origin", &claim.origin),
        ("notes", &claim.notes),
    ];
    for (name, value) in prose {
        text += &paragraph(name, value.as_deref().unwrap_or_default());
    }

    text.extend(
        claim
            .account
            .found_in
            .as_ref()
            .map(|commit| key("found_in", commit)),
    );
    text.extend((claim.account.fixed_in.as_ref()).map(|symbol| key("fixed_in", symbol)));
    text.extend((claim.parting.as_ref()).map(|it| key("parting", &parting_sentences(it))));
    text.extend(claim.account.is_incomplete.then_some("incomplete = true\n"));
    text += &list("gone", &claim.account.gone);
    text += &old_lines(&claim.account.old_lines);

    for method in claim.checks() {
        text += &format!("\n[[claim.check]]\n{}", check(method));
        match method.test().map(|own| &own.target.features) {
            Some(features) if *features == build.features => {}
            Some(features) if features.is_empty() => text += "features = []\n",
            features => text.extend(features.map(|own| list("features", own))),
        }
    }
    text.extend(claim.undos.iter().map(undo_control));
    let has_test = claim.checks().any(|method| method.test().is_some());
    if let Some(own) = &claim.control {
        text += &format!("\n[[claim.control]]\n{}", control(own));
        // The whole commit would take the test away.
        if has_test && matches!(own, DraftControl::Commit { files, .. } if files.is_empty()) {
            text += "keep_tests = true\n";
            if !claim.further_checks.is_empty() {
                text += &check_numbers(0..claim.checks().count());
            }
        }
    }
    if let Some(assumed) = &claim.assumption {
        let about = match assumed {
            Assumed::Call(call) => key("call", call),
            Assumed::Cfg(predicate) => key("cfg", predicate),
        };
        let intro = "# If the audit asks for this assumption and you agree, give your reason.";
        text += "\n";
        text += &comment(&format!("{intro}\n[[claim.assume]]\n{about}reason = \"\""));
    }
    text
}

fn old_lines(lines: &[ListedLine]) -> String {
    let mut lines = Vec::from_iter(lines);
    lines.sort_by_key(|line| (&line.file, line.number));
    let mut text = String::new();
    for part in lines.chunk_by(|one, next| (&one.file, &one.item) == (&next.file, &next.item)) {
        text += "\n[[claim.old_code]]\n";
        text += &(key("file", &part[0].file) + &key("function", &part[0].item) + "lines = [\n");
        for line in part {
            let changed = if line.is_changed {
                "changed = true\n"
            } else {
                ""
            };
            let keys = format!(
                "line = {}\n{}{changed}{}",
                line.number,
                key("text", &line.text),
                list("held", &line.held)
            );
            text += &format!("    {{ {} }},\n", Vec::from_iter(keys.lines()).join(", "));
        }
        text += "]\n";
    }
    text
}

fn check(method: &Method) -> String {
    let optional = |name, value: &Option<String>| key(name, value.as_deref().unwrap_or_default());
    let arguments = match method {
        Method::Guarded {
            check: inner,
            doubts,
        } => return check(inner) + &recorded_doubts(doubts),
        Method::AcquiredBefore { first, second, .. } => {
            key("first", first) + &key("second", second)
        }
        Method::Function(kind) => {
            let subject = match kind {
                CheckKind::LintAbsent { lint, .. } => key("lint", lint),
                CheckKind::CallAbsentUnderLock { call, .. }
                | CheckKind::CallPresent { call, .. } => key("call", call),
                _ => String::new(),
            };
            subject + &key("lock", kind.lock().unwrap_or_default())
        }
        Method::Order {
            order:
                OrderRule::Stated {
                    after,
                    require,
                    before,
                },
            ..
        } => optional("after", after) + &list("require", require) + &optional("before", before),
        Method::Events { rules, .. } => {
            return key("kind", method.word()) + &function(method) + &event_rules(rules);
        }
        Method::LintAbsentFor { lint, lock, .. } => key("lint", lint) + &key("lock", lock),
        Method::GraphAcyclic { module } => optional("module", module),
        Method::OverlaidTest(test) => {
            let intro = "The test runs under many schedules.";
            return check(&Method::Test(test.clone())) + &comment(intro) + "explore = true\n";
        }
        Method::ExploredTest(test, options) => {
            let kinds = Vec::from_iter(options.kinds.iter().map(|kind| kind.id().to_owned()));
            let mut text = match kinds.is_empty() {
                true => check(&Method::OverlaidTest(test.clone())),
                false => check(&Method::Test(test.clone())) + &list("faults", &kinds),
            };
            text.extend(options.is_tolerated.then_some("tolerates_faults = true\n"));
            if let Some(schedule) = &options.schedule {
                text += &comment("This schedule fails without the fix, so it is tried first.");
                text += &key("schedule", schedule);
            }
            text.extend(
                options
                    .min_executions
                    .map(|n| format!("min_executions = {n}\n")),
            );
            return text;
        }
        Method::RecordedTest(test) => {
            let intro =
                "An ordinary run passes with the bug, but the record of its locks shows it.";
            return check(&Method::Test(test.clone())) + &comment(intro) + "recorded = true\n";
        }
        Method::Test(test) => {
            key("test", &test.name)
                + &optional("package", &test.target.package)
                + &optional("target", &test.target.name)
        }
        _ => String::new(),
    };
    key("kind", method.word()) + &arguments + &function(method)
}

/// Renders the keys that name the function which a check examines.
fn function(method: &Method) -> String {
    let Some(symbol) = method.symbol() else {
        return String::new();
    };
    let name = match method {
        Method::Function(CheckKind::LockNotReachable { .. }) => "from",
        _ => "within",
    };
    match symbol.matches {
        1 if !symbol.pattern.contains('*') => key(name, &symbol.pattern),
        matches => key(name, &symbol.pattern) + &format!("matches = {matches}\n"),
    }
}

fn event_rules(rules: &[EventRule]) -> String {
    let [mut required, mut forbidden, mut kept]: [String; 3] = Default::default();
    for rule in rules {
        let mut entry = format!("event = \"{}\"", escaped(&rule.event));
        for qualifier in &rule.qualifiers {
            entry += &format!(
                ", {} = \"{}\"",
                qualifier.key.word(),
                escaped(&qualifier.value)
            );
        }
        match rule.bound {
            Bound::AtLeast(n_places @ 2..) | Bound::Kept(n_places @ 2..) => {
                entry += &format!(", places = {n_places}")
            }
            Bound::AtMost(n_places @ 1..) => entry += &format!(", more_than = {n_places}"),
            _ => {}
        }
        let list = match rule.bound {
            Bound::AtLeast(_) => &mut required,
            Bound::Kept(_) => &mut kept,
            _ => &mut forbidden,
        };
        *list += &format!("    {{ {entry} }},\n");
    }
    let lists = [("require", required), ("forbid", forbidden), ("keep", kept)].into_iter();
    let lists = lists.filter(|(_, entries)| !entries.is_empty());
    lists
        .map(|(name, entries)| format!("{name} = [\n{entries}]\n"))
        .collect()
}

fn recorded_doubts(doubts: &[String]) -> String {
    let intro = "Code that the audit could not follow. Any further such code will be reported.";
    let line = |doubt: &String| format!("    \"{}\",\n", escaped(doubt));
    let lines: String = doubts.iter().map(line).collect();
    format!("{}doubts = [\n{lines}]\n", comment(intro))
}

fn control(control: &DraftControl) -> String {
    match control {
        DraftControl::Commit { id, files } => key("commit", id) + &list("files", files),
        DraftControl::Insertion {
            title,
            function,
            code,
        } => key("title", title) + &key("edit", function) + &key("insert_at_start", code),
    }
}

fn outline(fix: &FixOutline) -> String {
    let mut text = "[fix]\n".to_owned();
    for (name, value) in [
        ("commit", &fix.commit),
        ("parent", &fix.parent),
        ("message", &fix.message),
    ] {
        text += &paragraph(name, value.as_deref().unwrap_or_default());
    }
    if !fix.failing_tests.is_empty() || !fix.unsettled_bugs.is_empty() {
        text +=
            &comment("Every report begins with these. Remove an entry once you have settled it.");
        text += &list("failing_tests", &fix.failing_tests);
        text += &list("unsettled_bugs", &fix.unsettled_bugs);
    }
    let entries = String::from_iter(fix.unguarded.iter().map(|code| {
        let keys = key("within", &code.within) + &key("code", &code.code) + &key("why", &code.why);
        format!("    {{ {} }},\n", Vec::from_iter(keys.lines()).join(", "))
    }));
    if !entries.is_empty() {
        text += &comment(
            "Changed code that is not watched. Remove an entry if it is no part of the fix.",
        );
        text += &format!("unguarded = [\n{entries}]\n");
    }
    text
}

fn undo_control((undo, checks): &(Undo, Vec<usize>)) -> String {
    let mut text = "\n[[claim.control]]\n".to_owned() + &key("undo", &undo.id);
    match undo.pieces.as_slice() {
        [only] if *only == undo.id => {}
        [] if undo.edits_functions() && undo.commit.is_some() => text += "pieces = []\n",
        pieces => text += &list("pieces", pieces),
    }
    text + &check_numbers(checks.iter().copied())
}

fn check_numbers(indices: impl Iterator<Item = usize>) -> String {
    match Vec::from_iter(indices.map(|idx| idx + 1)) {
        numbers if numbers.is_empty() => String::new(),
        numbers => format!("checks = {numbers:?}\n"),
    }
}

/// Renders the `[[undo]]` tables of all controls, each once.
fn old_code(draft: &Draft) -> Vec<String> {
    let controls = draft
        .claims
        .iter()
        .chain(&draft.tests)
        .flat_map(|claim| &claim.undos);
    let undos: BTreeMap<&str, &Undo> = controls.map(|(undo, _)| (undo.id.as_str(), undo)).collect();

    let mut tables = Vec::new();
    for (id, undo) in undos {
        for (idx, edit) in undo.edits.iter().enumerate() {
            let keys = [
                (
                    "id",
                    Some(id).filter(|id| edit.function.as_deref() != Some(id)),
                ),
                ("function", edit.function.as_deref()),
                ("file", edit.file.as_deref()),
                ("from_commit", undo.commit.as_deref().filter(|_| idx == 0)),
            ];
            let keys = keys
                .map(|(name, value)| key(name, value.unwrap_or_default()))
                .concat();
            tables.push(format!(
                "[[undo]]\n{keys}{}",
                source(edit.code.key(), &edit.code.text())
            ));
        }
    }
    if let Some(first) = tables.first_mut() {
        first.insert_str(
            0,
            &comment(
                "The code that the controls put back. In a diff, `+` marks the lines with the bug.",
            ),
        );
    }
    tables
}

/// Renders a key whose value is source code, without escapes if TOML allows that.
fn source(name: &str, code: &str) -> String {
    let is_plain = code
        .split(['\n', '\t'])
        .all(|part| visible_line(part) == part);
    match is_plain && !code.contains("'''") {
        true => format!("{name} = '''\n{code}'''\n"),
        false => format!(
            "{name} = \"\"\"\n{}\"\"\"\n",
            Vec::from_iter(code.split('\n').map(escaped)).join("\n")
        ),
    }
}

/// Renders a key, or nothing for a blank value, which a manifest does not allow.
fn key(name: &str, value: &str) -> String {
    match value.trim().is_empty() {
        true => String::new(),
        false => format!("{name} = \"{}\"\n", escaped(value)),
    }
}

/// Renders a key whose value keeps its line breaks in the file.
fn paragraph(name: &str, value: &str) -> String {
    let lines: Vec<String> = value.trim().split('\n').map(escaped).collect();
    match lines.len() {
        1 => key(name, value),
        _ => format!("{name} = \"\"\"\n{}\"\"\"\n", lines.join("\n")),
    }
}

fn list(name: &str, values: &[String]) -> String {
    let quoted = values.iter().map(|own| format!("\"{}\"", escaped(own)));
    match values.is_empty() {
        true => String::new(),
        false => format!("{name} = [{}]\n", quoted.collect::<Vec<_>>().join(", ")),
    }
}

/// Escapes quotes, backslashes, and the characters that TOML forbids or a terminal acts on.
fn escaped(text: &str) -> String {
    let escape = |char: char| match (char, char.to_string()) {
        ('"' | '\\', _) => format!("\\{char}"),
        (_, plain) if visible_line(&plain) == plain => plain,
        _ => format!("\\u{:04X}", u32::from(char)),
    };
    text.chars().map(escape).collect()
}

fn comment(text: &str) -> String {
    let line = |line| format!("# {}", visible_line(line)).trim_end().to_owned() + "\n";
    text.lines().map(line).collect()
}
