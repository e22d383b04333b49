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

use super::site::{Part, Site};
use super::value_types::parts_of;
use super::{Refusal, Rewrite};
use crate::base::span::{LineCol, TextRange};
use crate::base::tokens::tokens;
use crate::body::facts::Held;
use crate::body::typed::{ExprRef, NodeKind};
use crate::syntax::ir::{Expr, ExprKind, Name, StmtKind};
use crate::syntax::walk::{Binding, bindings_of};
use crate::types::Ty;

/// The guard and the variables that may borrow from it.
struct Borrowers<'a> {
    site: &'a Site<'a>,
    locals: Vec<Binding>,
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
    let path = site.path_to(at);
    let (first, bound) = scope_of(&path, name, origin).ok_or(UNBOUND)?;
    site.plain_path_to(bound.range)?;
    let scope = site.bytes(bound.range).end..site.bytes(path[first].range()).end;
    if site.mentions(scope.clone(), "unsafe") {
        return Err(Refusal::Form("`unsafe` code may rely on the lock"));
    }

    // An async function moves its parameters into variables, whose lifetimes are inferred.
    let parameters = site
        .parameters()
        .into_iter()
        .filter(|param| param.is_mutable);
    let mut borrowers = Borrowers {
        site,
        locals: parameters.chain(site.locals()).collect(),
        names: vec![name],
        is_used: false,
    };
    let statement = borrowers.first_free(&path[first..], origin.end, scope.end)?;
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
    let written = site.source(bound.range).rsplit(' ').next().unwrap_or(&name);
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

