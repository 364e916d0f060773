# A half-open connection drops traffic without an error
#
# The existing connections between the leader and one follower go silent, with no RST or
# FIN, as when a firewall loses its state table. New connections would work. The other
# follower masks the fault, provided that the leader does not block.
version: 1
name: net-halfopen-follower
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
    - {at: 0s, for: 6s, net.halfopen: {from: leader, to: one follower}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during net.halfopen > 80% of baseline
  - errors during net.halfopen < 5%
  - time_to_recover(net.halfopen) < 5s
seed: 42
