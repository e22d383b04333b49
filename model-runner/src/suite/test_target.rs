//! The selection of a workspace's ordinary tests.

/// The test binaries to build, as `cargo test` selects them.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TestTarget {
    /// The package, or `None` for the workspace's default members.
    pub package: Option<String>,
    /// The integration test, `lib` for the library's unit tests, or `None` for all tests.
    pub name: Option<String>,
    /// The features to enable.
    pub features: Vec<String>,
    /// `true` if the default features are disabled.
    pub no_default_features: bool,
}

impl TestTarget {
    /// Returns the arguments of `cargo test` that select this target.
    #[must_use]
    pub fn arguments(&self) -> Vec<String> {
        let mut words: Vec<&str> = Vec::new();
        words.extend(self.package.iter().flat_map(|name| ["-p", name]));
        match self.name.as_deref() {
            Some("lib") => words.push("--lib"),
            Some(name) => words.extend(["--test", name]),
            None => words.push("--tests"),
        }
        words.extend(self.features.iter().flat_map(|name| ["--features", name]));
        words.extend(self.no_default_features.then_some("--no-default-features"));
        words.into_iter().map(str::to_owned).collect()
    }
}
