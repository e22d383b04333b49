//! Finds the guards that are held at any position in a function, by the function and by its
//! callers.
//!
//! The function is lowered again, with marks at the start and end of every expression,
//! statement and block. The position is then mapped to one of these marks.

mod callers;
mod marks;
mod unanalysed;

use crate::analysis::guards::marks::GivenGuard;
use crate::analysis::workspace::Workspace;
use crate::base::cfg::CfgExpr;
use crate::base::locks::BodyId;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, LineCol, Span, TextRange};
use crate::body::facts::{Body, ChainStep, Held};
use crate::syntax::ir::Name;

/// The guards held at a position.
#[derive(Clone, Debug)]
pub struct HeldAt {
    /// The position, as an empty span.
    pub span: Span,
    /// The innermost function, closure or async block around the position.
    pub body: BodyId,
    /// The guards that the body holds when it reaches the position.
    pub own: Vec<Held>,
    /// The guards that the body received as arguments and still holds.
    pub given: Vec<GivenGuard>,
    /// The guards that the body also holds somewhere in the rest of the line.
    pub later: Vec<Held>,
    /// The guards that callers hold, the most certain and nearest first.
    pub by_callers: Vec<HeldByCaller>,
    /// The number of calls that are known to run the body.
    pub n_calls: usize,
    /// The reasons why the answer may be incomplete.
    pub gaps: Vec<HeldAtGap>,
}

/// A guard that a direct or indirect caller holds during a call.
#[derive(Clone, Debug)]
pub struct HeldByCaller {
    /// The guard, as the caller sees it.
    pub held: Held,
    /// The calls from the holder to the position's body, outermost first. Never empty.
    pub chain: Vec<ChainStep>,
    /// The first assumption that the chain needs, as a lower-case fragment.
    pub assumption: Option<String>,
}

/// A reason why a [`HeldAt`] may be incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum HeldAtGap {
    /// The position is inside a macro call or other syntax that was not read. The answer is for
    /// its start.
    Unread(Span),
    /// The function has more guards and values than the analysis tracks.
    CutOff,
    /// A call with an unknown target is made under a guard, and has the function's name.
    UnknownCall(Span),
    /// The body is started as a task or thread here, so it does not run under the starter's guards.
    Spawned(Span),
}

/// The reason why nothing can be said about a position.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HeldAtError {
    /// The file is shorter. The number is that of its lines.
    #[error("the file has only {0} lines")]
    PastEnd(usize),
    /// The position is in no function.
    #[error("it is in no function body; for a macro that expands to expressions, ask at its call")]
    NoFunction,
    /// The position is in test code, which was not loaded.
    #[error("it is test code, which is analysed only with `--all-targets`")]
    TestCode,
    /// The position is in code whose `cfg` predicate is false.
    #[error("`cfg({0})` is false in this build; `--features` and `--cfg` select another")]
    Disabled(CfgExpr),
    /// The position is in code that could not be parsed, for this reason.
    #[error("this part of the file was not read: {0}")]
    Unparsed(String),
    /// No path through this function reaches the position.
    #[error("no path through `{0}` reaches it: each jumps away, returns or panics before")]
    Unreachable(Name),
}

impl Workspace {
    /// Returns the guards held at a position. Without a column, the position is the line's first
    /// character that is no white space. The result has several entries if the code is part of
    /// several functions, as in a file that two crates include.
    ///
    /// # Errors
    /// Fails if the position is not in reachable, analysed code of a function.
    pub fn held_at(
        &self,
        file: FileId,
        line: u32,
        column: Option<u32>,
    ) -> Result<Vec<HeldAt>, HeldAtError> {
        #[expect(
            clippy::disallowed_methods,
            reason = "the user names a position in the text"
        )]
        let text = self.file(file).text();
        let code = text.lines().nth(line.saturating_sub(1) as usize);
        let code = code.ok_or_else(|| HeldAtError::PastEnd(text.lines().count()))?;
        let indent = code.chars().take_while(|char| char.is_whitespace()).count();
        let first = crate::base::ids::position(indent) + 1;
        let start = LineCol {
            line,
            column: column.unwrap_or(first).max(first),
        };
        let at = Span {
            file,
            range: TextRange { start, end: start },
        };

        in_pool(|| {
            let functions = self.functions_around(at);
            if let Some(cause) = unanalysed::cause(&self.sources, at) {
                return Err(cause);
            }
            let index = self.definitions();
            let found = functions
                .iter()
                .map(|function| marks::guards_at(self, index, function, at));
            let found = innermost(found.collect())?;
            Ok(found
                .into_iter()
                .map(|guards| callers::add(self, index, guards))
                .collect())
        })
    }

    /// Returns the innermost functions that contain `at`.
    fn functions_around(&self, at: Span) -> Vec<&Body> {
        let around = || {
            let functions = self.bodies.iter().filter(|body| body.id.part == 0);
            functions.filter(|body| has_position(body.span, at))
        };
        around()
            .filter(|outer| !around().any(|inner| is_strictly_within(inner.span, outer.span)))
            .collect()
    }
}

/// Keeps the answers whose code fits the position most closely. All functions that one macro call
/// defines have the call's span, but only some of them contain the code of a given argument.
fn innermost(
    found: Vec<Result<marks::OwnGuards, HeldAtError>>,
) -> Result<Vec<marks::OwnGuards>, HeldAtError> {
    let error = found
        .iter()
        .find_map(|result| result.as_ref().err().cloned());
    let mut found: Vec<_> = found.into_iter().flatten().collect();
    let spans: Vec<Span> = found.iter().map(|guards| guards.around).collect();
    found.retain(|guards| {
        !spans
            .iter()
            .any(|it| is_strictly_within(*it, guards.around))
    });
    if found.is_empty() {
        return Err(error.unwrap_or(HeldAtError::NoFunction));
    }
    Ok(found)
}

/// Returns `true` if the character at the start of `at` is part of `span`.
fn has_position(span: Span, at: Span) -> bool {
    span.file == at.file && (span.range.start..span.range.end).contains(&at.range.start)
}

fn is_strictly_within(inner: Span, outer: Span) -> bool {
    inner != outer && outer.contains(inner)
}
