//! The libraries that only compute or format: hashes, ciphers, compression, big numbers and log lines. They
//! share no lock with their callers, so no step depends on their frames, and they are optimised.

use std::ffi::OsString;

use super::optimised::codegen_option;

/// The variable that makes the wrapper build them like any other crate.
pub(crate) const UNOPTIMISED_VARIABLE: &str = "INTERLOCK_INSTRUMENT_ALL";

#[rustfmt::skip]
const PACKAGES: &[&str] = &[
    "adler", "adler2", "aes", "argon2", "blake2", "blowfish", "chacha20", "crc", "crc32c", "crc32fast",
    "curve25519-dalek", "keccak", "lz4_flex", "md-5", "md5", "miniz_oxide", "num-bigint", "rand_chacha",
    "salsa20", "scrypt", "sha1", "sha2", "snap", "tracing-subscriber", "xxhash-rust", "zlib-rs",
];

/// Returns `true` for the name of such a package.
pub(crate) fn only_computes(package: &str) -> bool {
    PACKAGES.contains(&package)
}

/// Returns the flags that follow the compiler's arguments `given`. Atomics keep their hooks, and calls
/// get none.
pub(super) fn flags(given: &[OsString]) -> impl Iterator<Item = &'static str> {
    // Cargo passes no flag for assertions where the compiler derives them from the level.
    let has_assertions = codegen_option(given, "opt-level").is_none_or(|level| level == "0")
        && codegen_option(given, "debug-assertions").is_none();
    let flags = [
        "-Cpasses=tsan",
        "-Cllvm-args=-tsan-instrument-func-entry-exit=0",
        "-Copt-level=2",
        "-Clto=off",
        "-Cdebuginfo=line-tables-only",
        "-Csplit-debuginfo=off",
    ];
    flags
        .into_iter()
        .chain(has_assertions.then_some("-Cdebug-assertions=on"))
}
