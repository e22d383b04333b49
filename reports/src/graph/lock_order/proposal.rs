//! Proposed lock orders, as TOML for `interlock.toml` or as a `LOCKS.md`.

use interlock_lockgraph::{Nesting, ProposedOrder};
use interlock_source::LockOrder;

use crate::text::markdown::code;
use crate::text::place::{Files, format_location};
use crate::text::visible::visible_line;

const RULE: &str =
    "A thread that holds a lock may wait only for locks that come later in its list.";
const NO_EDGES: &str =
    "No lock is acquired while another is held, so there is no order to propose.";
const AGAINST: &str = "The code has cycles. These places go against the order:";

/// Renders each order as a `[[lock-order]]` table. All other text is a comment.
#[must_use]
pub fn lock_order_tables(orders: &[ProposedOrder], files: &dyn Files) -> String {
    let mut text = format!("# {}\n", if orders.is_empty() { NO_EDGES } else { RULE });
    for order in orders {
        text += "\n";
        if !order.against.is_empty() {
            text += &format!("# {AGAINST}\n");
        }
        for nesting in &order.against {
            let (edge, places) = against(nesting, files, &|name| visible_line(name));
            text += &format!("#   {edge}\n");
            text.extend(places.iter().map(|place| format!("#     {place}\n")));
        }
        text += &table(order.locks.iter().cloned());
    }
    text
}

/// Renders the orders as a `LOCKS.md`.
#[must_use]
pub fn lock_order_markdown(orders: &[ProposedOrder], files: &dyn Files) -> String {
    if orders.is_empty() {
        return format!("# Locks\n\n{NO_EDGES}\n");
    }

    let mut text = format!(
        "# Locks\n\n{RULE}\n`cargo interlock` checks this if `interlock.toml` names this file:\n\n\
         ```toml\n[[lock-order]]\nfile = \"LOCKS.md\"\n```\n\n## Order\n"
    );
    for (number, order) in (1..).zip(orders) {
        text += &format!("\n### Group {number}\n\n");
        let locks = (1..).zip(&order.locks);
        text.extend(locks.map(|(rank, lock)| format!("{rank}. {}\n", code(lock))));
        if !order.against.is_empty() {
            text += &format!("\n{AGAINST}\n\n");
        }
        for nesting in &order.against {
            let (edge, places) = against(nesting, files, &|name| code(name));
            text += &format!("- {edge}\n");
            text.extend(places.iter().map(|place| format!("  - {place}\n")));
        }
    }
    text
}

/// Renders a declared order as a `[[lock-order]]` table.
#[must_use]
pub fn lock_order_table(order: &LockOrder) -> String {
    if order.folder.is_some() {
        return format!("[[lock-order]]\nfile = {}\n", quoted(&order.file));
    }
    let locks = order.ranks.iter().flatten();
    table(locks.map(|own| format!("{}{}", own.name, if own.is_optional { "?" } else { "" })))
}

fn table(locks: impl Iterator<Item = String>) -> String {
    let lines: String = locks.map(|it| format!("    {},\n", quoted(&it))).collect();
    format!("[[lock-order]]\nlocks = [\n{lines}]\n")
}

/// Quotes a text for TOML, which accepts every JSON string.
fn quoted(text: &str) -> String {
    serde_json::Value::from(text).to_string()
}

/// Describes an edge and each of its places. `shown` formats a name or location.
fn against(
    nesting: &Nesting,
    files: &dyn Files,
    shown: &dyn Fn(&str) -> String,
) -> (String, Vec<String>) {
    let (held, acquired) = (nesting.held.to_string(), nesting.acquired.to_string());
    let edge = format!("{} is acquired under {}", shown(&acquired), shown(&held));

    let mut witnesses: Vec<_> = nesting.places.iter().collect();
    witnesses.sort_by_key(|own| own.acquired.begins_at());
    let places = witnesses.into_iter().map(|own| {
        let at = format_location(own.acquired.begins_at(), files);
        let is_certain = own.held.must && own.acquired.assumed.is_none();
        let doubt = if is_certain { "" } else { " (assumed)" };
        format!("{} in {}{doubt}", shown(&at), shown(&own.item))
    });
    let more = (nesting.n_more > 0).then(|| format!("and in {} more ways", nesting.n_more));
    (edge, places.chain(more).collect())
}
