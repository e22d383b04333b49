//! Keeps the meaning of an optimised profile in a build whose optimisation is turned off.

use std::ffi::OsString;

/// Returns the flags that must accompany `-Copt-level=0` and `-Clto=off` after the compiler's
/// arguments `given`.
pub(crate) fn unoptimising_flags(given: &[OsString]) -> impl Iterator<Item = &'static str> {
    // Cargo passes no flag for assertions where the compiler derives them from the level.
    let is_implied = codegen_option(given, "opt-level").is_some_and(|level| level != "0")
        && codegen_option(given, "debug-assertions").is_none();
    // A library for link-time optimisation has no machine code.
    let bitcode = codegen_option(given, "linker-plugin-lto").map(|_| "-Clinker-plugin-lto=no");
    is_implied
        .then_some("-Cdebug-assertions=off")
        .into_iter()
        .chain(bitcode)
}

/// Returns the last value of an option of `-C`, in any of its spellings.
pub(super) fn codegen_option<'a>(given: &'a [OsString], name: &str) -> Option<&'a str> {
    given.windows(2).rev().find_map(|pair| {
        let option = match (pair[0].to_str(), pair[1].to_str()?) {
            (Some("-C" | "--codegen"), option) => option,
            (_, "-O") => "opt-level=3",
            (_, word) => word
                .strip_prefix("-C")
                .or(word.strip_prefix("--codegen="))?,
        };
        let (key, value) = option.split_once('=').unwrap_or((option, ""));
        (key.replace('_', "-") == name).then_some(value)
    })
}
