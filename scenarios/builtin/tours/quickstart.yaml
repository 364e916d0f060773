# A slow disk on a follower, then on the leader: only the second affects clients
#
# A write commits once a majority has it on disk, so the two fastest of three disks decide.
# Adding 20 ms to one follower's fsync therefore has almost no client impact. The leader's
# disk is different in this store: the leader syncs its log before it acknowledges a write,
# so every put pays the full 20 ms. In both cases no write is lost and no read is stale: the
# store is slow but correct.
version: 1
name: quickstart
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 40%, cas: 4%, append: 3%, delete: 3%}
  load: {rate: 400/s}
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
  - p50(put) during f1 < 20ms                   # the quorum masks a slow follower ...
  - p50(put) during f1 < 5x baseline
  - p50(put) during f2 > 20ms                   # ... but not a slow leader
  - p50(get) during f2 < 20ms                   # reads need no disk
  - throughput during f2 > 80% of baseline      # latency rises, throughput holds
  - errors < 1%
  - time_to_recover(f2) < 4s
seed: 42
