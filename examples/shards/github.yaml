# The merge job runs even if a shard fails, and reports the results of the others.
name: models
on: [push, pull_request]
jobs:
  shard:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        shard: [0, 1, 2, 3]
    steps:
      - uses: actions/checkout@v7
      - run: cargo install --locked --path path/to/cargo-interlock
      - run: >-
          cargo interlock model run --shard ${{ matrix.shard }}/4
          --message-format human --message-format json=shard-${{ matrix.shard }}.jsonl
      - uses: actions/upload-artifact@v7
        if: always()
        with:
          name: shard-${{ matrix.shard }}
          path: shard-${{ matrix.shard }}.jsonl
  merge:
    needs: shard
    if: always()
    runs-on: ubuntu-latest
    steps:
      - uses: actions/checkout@v7
      - run: cargo install --locked --path path/to/cargo-interlock
      - uses: actions/download-artifact@v8
        with:
          pattern: shard-*
          merge-multiple: true
      - run: >-
          cargo interlock model run --merge shard-*.jsonl --message-format human
          --message-format junit=models.xml --message-format markdown=models.md
      - run: cat models.md >> "$GITHUB_STEP_SUMMARY"
        if: always()
