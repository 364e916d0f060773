version: 1
name: pass-kvserver-follower-disk
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: one follower, op: fsync, add: 50ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 3x baseline
seed: 1
