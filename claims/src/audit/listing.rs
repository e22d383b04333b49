//! Selects the source lines that explain a fix, with and without the bug, and finds the guards that
//! are held in each.

mod changes;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use interlock_source::{FileId, Function, Held, HeldAtError, Workspace};

use crate::base::analysis::LintGroup;
use crate::base::place::ListedLine;
use crate::base::points::points;
use crate::events::difference::differences;
use crate::internal::{ClaimResult, ControlResult, ControlVerdict, Evidence, Execution};
use crate::manifest::FixOutline;
use crate::{CheckKind, Method, Place, QualifierKey, Status};
use changes::{Changes, Relevance};

/// The maximum number of lines of one version. Each costs a search of all callers.
const N_LINES_MAX: usize = 9;
/// The number of changed lines that take precedence over all others.
const N_FIXED_LINES: usize = 3;
/// The distance from the likeliest line of a large change within which others are listed.
const N_NEAR_LINES: u32 = 2;
/// The maximum number of unreachable lines in a row that are marked.
const N_UNREACHABLE_MAX: usize = 3;
/// The maximum number of locks whose guards are marked.
const N_LOCKS_MAX: usize = 2;
/// The maximum number of changed functions that get a listing of their own.
const N_FUNCTIONS_MAX: usize = 32;

/// The code of a claim, as it is and with the bug put back.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Listing {
    /// The index of the control that put the bug back, if one did.
    pub control: Option<usize>,
    /// The classes of the locks whose guards are marked.
    pub locks: Vec<String>,
    /// The lines with the bug put back, the most important first.
    pub before: Vec<ListedLine>,
    /// The audited lines, the most important first.
    pub after: Vec<ListedLine>,
}

/// The listing of a claim's most telling control so far.
#[derive(Default)]
pub(crate) struct BestListing(RefCell<Option<Offer>>);

/// The listings of one control.
struct Offer {
    origin: Origin,
    likeliest: Listing,
    /// For a claim with only tests, one for each changed function. The failing run chooses among them.
    of_functions: Vec<Listing>,
}

/// The source of the code with the bug. A commit or patch tells more than an edit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Origin {
    Edit,
    Copy,
}

/// A file's path and a line's number.
type Line = (String, u32);

/// The reason why a line is listed, the strongest first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Role {
    Fixed,
    Step,
    GuardScope,
    Changed,
    Context,
}

/// The lines that are wanted of one version of the code.
struct Selection<'w> {
    workspace: &'w Workspace,
    /// The functions that the claim is about. Guards of other callers are not marked.
    items: &'w BTreeSet<String>,
    wanted: Vec<(Role, Line)>,
    /// The guards of each line, with the function that holds them.
    guards: BTreeMap<Line, Vec<(String, Held)>>,
}

impl BestListing {
    /// Lists the code of a control that was noticed, unless an earlier one tells as much.
    pub(crate) fn offer(
        &self,
        [buggy, audited]: [&Workspace; 2],
        methods: &[Method],
        (idx, origin): (usize, Origin),
        result: &ControlResult,
    ) {
        let mut best = self.0.borrow_mut();
        let is_better = best.as_ref().is_none_or(|known| known.origin < origin);
        if is_better && result.verdict == ControlVerdict::MadeFail {
            // Several controls may share the edited workspace.
            let edited = result.edits.iter().map(|edit| &*edit.place.item);
            let edited = (origin == Origin::Edit).then(|| edited.collect());
            let list = |edited| Listing {
                control: Some(idx),
                ..compared([buggy, audited], methods, edited, result.evidence.first())
            };
            let mut functions = BTreeSet::new();
            if methods.iter().all(Method::is_executed) {
                functions.extend(result.edits.iter().map(|edit| &*edit.place.item));
            }
            let functions = functions.into_iter().take(N_FUNCTIONS_MAX);
            *best = Some(Offer {
                origin,
                likeliest: list(edited),
                of_functions: functions.map(|it| list(Some([it].into()))).collect(),
            });
        }
    }

    /// Returns the listing of the function that fixes a drafted claim's test. Of several edits, none is singled out
    /// unless that has been confirmed.
    pub(crate) fn take_of_draft(
        &self,
        fix: &FixOutline,
        fixed_in: Option<&str>,
    ) -> Option<Listing> {
        let offer = self.0.take()?;
        let is_fixed = |listing: &&Listing| {
            let item = listing.after.first().map(|line| format!("::{}", line.item));
            item.zip(fixed_in)
                .is_some_and(|(item, symbol)| item.ends_with(&format!("::{symbol}")))
        };
        let is_open = match offer.of_functions.len() {
            0 => false,
            1 => fixed_in.is_none() && !fix.unguarded.is_empty(),
            _ => true,
        };
        match offer.of_functions.iter().find(is_fixed) {
            Some(listing) => Some(listing.clone()),
            None if is_open => Some(Listing {
                control: offer.likeliest.control,
                ..Listing::default()
            }),
            None => Some(offer.likeliest),
        }
    }

