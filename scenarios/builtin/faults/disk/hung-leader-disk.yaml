# A leader whose fsync hangs keeps its leadership
#
# Heartbeats need no disk, so no election starts: a gray failure. Every write blocks until
# the disk recovers, as do the reads behind it on the same connection.
version: 1
name: hung-leader-disk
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
    - {at: 0s, for: 5s, disk.hang: {on: leader, op: fsync}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 0
  - throughput during disk.hang < 80% of baseline
  - time_to_recover(disk.hang) < 6s
seed: 42
