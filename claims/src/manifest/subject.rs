//! Resolves the names in a manifest to functions and lock classes, or explains why that fails.

use interlock_source::{Acquisition, Function, SymbolPattern, Workspace};

use crate::Symbol;
use crate::base::analysis::Analysis;
use crate::base::nearest::{did_you_mean, last_two_segments, nearest_paths};

/// Returns the functions that `symbol` matches. Fails if their number differs from the one in the
/// manifest.
pub(crate) fn functions<'w>(
    workspace: &'w Workspace,
    symbol: &Symbol,
) -> Result<Vec<&'w Function>, String> {
    let found = workspace.find_functions(&symbol.pattern);
    if found.is_empty() {
        return Err(no_function(workspace, &symbol.pattern));
    }
    if found.len() != symbol.matches {
        let paths: Vec<&str> = found
            .iter()
            .take(5)
            .map(|function| function.path.as_str())
            .collect();
        return Err(format!(
            "`{}` must match {}, it matches {}: `{}`{}",
            symbol.pattern,
            counted(symbol.matches, "function"),
            found.len(),
            paths.join("`, `"),
            if found.len() > paths.len() {
                ", ..."
            } else {
                ""
            },
        ));
    }

    match unread_part(workspace, &found) {
        Some(why) => Err(why),
        None => Ok(found),
    }
}

/// Returns the error message for a pattern that matches no function, with suggestions.
pub(crate) fn no_function(workspace: &Workspace, pattern: &str) -> String {
    let near = nearest_paths(
        pattern,
        workspace
            .functions()
            .iter()
            .map(|function| function.path.as_str()),
    );
    format!("no function is called `{pattern}`{}", did_you_mean(&near))
}

/// Returns an error message if one of the functions was only partly parsed. A check could then miss
/// a bug in the unparsed part.
fn unread_part(workspace: &Workspace, functions: &[&Function]) -> Option<String> {
    functions.iter().find_map(|function| {
        let file = workspace.file(function.span.file);
        let gap = file
            .outline
            .gaps
            .iter()
            .find(|gap| function.span.range.contains(gap.range))?;
        Some(format!(
            "a part of `{}` was not read: {}",
            function.path, gap.reason
        ))
    })
}

/// Returns one acquisition of each lock class that matches `name`.
pub(crate) fn locks<'w>(analysis: &Analysis<'w>, name: &str) -> Vec<&'w Acquisition> {
    let pattern = SymbolPattern::new(name);
    let found = analysis
        .locks()
        .iter()
        .filter(|(class, _)| analysis.workspace.has_name(class, &pattern));
    found.map(|(_, acquisition)| &***acquisition).collect()
}

/// Returns an acquisition of the single lock class that matches `name`. Fails if no acquired class
/// matches, or several do.
pub(crate) fn lock<'w>(analysis: &Analysis<'w>, name: &str) -> Result<&'w Acquisition, String> {
    let found = locks(analysis, name);
    match found.len() {
        1 => Ok(found[0]),
        0 => {
            let classes: Vec<String> = analysis.locks().keys().map(ToString::to_string).collect();
            let near = nearest_paths(name, classes.iter().map(String::as_str));
            Err(format!(
                "nothing in the workspace acquires `{name}`, so the check cannot fail{}",
                did_you_mean(&near)
            ))
        }
        n => {
            let names: Vec<String> = found
                .iter()
                .take(5)
                .map(|lock| lock.lock.class.to_string())
                .collect();
            Err(format!(
                "`{name}` matches {n} different locks: `{}`",
                names.join("`, `")
            ))
        }
    }
}

/// Formats a count with its noun, as in `1 function` or `2 functions`.
pub(crate) fn counted(n: usize, noun: &str) -> String {
    let plural = if n == 1 { "" } else { "s" };
    format!("{n} {noun}{plural}")
}

/// Returns the function's short name if it is unique, otherwise its full path.
pub(crate) fn symbol_of<'f>(workspace: &Workspace, function: &'f Function) -> &'f str {
    let short = last_two_segments(&function.path);
    if workspace.find_functions(short).len() == 1 {
        short
    } else {
        &function.path
    }
}
