# A partitioned minority causes no outage, whichever side has the leader
#
# Two of five nodes are cut off. If one of them is the leader, the majority elects another;
# otherwise only the load moves. Either way the majority has every acknowledged write.
version: 1
name: partition-minority
target: {kind: kvserver, nodes: 5}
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
    - {at: 0s, for: 7s, net.partition: {split: "minority | majority"}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during net.partition > 40% of baseline
  - leader_changes in run <= 2
  - time_to_recover(net.partition) < 6s
seed: 42
