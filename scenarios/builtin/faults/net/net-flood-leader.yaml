# Competing traffic congests the leader's links
#
# All links carry 50 Mbit/s with a 256 KiB (42 ms) queue. Four TCP flows and a UDP stream to
# each follower offer twice the capacity. The leader's entries queue behind them, and some
# are dropped and retransmitted.
version: 1
name: net-flood-leader
target: {kind: kvserver, nodes: 3}
network: {delay: 120us, limit: 50Mbit/s, queue: 256KiB}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 200/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.flood: {from: leader, to: followers, limit: 100Mbit/s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.flood > 10ms
  - p50(put) during net.flood > 3x baseline
  - time_to_recover(net.flood) < 5s
seed: 42
