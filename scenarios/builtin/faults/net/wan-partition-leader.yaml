# A leader election over a cross-continent WAN
#
# Every link has 33 ms of one-way latency, so a write takes two round trips at baseline: the
# client's and the followers'. Partitioning the leader costs the same election timeout as on
# a LAN, plus a few round trips.
version: 1
name: wan-partition-leader
target: {kind: kvserver, nodes: 3}
network: wan
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 100/s}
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
  - downtime during net.partition < 8s
  - time_to_recover(net.partition) < 7s
seed: 42