    /// Returns the listing of the changed function that a control's run was in last, or else the likeliest.
    pub(crate) fn take(&self, runs: &[Execution]) -> Option<Listing> {
        let offer = self.0.take()?;
        let control = offer.likeliest.control.map(|idx| idx + 1);
        let mut runs = runs.iter().filter(|run| run.control == control);
        let story = runs.find_map(|run| run.story.as_ref());
        let steps = story.into_iter().flat_map(|story| story.steps.iter().rev());
        let of_run = steps.flat_map(|step| &step.calls).find_map(|site| {
            let ending = format!("::{}", site.function);
            let is_there =
                |line: &ListedLine| line.file == site.file && line.item.ends_with(&ending);
            let all = std::iter::once(&offer.likeliest).chain(&offer.of_functions);
            // Two modules of one file may have functions of the same name.
            all.filter(|it| it.after.first().is_some_and(is_there))
                .min_by_key(|it| it.after[0].number.abs_diff(site.line))
        });
        Some(of_run.unwrap_or(&offer.likeliest).clone())
    }
}

impl Listing {
    /// Lists the lines of a counterexample in the commit before its fix.
    pub(crate) fn of_parent(
        versions: [&Workspace; 2],
        check: &Method,
        found: &Evidence,
    ) -> Vec<ListedLine> {
        compared(versions, std::slice::from_ref(check), None, Some(found)).before
    }

    /// Lists only the audited code: a counterexample, or else the places that the checks examined
    /// in the functions that they name.
    pub(crate) fn of_audited(workspace: &Workspace, result: &ClaimResult) -> Listing {
        let outcomes = || result.checks.iter().map(|check| &check.outcome);
        let failed = outcomes().filter(|own| own.status == Status::Fail);
        let methods = &result.claim.methods;
        let named = items(workspace, methods, &[]);
        let sites = outcomes().flat_map(|own| &own.sites).map(|own| &own.place);
        let sites = sites.filter(|own| named.contains(&own.item));
        let steps: Vec<&Place> = match failed.flat_map(|own| &own.evidence).next() {
            Some(found) => places(found).collect(),
            None => sites.take(N_FIXED_LINES).collect(),
        };

        let items = items(workspace, methods, &steps);
        let mut code = Selection::of(workspace, &items);
        code.want(Role::Step, steps.iter().map(|place| line_of(place)));
        let locks = locks(methods, &mut [&mut code]);
        Listing {
            after: code.lines(&locks, &BTreeSet::new()),
            locks,
            ..Listing::default()
        }
    }
}

/// Lists both versions around a counterexample. Given `edited`, only changes of these functions count.
fn compared(
    [buggy, audited]: [&Workspace; 2],
    methods: &[Method],
    edited: Option<BTreeSet<&str>>,
    found: Option<&Evidence>,
) -> Listing {
    let steps: Vec<&Place> = found.into_iter().flat_map(places).collect();
    let mut items = items(audited, methods, &steps);
    // A test names no function of the fix.
    if items.is_empty() && edited.is_none() {
        items.extend(most_changed(buggy, audited));
    }
    let relevance = edited.map_or(Relevance::Around(&items), Relevance::Only);
    let changes = Changes::between([buggy, audited], &relevance, &steps);

    // The root cause lists the steps in other functions.
    let is_shown = |step: &&&Place| step.item == steps[0].item || changes.touches(&step.item);
    let shown = || steps.iter().filter(is_shown).map(|step| line_of(step));
    let [mut before, mut after] = [buggy, audited].map(|own| Selection::of(own, &items));
    before.want(Role::Step, shown());
    after.want(Role::Step, shown().filter_map(|own| changes.kept(&own)));
    for (code, side) in [&mut before, &mut after].into_iter().zip(&changes.sides) {
        // A long function may have changed in many places that have nothing to do with the bug.
        let is_small = side.relevant.len() <= N_LINES_MAX || steps.is_empty();
        let is_near = |(file, number): &&Line| {
            let first = &side.relevant[0];
            is_small || *file == first.0 && number.abs_diff(first.1) <= N_NEAR_LINES
        };
        let lines = || side.relevant.iter().filter(is_near).cloned();
        code.want(Role::Fixed, lines().take(N_FIXED_LINES));
        code.want(Role::Changed, lines().take(N_LINES_MAX));
        if is_small {
            code.want(Role::GuardScope, side.seams.iter().take(2).cloned());
        }
    }

    let locks = locks(methods, &mut [&mut before, &mut after]);
    Listing {
        control: None,
        before: before.lines(&locks, &changes.sides[0].all),
        after: after.lines(&locks, &changes.sides[1].all),
        locks,
    }
}

