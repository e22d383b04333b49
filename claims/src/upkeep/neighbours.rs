//! Detects signs that a passing check examines the wrong code, and that the claim's bug is nearby.

use std::cell::RefCell;
use std::collections::BTreeSet;

use interlock_lints::{Certainty, Level};
use interlock_source::{
    BodyId, CfgExpr, Function, Goal, Held, LockClass, Name, Point, PointKind, Question, Span,
    SymbolPattern,
};

use crate::base::analysis::{LintGroup, REENTRIES};
use crate::base::evidence::Evidence;
use crate::base::nearest::last_two_segments;
use crate::base::points::points;
use crate::base::traversal::bodies_within;
use crate::base::words::paths;
use crate::checks::acquired_before::{self, Resolved};
use crate::checks::call_absent_under_lock::may_be_callee;
use crate::checks::check;
use crate::checks::context::CheckContext;
use crate::checks::doubts::{Doubt, Relevance};
use crate::checks::lint_absent::{locks_of, touches};
use crate::checks::outcome::Status;
use crate::manifest::{EventName, subject};
use crate::{Assumed, Change, CheckKind, Claim, Method, Place};

/// The maximum number of consecutive words in a claim's text that are matched against a lock's
/// name.
const MAX_WORDS: usize = 4;

/// Observations about the code around a claim's checks.
#[derive(Debug, Default)]
pub(crate) struct Neighbours {
    /// Signs that the same bug exists outside the code that a check names.
    pub(crate) bugs: Vec<Doubt>,
    /// Signs that the claim says something else than its checks.
    pub(crate) doubts: BTreeSet<String>,
    /// Remarks on other functions and locks that have the same name as a checked one.
    pub(crate) namesakes: BTreeSet<String>,
}

impl Neighbours {
    pub(crate) fn add(&mut self, context: &CheckContext<'_, '_>, claim: &Claim, method: &Method) {
        if let Method::AcquiredBefore {
            first,
            second,
            within,
        } = method.unguarded()
            && let Ok(named) = acquired_before::resolve(context, (first, second), within)
        {
            self.add_reversals(context, &named);
        }
        let kind = &method.kind();
        // A function that certainly hangs never gets to its events.
        if let Method::Events { within, .. } = method.unguarded() {
            self.add_findings(
                context,
                kind,
                &context.analysis.workspace.find_functions(&within.pattern),
            );
        }
        let Some(Ok(functions)) = kind
            .symbol()
            .map(|symbol| subject::functions(context.analysis.workspace, symbol))
        else {
            return;
        };
        self.add_namesakes(context, kind, &functions);
        self.add_callees_guards(context, kind, &functions);
        self.add_callers_guards(context, kind, &functions);
        self.add_cycles(context, kind, &functions);
        let scope = claim
            .scope
            .iter()
            .flat_map(|symbol| context.analysis.workspace.find_functions(&symbol.pattern));
        self.add_findings(
            context,
            kind,
            &functions.iter().copied().chain(scope).collect::<Vec<_>>(),
        );
    }

    /// Notes a sign of a bug in the function `holder`, unless the claim vouches for that function.
    fn add_bug(
        &mut self,
        context: &CheckContext<'_, '_>,
        (holder, at): (&str, Span),
        why: String,
        relevance: Relevance,
    ) {
        if context.assumes_harmless(holder) {
            return;
        }
        let certainty = Certainty::Assumed("the claim is about this code too".to_owned());
        let place = Place::new(context.analysis.workspace, at, holder);
        let assumption = Assumed::Call(holder.to_owned());
        let evidence = Evidence::new(certainty, place, why);
        let mut doubt = Doubt::new("a similar bug", evidence, Some(assumption));
        doubt.relevance = relevance;
        self.bugs.push(doubt);
    }

    /// Flags each other function that acquires the locks of an `acquired-before` check in the
    /// opposite order.
    fn add_reversals(&mut self, context: &CheckContext<'_, '_>, named: &Resolved<'_>) {
        let workspace = context.analysis.workspace;
        let (first, second) = (&named.first.lock.class, &named.second.lock.class);
        let nests =
            |own: &&Function| acquired_before::nesting(workspace, own, (first, second)).is_some();
        let takes_part = named.functions.iter().any(nests);
        let mut cycles = context.analysis.findings("lock-order-inversion");
        let locks = [first.to_string(), second.to_string()];
        let relevance = match takes_part {
            false => Relevance::Elsewhere,
            true if cycles.any(|(own, _)| {
                locks.iter().all(|lock| own.locks.contains(lock)) && touches(own, &named.functions)
            }) =>
            {
                Relevance::Found
            }
            true => Relevance::Open,
        };
        let others = workspace.functions().iter();
        for other in others.filter(|own| !own.is_test && !named.functions.contains(own)) {
            if let Some(point) = acquired_before::nesting(workspace, other, (second, first)) {
                let why = format!(
                    "`{}` acquires `{first}` while it holds `{second}`",
                    other.path
                );
                self.add_bug(context, (&other.path, point.span), why, relevance);
            }
        }
    }

