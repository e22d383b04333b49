//! Property tests of the reader of dumps.
