version: 1
name: pass-kvserver-memory
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, memory.pressure: {on: one follower, limit: 16MiB, rate: 64MiB/s}}
  recovery: 1s
expect:
  - errors during f1 < 5%
seed: 1
