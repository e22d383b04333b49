//! Rewrites that move the end of a guard scope. Each checks its preconditions on the function's
//! code, tokens and types, and either returns new text or names the precondition that fails.
//!
//! No rewrite edits the arguments or the definition of a macro.

mod bind_value;
mod defer_removal;
mod drop_guard;
mod exact_types;
mod layout;
mod name_guard;
mod site;
mod value_types;

use std::ops::Range;

use crate::analysis::workspace::Workspace;
use crate::base::locks::BodyId;
use crate::base::pool::in_pool;
use crate::base::span::{FileId, Span};
use crate::body::facts::Held;

use site::Site;

/// A replacement for one range of a file's text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Rewrite {
    /// The file.
    pub file: FileId,
    /// The replaced bytes of the file's text.
    pub bytes: Range<usize>,
    /// The new text, with the file's line endings and indentation.
    pub text: String,
    /// A description of the change, as a lower-case fragment.
    pub summary: String,
}

/// The kind of a rewrite.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum RewriteKind {
    /// Collects the keys that a loop removes from the map it iterates, and removes them afterwards.
    DeferRemoval,
    /// Binds the value that a temporary guard yields, before the construct that keeps the guard.
    BindValue,
    /// Drops a named guard before an await.
    DropGuard,
    /// Names a guard that `_` drops at once.
    NameGuard,
}

/// A precondition of a rewrite that does not hold, or cannot be shown to hold.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum Refusal {
    /// The code is an argument or the result of a macro.
    #[error("the code is in a macro")]
    InMacro,
    /// The code has a form that the rewrite does not handle.
    #[error("{0}")]
    Form(&'static str),
    /// The expression's type is unknown, or may contain a reference.
    #[error("`{0}` may borrow from the guard")]
    MayBorrow(String),
    /// The guard, or a variable that borrows from it, is still needed.
    #[error("`{0}` is used at or after the await")]
    UsedLater(String),
    /// The guard's only purpose is to exclude other code.
    #[error("`{0}` is held only to exclude others, so dropping it would remove that protection")]
    OnlyExcludes(String),
    /// A longer-lived guard would borrow a variable that later code may change or move.
    #[error("a named guard would borrow `{0}`, which later code may change or move")]
    WouldBorrow(String),
    /// A longer-lived guard would be held during the given operation.
    #[error("a named guard would be held while {0}")]
    WouldBeHeld(String),
    /// The loop can be left in a way that skips the code after it.
    #[error("`{0}` may leave the loop before the collected keys are removed")]
    LeavesLoop(String),
}

impl Workspace {
    /// Returns a rewrite of the function of `body` after which `guard` is no longer held at `at`.
    /// For [`RewriteKind::NameGuard`], `at` is the location that discards the guard.
    ///
    /// # Errors
    /// Fails with the first precondition that does not hold.
    pub fn rewrite(
        &self,
        kind: RewriteKind,
        body: BodyId,
        guard: &Held,
        at: Span,
    ) -> Result<Rewrite, Refusal> {
        in_pool(|| {
            let site = Site::of(self, body.function)?;
            let origin = guard
                .chain
                .first()
                .map_or(guard.acquisition.span, |step| step.span);
            if origin.file != site.file || at.file != site.file {
                return Err(Refusal::InMacro);
            }

            let (origin, at) = (origin.range, at.range);
            match kind {
                RewriteKind::DeferRemoval => defer_removal::rewrite(&site, guard, origin, at),
                RewriteKind::BindValue => bind_value::rewrite(&site, origin, at),
                RewriteKind::DropGuard => drop_guard::rewrite(&site, guard, origin, at),
                RewriteKind::NameGuard => name_guard::rewrite(&site, guard, origin),
            }
        })
    }

    /// Returns the workspace with new text in some files. Nothing is written to disk.
    ///
    /// # Errors
    /// Fails with the parser's message if a text is not valid Rust.
    pub fn with_file_texts(&self, texts: Vec<(FileId, String)>) -> Result<Workspace, String> {
        let mut sources = self.sources.clone();
        for (file, text) in texts {
            if let Some((line, message)) = in_pool(|| crate::syntax::lower::syntax_error(&text)) {
                return Err(format!("line {line}: {message}"));
            }
            sources = sources.with_text(file, text);
        }
        Ok(Workspace::analyse(sources))
    }
}
