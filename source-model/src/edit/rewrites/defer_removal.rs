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

use super::site::{Site, root_of};
use super::{Refusal, Rewrite};
use crate::base::locks::Mode;
use crate::base::span::TextRange;
use crate::body::facts::{Held, PointKind};
use crate::body::typed::{ExprRef, NodeKind};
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
    call: ExprRef<'a>,
    map: ExprRef<'a>,
    key: ExprRef<'a>,
}

pub(super) fn rewrite(
    site: &Site<'_>,
    guard: &Held,
    origin: TextRange,
    at: TextRange,
) -> Result<Rewrite, Refusal> {
    let found = site.plain_node_at(at)?.ancestors().find_map(|outer| {
        let is_over_map = outer.kind() == NodeKind::For && outer.child(0)?.range().contains(origin);
        is_over_map.then_some((outer, outer.parent()?, outer.child(2)?))
    });
    let (whole, parent, body) =
        found.ok_or(Refusal::Form("no `for` loop iterates over the map"))?;
    let statement = if parent.is_statement() { parent } else { whole };
    let bytes = site.bytes(statement.range());
    let is_statement = matches!(parent.kind(), NodeKind::Statement | NodeKind::Block);
    if !is_statement || !site.is_plain_statement(statement) {
        return Err(Refusal::Form("the loop is not a plain statement"));
    }

    if site.words(site.bytes(body.range())).contains(&"#") {
        return Err(Refusal::Form("an attribute in the loop may disable code"));
    }

    let removals = removals(site, guard, body)?;
    let [first, ..] = &removals[..] else {
        return Err(OTHER_USE);
    };
    check_exits(site, whole, body)?;
    let is_same = |removal: &Removal<'_>| {
        removal.map.syntax_hash() == first.map.syntax_hash() && is_fixed(removal.map, whole)
    };
    if !removals.iter().all(is_same) {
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
        let call = site.bytes(removal.call.range());
        text += &site.text[copied..call.start];
        text += &format!("{keys}.push({})", owned_key(site, removal.key)?);
        copied = call.end;
    }
    text += &format!(
        "{}{line}for {key} in {keys} {{{}{}.remove(&{key});{line}}}",
        &site.text[copied..bytes.end],
        layout.deeper().line(),
        site.words(site.bytes(first.map.range())).concat(),
        line = layout.line(),
    );
    let summary = "collected the keys and removed them after the loop; if another thread may renew \
        an entry in between, check it again with `remove_if`, or use `retain`";
    Ok(site.rewrite(bytes, text, summary.to_owned()))
}

/// Returns `true` if `place` names one object during and after the loop `whole`.
fn is_fixed(place: ExprRef<'_>, whole: ExprRef<'_>) -> bool {
    let is_in_place = |part: ExprRef<'_>| {
        part.kind() == NodeKind::Deref
            || place.descendants().any(|step| step.ident() == part.ident())
    };
    let assignments = whole
        .descendants()
        .filter(|node| node.kind() == NodeKind::Assign);
    let mut targets = assignments.filter_map(|assignment| assignment.child(1));
    root_of(place).is_some_and(|root| {
        root.binding()
            .is_none_or(|binding| !whole.contains(binding))
    }) && !targets.any(|target| target.descendants().all(is_in_place))
}

const OTHER_USE: Refusal =
    Refusal::Form("the loop uses the map in another way than by a statement `map.remove(key);`");

/// Returns the loop's uses of the map in source order. Fails unless each is a removal that ends
/// the work of its turn.
fn removals<'a>(
    site: &'a Site<'_>,
    guard: &Held,
    body: ExprRef<'_>,
) -> Result<Vec<Removal<'a>>, Refusal> {
    let class = &guard.acquisition.lock.class;
    if site.calls_lock(body.range(), class) {
        return Err(OTHER_USE);
    }

    let mut removals = Vec::new();
    for point in site.points_in(body.range()) {
        let wanted = match &point.kind {
            PointKind::Acquire(wanted) if wanted.lock.class == *class => wanted,
            _ => continue,
        };

        let call = site.plain_node_at(wanted.span.range)?;
        let is_removal = call.kind() == NodeKind::MethodCall
            && wanted.operation == "remove"
            && wanted.mode == Mode::Exclusive;
        let is_unused = call.parent().map(ExprRef::kind) == Some(NodeKind::Statement);
        let is_deferred = call
            .ancestors()
            .any(|outer| outer.is_closure() && body.contains(outer));
        match Vec::from_iter(call.children())[..] {
            [map, key] if is_removal && is_unused && !is_deferred => {
                removals.push(Removal { call, map, key })
            }
            _ => return Err(OTHER_USE),
        }
        check_following(body, call)?;
    }
    removals.sort_by_key(|removal| removal.call.range());
    removals.dedup_by_key(|removal| removal.call.range());
    Ok(removals)
}

/// Checks that the statements after a removal in the loop's `body` call nothing, apart from the
/// arguments of macros that print.
fn check_following(body: ExprRef<'_>, removal: ExprRef<'_>) -> Result<(), Refusal> {
    let blocks = removal
        .ancestors()
        .filter(|outer| outer.kind() == NodeKind::Block && body.contains(*outer));
    let following = blocks
        .flat_map(ExprRef::children)
        .filter(|next| next.id > removal.id);
    let mut calls = following
        .flat_map(ExprRef::descendants)
        .filter(|node| node.is_call());
    if calls.any(|call| call.ancestors().all(|outer| outer.macro_name().is_none())) {
        return Err(Refusal::Form(
            "a call after the removal may expect the key to be gone",
        ));
    }
    Ok(())
}

/// Checks that the code after the loop runs whenever the loop has run.
fn check_exits(site: &Site<'_>, whole: ExprRef<'_>, body: ExprRef<'_>) -> Result<(), Refusal> {
    let words = site.words(site.bytes(whole.range()));
    let is_own_label = |label: &str| words.windows(2).any(|pair| pair == [label, ":"]);
    let is_expanded = site
        .expansions()
        .iter()
        .any(|range| body.range().contains(*range));
    let inner = site.words(site.bytes(body.range()));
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
fn owned_key(site: &Site<'_>, key: ExprRef<'_>) -> Result<String, Refusal> {
    let unknown = Refusal::Form("the key's type is not known to be `Clone` and to borrow nothing");
    let Ty::Ref(ty) = key.ty() else {
        return Err(unknown);
    };
    if !site.is_owned(ty) || !site.is_clone(ty) {
        return Err(unknown);
    }

    let (operand, deref) = match key.child(0) {
        Some(inner) if key.kind() == NodeKind::Borrow => (inner, ""),
        _ => (key, "*"),
    };
    let code = site.source(operand.range());
    Ok(match operand.kind() {
        // A borrowed temporary is moved.
        _ if operand.is_call() && deref.is_empty() => code.to_owned(),
        NodeKind::Operator | NodeKind::Cast if deref.is_empty() => {
            let inner = code
                .strip_prefix('(')
                .and_then(|rest| rest.strip_suffix(')'));
            inner.unwrap_or(code).to_owned()
        }
        _ if site.is_copy(ty) => format!("{deref}{code}"),
        NodeKind::Path | NodeKind::Variable | NodeKind::Field | NodeKind::MethodCall => {
            format!("{code}.clone()")
        }
        _ => format!("({code}).clone()"),
    })
}
