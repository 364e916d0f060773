# A leader partitioned from its followers must step down for a new one
#
# Clients still reach the old leader. It can neither commit nor confirm its leadership,
# so it must reject requests: a stale read from memory would be a violation. The
# followers elect a new leader after about a second, and the store continues without the
# old one.
version: 1
name: partition-leader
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
    - {at: 0s, for: 8s, net.partition: {split: "leader | followers"}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - downtime during net.partition > 500ms
  - throughput during net.partition > 50% of baseline
  - downtime during net.partition < 7s
  - time_to_recover(net.partition) < 6s
seed: 42