    /// For a `call-absent-under-lock` check, flags the claim as doubtful if the forbidden call may
    /// run while a callee holds the lock.
    fn add_callees_guards(
        &mut self,
        context: &CheckContext<'_, '_>,
        kind: &CheckKind,
        functions: &[&Function],
    ) {
        let CheckKind::CallAbsentUnderLock { call, lock, .. } = kind else {
            return;
        };
        let Ok(lock) = subject::lock(context.analysis, lock) else {
            return;
        };

        let doubts = context.doubts(functions, Some(lock), Goal::Call(&may_be_callee(call)));
        for mut doubt in doubts {
            doubt
                .evidence
                .message
                .insert_str(0, "under a callee's guard: ");
            self.bugs.push(doubt);
        }
    }

    /// Flags the claim as doubtful if the functions may wait for a lock that one of their callers
    /// holds. Applies only to `lock-not-reachable` and `call-present` checks.
    fn add_callers_guards(
        &mut self,
        context: &CheckContext<'_, '_>,
        kind: &CheckKind,
        functions: &[&Function],
    ) {
        if !matches!(
            kind,
            CheckKind::LockNotReachable { .. } | CheckKind::CallPresent { .. }
        ) {
            return;
        }

        let workspace = context.analysis.workspace;
        let is_named = |target: &BodyId| {
            functions
                .iter()
                .any(|function| function.bodies.first() == Some(target))
        };
        let calls = |point: &&Point| {
            !point.held.is_empty()
                && matches!(&point.kind, PointKind::Call(call) if call.targets.iter().any(is_named))
        };

        for (body, point) in workspace.bodies().iter().flat_map(|body| {
            body.points
                .iter()
                .filter(calls)
                .map(move |point| (body, point))
        }) {
            let is_wanted = |held: &&Held| {
                let question = Question {
                    functions,
                    under: None,
                    goal: Goal::Lock(&held.acquisition),
                    is_assumed: &|_| false,
                };
                context.analysis.prover().answer(question).reaches_lock
            };
            let wanted = point
                .held
                .iter()
                .find(is_wanted)
                .map(|held| &held.acquisition.lock.class);
            if let Some(class) = wanted {
                let caller = &body.item;
                let why = format!(
                    "the function may wait for `{class}`, which its caller `{caller}` holds"
                );
                self.add_bug(context, (caller, point.span), why, Relevance::Open);
            }
        }
    }

    /// Flags the claim as doubtful if its title names a function or lock that no check examines.
    /// Only words containing `::` or `_` count as names.
    pub(crate) fn add_title(&mut self, context: &CheckContext<'_, '_>, claim: &Claim) {
        let (analysis, trail) = (context.analysis, context.trail.borrow());
        let mut named: Vec<String> = trail.followed.iter().map(ToString::to_string).collect();
        for (check, method) in claim.checks.iter().zip(&claim.methods) {
            let kind = &check.kind;
            named.extend(method.names().into_iter().map(str::to_owned));
            named.extend(
                kind.lock()
                    .iter()
                    .flat_map(|name| subject::locks(analysis, name))
                    .map(|lock| lock.lock.class.to_string()),
            );
            // A condition is an expression, with names inside.
            if let Method::Events { rules, .. } = method.unguarded() {
                named.extend(
                    rules
                        .iter()
                        .map(|rule| EventName::parse(&rule.event).operation),
                );
                let qualifiers = rules.iter().flat_map(|rule| &rule.qualifiers);
                named.extend(
                    qualifiers
                        .flat_map(|qualifier| paths(&qualifier.value))
                        .map(|path| path.text.to_owned()),
                );
            }
            if let CheckKind::LintAbsent { within, .. } = kind {
                named.extend(locks_of(
                    analysis.workspace,
                    &analysis.workspace.find_functions(&within.pattern),
                ));
            }
        }

        let objects = named
            .iter()
            .filter_map(|event| EventName::parse(event).object);
        named.extend(Vec::from_iter(objects));

        // The lock `Pool::slots[]` is in an element of the field that a title names.
        let named = Vec::from_iter(named.iter().map(|own| without_suffix(own).to_owned()));

        let words = claim
            .title
            .split(|c: char| !(c.is_alphanumeric() || "_:#".contains(c)))
            .map(|word| word.trim_matches(':'));
        for word in words.filter(|word| word.contains("::") || word.contains('_')) {
            let exists = !analysis.workspace.find_functions(word).is_empty()
                || !subject::locks(analysis, word).is_empty();
            let is_named = |path: &String| {
                SymbolPattern::new(word).matches(path) || SymbolPattern::new(path).matches(word)
            };
            if exists && !named.iter().any(is_named) {
                self.doubts.insert(format!(
                    "the title names `{word}`, and no check looks at it"
                ));
            }
        }
    }

