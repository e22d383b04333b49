//! Source locations. Lines and columns are 1-based, columns count Unicode scalar values, and ends
//! are exclusive.

/// A position in a file. Line and column are 1-based; the column counts Unicode scalar values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LineCol {
    /// 1-based line.
    pub line: u32,
    /// 1-based column, in Unicode scalar values.
    pub column: u32,
}

/// A range within one file; the end is exclusive.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TextRange {
    /// The first position of the range.
    pub start: LineCol,
    /// The first position after the range.
    pub end: LineCol,
}

/// The number of bits in a line number. The bits above them identify the file that defines the
/// macro, if the position is in expanded code.
const LINE_BITS: u32 = 24;

/// The highest number that can identify a macro's defining file in a position.
pub(crate) const MAX_ORIGIN: usize = 250;

/// The number of bits in a column within a macro's definition. The bits above them hold the number
/// of the macro call.
const COLUMN_BITS: u32 = 16;

/// The highest number that can identify a macro call in a position.
pub(crate) const MAX_CALL: usize = (1 << (32 - COLUMN_BITS)) - 1;

/// A position in macro-expanded code refers to the macro's definition, which may be in another
/// file. The high bits of its line then hold a number for that file (the *origin*). The high bits
/// of its column hold the number of the expanded macro call. `Index::span` removes these bits
/// before a position leaves this crate.
impl LineCol {
    /// Tags the position with `origin`, the number of the file that defines the macro. A line
    /// number that does not fit is clamped.
    pub(crate) fn with_origin(self, origin: u32) -> LineCol {
        LineCol {
            line: self.line.min((1 << LINE_BITS) - 1) | origin << LINE_BITS,
            ..self
        }
    }

    /// Tags the position with the number of the macro call that produced it. A column that does not
    /// fit is clamped.
    pub(crate) fn of_call(self, call: u32) -> LineCol {
        LineCol {
            column: self.column.min((1 << COLUMN_BITS) - 1) | call << COLUMN_BITS,
            ..self
        }
    }

    /// Returns the number of the file that defines the macro this position is in, or 0 if the
    /// position is not in expanded code.
    pub(crate) fn origin(self) -> usize {
        (self.line >> LINE_BITS) as usize
    }

    /// Returns the number of the macro call that produced this position, or 0 if there is none.
    pub(crate) fn call(self) -> usize {
        if self.origin() == 0 {
            0
        } else {
            (self.column >> COLUMN_BITS) as usize
        }
    }

    fn plain(self) -> LineCol {
        let column = if self.origin() == 0 {
            self.column
        } else {
            self.column & ((1 << COLUMN_BITS) - 1)
        };
        LineCol {
            line: self.line & ((1 << LINE_BITS) - 1),
            column,
        }
    }
}

impl TextRange {
    /// Creates the range from `start` to `end`, which may lie in different macro definitions. If a
    /// macro has reversed their order, the range covers only `start`.
    pub(crate) fn from_to(start: LineCol, end: LineCol) -> TextRange {
        let range = TextRange { start, end };
        if range.has_one_origin() && start > end {
            range.first()
        } else {
            range
        }
    }

    /// Returns the range that covers only the first character.
    fn first(self) -> TextRange {
        TextRange {
            end: LineCol {
                column: self.start.column.saturating_add(1),
                ..self.start
            },
            ..self
        }
    }

    /// Returns `true` if both ends of the range are in ordinary code, or both are in macro
    /// definitions of the same file.
    pub(crate) fn has_one_origin(self) -> bool {
        self.start.origin() == self.end.origin()
    }

    /// Returns the range without the bits that identify a macro expansion. If its ends come from
    /// different source texts, it is reduced to its first character.
    pub(crate) fn plain(self) -> TextRange {
        if !self.has_one_origin() {
            return self.first().plain();
        }
        TextRange {
            start: self.start.plain(),
            end: self.end.plain(),
        }
    }

    /// Returns the range from the start of `self` to the end of `other`.
    #[must_use]
    pub fn to(self, other: TextRange) -> TextRange {
        TextRange::from_to(self.start, other.end)
    }

    /// Returns `true` if `other` lies within `self`.
    #[must_use]
    pub fn contains(self, other: TextRange) -> bool {
        self.start <= other.start && other.end <= self.end
    }
}

/// The id of a file of the analysed workspace or of a curated library model.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    serde::Serialize,
    serde::Deserialize,
)]
pub struct FileId(pub u32);

/// A range in a specific file.
#[derive(
    Clone,
    Copy,
    Debug,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    serde::Serialize,
    serde::Deserialize,
)]
pub struct Span {
    /// The file.
    pub file: FileId,
    /// The range within the file.
    pub range: TextRange,
}

impl Span {
    /// Returns `true` if `other` lies within `self`.
    #[must_use]
    pub(crate) fn contains(self, other: Span) -> bool {
        self.file == other.file && self.range.contains(other.range)
    }
}
