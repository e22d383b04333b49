//! Renders the explanation of a hung process.
