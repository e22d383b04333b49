//! Drops a named guard before the outermost statement that contains an await and follows the
//! guard's last use.
//!
//! Nothing that borrows from the guard may be used or dropped later. The statements in between are
//! read in order: a variable that one of them binds may borrow, unless its type has no lifetime.
//!
//! **Drop the guard before the await** (`guard-across-await`).
//!
//! - No later code names the guard, not even in a format string or under a false `cfg`.
//! - No variable that may borrow from the guard is used later or has a destructor.
//! - The guard has been used. One that only excludes others, such as `_turn` or the guard of a
//!   `Mutex<()>`, stays.

use std::ops::Range;

use super::site::{Site, outwards};
use super::value_types::parts_of;
use super::{Refusal, Rewrite};
use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::tokens;
use crate::body::facts::Held;
use crate::body::typed::{ExprRef, NodeKind};
use crate::syntax::ir::Name;
use crate::types::Ty;

/// The guard and the variables that may borrow from it.
struct Borrowers<'a> {
    site: &'a Site<'a>,
    /// The guard's name comes first.
    names: Vec<Name>,
    is_used: bool,
}

pub(super) fn rewrite(
    site: &Site<'_>,
    guard: &Held,
    origin: TextRange,
    at: TextRange,
) -> Result<Rewrite, Refusal> {
    let name = guard.variable.ok_or(UNBOUND)?;
    if !guard.must {
        return Err(Refusal::Form("the guard is held on only some paths"));
    }
    let wait = site.node_at(at).ok_or(UNBOUND)?;
    let (block, bound) = scope_of(site, wait, name, origin).ok_or(UNBOUND)?;
    let mut path = Vec::from_iter(outwards(wait).take_while(|outer| block.contains(*outer)));
    path.reverse();
    if path.is_empty() || path.iter().any(|outer| outer.is_closure()) {
        return Err(UNBOUND);
    }
    site.plain_node_at(bound.range())?;
    let scope = site.bytes(bound.range()).end..site.bytes(block.range()).end;
    if site.mentions(scope.clone(), "unsafe") {
        return Err(Refusal::Form("`unsafe` code may rely on the lock"));
    }

    let mut borrowers = Borrowers {
        site,

        names: vec![name],
        is_used: false,
    };
    let statement = borrowers.first_free(&path, origin.end, scope.end)?;
    if !borrowers.is_used || name.starts_with('_') {
        return Err(Refusal::OnlyExcludes(name.to_string()));
    }
    let before_await = TextRange {
        start: origin.end,
        end: at.start,
    };
    check_uses(site, name, before_await)?;

    // The call follows the previous statement, so that a comment stays with the next one.
    let previous = site.token_before(statement).end;
    let between = &site.text[previous..statement];
    let is_outside_comments = |at: &usize| !tokens(between).any(|token| token.bytes().contains(at));
    let mut breaks = between.match_indices('\n').map(|(at, _)| at);
    let written = site
        .source(bound.range())
        .rsplit(' ')
        .next()
        .unwrap_or(&name);
    let call = format!("{}({written});", site.drop_function());
    let (at, text) = match breaks.find(is_outside_comments) {
        Some(at) => (
            previous + between[..at].trim_end_matches('\r').len(),
            site.layout(statement).line() + &call,
        ),
        None => (statement, call + " "),
    };
    Ok(site.rewrite(at..at, text, format!("dropped `{name}` before the await")))
}

const UNBOUND: Refusal = Refusal::Form(
    "no `let`, `if let` or arm around the await binds the guard where it is acquired",
);

