version: 1
name: pass-etcd-neighbour
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, neighbour.noisy: {on: leader, cpu: 30%}}
  recovery: 1s
expect:
  - p50 during f1 < 50ms
seed: 1
