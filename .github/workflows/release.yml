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
  build:
    strategy:
      fail-fast: false
      matrix:
        include:
          - { os: ubuntu-22.04, target: x86_64-unknown-linux-gnu } # An old glibc runs in more places.
          - { os: macos-latest, target: aarch64-apple-darwin }
          - { os: windows-latest, target: x86_64-pc-windows-msvc, suffix: .exe }
    runs-on: ${{ matrix.os }}
    env:
      RUSTUP_TOOLCHAIN: "1.95" # The rust-version of Cargo.toml: tests/cli/recipes.rs compares them.
      TARGET: ${{ matrix.target }}
      SUFFIX: ${{ matrix.suffix }}
    steps:
      - uses: actions/checkout@v7
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --target "$TARGET" --no-self-update
      - run: cargo fetch --locked # Some tests call cargo with --offline.

      - name: Compare the tag with the version
        run: |
          version=$(cargo pkgid -p cargo-interlock | sed 's/.*[#@]//')
          if [[ $GITHUB_REF_TYPE == tag && $GITHUB_REF_NAME != "v$version" ]]; then
            echo "::error::the tag is $GITHUB_REF_NAME, but Cargo.toml has version $version"
            exit 1
          fi
          echo "VERSION=$version" >> "$GITHUB_ENV"

      - name: Test the libraries
        run: >-
          cargo test --locked --no-fail-fast
          -p interlock-source -p interlock-lockgraph -p interlock-lints -p interlock-model-runner -p interlock-claims -p interlock-reports
      - name: Test the command
        if: runner.os == 'Linux'
        run: cargo test --locked --no-fail-fast -p cargo-interlock --bins --test '*'
      # Models are watched through /proc, and the sandbox through strace.
      - name: Test the portable part of the command
        if: runner.os != 'Linux'
        run: >-
          cargo test --locked --no-fail-fast -p cargo-interlock
          --bins --test cli --test repository

      - run: cargo build --locked --release -p cargo-interlock --target "$TARGET"
      # The archive and its folder have a name that cargo-binstall tries by default.
      - name: Pack
        run: |
          name="cargo-interlock-$TARGET-v$VERSION"
          mkdir "$name"
          cp "target/$TARGET/release/cargo-interlock$SUFFIX" README.md LICENSE-* "$name"
          "$name/cargo-interlock$SUFFIX" --version
          tar -czf "$name.tar.gz" "$name"
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.target }}
          path: cargo-interlock-*.tar.gz
          if-no-files-found: error

  publish:
    if: github.ref_type == 'tag'
    needs: build
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v8
        with:
          merge-multiple: true
      - name: Attach the archives and their sums
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          sha256sum cargo-interlock-*.tar.gz > SHA256SUMS
          gh release view "$GITHUB_REF_NAME" || gh release create "$GITHUB_REF_NAME" --verify-tag --generate-notes
          gh release upload "$GITHUB_REF_NAME" --clobber cargo-interlock-*.tar.gz SHA256SUMS