/// Checks that within `range` the variable holds only a guard of some data, and is not moved.
fn check_uses(site: &Site<'_>, name: Name, range: TextRange) -> Result<(), Refusal> {
    let is_use = |expr: &ExprRef<'_>| expr.kind() == NodeKind::Variable && expr.ident() == name;
    for expr in site.exprs_in(range).filter(is_use) {
        let ty = &expr.value.ty;
        let guards_nothing = |part: &Ty| {
            site.index.is_guard(part) && matches!(part.args(), [Ty::Tuple(data)] if data.is_empty())
        };
        if parts_of(ty).into_iter().any(guards_nothing) {
            return Err(Refusal::OnlyExcludes(name.to_string()));
        }

        let has_other_parts = match ty {
            Ty::Adt(id, _) if !site.index.is_model_type(*id) => {
                site.index.field_types(*id).len() > 1
            }
            other => matches!(other, Ty::Tuple(_) | Ty::Slice(_) | Ty::Ref(_)),
        };
        if has_other_parts {
            return Err(Refusal::Form("the variable holds more than the guard"));
        }
        if expr.user().is_some_and(|user| {
            matches!(user.kind(), NodeKind::Statement | NodeKind::Try)
                || user.macro_name().is_some()
        }) {
            return Err(Refusal::Form("earlier code may move the guard"));
        }
    }
    Ok(())
}

/// Returns the scope and the binding of the variable `name` at `wait`, if it is the guard that was
/// acquired at `origin`.
fn scope_of<'a>(
    site: &'a Site<'_>,
    wait: ExprRef<'a>,
    name: Name,
    origin: TextRange,
) -> Option<(ExprRef<'a>, ExprRef<'a>)> {
    let named = site
        .variables()
        .filter(|binding| binding.ident() == name && binding.id < wait.id);
    let (scope, binding) = named.rev().find_map(|binding| {
        let scope = binding.ancestors().find(|outer| {
            !outer.is_pattern()
                && !matches!(
                    outer.kind(),
                    NodeKind::Let | NodeKind::Matches | NodeKind::Operator
                )
        })?;
        scope.contains(wait).then_some((scope, binding))
    })?;
    let declaration = binding.declaration();
    let block = match declaration.kind() {
        NodeKind::Let if !declaration.contains(wait) => scope,
        NodeKind::Match => scope.children().last()?,
        // A later `let` of a chain may borrow from the guard.
        NodeKind::Matches
            if declaration.macro_name().is_none() && scope.child(0) == Some(declaration) =>
        {
            scope.child(1)?
        }
        _ => return None,
    };
    (declaration.child(0)?.range().contains(origin) && !binding.is_by_ref())
        .then_some((block, binding))
}

