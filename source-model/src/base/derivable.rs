//! The standard traits whose implementations call those of a value's parts.

/// A standard trait that can be derived.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Derivable {
    Clone,
    Debug,
    Default,
    Hash,
    Ord,
    PartialEq,
    PartialOrd,
}

impl Derivable {
    pub(crate) const NAMES: [&str; 7] = [
        "Clone",
        "Debug",
        "Default",
        "Hash",
        "Ord",
        "PartialEq",
        "PartialOrd",
    ];

    pub(crate) fn named(name: &str) -> Option<Derivable> {
        use Derivable as D;
        [
            D::Clone,
            D::Debug,
            D::Default,
            D::Hash,
            D::Ord,
            D::PartialEq,
            D::PartialOrd,
        ]
        .into_iter()
        .find(|known| known.method().0 == name)
    }

    /// Returns the names of the trait and of its method.
    pub(crate) fn method(self) -> (&'static str, &'static str) {
        let method = match self {
            Derivable::Clone => "clone",
            Derivable::Debug => "fmt",
            Derivable::Default => "default",
            Derivable::Hash => "hash",
            Derivable::Ord => "cmp",
            Derivable::PartialEq => "eq",
            Derivable::PartialOrd => "partial_cmp",
        };
        (Derivable::NAMES[self as usize], method)
    }

    /// Returns `true` if the method makes no new value, so that a pointer forwards it.
    pub(crate) fn reads_only(self) -> bool {
        !matches!(self, Derivable::Clone | Derivable::Default)
    }
}
