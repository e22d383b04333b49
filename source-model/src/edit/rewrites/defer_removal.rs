//! Collects the keys that a `for` loop removes from the map it iterates, and removes them after the
//! loop.
//!
//! The loop must not notice the delay: it uses the map in no other way, calls nothing after a
//! removal, and cannot skip the code that follows it.
//!
//! **Collect, then remove** (`dashmap-mutation-in-iteration`). The loop pushes the keys onto a
//! `Vec`, and a second loop removes them.
//!
//! - The loop uses the map only in statements `map.remove(key);`, and the key is `Clone`.
//! - Only printing macros and assignments follow a removal within its turn.
//! - The loop has no `return`, `?`, `.await`, jump to an outer label, macro that may jump, or
//!   attribute.

use super::site::{Part, Site, root_of};
use super::{Refusal, Rewrite};
use crate::base::locks::Mode;
use crate::base::span::TextRange;
use crate::body::facts::{Held, PointKind};
use crate::body::typed::NodeKind;
use crate::syntax::ir::{Block, Expr, ExprKind, StmtKind};
use crate::types::Ty;

/// Macros that neither jump nor use more than their arguments.
const PLAIN_MACROS: [&str; 18] = [
    "assert",
    "assert_eq",
    "assert_ne",
    "debug",
    "debug_assert",
    "eprint",
    "eprintln",
    "error",
    "format",
    "info",
    "matches",
    "panic",
    "print",
    "println",
    "trace",
    "unreachable",
    "vec",
    "warn",
];

/// A statement `MAP.remove(KEY);`.
struct Removal<'a> {
    call: &'a Expr,
    map: &'a Expr,
    key: &'a Expr,
}

pub(super) fn rewrite(
    site: &Site<'_>,
    guard: &Held,
    origin: TextRange,
    at: TextRange,
) -> Result<Rewrite, Refusal> {
    let path = site.plain_path_to(at)?;
    let found = path
        .iter()
        .enumerate()
        .find_map(|(n, part)| match part.kind() {
            Some(ExprKind::For { iter, body, .. }) if iter.range.contains(origin) => {
                Some((n, body))
            }
            _ => None,
        });
    let (position, body) = found.ok_or(Refusal::Form("no `for` loop iterates over the map"))?;
    let whole = path[position];
    let statement = match path[position - 1] {
        Part::Stmt(stmt) if matches!(stmt.kind, StmtKind::Expr(_)) => stmt.range,
        _ => whole.range(),
    };
    let bytes = site.bytes(statement);
    let is_statement = path[position - 1].expr().is_none() && site.starts_statement(bytes.start);
    if !is_statement || site.text[bytes.start..].starts_with('#') {
        return Err(Refusal::Form("the loop is not a plain statement"));
    }

    if site.words(site.bytes(body.range)).contains(&"#") {
        return Err(Refusal::Form("an attribute in the loop may disable code"));
    }

    let removals = removals(site, guard, body)?;
    let [first, ..] = &removals[..] else {
        return Err(OTHER_USE);
    };
    check_exits(site, whole, body)?;
    let map = site.source(first.map.range);
    let bound: Vec<_> = whole
        .descendants()
        .into_iter()
        .flat_map(Part::bindings)
        .collect();
    let is_outer = |root: &Expr| {
        bound
            .iter()
            .all(|binding| binding.name != site.source(root.range))
    };
    let is_same = |removal: &Removal<'_>| site.source(removal.map.range) == map;
    let assigns_map = |part: Part<'_>| match part.kind() {
        Some(ExprKind::Assign { left, .. }) => {
            let assigned = site.words(site.bytes(left.range));
            let named = site.words(site.bytes(first.map.range));
            assigned
                .iter()
                .all(|word| *word == "*" || named.contains(word))
        }
        _ => false,
    };
    if !root_of(first.map).is_some_and(is_outer)
        || !removals.iter().all(is_same)
        || whole.descendants().into_iter().any(assigns_map)
    {
        return Err(Refusal::Form(
            "the map has no name that is valid after the loop",
        ));
    }

    let (keys, key) = (
        site.fresh_name("removed_keys"),
        site.fresh_name("removed_key"),
    );
    let layout = site.layout(bytes.start);
    let mut text = format!(
        "let mut {keys} = Vec::new();{}",
        layout.separator(bytes.start)
    );
    let mut copied = bytes.start;
    for removal in &removals {
        let call = site.bytes(removal.call.range);
        text += &site.text[copied..call.start];
        text += &format!("{keys}.push({})", owned_key(site, removal.key)?);
        copied = call.end;
    }
    text += &format!(
        "{}{line}for {key} in {keys} {{{}{}.remove(&{key});{line}}}",
        &site.text[copied..bytes.end],
        layout.deeper().line(),
        site.words(site.bytes(first.map.range)).concat(),
        line = layout.line(),
    );
    let summary = "collected the keys and removed them after the loop; if another thread may renew \
        an entry in between, check it again with `remove_if`, or use `retain`";
    Ok(site.rewrite(bytes, text, summary.to_owned()))
}

const OTHER_USE: Refusal =
    Refusal::Form("the loop uses the map in another way than by a statement `map.remove(key);`");

