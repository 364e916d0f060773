version: 1
name: fail-kvserver-cpu-quota
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 300/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, cpu.quota: {on: leader, percent: 2%}}
  recovery: 1s
expect:
  - p90 during f1 < 30ms
seed: 1
