//! Tests of the HTML page and the drawings.
