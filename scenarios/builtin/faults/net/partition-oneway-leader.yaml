# An asymmetric partition: the leader can receive but not send
#
# Its heartbeats are dropped while inbound traffic passes. The followers elect a new leader;
# the old one learns the new term from its heartbeats and steps down.
version: 1
name: partition-oneway-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 7s, net.partition: {from: leader, to: followers, one_way: true}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - throughput during net.partition > 40% of baseline
  - time_to_recover(net.partition) < 6s
seed: 42