/// Returns the loop's uses of the map in source order. Fails unless each is a removal that ends
/// the work of its turn.
fn removals<'a>(
    site: &'a Site<'_>,
    guard: &Held,
    body: &Block,
) -> Result<Vec<Removal<'a>>, Refusal> {
    let class = &guard.acquisition.lock.class;
    if site.calls_lock(body.range, class) {
        return Err(OTHER_USE);
    }

    let mut removals = Vec::new();
    for point in site.points_in(body.range) {
        let wanted = match &point.kind {
            PointKind::Acquire(wanted) if wanted.lock.class == *class => wanted,
            _ => continue,
        };

        let path = site.plain_path_to(wanted.span.range)?;
        let inside = path.iter().skip_while(|part| part.range() != body.range);
        let inside: Vec<Part<'_>> = inside.copied().collect();
        let [.., Part::Stmt(stmt), Part::Expr(call)] = inside[..] else {
            return Err(OTHER_USE);
        };
        let is_unused =
            matches!(stmt.kind, StmtKind::Expr(_)) && !inside.iter().any(|part| part.is_deferred());
        match &call.kind {
            ExprKind::MethodCall { receiver, args, .. }
                if is_unused
                    && wanted.operation == "remove"
                    && wanted.mode == Mode::Exclusive
                    && args.len() == 1 =>
            {
                check_following(site, &inside)?;
                removals.push(Removal {
                    call,
                    map: receiver,
                    key: &args[0],
                });
            }
            _ => return Err(OTHER_USE),
        }
    }
    removals.sort_by_key(|removal| removal.call.range);
    removals.dedup_by_key(|removal| removal.call.range);
    Ok(removals)
}

/// Checks that the statements after a removal call nothing, apart from the arguments of macros
/// that print. `path` leads from the loop's body to the removal.
fn check_following(site: &Site<'_>, path: &[Part<'_>]) -> Result<(), Refusal> {
    let blocks = path
        .windows(2)
        .filter(|pair| matches!(pair[0], Part::Block(_)));
    for pair in blocks {
        let following = TextRange {
            start: pair[1].range().end,
            end: pair[0].range().end,
        };
        let macros: Vec<TextRange> = site
            .exprs_in(following)
            .filter(|expr| expr.macro_name().is_some())
            .map(|call| call.span().range)
            .collect();
        let mut calls = site
            .exprs_in(following)
            .filter(|expr| expr.is_call() || expr.kind() == NodeKind::Disabled);
        if calls.any(|call| !macros.iter().any(|range| range.contains(call.span().range))) {
            return Err(Refusal::Form(
                "a call after the removal may expect the key to be gone",
            ));
        }
    }
    Ok(())
}

/// Checks that the code after the loop runs whenever the loop has run.
fn check_exits(site: &Site<'_>, whole: Part<'_>, body: &Block) -> Result<(), Refusal> {
    let words = site.words(site.bytes(whole.range()));
    let is_own_label = |label: &str| words.windows(2).any(|pair| pair == [label, ":"]);
    let is_expanded = site
        .expansions()
        .iter()
        .any(|range| body.range.contains(*range));
    let inner = site.words(site.bytes(body.range));
    for at in 0..inner.len() {
        let exit = match inner[at..] {
            [word @ ("return" | "await"), ..] => word.to_owned(),
            // A leading `?` is the sigil of a logging macro.
            [before, "?", ..] if !matches!(before, "(" | "," | "=") => "?".to_owned(),
            [jump @ ("break" | "continue"), label, ..]
                if label.starts_with('\'') && !is_own_label(label) =>
            {
                format!("{jump} {label}")
            }
            [name, "!", "(" | "[" | "{", ..]
                if name.starts_with(char::is_alphabetic)
                    && !matches!(name, "if" | "while" | "match")
                    && (is_expanded || !PLAIN_MACROS.contains(&name)) =>
            {
                format!("{name}!")
            }
            _ => continue,
        };
        return Err(Refusal::LeavesLoop(exit));
    }
    Ok(())
}

/// Returns an expression for an owned copy of the key that `key` refers to.
fn owned_key(site: &Site<'_>, key: &Expr) -> Result<String, Refusal> {
    let unknown = Refusal::Form("the key's type is not known to be `Clone` and to borrow nothing");
    let Ty::Ref(ty) = site.type_of(key) else {
        return Err(unknown);
    };
    if !site.is_owned(ty) || !site.is_clone(ty) {
        return Err(unknown);
    }

    let (operand, deref) = match &key.kind {
        ExprKind::Ref(inner) => (&**inner, ""),
        _ => (key, "*"),
    };
    let code = site.source(operand.range);
    Ok(match operand.kind {
        // A borrowed temporary is moved.
        ExprKind::MethodCall { .. } | ExprKind::Call { .. } if deref.is_empty() => code.to_owned(),
        ExprKind::Binary { .. } | ExprKind::Cast { .. } if deref.is_empty() => {
            let inner = code
                .strip_prefix('(')
                .and_then(|rest| rest.strip_suffix(')'));
            inner.unwrap_or(code).to_owned()
        }
        _ if site.is_copy(ty) => format!("{deref}{code}"),
        ExprKind::Path(_) | ExprKind::Field { .. } | ExprKind::MethodCall { .. } => {
            format!("{code}.clone()")
        }
        _ => format!("({code}).clone()"),
    })
}
