//! Finds the tests that the program's input decides, such as that of an optional setting. No caller
//! fixes such a value, so each outcome is a run that a user can ask for.

use super::variants::Variants;
use super::{PathCondition, path_conditions};
use crate::analysis::call_graph::Follow;
use crate::analysis::cuts::CallBudget;
use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::inputs;
use crate::analysis::value_flow::parts::{CONTENT, Part, is_checked, is_fixed};
use crate::project::behaviours::Behaviour;
use crate::types::Ty;

struct Search<'t, 'w> {
    trees: &'t Trees<'w>,
    budget: CallBudget<'w>,
    /// The parts through which the tested value comes.
    seen: Vec<Part<'t>>,
}

/// Returns `true` if some input passes a condition in the function that `calls` lead to.
pub(super) fn can_pass<'t>(
    trees: &'t Trees<'_>,
    condition: &PathCondition<'t>,
    calls: &[Node<'t>],
) -> bool {
    let mut search = Search {
        trees,
        budget: CallBudget::new(trees.workspace(), "tested values", condition.value.span()),
        seen: Vec::new(),
    };
    let mut earlier = calls.iter().flat_map(|call| path_conditions(*call));
    search.is_input(Part::of(condition.value, calls), Some(condition))
        && !earlier.any(|test| search.is_narrowed_by(test.value))
        && !search.is_validated(calls)
}

impl<'t> Search<'t, '_> {
    /// Returns `true` if the input decides a part. `condition` is the test of that very part, or
    /// `None` if the tested value is only computed from it.
    fn is_input(&mut self, part: Part<'t>, condition: Option<&PathCondition<'t>>) -> bool {
        let sources = part.sources(self.trees, &self.budget);
        let Some(part) = sources.last().cloned().filter(|_| self.budget.spend()) else {
            return false;
        };
        self.seen.extend(sources);

        let (value, first) = (part.value, part.value.child(0));
        let whole = |operand| Part::of(operand, &part.calls);
        match (value.kind(), first) {
            // A lookup in a parameter may depend on state that the caller has just set up.
            (NodeKind::Variable, _) => {
                self.is_from_outside(&part) && (condition.is_some() || is_text(value))
            }
            (NodeKind::If | NodeKind::Match, Some(test)) => {
                self.is_input(whole(test), None)
                    && value.children().skip(1).any(|branch| {
                        let branch = part.at(branch);
                        condition.is_some_and(|condition| {
                            Variants::of(self.trees, &branch).are_all(|name| condition.admits(name))
                        }) || self.is_input(branch, condition)
                    })
            }
            (NodeKind::Operator, _) if matches!(value.name(), "!" | "==" | "!=" | "<") => value
                .children()
                .any(|operand| self.is_input(whole(operand), None)),
            (NodeKind::Matches, Some(tested)) => self.is_input(whole(tested), None),
            (NodeKind::Call, _) if value.does(Behaviour::ReadsInput) => true,
            // A parser without an operand, such as clap's, reads the command line.
            (NodeKind::Call, None) => value.does(Behaviour::Parses) && value.targets().is_empty(),
            (_, Some(operand)) => {
                (value.does(Behaviour::Extracts)
                    || value.does(Behaviour::Searches) && part.fields.is_empty())
                    && value.targets().is_empty()
                    && self.is_input(part.at(operand), None)
            }
            _ => false,
        }
    }

    /// Returns `true` for a parameter of the outermost function, if only other crates call that. They
    /// may pass anything.
    fn is_from_outside(&self, part: &Part<'t>) -> bool {
        let is_parameter = |binding: Node<'_>| {
            binding.parent().map(Node::kind) == Some(NodeKind::Function)
                && is_fixed(self.trees, binding)
                && (self.trees.workspace().calls())
                    .program_sites(binding.body().id, Follow::ThroughSpawns)
                    .next()
                    .is_none()
        };
        part.calls.is_empty() && part.value.binding().is_some_and(is_parameter)
    }

    /// Returns `true` if the data is also passed to a function of the workspace that may reject it.
    fn is_validated(&self, calls: &[Node<'t>]) -> bool {
        let may_reject = |call: Node<'t>| {
            !call.targets().is_empty()
                && !calls.contains(&call)
                && !self.seen.iter().any(|part| part.value == call)
                && is_checked(call)
        };
        let variables = self.seen.iter().filter_map(|part| part.value.binding());
        variables
            .flat_map(Node::uses)
            .any(|used| used.ancestors().any(may_reject))
    }

    /// Returns `true` if a caller's test looks at the data on its way, and does more than unwrap it.
    fn is_narrowed_by(&self, test: Node<'t>) -> bool {
        let unwraps = |part: &Part<'t>| part.value == test && part.fields.first() == Some(&CONTENT);
        let is_seen = |binding| {
            let mut seen = self.seen.iter();
            seen.any(|part| part.value.binding() == Some(binding))
        };
        !self.seen.iter().any(unwraps)
            && inputs(test)
                .into_iter()
                .filter_map(Node::binding)
                .any(is_seen)
    }
}

/// Returns `true` for a string, or a collection or option of strings.
fn is_text(value: Node<'_>) -> bool {
    let innermost = value.ty().walk().last();
    innermost.is_some_and(|ty| ty.ty == Ty::Str || ty.path() == Some("std::string::String"))
}
