# Power fails in the middle of the leader's write
#
# The tail of its log is half a record. Whoever reads it again has to find out where the
# truth ends, by checksums, and what it cuts off must never have been acknowledged.
version: 1
name: torn-write-leader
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
    - {at: 0s, disk.torn: {on: leader, prefix: 50%, restart: 1s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(disk.torn) < 8s
seed: 42
