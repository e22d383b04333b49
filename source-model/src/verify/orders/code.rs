//! The side tables from which orders are decided: the sites of each function, and the meaning of
//! the nodes of its typed body.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rayon::prelude::*;

use crate::analysis::typed::NodeId;
use crate::analysis::workspace::Workspace;
use crate::base::pool::in_pool;
use crate::base::span::Span;
use crate::body::typed::{ExprId, ExprRef, NodeKind, TypedBody};
use crate::syntax::ir::Name;
use crate::types::index::Index;
use crate::verify::prover::Subject;

/// A variable, as its unit and the id of its binding. Later declarations are greater.
pub(super) type Var = (usize, ExprId);

/// A variant, as the path of its enum and its position there.
pub(super) type Variant = (Name, usize);

/// The tables of all functions of a workspace.
#[derive(Debug, Default)]
pub(crate) struct Program {
    pub(super) functions: BTreeMap<u32, Routine>,
    /// The functions that may run each function.
    pub(super) users: BTreeMap<u32, BTreeSet<u32>>,
    /// The functions that call each function by a resolved call, or may run it without naming it.
    pub(super) direct_users: BTreeMap<u32, BTreeSet<u32>>,
    /// The functions with a site that has each name.
    pub(super) mentions: BTreeMap<Name, BTreeSet<u32>>,
    /// The functions with a site of the kind `Stored`.
    pub(super) with_stored: Vec<u32>,
    /// The external functions without a declaration whose result is awaited somewhere.
    pub(super) awaited: BTreeSet<Name>,
}

/// One function, with its tables.
#[derive(Debug, Default)]
pub(super) struct Routine {
    pub(super) path: Name,
    /// The paths that name the function: its own, and that of the trait method it implements.
    pub(super) paths: Vec<Name>,
    pub(super) span: Span,
    pub(super) is_async: bool,
    pub(super) is_test: bool,
    /// The function's code, followed by the initialiser of each constant or static that it uses.
    pub(super) units: Vec<Unit>,
    /// The closures and async blocks, followed by the function's own body.
    pub(super) parts: Vec<Part>,
    pub(super) sites: Vec<Site>,
    /// The sites of each closure or future that may be stored, with `true` for a future.
    pub(super) escapes: Vec<(Range<usize>, bool)>,
    /// The site that stands for the `Drop` implementations and operators that the function runs.
    pub(super) implicit: usize,
}

/// The body of a function, closure or async block.
#[derive(Clone, Debug)]
pub(super) struct Part {
    pub(super) params: Vec<Pattern>,
    pub(super) unit_idx: usize,
    pub(super) code: ExprId,
    /// The part that an async closure returns, instead of running its code.
    pub(super) returns: Option<usize>,
    pub(super) is_future: bool,
    pub(super) sites: Range<usize>,
    /// The captured variables, with `true` if the body may change them.
    pub(super) captures: BTreeMap<Var, bool>,
}

/// A call, a constructor, or code that is not followed.
#[derive(Debug, Default)]
pub(super) struct Site {
    pub(super) span: Span,
    pub(super) name: Name,
    pub(super) kind: Kind,
    /// The node of a call in the function's own code.
    pub(super) node: Option<NodeId>,
    /// The paths that certainly name the callee. The first is the canonical one.
    pub(super) paths: Vec<Name>,
    /// The workspace functions of which one runs.
    pub(super) targets: Vec<u32>,
    /// The names of unresolved callees. Each may be any event of that name.
    pub(super) words: Vec<Name>,
    /// The workspace functions that may run although the call is not resolved to them.
    pub(super) guesses: Vec<u32>,
    /// The trait implementations that may run although they are not named.
    pub(super) hidden: Vec<u32>,
    pub(super) output: Output,
    /// `true` if the call is made for its effect: it yields nothing, or its result is dropped.
    pub(super) is_command: bool,
    /// The hand-written futures that the call's result may be.
    pub(super) polls: Vec<u32>,
    /// The variant that a constructor builds.
    pub(super) variant: Option<Variant>,
    /// `true` for a spawn whose task is joined through its handle only.
    pub(super) needs_handle: bool,
    /// `true` for such a spawn whose handle is dropped.
    pub(super) is_detached: bool,
    /// `true` for a spawn whose task ends with a scope.
    pub(super) is_scoped: bool,
}

