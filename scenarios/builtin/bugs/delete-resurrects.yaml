# A deleted value reappears
#
# The old value returns although no client wrote it again, as when tombstones are collected
# before all replicas have seen them.
version: 1
name: bug-delete-resurrects
target: {kind: kvserver, nodes: 3, config: {bug: delete-resurrects, allow_bugs: true}}
workload:
  keys: {count: 40}
  mix: {get: 50%, put: 25%, delete: 25%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 5ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
