# Two halves that only one node can see both of
#
# Of five nodes, each pair of a half has lost the other half, and one follower has lost
# nobody. With it the leader's half is a quorum. The other half would like an election, and
# the bridge refuses its vote, because it hears the leader.
version: 1
name: partition-bridge
target: {kind: kvserver, nodes: 5}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 300/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 7s, net.partition: {bridge: one follower}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during net.partition > 80% of baseline
  - errors during net.partition < 5%
  - leader_changes in run <= 1
  - time_to_recover(net.partition) < 5s
seed: 42
