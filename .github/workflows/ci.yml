name: ci

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 1 * * *" # The job `nightly` knows this time.
    - cron: "17 2 * * 1"
  workflow_dispatch:

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.100"
  INTERLOCK_BROWSER: google-chrome

jobs:
  change:
    if: github.event_name == 'push' || github.event_name == 'pull_request'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --no-self-update -c clippy,rustfmt
      - run: .ci/run

  nightly:
    if: github.event.schedule == '17 1 * * *'
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --no-self-update -c clippy,rustfmt
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-nextest
      # The engine's fault tests mount volumes in a user namespace, which Ubuntu restricts.
      - run: sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
      - run: .ci/run --all

  weekly:
    if: github.event.schedule == '17 2 * * 1' || github.event_name == 'workflow_dispatch'
    name: ${{ matrix.name }}
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        include:
          # The engine's fault tests mount volumes in a user namespace, which Ubuntu restricts.
          - name: full
            run: |
              sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
              .ci/run --full
          - name: advisories
            run: cargo deny --workspace check advisories
          # The overlay depends on the internals of the standard library and of tokio. Stored
          # replay tokens hold only for the versions that they were written with.
          - name: beta Rust
            rust: beta
            run: |
              .ci/run scheduler
              INTERLOCK_SCALE=full cargo test --locked --test builds -- --skip overlay_tokens
          - name: newest tokio
            run: |
              cargo update tokio
              cargo update tokio --manifest-path fixtures/overlaid/Cargo.toml
              cargo update tokio --manifest-path fixtures/twins/Cargo.toml
              INTERLOCK_SCALE=full cargo test --locked --test builds -- --skip overlay_tokens
    env:
      RUSTUP_TOOLCHAIN: ${{ matrix.rust || '1.100' }}
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # The step `semver` reads the released commit.
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --no-self-update -c clippy,rustfmt
      - uses: taiki-e/install-action@v2
        with:
          tool: cargo-deny,cargo-nextest,cargo-semver-checks
      - run: ${{ matrix.run }}
