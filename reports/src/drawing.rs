//! Draws the lock graph.
