//! One function at a time: the types and places of its expressions, and its control-flow graph.

pub(crate) mod accessors;
pub(crate) mod arms;
pub(crate) mod built;
pub(crate) mod constructions;
pub(crate) mod facts;
pub(crate) mod flow;
pub(crate) mod getters;
pub(crate) mod notes;
pub(crate) mod places;
pub(crate) mod typed;
