# A queue that is too large turns a full link into a slow one
#
# The links out of the leader carry 10 Mbit/s behind room for 300 ms, as a cheap router has
# it. Somebody's downloads fill that room and keep it full, for TCP slows down only when
# packets are lost. The leader's entries are few, and each waits behind all of that.
version: 1
name: net-bufferbloat-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 40/s, clients: 32}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - {at: 0s, for: 10s, net.rate: {from: leader, to: followers, limit: 10Mbit/s, queue_time: 300ms}}
    - {at: 2s, for: 7s, net.flood: {from: leader, to: followers, limit: 20Mbit/s, udp: 0%}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.flood > 100ms
  - p50(put) during net.flood > 5x baseline
  - time_to_recover(net.flood) < 5s
seed: 42
