//! Tests of `hang`.
