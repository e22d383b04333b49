//! The order of locks that a graph implies, and the difference between two graphs.