    /// Flags the claim as doubtful if its title or root cause describes a lock in words ("the raft
    /// node") and mentions none of the checked locks.
    pub(crate) fn add_described_lock(&mut self, context: &CheckContext<'_, '_>, claim: &Claim) {
        let text = format!(
            "{} {}",
            claim.title,
            claim.root_cause.as_deref().unwrap_or_default()
        )
        .to_lowercase();
        let words: Vec<&str> = text
            .split(|c: char| !c.is_alphanumeric())
            .filter(|word| !word.is_empty())
            .collect();
        let phrases: BTreeSet<String> = (1..=MAX_WORDS)
            .flat_map(|n| words.windows(n))
            .map(|some| some.join("_"))
            .collect();

        let last = |path: &str| {
            without_suffix(path)
                .rsplit("::")
                .next()
                .unwrap_or_default()
                .to_lowercase()
        };
        let checked: Vec<String> = claim
            .checks
            .iter()
            .filter_map(|check| check.kind.lock())
            .map(last)
            .collect();
        if checked.is_empty() || checked.iter().any(|name| phrases.contains(name)) {
            return;
        }

        let described = context.analysis.locks().keys().find(|class| match class {
            LockClass::Field { field, .. } => {
                field.contains('_') && phrases.contains(field.as_str())
            }
            _ => false,
        });
        let doubt = |class| {
            format!(
                "the claim's text is about `{class}`, but its checks are about `{}`: name the \
                 checked lock in the title",
                checked[0]
            )
        };
        self.doubts.extend(described.map(doubt));
    }

    /// Flags the claim as doubtful if it assumes that a default feature is off, and no build in the
    /// manifest enables that feature.
    pub(crate) fn add_default_features(&mut self, context: &CheckContext<'_, '_>) {
        let is_needed = |idx: usize| context.trail.borrow().relied_on.contains(&idx);
        for off @ (package, feature) in context.builds[0].default_features_off() {
            let predicate = CfgExpr::KeyValue("feature".to_owned(), feature.to_owned());
            let is_unread = || {
                context
                    .builds
                    .iter()
                    .all(|build| build.default_features_off().any(|other| other == off))
            };
            if context.assumed_off(&predicate).is_some_and(is_needed) && is_unread() {
                self.doubts.insert(format!(
                    "`{feature}` is assumed to be off, but is a default feature of `{package}`: add a `[[target.build]]` that has it"
                ));
            }
        }
    }

    /// Flags the claim as doubtful if the check's lock and functions are part of a lock-order
    /// cycle. The function may then wait for another task, which in turn waits for the checked
    /// lock.
    fn add_cycles(
        &mut self,
        context: &CheckContext<'_, '_>,
        kind: &CheckKind,
        functions: &[&Function],
    ) {
        let CheckKind::LockNotAcquiredWhile { lock, .. } = kind else {
            return;
        };
        let Ok(lock) = subject::lock(context.analysis, lock) else {
            return;
        };
        let lock = lock.lock.class.to_string();
        for (ring, _) in context.analysis.findings("lock-order-inversion") {
            if ring.locks.contains(&lock) && touches(ring, functions) {
                let why = "the holder may wait for a task that waits for its lock";
                let why = format!("{why}: {}", ring.message);
                self.add_bug(
                    context,
                    (&ring.primary.item, ring.primary.span),
                    why,
                    Relevance::Open,
                );
            }
        }
    }

