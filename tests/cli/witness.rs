//! Tests of `check --witness`.
