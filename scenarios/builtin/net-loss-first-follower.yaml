# A link that loses the first packets, and none later
#
# As where a cache of addresses is cold: fifty packets to one follower are gone before one
# passes. TCP doubles its patience each time; the other follower hides it.
version: 1
name: net-loss-first-follower
target: {kind: kvserver, nodes: 3}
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
    - {at: 0s, for: 6s, net.loss: {from: leader, to: one follower, first: 50}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.loss < 5x baseline
  - throughput during net.loss > 80% of baseline
  - errors during net.loss < 5%
  - leader_changes in run = 0
  - time_to_recover(net.loss) < 5s
seed: 42
