version: 1
name: fail-kvserver-frozen
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, process.pause: {on: all, length: 2s}}
  recovery: 1s
expect:
  - errors during f1 < 5%
seed: 1