/// The result of a call, as far as it decides when the call's work is done.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Output {
    #[default]
    Plain,
    Future,
    Unknown,
    Never,
}

/// The effect of a site on the closures and futures among its operands.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Kind {
    /// A function of the workspace, which is followed.
    Own,
    /// A struct or variant.
    Constructor,
    /// A function that may run or keep its operands.
    #[default]
    Foreign,
    /// A function that returns its first operand, such as `Box::pin`.
    Wraps,
    Drops,
    Spawns,
    /// A function that polls a future to its end.
    Blocks,
    /// A function such as `timeout`, whose future may cancel the operand.
    Races,
    CallsOnce,
    /// A function that calls its closures any number of times.
    Visits,
    /// An iterator adapter, whose closures run when its result is consumed.
    Adapts,
    /// A method of `Option`, `Result` or `bool`. It calls its closure if the receiver's tag is
    /// `runs_on`, and `yields` is indexed by that tag.
    Selects {
        runs_on: bool,
        yields: [Yields; 2],
    },
    /// A closure or future of unknown origin.
    Stored {
        is_future: bool,
    },
    /// A macro that is not expanded, or a construct that only needs a location.
    Syntax,
}

/// The result of a method of `Option`, `Result` or `bool`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Yields {
    Same,
    Unknown,
    Closure,
    Panic,
}

/// A pattern. The tag of a value is `true` for `true`, `Some` and `Ok`, and `false` for `false`,
/// `None` and `Err`.
#[derive(Clone, Debug, Default)]
pub(super) struct Pattern {
    /// The tag that a value needs in order to match.
    pub(super) tag: Option<bool>,
    /// `true` if every value with that tag matches.
    pub(super) is_total: bool,
    /// The variable that receives the whole value.
    pub(super) whole: Option<Var>,
    /// All variables that the pattern binds.
    pub(super) bound: Range<Var>,
    pub(super) variants: Option<Variants>,
}

/// The variants of a workspace enum that a pattern can match.
#[derive(Clone, Debug)]
pub(super) struct Variants {
    pub(super) any_of: Vec<Variant>,
    /// `true` if every value of these variants matches.
    pub(super) is_total: bool,
}

/// A test of an expression over local variables.
#[derive(Clone, Copy, Debug)]
pub(super) struct Choice {
    /// The expression's latest variable, and a hash that equal expressions share.
    pub(super) key: (Var, u64),
    pub(super) site: usize,
    /// `true` if the expression has no call, so that a loop cannot expect it to change by itself.
    pub(super) is_fixed: bool,
}

/// A typed body, and the annotations of the nodes that have one.
#[derive(Debug)]
pub(super) struct Unit {
    pub(super) body: TypedBody,
    pub(super) annotations: BTreeMap<ExprId, Annotation>,
}

/// The facts about a node that need its types or resolved names.
#[derive(Debug, Default)]
pub(super) struct Annotation {
    pub(super) meaning: Meaning,
    /// The site of the stored closure or future that the value is, unless it is known.
    pub(super) or_stored: Option<usize>,
    /// The site at which the value is put where it is not tracked.
    pub(super) escape: Option<usize>,
    /// The test that a condition is, with 1 if it is negated; or that of an arm, with its outcome.
    pub(super) choice: Option<(Choice, u64)>,
}

/// The resolved meaning of a node. A `usize` is the index of a site, unless it says otherwise.
#[derive(Debug, Default)]
pub(super) enum Meaning {
    /// The kind of the node says all.
    #[default]
    Plain,
    /// A use of a variable that cannot change it.
    Inspected,
    Pattern(Box<Pattern>),
    /// An expression that is `true` if the child matches the pattern, or the opposite.
    Test {
        operand: ExprId,
        pattern: Box<Pattern>,
        is_negated: bool,
    },
    /// `None`.
    Tag(bool),
    /// A `cfg!`, with its value and the builds in which it has the other value.
    Cfg(usize, bool, Box<Subject>),
    /// A constant or static: its unit, and the expressions there that run at this use.
    Initialiser(usize, Vec<ExprId>),
    /// A closure or async block, by the index of its part.
    Part(usize),
    /// A function or constructor that is used as a value.
    Item(usize),
    Call(usize),
    /// A constructor with fields, and the tag of its result.
    Construct(usize, Option<bool>),
    /// A call of the first child.
    Apply(usize),
    /// An `.await`, `select!` or `for`, which runs the code in its operands.
    Drives(usize),
    /// A `join!`, with `true` for `try_join!`.
    Join(usize, bool),
    /// A macro that yields its only argument.
    Identity,
    /// A macro that returns an error or panics: always, or if its first argument is false.
    Fails {
        returns: bool,
        has_condition: bool,
    },
    /// A macro that may not evaluate its arguments, with `true` if it may also return.
    Macro(usize, bool),
}

