# The quorum masks a slow disk on one follower
#
# A write commits once two of three nodes have it on disk. The leader and the fast follower
# suffice, so clients see almost no impact. The cost is redundancy: until the slow follower
# catches up, losing another node would block writes.
version: 1
name: slow-follower-disk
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
    - {at: 0s, for: 6s, disk.delay: {on: one follower, op: fsync, add: 30ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during disk.delay < 30ms
  - p50(put) during disk.delay < 5x baseline
  - throughput during disk.delay > 80% of baseline
  - errors during disk.delay < 1%
  - time_to_recover(disk.delay) < 5s
seed: 42
