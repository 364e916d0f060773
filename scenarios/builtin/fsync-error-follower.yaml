# A follower whose fsync fails must not go on as if it had not
#
# After a failed fsync nobody knows what is on the disk, and a second one that returns
# well proves nothing (PostgreSQL learnt it in 2018). The others are a majority and
# serve; what counts is that nothing acknowledged is lost.
version: 1
name: fsync-error-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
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
