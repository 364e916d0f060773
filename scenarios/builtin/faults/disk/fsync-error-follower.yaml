# A follower must not ignore a failed fsync
#
# After a failed fsync the disk contents are unknown, and a later successful fsync proves
# nothing (PostgreSQL found this in 2018). The other nodes form a majority and keep serving.
# No acknowledged write may be lost.
version: 1
name: fsync-error-follower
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
    - {at: 0s, for: 5s, disk.error: {on: one follower, op: fsync, errno: EIO, after: 0}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during disk.error > 80% of baseline
  - time_to_recover(disk.error) < 8s
seed: 42
