# A follower's disk is full
#
# The follower cannot append, so it lags or exits, and the majority continues without it.
# Alerts on the leader's disk alone miss this failure.
version: 1
name: full-follower
target: {kind: kvserver, nodes: 3, config: {segment_bytes: 1MiB}}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 5s, disk.full: {on: one follower}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during disk.full > 80% of baseline
  - time_to_recover(disk.full) < 8s
seed: 42
