# TCP hides duplicated packets from the application
#
# TCP discards the second copy, at the cost of a little bandwidth. A datagram protocol would
# have to deduplicate by itself.
version: 1
name: net-duplicate-leader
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
    - {at: 0s, for: 8s, net.duplicate: {from: leader, percent: 20%, plane: both}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.duplicate < 3x baseline
  - time_to_recover(net.duplicate) < 5s
seed: 42
