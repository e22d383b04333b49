//! Finds tests whose outcome the code on the path has probably settled, in a way that is not followed.

use super::{Feasibility, PathCondition};
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::handles::calls_own_function;
use crate::analysis::value_flow::inputs;
use crate::analysis::value_flow::parts::first_source;
use crate::body::facts::Held;

/// Doubts a test of the data that `held` guards, if an accessor has returned that guard. A lazy
/// accessor fills its cache before it lends it, and the guard keeps it filled.
pub(super) fn test_of_borrowed_data(
    held: &Held,
    condition: &PathCondition<'_>,
) -> Option<Feasibility> {
    let class = &held.acquisition.lock.class;
    let is_in_accessor = held
        .chain
        .iter()
        .any(|call| call.callee == condition.value.body().item);
    let reads_data = || {
        let mut acquisitions = inputs(condition.value)
            .into_iter()
            .filter_map(Node::acquisition);
        acquisitions.any(|own| own.lock.class == *class)
    };
    (is_in_accessor && reads_data()).then(|| {
        Feasibility::Undecided(format!(
            "`{class}` still passes the test in `{}` when that is called again",
            condition.value.body().item
        ))
    })
}

/// Doubts a test such as `entry.is_dirty()`, if a caller on the path has just built `entry`.
pub(super) fn test_of_new_value<'t>(
    trees: &'t Trees<'_>,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> Option<Feasibility> {
    let (test, calls) = first_source(trees, condition.value, calls);
    let tested = test
        .receiver()
        .filter(|_| calls_own_function(test) && test.child(1).is_none())?;
    let (value, outer) = first_source(trees, tested, calls);
    let is_built = value.kind() == NodeKind::Struct
        || value.kind() == NodeKind::Call && calls_own_function(value);
    (is_built && outer.len() < calls.len() && tested.name() != "self").then(|| {
        Feasibility::Undecided(format!(
            "the `{}` of this caller passes the test in `{}`",
            tested.name(),
            test.body().item
        ))
    })
}
