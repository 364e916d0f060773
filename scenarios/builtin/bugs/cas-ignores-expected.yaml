# A compare-and-set ignores the expected value
#
# Concurrent clients expect a value that one of them has just replaced. Most of their swaps
# should be rejected, but none is.
version: 1
name: bug-cas-ignores-expected
target: {kind: kvserver, nodes: 3, config: {bug: cas-ignores-expected, allow_bugs: true}}
workload:
  keys: {count: 4}
  mix: {get: 40%, put: 30%, cas: 30%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 10ms}}
  recovery: 1s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
