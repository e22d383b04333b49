//! Tests of `why` and `explain`.
