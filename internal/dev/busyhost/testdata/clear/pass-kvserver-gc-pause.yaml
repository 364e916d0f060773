version: 1
name: pass-kvserver-gc-pause
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, gc.pause: {on: leader, length: 200ms, every: 700ms}}
  recovery: 1s
expect:
  - p99 during f1 > 90ms
seed: 1
