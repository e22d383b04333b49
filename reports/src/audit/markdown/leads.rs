//! Renders the way to a verdict for a fix without a test: the functions to call, and an outline of the test.

use std::collections::BTreeSet;

use interlock_claims::internal::{Leads, PublicFunction};

use super::words::{listed_in_words, short_path};
use crate::text::markdown::{code, fenced};
use crate::text::plural::counted;

/// The number of functions of each kind that are named.
const N_NAMED_MAX: usize = 6;
const TEST_NAME: &str = "fix_holds";

/// Renders the section. `function` is the most telling one of the fix, and `revision` names that fix.
pub(super) fn section(leads: &Leads, function: &str, revision: &str) -> String {
    if leads.n_untried_tests > 0 {
        let (tests, command) = (
            counted(leads.n_untried_tests, "test"),
            format!("cargo interlock audit --from-fix {revision}"),
        );
        return format!(
            "The fix has {tests}, and none was run. To verify it, run {}.",
            code(&command)
        );
    }
    let mut sentences = vec![format!(
        "Write a test `{TEST_NAME}` that fails without the fix. It must reach changed code, such as {}.",
        code(short_path(function))
    )];
    sentences.extend(named(
        "Public functions that may reach the changed code",
        &leads.reaching,
    ));
    sentences.extend(named(
        "Others that may use the same shared state",
        &leads.sharing,
    ));
    sentences.extend(
        leads
            .is_cut
            .then(|| "The search for them has reached its limit.".to_owned()),
    );
    let mut text = format!("## To verify the fix\n\n{}\n\n", sentences.join(" "));

    if let Some(outline) = scenario_list(leads) {
        text += &format!(
            "A list of scenarios calls them from several threads. Get its library with {} and {}, and fill in this outline:\n\n{}\n",
            code("cargo interlock init --scenarios"),
            code("cargo add --dev --path interlock-scenarios"),
            fenced("rust", &outline)
        );
    }
    let command = format!("cargo interlock audit --from-fix {revision} --test {TEST_NAME}");
    text + &format!(
        "Then run {}. The test need not be committed.",
        code(&command)
    )
}

fn named(intro: &str, functions: &[PublicFunction]) -> Option<String> {
    let mut names = Vec::from_iter(
        functions
            .iter()
            .take(N_NAMED_MAX)
            .map(|it| code(short_path(&it.path))),
    );
    if let Some(n_more @ 1..) = functions.len().checked_sub(N_NAMED_MAX) {
        names.push(format!("{n_more} more"));
    }
    (!functions.is_empty()).then(|| format!("{intro}: {}.", listed_in_words(names)))
}

/// Returns a test with one operation for each of the nearest methods, on one value of each of their types.
fn scenario_list(leads: &Leads) -> Option<String> {
    let methods = [&leads.reaching, &leads.sharing]
        .map(|all| all.iter().filter_map(as_method).take(N_NAMED_MAX));
    let methods = Vec::from_iter(methods.into_iter().flatten());
    let mut types = Vec::new();
    let (mut operations, mut names) = (String::new(), BTreeSet::new());
    let has_one_type = methods.iter().all(|(owner, ..)| *owner == methods[0].0);
    for &(owner, name, function) in &methods {
        let position = types
            .iter()
            .position(|known| *known == owner)
            .unwrap_or(types.len());
        types.extend((position == types.len()).then_some(owner));
        let handle = if has_one_type {
            "it".to_owned()
        } else {
            format!("it.{position}")
        };
        let label = if names.insert(name) {
            name.to_owned()
        } else {
            format!("{name}_{position}")
        };
        let arguments = function
            .signature
            .parameters
            .iter()
            .map(|name| format!("todo!(\"{name}\")"));
        let call = format!("{handle}.{name}({})", Vec::from_iter(arguments).join(", "));
        operations += &match function.signature.is_async {
            true => format!("        .async_op(\"{label}\", async |it, _call| {call}.await)\n"),
            false => format!("        .op(\"{label}\", |it, _call| {call})\n"),
        };
    }

    let handle = match types[..] {
        [] => return None,
        [only] => only.to_owned(),
        _ => format!("({})", types.join(", ")),
    };
    Some(format!(
        "#[test]\nfn {TEST_NAME}() {{\n    // Each thread gets a clone. If there is none, use an `Arc` or `Scenarios::per_thread`.\n    \
         interlock_scenarios::Scenarios::new(|_size| -> {handle} {{ todo!() }})\n{operations}        \
         // To find wrong results too, and not only hangs and panics, add `.atomic()` or `.invariant(..)`.\n        .run();\n}}\n"
    ))
}

/// Returns the type and the name of a method that a test calls by that name.
fn as_method(function: &PublicFunction) -> Option<(&str, &str, &PublicFunction)> {
    let (owner, name) = short_path(&function.path).split_once("::")?;
    let is_implicit = matches!(
        name,
        "clone" | "deref" | "drop" | "fmt" | "poll" | "poll_next"
    );
    (function.signature.has_receiver && !is_implicit).then_some((owner, name, function))
}