    /// Runs the check on namesakes: functions and locks in other modules that are named like the
    /// checked ones. Flags the claim as doubtful if the check fails for one of them.
    fn add_namesakes(
        &mut self,
        context: &CheckContext<'_, '_>,
        kind: &CheckKind,
        functions: &[&Function],
    ) {
        let analysis = context.analysis;
        let own = kind
            .lock()
            .and_then(|name| subject::lock(analysis, name).ok());
        let locks: Vec<_> = match own {
            Some(own) => subject::locks(analysis, last_two_segments(&own.lock.class.to_string()))
                .into_iter()
                .map(Some)
                .collect(),
            None => vec![None],
        };

        let aside = CheckContext {
            trail: &RefCell::default(),
            is_guarded: false,
            // A call is only missing if no doubtful path makes it.
            seeks_doubts: matches!(kind, CheckKind::CallPresent { .. }),
            ..*context
        };
        for namesake in functions.iter().flat_map(|function| {
            analysis
                .workspace
                .find_functions(namesake_pattern(&function.path))
        }) {
            for lock in locks
                .iter()
                .filter(|lock| !functions.contains(&namesake) || **lock != own)
            {
                let name = match lock {
                    Some(lock) if functions.contains(&namesake) => lock.lock.class.to_string(),
                    _ => namesake.path.to_string(),
                };
                if check::run_on(&aside, kind, &[namesake], *lock).status == Status::Fail {
                    let why = format!("the check fails for `{name}`, which has the same name");
                    self.add_bug(context, (&name, namesake.span), why, Relevance::Elsewhere);
                }
                self.namesakes.insert(format!(
                    "`{name}` has the same name as a checked item, but the claim does not cover it"
                ));
            }
        }
    }

    /// Flags the claim as doubtful if a lint found a certain self-deadlock, either on one of the
    /// check's locks or inside `functions`.
    fn add_findings(
        &mut self,
        context: &CheckContext<'_, '_>,
        kind: &CheckKind,
        functions: &[&Function],
    ) {
        let analysis = context.analysis;
        let (lint, locks) = match kind {
            CheckKind::LintAbsent { lint, .. } => {
                (Some(lint.as_str()), locks_of(analysis.workspace, functions))
            }
            _ => (
                None,
                kind.lock()
                    .iter()
                    .flat_map(|name| subject::locks(analysis, name))
                    .map(|lock| lock.lock.class.to_string())
                    .collect(),
            ),
        };

        let runs = |path: &str| {
            let own: Vec<_> = points(analysis.workspace, functions).collect();
            let callees = bodies_within(analysis.workspace, &own);
            let mut certain = callees.iter().filter(|own| !own.is_assumed);
            certain.any(|own| *own.body.item == *path)
        };
        for (finding, _) in analysis
            .findings_of(LintGroup::Guards)
            .filter(|(finding, _)| {
                finding.certainty == Certainty::Derived && finding.level > Level::Note
            })
        {
            let is_hang = REENTRIES.contains(&finding.lint.id);
            let is_same_bug = lint.is_none_or(|lint| REENTRIES.contains(&lint)) && is_hang;
            let is_same_lock = finding.locks.iter().any(|lock| locks.contains(lock));
            let holder = finding
                .steps
                .first()
                .map_or(&finding.primary, |step| &step.place);
            if (is_same_bug && is_same_lock) || (is_hang && touches(finding, functions)) {
                let why = format!(
                    "the checks miss a bug in `{}`: {}",
                    holder.item, finding.message
                );
                let is_followed = context
                    .trail
                    .borrow()
                    .followed
                    .contains(&Name::new(&holder.item));
                let relevance = match is_followed || touches(finding, functions) {
                    true if is_same_bug && is_same_lock && runs(&holder.item) => Relevance::Found,
                    true => Relevance::Open,
                    false => Relevance::Elsewhere,
                };
                self.add_bug(context, (&holder.item, holder.span), why, relevance);
            }
        }
    }
}

/// Returns a message if another claim has the same checks and controls under a different title,
/// which suggests a copy-paste mistake.
pub(crate) fn duplicate_claim_doubt(claim: &Claim, all: &[Claim]) -> Option<String> {
    fn edits(claim: &Claim) -> impl Iterator<Item = (&String, &Change)> {
        claim
            .controls
            .iter()
            .flat_map(|control| &control.edits)
            .map(|edit| (&edit.symbol, &edit.change))
    }
    let words = |claim: &Claim| claim.title.replace(|c: char| !c.is_alphabetic(), "");
    let other = all.iter().find(|other| {
        other.methods == claim.methods
            && other.bugs == claim.bugs
            && edits(other).eq(edits(claim))
            && words(other) != words(claim)
    })?;
    Some(format!(
        "`{}` has the same checks and controls under another title: adapt them, or join the claims",
        other.id
    ))
}

/// Returns the pattern that finds items of the same name: `Type::method` for a method, the bare
/// name for a function.
pub(crate) fn namesake_pattern(path: &str) -> &str {
    let two = last_two_segments(path);
    if two.starts_with(|own: char| own.is_uppercase() || own == '<') {
        two
    } else {
        two.rsplit("::").next().unwrap_or(two)
    }
}

/// Returns a lock's name without the marks of an element or an accessor.
fn without_suffix(lock: &str) -> &str {
    lock.trim_end_matches(['[', ']', '(', ')'])
}
