version: 1
name: fail-etcd-disk
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: all, op: fsync, add: 30ms}}
  recovery: 1s
expect:
  - p90(put) during f1 < 25ms
seed: 1
