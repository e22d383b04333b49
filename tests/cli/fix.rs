//! Tests of `check --fix`.
