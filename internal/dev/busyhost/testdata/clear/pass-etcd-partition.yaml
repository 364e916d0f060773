version: 1
name: pass-etcd-partition
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}, endpoints: leader}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.partition: {isolate: one follower}}
  recovery: 1s
expect:
  - throughput during f1 > 45% baseline
seed: 1
