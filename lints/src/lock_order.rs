//! The declared order of locks.
