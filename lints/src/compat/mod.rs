//! Released items that the tool itself no longer uses.

pub(crate) mod deprecated;
pub(crate) mod finding;
pub(crate) mod functions;
pub(crate) mod hang;
mod old_wording;
pub(crate) mod runs;
