# TCP treats reordered packets as loss
#
# One in four packets from the leader passes immediately and the rest 40 ms later. TCP reads
# the early packets as a gap and retransmits data that is only late.
version: 1
name: net-reorder-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 8s, net.reorder: {from: leader, to: followers, percent: 25%, add: 40ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.reorder > 1.2x baseline
  - time_to_recover(net.reorder) < 5s
seed: 42
