name: cargo interlock
description: Finds concurrency bugs in a Rust workspace and annotates their lines

inputs:
  since:
    description: Report only what has come since this git revision; the checkout must reach the merge base
  sarif:
    description: Also write SARIF to this file, relative to the working directory
  args:
    description: More arguments of `check`, split at white space; quotes and wildcards are plain text
  working-directory:
    description: The folder of the workspace
    default: .

runs:
  using: composite
  steps:
    # Also when the cache has the tool, which starts `cargo metadata`.
    - name: Install Rust
      shell: bash
      run: rustup toolchain install 1.95 --profile minimal --no-self-update

    # A branch or tag can move, and `hashFiles` sees nothing outside the job's workspace.
    - name: Digest the source
      id: source
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        digest=$(find "$PWD" -mindepth 1 \( -name .git -o -name target \) -prune -o -type f -print0 |
          LC_ALL=C sort -z | xargs -0 cat | git hash-object --stdin)
        echo "key=cargo-interlock-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$digest" >> "$GITHUB_OUTPUT"

    - uses: actions/cache/restore@v4
      id: cache
      with:
        path: ${{ runner.temp }}/cargo-interlock
        key: ${{ steps.source.outputs.key }}

    - name: Build the tool
      if: steps.cache.outputs.cache-hit != 'true'
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        unset RUSTFLAGS CARGO_ENCODED_RUSTFLAGS CARGO_BUILD_TARGET # They are meant for the job's project.
        cargo +1.95 install --locked --path . --root "$RUNNER_TEMP/cargo-interlock" --target-dir "$RUNNER_TEMP/interlock-build"

    # Before the check, so that a job with findings fills the cache too.
    - uses: actions/cache/save@v4
      if: steps.cache.outputs.cache-hit != 'true'
      with:
        path: ${{ runner.temp }}/cargo-interlock
        key: ${{ steps.source.outputs.key }}

    - name: Put the tool on the path
      shell: bash
      run: echo "$RUNNER_TEMP/cargo-interlock/bin" >> "$GITHUB_PATH"

    - name: Check
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        RUSTUP_TOOLCHAIN: "1.95"
        INPUT_SINCE: ${{ inputs.since }}
        INPUT_SARIF: ${{ inputs.sarif }}
        INPUT_ARGS: ${{ inputs.args }}
      run: |
        read -r -a args <<< "${INPUT_ARGS//$'\n'/ }"
        cargo-interlock check --message-format github \
          ${INPUT_SINCE:+"--since=$INPUT_SINCE"} ${INPUT_SARIF:+"--message-format=sarif=$INPUT_SARIF"} "${args[@]}"
