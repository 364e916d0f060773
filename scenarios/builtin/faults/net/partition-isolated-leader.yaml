# The leader is isolated from both its peers and its clients
#
# The partition surrounds the leader. Unlike a leader that has lost only its followers, it
# cannot even reject requests: each client waits for one timeout and then tries another
# node.
version: 1
name: partition-isolated-leader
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
    - {at: 0s, for: 7s, net.partition: {isolate: leader, plane: both}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - throughput during net.partition > 40% of baseline
  - errors during net.partition < 40%
  - downtime during net.partition < 7s
  - time_to_recover(net.partition) < 6s
seed: 42
