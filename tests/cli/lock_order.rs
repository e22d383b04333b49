//! Tests of the declared lock order and the graph queries.
