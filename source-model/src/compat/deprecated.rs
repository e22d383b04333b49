//! Former names of renamed items, kept so that code written against them still builds.
//!
//! Enums are re-exported and not aliased, because `use` cannot reach a variant through an alias.

use crate::{
    Body, BodyId, Condition, LockClass, LockRef, Overlap, Span, Spawn, UnnoticedProblem, Workspace,
};

/// The former name of [`Overlap`].
#[doc(hidden)]
pub use crate::Overlap as Beside;

/// The former name of [`UnnoticedProblem`].
#[doc(hidden)]
pub use crate::UnnoticedProblem as Unheard;

/// The former name of [`Aliasing`].
#[doc(hidden)]
pub use crate::Aliasing as Meeting;

impl Workspace {
    /// Returns `true` if `body` compares the keys of two collection elements: the receivers of the
    /// method calls at `first` and `second`. Comparing values from which the keys are derived
    /// counts too.
    #[deprecated = "use `key_comparisons`"]
    #[must_use]
    pub fn compares_keys(&self, body: BodyId, first: Span, second: Span) -> bool {
        self.key_comparisons(body).compares(first, second)
    }

    /// Returns `true` if any function with the unqualified name `callee` acquires `class`. An
    /// unresolved call of that name may then acquire it too.
    #[deprecated = "use `find_functions` and `reach`"]
    #[must_use]
    pub fn may_acquire_by_name(&self, callee: &str, class: &LockClass) -> bool {
        self.functions()
            .iter()
            .filter(|function| function.path.rsplit("::").next() == Some(callee))
            .flat_map(|function| self.summaries.effects_of(function.bodies[0]))
            .any(|effect| effect.acquisition.lock.class == *class)
    }

    /// The former name of [`Self::runs_concurrently`].
    #[deprecated(note = "renamed to `runs_concurrently`")]
    pub fn runs_beside(&self, first: BodyId, second: BodyId) -> Overlap {
        self.runs_concurrently(first, second)
    }

    /// The former name of [`Self::unnoticed_problem`].
    #[deprecated(note = "renamed to `unnoticed_problem`")]
    pub fn unheard(&self, spawner: &Body, spawn: &Spawn) -> Option<UnnoticedProblem> {
        self.unnoticed_problem(spawner, spawn)
    }

    /// The former name of [`Self::has_exclusive_access`].
    #[deprecated(note = "renamed to `has_exclusive_access`")]
    pub fn is_alone(&self, lock: &LockRef, at: Span) -> bool {
        self.has_exclusive_access(lock, at)
    }

    /// The former name of [`Self::is_during_construction`].
    #[deprecated(note = "renamed to `is_during_construction`")]
    pub fn is_in_making(&self, body: BodyId, at: Span, class: &LockClass) -> bool {
        self.is_during_construction(body, at, class)
    }

    /// The former name of [`Self::is_enabled`].
    #[deprecated(note = "renamed to `is_enabled`")]
    pub fn asks_for(&self, condition: Condition) -> bool {
        self.is_enabled(condition)
    }

    /// The former name of [`Self::is_thread_local`].
    #[deprecated(note = "renamed to `is_thread_local`")]
    pub fn is_own_of_threads(&self, class: &LockClass) -> bool {
        self.is_thread_local(class)
    }

    /// The former name of [`Self::is_passed_to_external_code`].
    #[deprecated(note = "renamed to `is_passed_to_external_code`")]
    pub fn is_given_away(&self, body: BodyId) -> bool {
        self.is_passed_to_external_code(body)
    }
}
