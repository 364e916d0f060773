# First a follower's disk gets slow, then the leader's: only the second is felt
#
# A write commits when a majority has it on disk: of three disks the two fastest
# decide. So 20 ms on one follower's fsync changes next to nothing for clients.
# The leader's own disk is different in this store: it writes its log before a
# write is acknowledged, so every put waits for it, and clients feel the whole 20 ms.
# Nothing is lost and nothing is stale either way: slow is not wrong.
version: 1
name: quickstart
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 40%, cas: 4%, append: 3%, delete: 3%}
  load: {rate: 400/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: one follower, op: fsync, add: 20ms}}
    - {at: 8s, for: 6s, disk.delay: {on: leader, op: fsync, add: 20ms}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during f1 < 20ms                   # the quorum hides a slow follower ...
  - p50(put) during f1 < 5x baseline
  - p50(put) during f2 > 20ms                   # ... but not a slow leader
  - p50(get) during f2 < 20ms                   # whose reads need no disk
  - throughput during f2 > 80% of baseline      # slower, yet all are served
  - errors < 1%
  - time_to_recover(f2) < 4s
seed: 42
