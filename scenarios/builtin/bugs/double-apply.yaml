# A slow entry is proposed again and applied twice
#
# The retry has no id that distinguishes it from a new request. Slow links make every commit
# take longer than the leader's retry timeout.
version: 1
name: bug-double-apply
target: {kind: kvserver, nodes: 3, config: {bug: double-apply, allow_bugs: true}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  timeout: 2s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 3s, net.delay: {from: leader, to: followers, add: 150ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
