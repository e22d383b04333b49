//! The outline of a function: its control flow, its calls, and the values that decide a branch or
//! run later.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rayon::prelude::*;

use crate::analysis::workspace::Workspace;
use crate::base::pool::in_pool;
use crate::base::span::Span;
use crate::syntax::ir::Name;
use crate::types::index::Index;
use crate::verify::prover::Subject;

/// A variable of a function. Later declarations have higher numbers.
pub(super) type Var = usize;

/// A variant, as the path of its enum and its position there.
pub(super) type Variant = (Name, usize);

/// The outlines of all functions of a workspace.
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

/// The outline of one function.
#[derive(Debug, Default)]
pub(super) struct Routine {
    pub(super) path: Name,
    /// The paths that name the function: its own, and that of the trait method it implements.
    pub(super) paths: Vec<Name>,
    pub(super) span: Span,
    pub(super) is_async: bool,
    pub(super) is_test: bool,
    /// The closures and async blocks, followed by the function's own body.
    pub(super) parts: Vec<Part>,
    pub(super) sites: Vec<Site>,
    /// The sites of each closure or future that may be stored, with `true` for a future.
    pub(super) escapes: Vec<(Range<usize>, bool)>,
    /// The site that stands for the `Drop` implementations and operators that the function runs.
    pub(super) implicit: usize,
}

/// The body of a function, closure or async block.
#[derive(Debug, Default)]
pub(super) struct Part {
    pub(super) params: Vec<Pattern>,
    pub(super) code: Code,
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
    /// The expression's latest variable, and a name that equal expressions share.
    pub(super) key: (Var, Name),
    pub(super) site: usize,
    /// `true` if the expression has no call, so that a loop cannot expect it to change by itself.
    pub(super) is_fixed: bool,
}

/// An arm of a `match`, or a handler of a `select!`.
#[derive(Debug)]
pub(super) struct Arm {
    pub(super) span: Span,
    pub(super) pattern: Pattern,
    pub(super) guard: Option<Code>,
    pub(super) body: Code,
}

/// An expression. A `usize` is the index of a site, unless the variant says otherwise.
#[derive(Debug, Default)]
pub(super) enum Code {
    #[default]
    Unknown,
    Tag(bool),
    /// A `cfg!`, with its value and the builds in which it has the other value.
    Cfg(usize, bool, Box<Subject>),
    Read(Var),
    /// A use of a variable that may change it.
    Lend(Var),
    Bind(Pattern, Box<Code>),
    /// Statements, and the first variable that they declare. The last one gives the value.
    Block(Var, Vec<Code>),
    /// A value that is put where it is not tracked.
    Store(usize, Box<Code>),
    /// A value that is a stored closure or future, unless it is known.
    OrStored(usize, Box<Code>),
    Test(Pattern, Box<Code>),
    /// The code that runs if a test has the named outcome.
    Chosen(Choice, Name, Box<Code>),
    /// An assignment to a variable or to a part of it, after which its tests may differ.
    Written(Var),
    /// The condition and the two branches. An `if` has the location of its condition.
    Branch(Option<Span>, Box<[Code; 3]>),
    Match(Box<Code>, Vec<Arm>),
    /// A loop with its label.
    Loop(usize, Box<Code>),
    /// A block with its label.
    Labelled(usize, Box<Code>),
    /// A jump to the end of a label.
    Break(usize, Box<Code>),
    /// A jump to the start of a label.
    Continue(usize),
    Return(Span, Box<Code>),
    Try(Span, Box<Code>),
    Panic,
    /// A closure or async block, by the index of its part.
    Part(usize),
    /// A function or constructor that is used as a value.
    Item(usize),
    Call(usize, Vec<Code>),
    /// A call of the first operand.
    Apply(usize, Vec<Code>),
    Await(usize, Box<Code>),
    /// The futures of a `select!`, and one handler for each.
    Select(usize, Vec<Code>, Vec<Arm>),
    /// The futures of a `join!`, with `true` for `try_join!`.
    Join(usize, Vec<Code>, bool),
    /// The arguments of a macro that may not evaluate them, with `true` if it may also return.
    Macro(usize, Box<Code>, bool),
}

impl Program {
    pub(super) fn of(workspace: &Workspace) -> Program {
        let ids: Vec<u32> = workspace.starts.keys().copied().collect();
        let lowered: Vec<_> = in_pool(|| {
            let index: &Index = workspace.definitions();
            let mut named: BTreeMap<Name, Vec<u32>> = BTreeMap::new();
            for id in &ids {
                let name = index.fns[*id as usize].name;
                named.entry(name).or_default().push(*id);
            }
            let impls = super::hidden::library_impls(index);
            let lower = |id: &u32| super::lower::routine(workspace, index, (&named, &impls), *id);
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
