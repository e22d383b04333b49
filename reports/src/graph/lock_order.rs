//! Renders lock orders, their changes, and the guards held at a line.

mod change;
mod held_at;
mod proposal;
mod steps;

pub use change::{GraphChangeReport, graph_change_json, graph_change_text};
pub use held_at::{held_at_json, held_at_text};
pub use proposal::{lock_order_markdown, lock_order_table, lock_order_tables};
