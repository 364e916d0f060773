name: brownout
description: Inject faults into a replicated store, verify each fault, and check consistency and latency
inputs:
  scenarios:
    description: Scenario files, patterns and built-in names for `brownout test`, separated by white space. Empty only installs brownout.
    default: ""
  args:
    description: More flags for `brownout test`, separated by white space
    default: --retry-inconclusive 1
  stores:
    description: Stores to build first with `brownout target build`, such as etcd@3.6
    default: ""
  out:
    description: Directory for the runs, junit.xml and summary.md, with a suffix if this job has already used it
    default: brownout-runs
  inconclusive:
    description: "What an inconclusive result (exit 4) does to the job: fail or warn"
    default: fail
  artifact:
    description: Name of the uploaded artifact, with a suffix where it would not be unique. Empty uploads nothing.
    default: brownout
outputs:
  exit-code:
    description: The exit code of `brownout test`
    value: ${{ steps.test.outputs.exit-code }}
runs:
  using: composite
  steps:
    - name: Look for a release of brownout
      id: download
      shell: bash
      env:
        ACTION_REPOSITORY: ${{ github.action_repository }}
        ACTION_REF: ${{ github.action_ref }}
        INPUT_STORES: ${{ inputs.stores }}
      run: '"$GITHUB_ACTION_PATH/.ci/action/download"'
    - id: cache
      if: steps.download.outputs.cache-key != ''
      uses: actions/cache/restore@v5
      with:
        path: ${{ runner.temp }}/brownout/go-build
        key: ${{ steps.download.outputs.cache-key }}
        restore-keys: brownout-go-${{ runner.arch }}-
    - name: Install brownout and the stores
      shell: bash
      env:
        BINARY: ${{ steps.download.outputs.binary }}
        ACTION_VERSION: ${{ steps.download.outputs.version }}
        INPUT_STORES: ${{ inputs.stores }}
      run: '"$GITHUB_ACTION_PATH/.ci/action/install"'
    # If several jobs of a matrix save the same key, the first one wins and the others continue.
    - if: steps.download.outputs.cache-key != '' && steps.cache.outputs.cache-hit != 'true'
      uses: actions/cache/save@v5
      with:
        path: ${{ runner.temp }}/brownout/go-build
        key: ${{ steps.download.outputs.cache-key }}
    - name: Run the scenarios
      id: test
      if: inputs.scenarios != ''
      shell: bash
      env:
        INPUT_SCENARIOS: ${{ inputs.scenarios }}
        INPUT_ARGS: ${{ inputs.args }}
        INPUT_OUT: ${{ inputs.out }}
        INPUT_INCONCLUSIVE: ${{ inputs.inconclusive }}
        INPUT_ARTIFACT: ${{ inputs.artifact }}
        JOB_INDEX: ${{ strategy.job-index }}
        JOB_TOTAL: ${{ strategy.job-total }}
      run: exec "$GITHUB_ACTION_PATH/.ci/action/test" # with exec, the script gets the signal of a cancellation
    - id: upload
      if: always() && steps.test.outputs.artifact != ''
      continue-on-error: true
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.test.outputs.artifact }}
        path: ${{ steps.test.outputs.out }}
    # A job cannot know which names other jobs use.
    - if: always() && steps.upload.outcome == 'failure'
      uses: actions/upload-artifact@v7
      with:
        name: ${{ steps.test.outputs.spare-artifact }}
        path: ${{ steps.test.outputs.out }}
