//! Follows one part of a value, such as a field, back to the expression that makes it.

use crate::analysis::cuts::CallBudget;
use crate::analysis::exclusive_access::is_wrapper;
use crate::analysis::library_calls::LibraryCall;
use crate::analysis::typed::facts::NodeFacts;
use crate::analysis::typed::{Node, NodeKind, Trees};
use crate::analysis::value_flow::{Object, argument};
use crate::body::facts::{BodyKind, Dispatch};
use crate::body::typed::Detail;
use crate::project::behaviours::Behaviour;
use crate::syntax::ir::{Name, Pat, Pointer, TypeRef};

/// The field that stands for an element, or for the value in a `Some` or `Ok`.
pub(crate) const CONTENT: &str = "*";

/// A part of an expression's value.
#[derive(Clone)]
pub(crate) struct Part<'t> {
    pub(crate) value: Node<'t>,
    /// The fields that lead from the value to the part.
    pub(crate) fields: Vec<&'static str>,
    /// The calls that lead to the function of the value, outermost first.
    pub(crate) calls: Vec<Node<'t>>,
}

impl<'t> Part<'t> {
    /// Returns the whole of `value`, in the function that `calls` lead to.
    pub(crate) fn of(value: Node<'t>, calls: &[Node<'t>]) -> Part<'t> {
        Part {
            value,
            fields: Vec::new(),
            calls: calls.to_vec(),
        }
    }

    /// Returns the same part of another expression of the function.
    pub(crate) fn at(&self, value: Node<'t>) -> Part<'t> {
        self.select(value, &self.fields)
    }

    /// Returns the calls, then the value.
    pub(crate) fn frames(&self) -> Vec<Node<'t>> {
        [&self.calls[..], &[self.value]].concat()
    }

    /// Returns the part that this one is a plain copy of, through a variable, field or block.
    pub(crate) fn copied(&self, trees: &Trees<'_>) -> Option<Part<'t>> {
        let (value, name) = (self.value, self.value.name());
        Some(match (value.kind(), &self.fields[..]) {
            (NodeKind::Call, [field, rest @ ..]) if is_variant(name) => {
                self.select(value.child(field.parse().ok()?)?, rest)
            }
            (NodeKind::Struct, [field, rest @ ..]) => {
                let given = value
                    .children()
                    .find(|part| part.kind() == NodeKind::FieldValue && part.name() == *field)?;
                self.select(given.child(0)?, rest)
            }
            (NodeKind::Field, _) => self.within(value.child(0)?, name),
            (NodeKind::Variable, _) => self.in_caller(fixed_source(trees, value, &self.calls)?),
            (NodeKind::Block, _) if !value.expr().is_plain_block() => return None,
            (NodeKind::Await, _) => {
                let is_async = |body| trees.workspace().body(body).kind == BodyKind::AsyncFunction;
                let future = value.child(0)?;
                future
                    .targets()
                    .into_iter()
                    .any(is_async)
                    .then(|| self.at(future))?
            }
            (NodeKind::Arm | NodeKind::Block | NodeKind::Statement, _) => {
                self.at(value.last_child()?)
            }
            (NodeKind::MethodCall, _) if name == "clone" => self.at(value.child(0)?),
            _ => return None,
        })
    }

    /// Returns this part and those from which its value comes unchanged, nearest first. Besides
    /// copies, it follows calls, patterns, pointers and the elements of collections.
    pub(crate) fn sources(self, trees: &'t Trees<'_>, budget: &CallBudget<'_>) -> Vec<Part<'t>> {
        let next = |part: &Part<'t>| part.source(trees).filter(|_| budget.spend());
        std::iter::successors(Some(self), next).collect()
    }

    /// Like [`Self::sources`], for the identity of an object, which a change to its owner may keep.
    /// The list ends where the object [is made](Self::is_made).
    pub(crate) fn owners(self, trees: &'t Trees<'_>, budget: &CallBudget<'_>) -> Vec<Part<'t>> {
        let next = |part: &Part<'t>| {
            (!part.is_made()).then_some(())?;
            let source = part.source(trees).or_else(|| part.mutable_owner());
            source.filter(|_| budget.spend())
        };
        std::iter::successors(Some(self), next).collect()
    }

    /// Returns `true` if each evaluation of the value makes the part anew.
    pub(crate) fn is_made(&self) -> bool {
        let value = self.value;
        if value.kind() == NodeKind::Struct || is_pointer(value) {
            return self.is_inline();
        }
        // Without arguments, as in a derived `default`, there is no older object to point to.
        value.kind() == NodeKind::Call
            && value.does(Behaviour::Creates)
            && value.targets().is_empty()
            && (self.fields.is_empty() || value.child(0).is_none())
    }

    /// Returns `true` if no pointer lies between the value and the part. The parts of a tuple have
    /// no declaration that would tell.
    pub(crate) fn is_inline(&self) -> bool {
        let threads = &self.value.workspace().threads;
        self.fields.iter().all(|field| {
            *field != CONTENT
                && field.parse::<u32>().is_err()
                && !threads.may_point(Name::new(field))
        })
    }

    /// Returns the closure that computes the part, if that is in the content of a `map`.
    pub(crate) fn mapper(&self) -> Option<Node<'t>> {
        let is_mapped =
            self.fields.first() == Some(&CONTENT) && self.value.does(Behaviour::MapsEach);
        let closure = self.value.last_child().filter(|_| is_mapped)?;
        (closure.kind() == NodeKind::Closure).then_some(closure)
    }

    fn source(&self, trees: &'t Trees<'_>) -> Option<Part<'t>> {
        use Behaviour::{ConvertsError, DropsError, KeepsValues, RequiresValue, Views};
        let value = self.value;
        if let Some(closure) = self.mapper() {
            return self.select(value, &self.fields[1..]).result_of(closure);
        }
        if let [target] = value.targets()[..] {
            let callee = trees.of(target).filter(|callee| {
                target.part == 0
                    && callee.body().item.ends_with(value.name())
                    && value
                        .call()
                        .is_none_or(|call| call.dispatch == Dispatch::Direct)
                    && !self.calls.contains(&value)
            })?;
            let result = self.result_of(callee)?;
            return Some(Part {
                calls: self.frames(),
                ..result
            });
        }

        let mut keeping =
            [ConvertsError, DropsError, KeepsValues, RequiresValue, Views].into_iter();
        match (value.kind(), &self.fields[..]) {
            (NodeKind::Call, [CONTENT, rest @ ..]) if matches!(value.name(), "Some" | "Ok") => {
                Some(self.select(value.child(0)?, rest))
            }
            (NodeKind::Tuple, [field, rest @ ..]) => {
                Some(self.select(value.child(field.parse().ok()?)?, rest))
            }
            (NodeKind::Variable, _) if is_fixed(trees, value.binding()?) => {
                self.copied(trees).or_else(|| self.matched())
            }
            (kind, _) if kind == NodeKind::Try || value.does(Behaviour::PanicsOnError) => {
                Some(self.within(value.child(0)?, CONTENT))
            }
            _ if is_pointer(value) || keeping.any(|own| value.does(own)) => {
                Some(self.at(value.child(0)?))
            }
            _ => self.copied(trees),
        }
    }

    /// Returns the same part of the result of a function or closure, unless that has several. A
    /// failure has no content.
    fn result_of(&self, function: Node<'t>) -> Option<Part<'t>> {
        let is_content = self.fields.first() == Some(&CONTENT);
        let mut returns = function
            .own_descendants()
            .filter(|node| node.kind() == NodeKind::Return);
        returns
            .all(|exit| is_content && is_failure(exit))
            .then_some(self.at(function.last_child()?))
    }

    /// Returns the part of the matched or iterated value that a variable of a pattern has.
    fn matched(&self) -> Option<Part<'t>> {
        let binding = self.value.binding()?;
        let (mut part, mut inner) = (self.clone(), binding);
        while let Some(outer) = inner
            .parent()
            .filter(|outer| outer.kind() == NodeKind::Pattern)
        {
            // A wildcard may be `..`, which hides the position.
            let earlier = || outer.children().take_while(|other| *other != inner);
            let has_position = *outer.expr().detail() != Detail::Slice
                && earlier().all(|other| other.kind() != NodeKind::Wildcard);
            let field = match outer.name() {
                "Some" | "Ok" => CONTENT,
                "" if has_position => Name::from(earlier().count().to_string()).as_str(),
                _ => return None,
            };
            (part, inner) = (part.within(outer, field), outer);
        }

        let owner = inner.parent()?;
        match owner.kind() {
            NodeKind::Arm | NodeKind::Let | NodeKind::Matches => {
                Some(part.at(binding.definition()?))
            }
            NodeKind::For => Some(part.within(binding.definition()?, CONTENT)),
            NodeKind::Closure => {
                let call = owner.parent()?;
                let all = call
                    .receiver()
                    .filter(|_| call.does(Behaviour::AppliesClosure))?;
                Some(part.within(all, CONTENT))
            }
            _ => None,
        }
    }

    /// Returns the source of a mutable variable that has the part inline, and is never assigned.
    fn mutable_owner(&self) -> Option<Part<'t>> {
        let is_assigned = |used: Node<'_>| {
            used.parent()
                .is_some_and(|user| user.kind() == NodeKind::Assign && user.child(1) == Some(used))
        };
        let binding = self
            .value
            .binding()
            .filter(|binding| self.is_inline() && !binding.uses().any(is_assigned))?;
        let is_whole = match binding.parent()?.kind() {
            NodeKind::Let => true,
            NodeKind::Function => {
                let function = binding.workspace().function_of(binding.body().id)?;
                let is_named =
                    |pat: &Pat| matches!(*pat, Pat::Bind { name, .. } if name == binding.name());
                binding.name() == "self" || function.params.iter().any(|param| is_named(&param.pat))
            }
            _ => return self.matched(),
        };
        let source = declared_source(self.value, &self.calls).filter(|_| is_whole)?;
        Some(self.in_caller(source))
    }

    fn select(&self, value: Node<'t>, fields: &[&'static str]) -> Part<'t> {
        Part {
            value,
            fields: fields.to_vec(),
            calls: self.calls.clone(),
        }
    }

    fn within(&self, value: Node<'t>, field: &'static str) -> Part<'t> {
        self.select(value, &[&[field], &self.fields[..]].concat())
    }

    fn in_caller(&self, (value, calls): (Node<'t>, &[Node<'t>])) -> Part<'t> {
        Part {
            fields: self.fields.clone(),
            ..Part::of(value, calls)
        }
    }
}