/// Returns the path of the function whose synchronisation differs most.
fn most_changed(buggy: &Workspace, audited: &Workspace) -> Option<String> {
    let mut functions = differences(buggy, audited);
    functions.retain(|it| it.before.and(it.after).is_some() && !it.changes.is_empty());
    let function = functions
        .iter()
        .min_by_key(|it| std::cmp::Reverse(it.changes.len()))?;
    Some(function.function().path.to_string())
}

/// Returns the locations of a counterexample, the primary one first.
fn places(found: &Evidence) -> impl Iterator<Item = &Place> {
    std::iter::once(&found.primary).chain(found.steps.iter().map(|step| &step.place))
}

fn line_of(place: &Place) -> Line {
    (place.file.clone(), place.range.start.line)
}

/// Returns the paths of the functions that the checks name or a counterexample passes through.
fn items(workspace: &Workspace, methods: &[Method], steps: &[&Place]) -> BTreeSet<String> {
    let symbols = methods.iter().filter_map(Method::symbol);
    let named = symbols.flat_map(|symbol| workspace.find_functions(&symbol.pattern));
    let named = named.map(|function| function.path.to_string());
    named
        .chain(steps.iter().map(|step| step.item.clone()))
        .collect()
}

/// Returns the locks that the checks name, or else those held in the first line that has a guard.
fn locks(methods: &[Method], versions: &mut [&mut Selection<'_>]) -> Vec<String> {
    // These checks are about no lock, and a marked one would be taken for the cause.
    let is_lint = |it: &Method| matches!(it.unguarded(), Method::Function(CheckKind::LintAbsent { lint, .. }) if !is_about_guards(lint));
    if methods.iter().all(|it| it.is_executed() || is_lint(it)) {
        return Vec::new();
    }
    let names = methods.iter().flat_map(|method| match method.unguarded() {
        Method::Function(kind) => Vec::from_iter(kind.lock()),
        Method::LintAbsentFor { lock, .. } => vec![&**lock],
        Method::AcquiredBefore { first, second, .. } => vec![&**first, &**second],
        Method::Events { rules, .. } => {
            let qualifiers = rules.iter().flat_map(|rule| &rule.qualifiers);
            let guards = qualifiers.filter(|qualifier| qualifier.key == QualifierKey::Under);
            guards.map(|guard| guard.value.as_str()).collect()
        }
        _ => Vec::new(),
    });
    let named = names.flat_map(|name| versions[0].workspace.find_locks(name));
    let mut classes: Vec<String> = named.map(|class| class.to_string()).collect();
    for code in versions {
        for (_, line) in code.wanted.clone() {
            if classes.is_empty() {
                classes.extend(code.guards_in(&line).iter().map(|(_, own)| class_of(own)));
            }
        }
    }

    let mut seen = BTreeSet::new();
    classes.retain(|class| seen.insert(class.clone()));
    classes.truncate(N_LOCKS_MAX);
    classes
}

fn is_about_guards(lint: &str) -> bool {
    interlock_lints::find(lint).is_ok_and(|lint| LintGroup::of(lint) == LintGroup::Guards)
}

fn class_of(held: &Held) -> String {
    held.acquisition.lock.class.to_string()
}

impl<'w> Selection<'w> {
    fn of(workspace: &'w Workspace, items: &'w BTreeSet<String>) -> Selection<'w> {
        Selection {
            workspace,
            items,
            wanted: Vec::new(),
            guards: BTreeMap::new(),
        }
    }

    fn want(&mut self, role: Role, lines: impl IntoIterator<Item = Line>) {
        self.wanted.extend(lines.into_iter().map(|own| (role, own)));
    }

    /// Returns the wanted lines with their guards' scopes and some context, the most important first.
    fn lines(mut self, locks: &[String], changed: &BTreeSet<Line>) -> Vec<ListedLine> {
        let central = self.wanted.iter().filter(|(role, _)| *role <= Role::Step);
        let central: Vec<Line> = central.map(|(_, line)| line.clone()).collect();
        for line in central.iter().take(N_LINES_MAX) {
            let ends = self.scope_ends(line, locks);
            self.want(Role::GuardScope, ends);
        }
        for line in central {
            let function = function_at(self.workspace, &line).map(|own| own.span.range);
            let near = [line.1.saturating_sub(1), line.1 + 1].into_iter();
            let near = near.filter(|number| {
                function.is_none_or(|own| (own.start.line..=own.end.line).contains(number))
            });
            let near = near.map(|number| (line.0.clone(), number));
            self.want(Role::Context, near);
        }

        let (mut wanted, mut seen) = (std::mem::take(&mut self.wanted), BTreeSet::new());
        wanted.sort_by_key(|(role, _)| *role);
        let lines = wanted.iter().map(|(_, line)| line);
        let lines = lines.filter(|line| seen.insert(*line));
        let listed = lines.filter_map(|line| self.listed(line, locks, changed));
        listed.take(N_LINES_MAX).collect()
    }

    fn listed(
        &mut self,
        line: &Line,
        locks: &[String],
        changed: &BTreeSet<Line>,
    ) -> Option<ListedLine> {
        let file = self.workspace.file(file_id(self.workspace, &line.0)?);
        let text = file.text().lines().nth(line.1.checked_sub(1)? as usize)?;
        let function = function_at(self.workspace, line);
        let mut held = locks.to_vec();
        held.retain(|lock| {
            let mut guards = self.guards_in(line).iter();
            guards.any(|(_, own)| class_of(own) == *lock)
        });
        Some(ListedLine {
            file: line.0.clone(),
            number: line.1,
            item: function.map_or(String::new(), |own| own.path.to_string()),
            text: text.trim_end().to_owned(),
            is_changed: changed.contains(line),
            held,
        })
    }

    /// Returns the lines in which the function of `line` acquires the guards that it holds there,
    /// and those of the last operations under them.
    fn scope_ends(&mut self, line: &Line, locks: &[String]) -> Vec<Line> {
        let workspace = self.workspace;
        let Some(function) = function_at(workspace, line) else {
            return Vec::new();
        };
        let guards = self.guards_in(line).iter();
        let own = guards
            .filter(|(holder, held)| **holder == *function.path && locks.contains(&class_of(held)));
        let ends = own.flat_map(|(_, held)| {
            let start = held.chain.first().map(|step| step.span);
            let start = start.unwrap_or(held.acquisition.span);
            let is_same = |other: &Held| {
                other.acquisition.span == held.acquisition.span && other.chain == held.chain
            };
            let functions = [function];
            let under = points(workspace, &functions).filter(|own| own.1.held.iter().any(is_same));
            let last = under.map(|(_, point)| point.span.range.end.line).max();
            let is_own =
                start.file == function.span.file && function.span.range.contains(start.range);
            let first = is_own.then_some(start.range.start.line);
            [first, held.kept_by.map(|own| own.until_line).or(last)]
        });
        ends.flatten().map(|own| (line.0.clone(), own)).collect()
    }

    fn guards_in(&mut self, line: &Line) -> &[(String, Held)] {
        let (workspace, items) = (self.workspace, self.items);
        self.guards.entry(line.clone()).or_insert_with(|| {
            // No path reaches the braces after a `break`, so they count as the line above.
            let numbers = (1..=line.1).rev().take(N_UNREACHABLE_MAX + 1);
            let file = file_id(workspace, &line.0);
            let mut tries = numbers.filter_map(|own| Some(workspace.held_at(file?, own, None)));
            let answers = tries.find(|own| !matches!(own, Err(HeldAtError::Unreachable(_))));
            let answers = answers.and_then(Result::ok);
            let mut guards = Vec::new();
            for at in answers.into_iter().flatten() {
                let item = workspace.body(at.body).item;
                let own = at.own.into_iter().chain(at.later);
                guards.extend(own.map(|held| (item.to_string(), held)));
                let callers = at.by_callers.into_iter();
                let callers = callers.map(|own| (own.chain[0].item.to_string(), own.held));
                guards.extend(callers.filter(|(holder, _)| items.contains(holder)));
            }
            guards
        })
    }
}

fn file_id(workspace: &Workspace, path: &str) -> Option<FileId> {
    let idx = workspace.files().iter().position(|own| own.path == path)?;
    Some(FileId(u32::try_from(idx).ok()?))
}

/// Returns the innermost function that has a part of `line`.
fn function_at<'w>(workspace: &'w Workspace, line: &Line) -> Option<&'w Function> {
    let file = file_id(workspace, &line.0)?;
    let functions = workspace.functions().iter();
    innermost(functions.filter(|own| own.span.file == file), line.1)
}

fn innermost<'w>(functions: impl Iterator<Item = &'w Function>, line: u32) -> Option<&'w Function> {
    functions
        .filter(|own| (own.span.range.start.line..=own.span.range.end.line).contains(&line))
        .max_by_key(|own| own.span.range.start)
}
