# The quorum masks stop-the-world pauses on one follower
#
# While one follower is stalled, the other responds. Tail latency rises only if both are
# slow at the same time.
version: 1
name: gc-pause-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, gc.pause: {on: one follower, length: 150ms, every: 1s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p90 during gc.pause < 100ms
  - throughput during gc.pause > 80% of baseline
  - errors during gc.pause < 1%
  - time_to_recover(gc.pause) < 5s
seed: 42
