on: [workflow_dispatch]
jobs:
  sweep:
    runs-on: ubuntu-latest
    timeout-minutes: 180
    strategy:
      fail-fast: false # a shard that finds a violation must not cancel the others
      matrix: {shard: [1, 2, 3, 4]}
    steps:
      - uses: actions/checkout@v6
      - uses: OWNER/brownout@main # without inputs, it only installs brownout
      # With exec, brownout gets the signal of a cancellation, and saves its results before the upload.
      - run: exec sudo brownout sweep sweep.yaml --shard ${{ matrix.shard }}/4 --out results/${{ matrix.shard }}
      - if: always()
        uses: actions/upload-artifact@v7
        with: {name: "shard-${{ matrix.shard }}", path: results}
  merge:
    runs-on: ubuntu-latest
    needs: sweep
    if: always()
    steps:
      - uses: OWNER/brownout@main # without inputs, it only installs brownout
      - uses: actions/download-artifact@v8
        with: {path: results, merge-multiple: true}
      - run: brownout merge results --out all
      - if: always()
        uses: actions/upload-artifact@v7
        with: {name: sweep, path: all}
