//! Tells which function or lock a symbol means, after it has moved or gained a namesake.

use std::collections::BTreeSet;

use interlock_source::{Function, Workspace};

use crate::base::analysis::Analysis;
use crate::base::callee::bare_name;
use crate::base::traversal::callees;
use crate::base::words::words;
use crate::checks::lint_absent::locks_of;
use crate::manifest::subject;
use crate::upkeep::neighbours::namesake_pattern;
use crate::{CheckKind, Claim, Method, Symbol, UndoEdit};

/// A symbol of a manifest, and the name under which its subject is found today.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Relocation {
    pub(crate) written: String,
    pub(crate) found: String,
}

/// Makes the checks of a claim name their subjects as they are found today.
pub(crate) fn relocate(analysis: &Analysis<'_>, claim: &mut Claim) -> BTreeSet<Relocation> {
    let (workspace, mut relocations) = (analysis.workspace, BTreeSet::new());
    let undos = claim.bugs.iter().filter_map(|bug| bug.by.undo());
    let edits = Vec::from_iter(undos.flat_map(|undo| &undo.edits));
    let mut replace = |name: &mut String, found: String| {
        let written = std::mem::replace(name, found.clone());
        relocations.insert(Relocation { written, found });
    };

    for (method, check) in claim.methods.iter_mut().zip(&mut claim.checks) {
        let Some((symbol, locks)) = names_mut(method) else {
            continue;
        };
        let n_found = workspace.find_functions(&symbol.pattern).len();
        if n_found != symbol.matches && !symbol.pattern.contains('*') {
            if let ([only], 1) = (
                &meant_functions(workspace, &symbol.pattern, &edits)[..],
                symbol.matches,
            ) {
                replace(&mut symbol.pattern, only.path.to_string());
            }
            // Namesakes that cannot be told apart must all pass the check.
            symbol.matches = symbol
                .matches
                .max(workspace.find_functions(&symbol.pattern).len());
        }
        for lock in locks {
            if let Some(found) = meant_lock(analysis, lock, symbol) {
                replace(lock, found);
            }
        }
        check.kind = method.kind();
    }
    relocations
}

/// Returns the functions that `symbol` may mean, judging by the old code in `edits`.
pub(crate) fn meant_functions<'w>(
    workspace: &'w Workspace,
    symbol: &str,
    edits: &[&UndoEdit],
) -> Vec<&'w Function> {
    let is_in_file = |function: &Function| {
        let path = &workspace.file(function.span.file).path;
        edits.iter().any(|edit| edit.file.as_ref() == Some(path))
    };
    let is_recognised = |function: &Function| {
        edits.iter().any(|edit| match edit.function.as_deref() {
            Some(other) if other != symbol => {
                let callees = callees(workspace, std::iter::once(function.path.as_str()));
                callees
                    .iter()
                    .any(|callee| bare_name(callee) == bare_name(other))
            }
            _ => resembles(workspace.text(function.span), edit),
        })
    };

    let mut found = workspace.find_functions(symbol);
    if found.is_empty() {
        // The function may as well be deleted, so its bare name is no evidence.
        let name = namesake_pattern(symbol);
        found = workspace.find_functions(bare_name(symbol));
        found.retain(|function| {
            let mut own_edits = edits
                .iter()
                .filter(|edit| edit.function.as_deref() == Some(symbol));
            !function.is_test
                && match namesake_pattern(&function.path) == name {
                    true => name.contains("::") && is_in_file(function) || is_recognised(function),
                    false => own_edits.any(|edit| has_code_of(workspace.text(function.span), edit)),
                }
        });
    }
    // The file comes before the code: a copy of the fixed function must not stand in for it.
    let signs: [&dyn Fn(&Function) -> bool; 3] =
        [&|function| !function.is_test, &is_in_file, &is_recognised];
    for sign in signs {
        if found.len() > 1 && found.iter().any(|function| sign(function)) {
            found.retain(|function| sign(function));
        }
    }
    found
}

/// Returns `true` if `text` has at least half of the lines that an edit knows, apart from braces.
fn resembles(text: &str, edit: &UndoEdit) -> bool {
    let mut lines = edit.code.known_lines();
    lines.retain(|line| words(line).next().is_some());
    let n_present = lines
        .iter()
        .filter(|line| text.contains(line.trim()))
        .count();
    n_present > 0 && 2 * n_present >= lines.len()
}

/// Like [`resembles`], for a function of another name or type. A signature alone does not count.
pub(crate) fn has_code_of(text: &str, edit: &UndoEdit) -> bool {
    let is_in_body = |line: &&str| {
        words(line).count() > 1
            && words(line).all(|word| word != "fn")
            && text.contains(line.trim())
    };
    resembles(text, edit) && edit.code.known_lines().iter().any(is_in_body)
}

/// Returns the lock of this name that the function `within` uses, if the name alone does not tell.
fn meant_lock(analysis: &Analysis<'_>, name: &str, within: &Symbol) -> Option<String> {
    let candidates = match subject::locks(analysis, name) {
        found if found.is_empty() => subject::locks(analysis, namesake_pattern(name)),
        found if found.len() == 1 => return None,
        found => found,
    };
    let workspace = analysis.workspace;
    let functions = workspace.find_functions(&within.pattern);
    let mut used = locks_of(workspace, &functions);
    let effects = functions
        .iter()
        .flat_map(|function| workspace.reach(function).effects);
    used.extend(effects.map(|effect| effect.acquisition.lock.class.to_string()));

    let classes = candidates.iter().map(|lock| lock.lock.class.to_string());
    let mut classes = classes.filter(|class| used.contains(class));
    classes.next().filter(|_| classes.next().is_none())
}

/// Returns the function and the locks that a check names.
pub(crate) fn names_mut(method: &mut Method) -> Option<(&mut Symbol, Vec<&mut String>)> {
    match method {
        Method::Guarded { check, .. } => names_mut(check),
        Method::AcquiredBefore {
            first,
            second,
            within,
        } => Some((within, vec![first, second])),
        Method::LintAbsentFor { lock, within, .. }
        | Method::Function(
            CheckKind::LockNotAcquiredWhile { lock, within }
            | CheckKind::LockNotReachable { lock, from: within }
            | CheckKind::CallAbsentUnderLock { lock, within, .. },
        ) => Some((within, vec![lock])),
        Method::Order { within, .. }
        | Method::Events { within, .. }
        | Method::Function(
            CheckKind::LintAbsent { within, .. } | CheckKind::CallPresent { within, .. },
        ) => Some((within, Vec::new())),
        _ => None,
    }
}