impl Routine {
    /// Returns the function's own code.
    pub(super) fn body(&self) -> &TypedBody {
        &self.units[0].body
    }
}

impl Pattern {
    /// Returns the pattern that exactly the values with this tag match.
    pub(super) fn of_tag(tag: bool) -> Pattern {
        Pattern {
            tag: Some(tag),
            is_total: true,
            ..Pattern::default()
        }
    }
}

/// Returns the receiver and arguments of a call.
pub(super) fn call_operands(call: ExprRef<'_>) -> impl Iterator<Item = ExprRef<'_>> {
    call.children()
        .skip(usize::from(call.kind() == NodeKind::Call))
}

/// Returns the binding of which an assignment to `place` changes a part.
pub(super) fn written_binding(place: ExprRef<'_>) -> Option<ExprRef<'_>> {
    std::iter::successors(Some(place), |outer| outer.child(0)).find_map(ExprRef::binding)
}

/// Returns `true` if a statement is its block's value, which only its `cfg` keeps from being the
/// tail.
pub(super) fn is_conditional_tail(statement: ExprRef<'_>) -> bool {
    statement.cfg_of(NodeKind::Statement).is_some()
        && statement
            .child(0)
            .is_some_and(|value| value.range().end == statement.range().end)
}

/// Returns the guard of a `match` arm, or the future of a `select!` arm.
pub(super) fn arm_head(arm: ExprRef<'_>) -> Option<ExprRef<'_>> {
    arm.child(2)?;
    arm.child(usize::from(arm.kind() == NodeKind::Arm))
}

/// Returns the precondition of a `select!` arm.
pub(super) fn precondition(arm: ExprRef<'_>) -> Option<ExprRef<'_>> {
    arm.child(3).and(arm.child(2))
}

impl Program {
    pub(super) fn of(workspace: &Workspace) -> Program {
        let ids: Vec<u32> = workspace
            .bodies()
            .iter()
            .filter(|body| body.id.part == 0)
            .map(|body| body.id.function)
            .collect();
        let lowered: Vec<_> = in_pool(|| {
            let index: &Index = workspace.definitions();
            let mut named: BTreeMap<Name, Vec<u32>> = BTreeMap::new();
            for id in &ids {
                let name = index.fns[*id as usize].name;
                named.entry(name).or_default().push(*id);
            }
            let impls = super::hidden::library_impls(index);
            let lower =
                |id: &u32| super::annotate::routine(workspace, index, (&named, &impls), *id);
            ids.par_iter().map(lower).collect()
        });

        let mut program = Program::default();
        for (id, (routine, awaited)) in ids.into_iter().zip(lowered) {
            for site in &routine.sites {
                for used in site.targets.iter().chain(&site.guesses) {
                    program.users.entry(*used).or_default().insert(id);
                }
                for used in site.targets.iter().chain(&site.hidden).chain(&site.polls) {
                    program.direct_users.entry(*used).or_default().insert(id);
                }
                for name in site.words.iter().chain([&site.name]) {
                    program.mentions.entry(*name).or_default().insert(id);
                }
            }
            let is_stored = |site: &Site| matches!(site.kind, Kind::Stored { .. });
            if routine.sites.iter().any(is_stored) {
                program.with_stored.push(id);
            }
            program.awaited.extend(awaited);
            program.functions.insert(id, routine);
        }
        program
    }

    /// Returns `true` if the work of a call is only done when its result is polled.
    pub(super) fn is_future(&self, site: &Site) -> bool {
        let is_awaited = |path: &Name| self.awaited.contains(path);
        site.output == Output::Future
            || (site.output == Output::Unknown && site.paths.first().is_some_and(is_awaited))
    }
}
