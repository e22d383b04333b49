name: cargo interlock
description: Finds concurrency bugs in a Rust workspace and annotates their lines, explores its tests, reviews pull requests, and audits fixes

inputs:
  ci:
    description: With `true`, run the parts that interlock.toml chooses, as `cargo interlock ci` does, on a pull request's change; otherwise the other inputs choose them
  since:
    description: Report only what has come since this git revision, and review it in the job's summary; a pull request's `base.sha` stands for its true base
  sarif:
    description: Also write SARIF to this file, relative to the working directory
  args:
    description: More arguments of `check`, split at white space; quotes and wildcards are plain text
  audit-since:
    description: Review the change since this git revision, which is read like `since`, and draft an audit of it
  audits:
    description: Also decide this committed audit, or directory of audits, and add it to the summary
  audit-args:
    description: More arguments of both audits, split like `args`
  test:
    description: With `true`, run the tests and record their locks, as `cargo interlock test` does
  test-args:
    description: More arguments of `test`, split like `args`
  explore:
    description: With `true`, run the tests under many schedules, as `cargo interlock test --explore` does
  explore-args:
    description: More arguments of `test --explore`, split like `args`
  explore-since:
    description: Explore only the tests that execute the change since this git revision, which is read like `since`; by default a pull request's base, and with '' all tests
    default: ${{ github.event.pull_request.base.sha }}
  faults:
    description: With `true`, or a list of io, cancel and capacity, `explore` injects faults, as `--faults` does
  shard:
    description: Explore only part I of N of the tests, written I/N and counted from 0; only part 0 does the action's other work
  junit:
    description: Write the JUnit reports of `test` and `explore` into this directory, relative to the working directory
  working-directory:
    description: The folder of the workspace
    default: .

outputs:
  reports:
    description: The directory with summary.html, and those of review.md, review-verdict, fix.md (the drafted audit) and audits.md (the committed ones) that were made
    value: ${{ steps.summary.outputs.reports }}

runs:
  using: composite
  steps:
    - name: Find the base
      id: base
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        INPUT_CI: ${{ inputs.ci }}
        INPUT_SINCE: ${{ inputs.since }}
        INPUT_AUDIT_SINCE: ${{ inputs.audit-since }}
        INPUT_EXPLORE: ${{ inputs.explore }}
        INPUT_EXPLORE_SINCE: ${{ inputs.explore-since }}
        PR_BASE: ${{ github.event.pull_request.base.sha }}
        PR_HEAD: ${{ github.event.pull_request.head.sha }}
        PR_COMMITS: ${{ github.event.pull_request.commits }}
        PR_BASE_BRANCH: ${{ github.event.pull_request.base.ref }}
        PR_BASE_URL: ${{ github.event.pull_request.base.repo.clone_url }}
      run: |
        since=$(bash "$GITHUB_ACTION_PATH/.github/scripts/base" "$INPUT_SINCE")
        audit_since=$(bash "$GITHUB_ACTION_PATH/.github/scripts/base" "$INPUT_AUDIT_SINCE")
        printf '%s\n' "since=$since" "audit-since=$audit_since" >> "$GITHUB_OUTPUT"
        if [ "$INPUT_CI" = true ]; then
          base=$(bash "$GITHUB_ACTION_PATH/.github/scripts/base" "$PR_BASE")
          echo "pull-request=$base" >> "$GITHUB_OUTPUT"
        fi
        # Without a base, all tests are explored.
        if [[ $INPUT_EXPLORE == true || $INPUT_CI == true ]] && base=$(bash "$GITHUB_ACTION_PATH/.github/scripts/base" "$INPUT_EXPLORE_SINCE" 2> /dev/null); then
          echo "explore-since=$base" >> "$GITHUB_OUTPUT"
        fi

    - name: Download the tool
      id: download
      shell: bash
      env:
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
      run: |
        bash "$GITHUB_ACTION_PATH/.github/scripts/archive" install \
          "$GITHUB_SERVER_URL/$ACTION_REPOSITORY" "$ACTION_REF" "$RUNNER_TEMP/cargo-interlock" >> "$GITHUB_OUTPUT"

    # Also when the tool need not be built, because it starts `cargo metadata`.
    - name: Install Rust
      shell: bash
      run: rustup toolchain install 1.100 --profile minimal --no-self-update

    # A branch or tag can move, and `hashFiles` sees nothing outside the job's workspace.
    - name: Digest the source
      id: source
      if: steps.download.outputs.installed != 'true'
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        digest=$(find "$PWD" -mindepth 1 \( -name .git -o -name target \) -prune -o -type f -print0 |
          LC_ALL=C sort -z | xargs -0 cat | git hash-object --stdin)
        echo "key=cargo-interlock-${ImageOS:-$RUNNER_OS}-$RUNNER_ARCH-$digest" >> "$GITHUB_OUTPUT"

    - uses: actions/cache/restore@v6
      id: cache
      if: steps.download.outputs.installed != 'true'
      with:
        path: ${{ runner.temp }}/cargo-interlock
        key: ${{ steps.source.outputs.key }}

    - name: Build the tool
      if: steps.download.outputs.installed != 'true' && steps.cache.outputs.cache-hit != 'true'
      shell: bash
      working-directory: ${{ github.action_path }}
      run: |
        unset RUSTFLAGS CARGO_ENCODED_RUSTFLAGS CARGO_BUILD_TARGET # They are meant for the job's project.
        cargo +1.100 install --locked --path . --root "$RUNNER_TEMP/cargo-interlock" --target-dir "$RUNNER_TEMP/interlock-build"

    # Before the check, so that a job with findings fills the cache too.
    - uses: actions/cache/save@v6
      if: steps.download.outputs.installed != 'true' && steps.cache.outputs.cache-hit != 'true'
      with:
        path: ${{ runner.temp }}/cargo-interlock
        key: ${{ steps.source.outputs.key }}

    - name: Put the tool on the path
      shell: bash
      run: echo "$RUNNER_TEMP/cargo-interlock/bin" >> "$GITHUB_PATH"

    # Audits and tests build the project, so this keeps the job's toolchain.
    - name: Run the job
      id: summary
      shell: bash
      working-directory: ${{ inputs.working-directory }}
      env:
        INPUT_CI: ${{ inputs.ci }}
        INPUT_BASE: ${{ steps.base.outputs.pull-request }}
        INPUT_SINCE: ${{ steps.base.outputs.since }}
        INPUT_SARIF: ${{ inputs.sarif }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_AUDIT_SINCE: ${{ steps.base.outputs.audit-since }}
        INPUT_AUDITS: ${{ inputs.audits }}
        INPUT_AUDIT_ARGS: ${{ inputs.audit-args }}
        INPUT_TEST: ${{ inputs.test }}
        INPUT_TEST_ARGS: ${{ inputs.test-args }}
        INPUT_EXPLORE: ${{ inputs.explore }}
        INPUT_EXPLORE_ARGS: ${{ inputs.explore-args }}
        INPUT_EXPLORE_SINCE: ${{ steps.base.outputs.explore-since }}
        INPUT_FAULTS: ${{ inputs.faults }}
        INPUT_SHARD: ${{ inputs.shard }}
        INPUT_JUNIT: ${{ inputs.junit }}
      run: |
        source "$GITHUB_ACTION_PATH/.github/scripts/job"
