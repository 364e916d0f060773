# A slow disk on one shard's leader affects only that shard's writes
#
# Three shards run on the same three nodes, each with a different leader. The slow node
# holds a replica of every key, but only writes to the shard that it leads wait for it; in
# the other two it is a follower, and the quorum masks it. Reads need no disk. With one
# shard all writes would wait, as in slow-leader-disk.
version: 1
name: shards-slow-disk
target: {kind: kvserver, nodes: 3, config: {shards: 3}}
workload:
  keys: {count: 120}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: leader of shard 1, op: fsync, add: 30ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) of shard 1 during disk.delay > 30ms
  - p50(put) of shard 0 during disk.delay < 30ms
  - p50(put) of shard 2 during disk.delay < 30ms
  - p50(get) of shard 1 during disk.delay < 30ms
  - throughput of shard 0 during disk.delay > 80% of baseline
  - errors during disk.delay < 1%
  - leader_changes during disk.delay = 0
  - time_to_recover(disk.delay) < 5s
seed: 42
