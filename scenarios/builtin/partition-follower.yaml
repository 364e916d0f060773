# A follower cut off is not missed, and does not disturb when it returns
#
# Two nodes are a quorum. The lost one would like to be elected all the while; it asks
# first whether it could win (pre-vote), so its return deposes nobody.
version: 1
name: partition-follower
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
