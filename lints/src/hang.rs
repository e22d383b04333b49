//! Explains the dump of a hung process.
