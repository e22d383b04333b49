//! Draws the lock graph without Graphviz. `diagram` chooses the locks and arrows, `layout` places
//! them, and `svg` and `mermaid` write them.

mod columns;
pub(crate) mod diagram;
mod layout;
pub(crate) mod markup;
mod mermaid;
mod rows;
pub(crate) mod svg;

pub use mermaid::graph_mermaid;
pub use svg::graph_svg;