/// Returns `true` for a name in the case of a variant or struct, and not of a constant.
pub(crate) fn is_variant(name: &str) -> bool {
    name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase) && name != "Self"
}

/// Returns `true` for a `?`, and for a `return` of `None` or an error.
pub(crate) fn is_failure(exit: Node<'_>) -> bool {
    let is_error = |value: Node<'_>| matches!(value.name(), "Err" | "None");
    exit.kind() == NodeKind::Try
        || exit.does(Behaviour::Fails)
        || exit.child(0).is_some_and(is_error)
}

/// Returns `true` if the code after a call runs only when the call has not failed.
pub(crate) fn is_checked(call: Node<'_>) -> bool {
    let user = call.ancestors().find(|user| user.kind() != NodeKind::Await);
    user.is_some_and(|user| user.kind() == NodeKind::Try || user.does(Behaviour::PanicsOnError))
}

/// Returns `true` for a call such as `Arc::new`.
fn is_pointer(call: Node<'_>) -> bool {
    is_wrapper(call) && !is_variant(call.name())
}

/// Returns the initialiser or argument of a variable that cannot change, and the calls that lead to
/// the function of that expression.
pub(crate) fn fixed_source<'t, 'c>(
    trees: &Trees<'_>,
    variable: Node<'t>,
    calls: &'c [Node<'t>],
) -> Option<(Node<'t>, &'c [Node<'t>])> {
    is_fixed(trees, variable.binding()?).then(|| declared_source(variable, calls))?
}

/// Like [`fixed_source`], for the first value of any variable.
fn declared_source<'t, 'c>(
    variable: Node<'t>,
    calls: &'c [Node<'t>],
) -> Option<(Node<'t>, &'c [Node<'t>])> {
    let binding = variable.binding()?;
    if binding.parent()?.kind() == NodeKind::Let {
        return Some((binding.definition()?, calls));
    }

    // A closure's frame lies between a parameter and the call that passes it.
    let depth = calls
        .iter()
        .rposition(|call| call.targets().contains(&binding.body().id))?;
    let call = Some(calls[depth])
        .filter(|call| binding.body().item.rsplit("::").next() == Some(call.name()))?;
    Some((argument(variable, call)?, &calls[..depth]))
}

/// Repeats [`fixed_source`] as often as possible.
pub(crate) fn first_source<'t, 'c>(
    trees: &Trees<'_>,
    value: Node<'t>,
    calls: &'c [Node<'t>],
) -> (Node<'t>, &'c [Node<'t>]) {
    let sources = std::iter::successors(Some((value, calls)), |(value, calls)| {
        fixed_source(trees, *value, calls)
    });
    sources.last().unwrap_or((value, calls))
}

/// Returns `true` if a variable is neither mutable nor seen to be a mutable reference.
pub(crate) fn is_fixed(trees: &Trees<'_>, binding: Node<'_>) -> bool {
    let Some(function) = binding
        .parent()
        .filter(|owner| owner.kind() == NodeKind::Function)
    else {
        let is_temporary = binding
            .definition()
            .is_some_and(|value| value.is_borrowed() && Object::of(value, &[]).is_none());
        return !is_temporary
            && matches!(
                binding.expr().detail(),
                Detail::Binding {
                    is_mutable: false,
                    ..
                }
            );
    };
    let Some(def) = trees.workspace().function_of(function.body().id) else {
        return false;
    };
    match &def.self_param {
        Some(receiver) if binding.name() == "self" => receiver.by_ref && !receiver.mutable,
        _ => def.params.iter().any(|param| {
            matches!(param.pat, Pat::Bind { name, mutable: false, .. } if name == binding.name())
                && !matches!(param.ty, TypeRef::Ref(_, pointer) if pointer != Pointer::Shared)
        }),
    }
}