impl Borrowers<'_> {
    /// Returns the first byte of the outermost statement of `path` from which no borrower is used
    /// before the byte `end`. The guard exists from `start` on.
    fn first_free(
        &mut self,
        path: &[ExprRef<'_>],
        start: LineCol,
        end: usize,
    ) -> Result<usize, Refusal> {
        let mut needed = self.names[0];
        for pair in path.windows(2) {
            let (part, child) = (pair[0], pair[1]);
            match (part.kind(), part.child(0).filter(|head| *head != child)) {
                _ if is_macro(self.site, part) => break,
                (NodeKind::Block, _) => {
                    let is_between = |sibling: &ExprRef<'_>| {
                        start <= sibling.range().start && sibling.range().end <= child.range().start
                    };
                    for statement in part.children().filter(is_between) {
                        self.read(statement)?;
                    }
                    let at = self.site.bytes(child.range()).start;
                    match self.used_in(at..end) {
                        Some(name) => needed = name,
                        None if self.site.starts_statement(at) => return Ok(at),
                        None => return Err(Refusal::Form("the statement has an attribute")),
                    }
                }
                (NodeKind::Let | NodeKind::Statement | NodeKind::Arm, _) => {}
                (NodeKind::If, Some(cond)) => match cond
                    .descendants()
                    .any(|inner| inner.kind() == NodeKind::Matches && inner.macro_name().is_none())
                {
                    true => self.read_scrutinee(cond)?,
                    false => self.read(cond)?,
                },
                (NodeKind::Match, Some(scrutinee)) => {
                    self.read_scrutinee(scrutinee)?;
                    let arms = part.nearest_below(|arm| arm.kind() == NodeKind::Arm);
                    for condition in arms.filter_map(|arm| arm.child(2).and(arm.child(1))) {
                        self.read_scrutinee(condition)?;
                    }
                }
                _ => break,
            }
        }
        Err(Refusal::UsedLater(needed.to_string()))
    }

    fn used_in(&self, bytes: Range<usize>) -> Option<Name> {
        let mut names = self.names.iter().copied();
        names.find(|name| self.site.mentions(bytes.clone(), name))
    }

    /// Fails if a scrutinee uses a borrower, because its temporaries live through the branches.
    fn read_scrutinee(&self, scrutinee: ExprRef<'_>) -> Result<(), Refusal> {
        match self.used_in(self.site.bytes(scrutinee.range())) {
            Some(_) => Err(Refusal::MayBorrow(self.site.quoted(scrutinee.range()))),
            None => Ok(()),
        }
    }

    /// Adds the borrowers that a statement or condition creates. Fails if one of them has a
    /// destructor, or if an older variable may receive a borrow.
    fn read(&mut self, part: ExprRef<'_>) -> Result<(), Refusal> {
        let (site, bytes) = (self.site, self.site.bytes(part.range()));
        if self.used_in(bytes.clone()).is_none() {
            return Ok(());
        }
        self.is_used = true;
        if site.may_clone_reference(part.range()) {
            return Err(Refusal::MayBorrow(site.quoted(part.range())));
        }

        let mut older = site.variables().filter(|variable| {
            // An async function moves its parameters into variables, whose lifetimes are inferred.
            (variable.declaration().kind() != NodeKind::Function || site.is_mutable(*variable))
                && variable.id < part.id
                && !self.names.contains(&variable.ident())
                && site.mentions(bytes.clone(), &variable.ident())
        });
        if let Some(receiver) = older.find(|variable| self.may_receive(*variable, part.range())) {
            return Err(Refusal::MayBorrow(receiver.ident().to_string()));
        }
        // Another build may have the statement, whose types are unknown.
        let enabled = part.child(0).filter(|_| part.kind() == NodeKind::Disabled);
        let Some(part) = enabled.or(part.is_statement().then_some(part)) else {
            return Ok(());
        };
        let bound = Vec::from_iter(part.declared());
        let init = part.child(0).filter(|init| !init.is_pattern());
        let (Some(init), Some(first)) = (init, bound.first()) else {
            // A macro can declare a variable that its arguments name.
            let declares =
                site.words(bytes).contains(&"let") && init.is_some_and(|call| is_macro(site, call));
            return if declares {
                Err(Refusal::InMacro)
            } else {
                Ok(())
            };
        };
        if site.is_detached(init) && bound.iter().all(|binding| !binding.is_by_ref()) {
            return Ok(());
        }

        // A borrowed temporary lives as long as the variable, and may have a destructor.
        let words = site.words(site.bytes(init.range()));
        let may_extend = words.contains(&"&") || bound.iter().any(|binding| binding.is_by_ref());
        let is_plain = site.is_plain(init.ty()) && !site.words(bytes).contains(&"dyn");
        if !is_plain || (may_extend && words.contains(&"(")) {
            return Err(Refusal::MayBorrow(first.ident().to_string()));
        }
        self.names
            .extend(bound.iter().map(|binding| binding.ident()));
        Ok(())
    }

    /// Returns `true` if code within `range` may store a borrow in the variable.
    fn may_receive(&self, variable: ExprRef<'_>, range: TextRange) -> bool {
        let site = self.site;
        let is_use = |expr: &ExprRef<'_>| {
            expr.kind() == NodeKind::Variable && expr.ident() == variable.ident()
        };
        let is_harmless = |expr: ExprRef<'_>| {
            let writable = match &expr.value.ty {
                Ty::Ref(target) if !site.is_mutable(variable) => &**target,
                other => other,
            };
            expr.user()
                .is_some_and(|user| user.kind() == NodeKind::Formatted)
                || site.is_owned(writable)
        };
        let uses: Vec<ExprRef<'_>> = site.exprs_in(range).filter(is_use).collect();
        let is_unread =
            uses.is_empty() && site.words(site.bytes(range)).contains(&&*variable.ident());
        is_unread || !uses.into_iter().all(is_harmless)
    }
}

fn is_macro(site: &Site<'_>, part: ExprRef<'_>) -> bool {
    part.macro_name().is_some() || site.expansions().contains(&part.range())
}
