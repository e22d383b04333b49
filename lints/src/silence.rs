//! The reasons for which a lint reports nothing at a line.
