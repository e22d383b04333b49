//! Renders lock orders and their changes.
