name: release

on:
  push:
    tags: ["v*"]
  workflow_dispatch: # On a branch this builds and tests, and publishes nothing.

permissions:
  contents: read

defaults:
  run:
    shell: bash

jobs:
  # Each platform publishes its own archive, so a failure on one holds back no other.
  release:
    name: ${{ matrix.target }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: ubuntu-22.04, target: x86_64-unknown-linux-gnu } # An old glibc runs in more places.
          - { os: ubuntu-22.04-arm, target: aarch64-unknown-linux-gnu }
          - { os: macos-latest, target: aarch64-apple-darwin }
          - { os: windows-latest, target: x86_64-pc-windows-msvc }
    runs-on: ${{ matrix.os }}
    permissions:
      contents: write
    env:
      RUSTUP_TOOLCHAIN: "1.100" # The rust-version of Cargo.toml: tests/cli/recipes.rs compares them.
      TARGET: ${{ matrix.target }}
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false # Only the last step needs the token.
      - run: .github/scripts/archive check-tag "$GITHUB_REF_NAME"
        if: github.ref_type == 'tag'
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal -c rustfmt --target "$TARGET" --no-self-update
      - run: sudo apt-get update && sudo apt-get install --yes strace
        if: runner.os == 'Linux'
      - uses: taiki-e/install-action@v2
        if: runner.os == 'Linux'
        with:
          tool: cargo-nextest
      - run: cargo fetch --locked # Some tests call cargo with --offline.

      - name: Test the libraries
        run: >-
          cargo test --locked --no-fail-fast
          -p interlock-undo -p interlock-waits -p interlock-source -p interlock-lockgraph -p interlock-lints -p interlock-model-runner -p interlock-claims -p interlock-reports
      - name: Test the command
        run: cargo test --locked --no-fail-fast -p cargo-interlock --bins --test cli --test repository
      # These need the scheduler. The page is the same on every platform, and ci.yml opens it in a browser.
      - name: Test the commands that build
        if: runner.os == 'Linux'
        run: cargo test --locked --no-fail-fast -p cargo-interlock --test builds --test generated --test libraries -- --skip in_browser

      - run: cargo build --locked --release -p cargo-interlock --target "$TARGET"
      - run: .github/scripts/archive pack "$TARGET" "target/$TARGET/release"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: cargo-interlock-*.tar.gz*
          if-no-files-found: error
      - run: .github/scripts/archive publish "$TARGET"
        if: github.ref_type == 'tag'
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
