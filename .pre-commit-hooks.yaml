- id: cargo-interlock
  name: cargo interlock
  description: Finds concurrency bugs in a Rust workspace
  language: rust
  entry: cargo-interlock check --quiet
  files: '\.rs$|(^|/)(Cargo\.toml|interlock\.(toml|baseline))$'
  # A change in one file can bring a finding in another.
  pass_filenames: false
