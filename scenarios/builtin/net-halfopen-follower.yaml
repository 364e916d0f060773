# A connection that is dead and does not know it
#
# What the leader and one follower had open carries nothing any more, and neither end
# is told: no reset, no end, as after a firewall forgot its table. New connections
# would pass. The other follower hides it from clients, if the leader waits for nobody.
version: 1
name: net-halfopen-follower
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
    - {at: 0s, for: 6s, net.halfopen: {from: leader, to: one follower}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during net.halfopen > 80% of baseline
  - errors during net.halfopen < 5%
  - time_to_recover(net.halfopen) < 5s
seed: 42
