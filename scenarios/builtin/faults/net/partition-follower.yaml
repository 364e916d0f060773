# A partitioned follower causes no outage and rejoins without an election
#
# Two nodes form a quorum. The partitioned node keeps trying to be elected, but pre-vote
# stops it from deposing the leader when it rejoins.
version: 1
name: partition-follower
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
    - {at: 0s, for: 6s, net.partition: {from: one follower}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.partition < 5x baseline
  - throughput during net.partition > 80% of baseline
  - errors during net.partition < 1%
  - leader_changes in run = 0
  - time_to_recover(net.partition) < 5s
seed: 42
