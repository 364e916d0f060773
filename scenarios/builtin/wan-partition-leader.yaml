# An election between two coasts
#
# All links take 33 ms one way. A write costs two round trips before any fault, its client's
# and the followers'. A leader cut off costs what it does next door, its time out, and a few
# round trips more.
version: 1
name: wan-partition-leader
target: {kind: kvserver, nodes: 3}
network: wan
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 100/s, clients: 32}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 8s, net.partition: {split: "leader | followers"}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) in baseline > 130ms
  - leader_changes in run >= 1
  - throughput during net.partition > 30% of baseline
  - time_to_recover(net.partition) < 7s
seed: 42
