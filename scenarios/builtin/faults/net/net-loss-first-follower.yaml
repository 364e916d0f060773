# A link drops its first packets and then recovers
#
# Fifty packets to one follower are dropped before any passes, as with a cold address cache.
# TCP backs off exponentially, and the other follower masks the delay.
version: 1
name: net-loss-first-follower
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
