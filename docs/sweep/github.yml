on: [workflow_dispatch]
jobs:
  sweep:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      matrix: {shard: [1, 2, 3, 4]}
    env:
      BROWNOUT_SHARD_INDEX: ${{ strategy.job-index }}
      BROWNOUT_SHARDS: ${{ strategy.job-total }}
    steps:
      - uses: actions/checkout@v4
      - uses: OWNER/brownout@main # without inputs, it only installs brownout
      - run: sudo -E "$(command -v brownout)" sweep sweep.yaml --out results/${{ matrix.shard }}
      - if: always()
        run: sudo chown -R "$USER" results
      - if: always()
        uses: actions/upload-artifact@v4
        with: {name: "shard-${{ matrix.shard }}", path: results}
  merge:
    runs-on: ubuntu-latest
    needs: sweep
    steps:
      - uses: OWNER/brownout@main # without inputs, it only installs brownout
      - uses: actions/download-artifact@v4
        with: {path: results, merge-multiple: true}
      - run: brownout merge results --out all
      - uses: actions/upload-artifact@v4
        with: {name: sweep, path: all}
