//! Renders the answer of `why`.
