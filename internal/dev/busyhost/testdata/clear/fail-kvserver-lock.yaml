version: 1
name: fail-kvserver-lock
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, lock.hold: {on: leader, add: 50ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 35ms
seed: 1
