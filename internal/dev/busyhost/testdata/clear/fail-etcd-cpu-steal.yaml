version: 1
name: fail-etcd-cpu-steal
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, cpu.steal: {on: leader, percent: 70%, burst: 200ms}}
  recovery: 1s
expect:
  - p90 during f1 < 50ms
seed: 1