/// Returns the position in `path` of the block in which `name` is the guard acquired at `origin`,
/// and the binding.
fn scope_of(path: &[Part<'_>], name: Name, origin: TextRange) -> Option<(usize, Binding)> {
    let named = |bindings: Vec<Binding>| bindings.into_iter().find(|binding| binding.name == name);
    for at in (0..path.len().checked_sub(1)?).rev() {
        let (part, child) = (path[at], path[at + 1]);
        let found = match part.kind() {
            _ if part.is_deferred() => return None,
            Some(ExprKind::If { cond, .. } | ExprKind::While { cond, .. })
                if matches!(child, Part::Block(_)) =>
            {
                let bound = Part::Expr(cond).descendants().into_iter();
                let bound = named(bound.flat_map(Part::bindings).collect());
                // A later `let` of a chain may borrow from the guard.
                if bound.is_some() && !matches!(cond.kind, ExprKind::Let { .. }) {
                    return None;
                }
                bound.map(|bound| (at + 1, cond.range, bound))
            }
            Some(ExprKind::Match { scrutinee, arms }) => {
                let arm = arms.iter().find(|arm| child.is(&arm.body));
                let bound = arm.and_then(|arm| named(bindings_of(&arm.pat)));
                bound.map(|bound| (at + 1, scrutinee.range, bound))
            }
            Some(ExprKind::For { .. }) if named(part.bindings()).is_some() => return None,
            Some(_) => None,
            None => {
                let mut earlier = part.children().into_iter().rev();
                earlier.find_map(|sibling| {
                    let is_let = matches!(sibling, Part::Stmt(_));
                    let is_before = sibling.range().end <= child.range().start;
                    let bound = named(sibling.bindings()).filter(|_| is_let && is_before)?;
                    Some((at, sibling.range(), bound))
                })
            }
        };
        if let Some((block, source, bound)) = found {
            return (source.contains(origin) && !bound.is_ref).then_some((block, bound));
        }
    }
    None
}

impl Borrowers<'_> {
    /// Returns the first byte of the outermost statement of `path` from which no borrower is used
    /// before the byte `end`. The guard exists from `start` on.
    fn first_free(
        &mut self,
        path: &[Part<'_>],
        start: LineCol,
        end: usize,
    ) -> Result<usize, Refusal> {
        let mut needed = self.names[0];
        for pair in path.windows(2) {
            let (part, child) = (pair[0], pair[1]);
            match (part, part.kind()) {
                (Part::Block(_), _) => {
                    let is_between = |sibling: &Part<'_>| {
                        start <= sibling.range().start && sibling.range().end <= child.range().start
                    };
                    for statement in part.children().into_iter().filter(is_between) {
                        self.read(statement)?;
                    }
                    let at = self.site.bytes(child.range()).start;
                    match self.used_in(at..end) {
                        Some(name) => needed = name,
                        None if self.site.starts_statement(at) => return Ok(at),
                        None => return Err(Refusal::Form("the statement has an attribute")),
                    }
                }
                (Part::Stmt(_), _) | (_, Some(ExprKind::Block { .. })) => {}
                (_, Some(ExprKind::If { cond, .. })) if !child.is(cond) => {
                    let words = self.site.words(self.site.bytes(cond.range));
                    match words.contains(&"let") {
                        true => self.read_scrutinee(cond)?,
                        false => self.read(Part::Expr(cond))?,
                    }
                }
                (_, Some(ExprKind::Match { scrutinee, arms })) if !child.is(scrutinee) => {
                    self.read_scrutinee(scrutinee)?;
                    for condition in arms.iter().filter_map(|arm| arm.guard.as_ref()) {
                        self.read_scrutinee(condition)?;
                    }
                }
                _ => break,
            }
            if self.site.expansions().contains(&child.range()) {
                break;
            }
        }
        Err(Refusal::UsedLater(needed.to_string()))
    }

    fn used_in(&self, bytes: Range<usize>) -> Option<Name> {
        let mut names = self.names.iter().copied();
        names.find(|name| self.site.mentions(bytes.clone(), name))
    }

    /// Fails if a scrutinee uses a borrower, because its temporaries live through the branches.
    fn read_scrutinee(&self, scrutinee: &Expr) -> Result<(), Refusal> {
        match self.used_in(self.site.bytes(scrutinee.range)) {
            Some(_) => Err(Refusal::MayBorrow(self.site.quoted(scrutinee.range))),
            None => Ok(()),
        }
    }

    /// Adds the borrowers that a statement or condition creates. Fails if one of them has a
    /// destructor, or if an older variable may receive a borrow.
    fn read(&mut self, part: Part<'_>) -> Result<(), Refusal> {
        let (site, bytes) = (self.site, self.site.bytes(part.range()));
        if self.used_in(bytes.clone()).is_none() {
            return Ok(());
        }
        self.is_used = true;
        if site.may_clone_reference(part.range()) {
            return Err(Refusal::MayBorrow(site.quoted(part.range())));
        }

        let mut older = self.locals.iter().filter(|local| {
            local.range.end <= part.range().start
                && !self.names.contains(&local.name)
                && site.mentions(bytes.clone(), &local.name)
        });
        if let Some(receiver) = older.find(|local| self.may_receive(local, part.range())) {
            return Err(Refusal::MayBorrow(receiver.name.to_string()));
        }

        let Part::Stmt(stmt) = part else {
            return Ok(());
        };
        let bound = part.bindings();
        let init = match &stmt.kind {
            StmtKind::Let(binding) => binding.init.as_ref(),
            StmtKind::Expr(_) => None,
        };
        let (Some(init), Some(first)) = (init, bound.first()) else {
            // A macro can declare a variable that its arguments name.
            let declares = site.words(bytes).contains(&"let")
                && matches!(part.children()[..], [own] if is_macro(site, own));
            return if declares {
                Err(Refusal::InMacro)
            } else {
                Ok(())
            };
        };
        if site.is_detached(init) && bound.iter().all(|binding| !binding.is_ref) {
            return Ok(());
        }

        // A borrowed temporary lives as long as the variable, and may have a destructor.
        let words = site.words(site.bytes(init.range));
        let may_extend = words.contains(&"&") || bound.iter().any(|binding| binding.is_ref);
        let is_plain = site.is_plain(site.type_of(init)) && !site.words(bytes).contains(&"dyn");
        if !is_plain || (may_extend && words.contains(&"(")) {
            return Err(Refusal::MayBorrow(first.name.to_string()));
        }
        self.names.extend(bound.iter().map(|binding| binding.name));
        Ok(())
    }

    /// Returns `true` if code within `range` may store a borrow in the variable.
    fn may_receive(&self, variable: &Binding, range: TextRange) -> bool {
        let site = self.site;
        let is_use =
            |expr: &ExprRef<'_>| expr.kind() == NodeKind::Variable && expr.ident() == variable.name;
        let is_harmless = |expr: ExprRef<'_>| {
            let writable = match &expr.value.ty {
                Ty::Ref(target) if !variable.is_mutable => &**target,
                other => other,
            };
            expr.user()
                .is_some_and(|user| user.kind() == NodeKind::Formatted)
                || site.is_owned(writable)
        };
        let uses: Vec<ExprRef<'_>> = site.exprs_in(range).filter(is_use).collect();
        let is_unread = uses.is_empty() && site.words(site.bytes(range)).contains(&&*variable.name);
        is_unread || !uses.into_iter().all(is_harmless)
    }
}

fn is_macro(site: &Site<'_>, part: Part<'_>) -> bool {
    let mut calls = site.expansions().iter();
    matches!(part.kind(), Some(ExprKind::Macro(_))) || calls.any(|call| *call == part.range())
}
