# Save as .github/workflows/go-test.yml. OWNER hosts brownout's repository, and TAG is a commit.
on: [push]
jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with: {go-version-file: go.mod}
      - uses: OWNER/brownout@TAG  # without scenarios, it only installs brownout
      - run: CGO_ENABLED=0 go build -o raftkv .
      # timeout passes the signal of a cancellation on to the tests, which go test does not.
      - run: exec timeout 25m go test -count=1 -p 1 ./...
        env:
          BROWNOUT_REQUIRE: root
          BROWNOUT_ARTIFACTS: ${{ runner.temp }}/runs
      - if: failure()
        uses: actions/upload-artifact@v7
        with:
          name: runs
          path: ${{ runner.temp }}/runs
