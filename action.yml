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
    description: Directory for the runs, junit.xml and summary.md
    default: brownout-runs
  inconclusive:
    description: "What an inconclusive result (exit 4) does to the job: fail or warn"
    default: fail
  artifact:
    description: Name of the uploaded artifact. Empty uploads nothing.
    default: brownout
outputs:
  exit-code:
    description: The exit code of `brownout test`
    value: ${{ steps.test.outputs.exit-code }}
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v5
      with: {go-version: "1.26", cache: false}
    - uses: actions/cache@v4
      with:
        path: ${{ runner.temp }}/brownout-go
        key: brownout-${{ runner.os }}-${{ runner.arch }}-${{ github.job }}-${{ github.run_id }}
        restore-keys: brownout-${{ runner.os }}-${{ runner.arch }}-
    - name: Install brownout
      shell: bash
      env:
        STORES: ${{ inputs.stores }}
      run: |
        GOCACHE="$RUNNER_TEMP/brownout-go" make -C "$GITHUB_ACTION_PATH" build
        sudo install -m 755 "$GITHUB_ACTION_PATH/bin/brownout" /usr/local/bin/brownout
        for store in $STORES; do sudo -E env "PATH=$PATH" brownout target build "$store"; done
    - name: Run the scenarios
      id: test
      if: inputs.scenarios != ''
      shell: bash
      env:
        SCENARIOS: ${{ inputs.scenarios }}
        ARGS: ${{ inputs.args }}
        OUT: ${{ inputs.out }}
        INCONCLUSIVE: ${{ inputs.inconclusive }}
      run: |
        code=0
        # Even sudo -E drops PATH, PYTHONPATH, LD_* and more, and sudo logs its arguments. So pass a private file.
        saved=$(mktemp)
        (unset "${!SUDO_@}"; env -0) >"$saved"
        restore='while IFS= read -rd "" v; do export "$v" 2>/dev/null; done <"$0"; rm -f "$0"; exec "$@"'
        sudo bash -c "$restore" "$saved" brownout test $SCENARIOS $ARGS --out "$OUT" || code=$?
        rm -f "$saved"
        echo "exit-code=$code" >>"$GITHUB_OUTPUT"
        # brownout gives its output to this user, unless it was killed.
        [ ! -d "$OUT" ] || sudo chown -R "$(id -u)" "$OUT"
        if [ "$code" = 4 ] && [ "$INCONCLUSIVE" = warn ]; then
          echo "::warning::brownout was inconclusive, which is not a pass"
          exit 0
        fi
        exit "$code"
    - if: always() && inputs.scenarios != '' && inputs.artifact != ''
      uses: actions/upload-artifact@v4
      with:
        name: ${{ inputs.artifact }}
        path: ${{ inputs.out }}
