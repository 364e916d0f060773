version: 1
name: fail-kvserver-leader-disk
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: leader, op: fsync, add: 50ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 30ms
seed: 1
