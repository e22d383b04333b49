//! Maps the id of a body to its position in the sorted list of all bodies.

use std::ops::Range;

use crate::base::ids::position;
use crate::base::locks::BodyId;
use crate::body::built::BuiltBody;

/// The position of the first body of each function, and then the number of bodies.
#[derive(Debug, Default)]
pub(crate) struct Positions(Vec<u32>);

impl Positions {
    pub(crate) fn of(bodies: &[BuiltBody]) -> Positions {
        let mut starts = Vec::new();
        for (idx, body) in bodies.iter().enumerate() {
            starts.resize(body.id.function as usize + 1, position(idx));
        }
        starts.push(position(bodies.len()));
        Positions(starts)
    }

    /// Returns the positions of a function's bodies. A function without code has none.
    pub(crate) fn of_function(&self, function: u32) -> Range<usize> {
        match self.0.get(function as usize..) {
            Some([start, end, ..]) => *start as usize..*end as usize,
            _ => 0..0,
        }
    }

    pub(crate) fn get(&self, body: BodyId) -> Option<usize> {
        self.of_function(body.function).nth(body.part as usize)
    }
}
