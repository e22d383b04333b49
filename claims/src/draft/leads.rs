//! Finds the public functions from which a test of a fix could be written.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use interlock_source::internal::{CallGraph, Follow, PublicFunctions};
use interlock_source::{Function, Workspace};

use crate::base::nearest::field_name;
use crate::base::words::words;
use crate::events::Trace;
use crate::events::difference::FunctionChange;
use crate::manifest::{Leads, PublicFunction};

/// The number of functions that each search reads.
const N_FUNCTIONS_MAX: usize = 400;

/// Returns the public functions that reach the changed code, and those that share its objects.
pub(super) fn leads(after: &Workspace, differences: &[FunctionChange<'_>]) -> Leads {
    let mut changed = Vec::from_iter(differences);
    if changed.iter().any(|it| !it.changes.is_empty()) {
        changed.retain(|it| !it.changes.is_empty());
    }
    changed.sort_by_key(|it| std::cmp::Reverse(it.changes.first().map(|first| first.role)));
    let changed = Vec::from_iter(changed.iter().filter_map(|it| it.after));

    let trees = after.trees();
    let objects_of = |function: &Function| {
        let trace = Trace::of(&trees, function);
        let events = trace.events().filter(|event| event.role().synchronises());
        BTreeSet::from_iter(events.filter_map(|event| event.declared_object().map(str::to_owned)))
    };
    let objects = BTreeSet::from_iter(changed.iter().flat_map(|function| objects_of(function)));
    // The text only saves building the trees of the other functions.
    let fields = BTreeSet::from_iter(objects.iter().flat_map(|object| words(field_name(object))));
    let mut users = Vec::from_iter(after.functions().iter().filter(|function| {
        !function.is_test && words(after.text(function.span)).any(|word| fields.contains(word))
    }));
    let mut is_cut = users.len() > N_FUNCTIONS_MAX;
    users.truncate(N_FUNCTIONS_MAX);
    users.retain(|function| !objects_of(function).is_disjoint(&objects));

    let public = PublicFunctions::of(after);
    let reaching = public_callers(after, &public, changed, &mut is_cut);
    let mut sharing = public_callers(after, &public, users, &mut is_cut);
    sharing.retain(|function| !reaching.contains(function));
    Leads {
        reaching,
        sharing,
        is_cut,
        n_untried_tests: 0,
    }
}

/// Returns the public functions among `starts` and their callers, the nearest first.
fn public_callers<'w>(
    workspace: &'w Workspace,
    public: &PublicFunctions<'w>,
    starts: Vec<&'w Function>,
    is_cut: &mut bool,
) -> Vec<PublicFunction> {
    let mut functions = with_callers(workspace, starts);
    let found = functions
        .by_ref()
        .take(N_FUNCTIONS_MAX)
        .filter_map(|function| {
            Some(PublicFunction {
                path: function.path.to_string(),
                signature: public.signature(function)?,
            })
        });
    let found = found.collect();
    *is_cut |= functions.next().is_some();
    found
}

/// Returns `starts` and their callers, the nearest first. Tests are left out.
pub(super) fn with_callers<'w>(
    workspace: &'w Workspace,
    starts: Vec<&'w Function>,
) -> impl Iterator<Item = &'w Function> {
    let id_of = |function: &Function| Some(function.bodies.first()?.function);
    let shipped = workspace
        .functions()
        .iter()
        .filter(|function| !function.is_test);
    let mut unseen =
        BTreeMap::from_iter(shipped.filter_map(|function| Some((id_of(function)?, function))));
    let mut open = VecDeque::from_iter(
        starts
            .into_iter()
            .filter_map(|it| unseen.remove_entry(&id_of(it)?)),
    );

    std::iter::from_fn(move || {
        let (id, function) = open.pop_front()?;
        let sites = CallGraph::of(workspace).sites_of_function(id, Follow::Possible);
        open.extend(sites.filter_map(|site| unseen.remove_entry(&site.caller.id.function)));
        Some(function)
    })
}
