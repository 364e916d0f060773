# A bridge partition: only one node can reach both halves
#
# Five nodes split into two pairs that cannot reach each other and one follower that reaches
# all. With that bridge node, the leader's half has a quorum. The other half tries to start
# an election, but the bridge still hears the leader and refuses its vote.
version: 1
name: partition-bridge
target: {kind: kvserver, nodes: 5}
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
