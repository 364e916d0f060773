# A power loss tears the leader's last write
#
# The log ends in a partial record. Recovery must find the last valid record by checksum,
# and the truncated data must never have been acknowledged.
version: 1
name: torn-write-leader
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
    - {at: 0s, disk.torn: {on: leader, prefix: 50%, restart: 1s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(disk.torn) < 8s
seed: 42
