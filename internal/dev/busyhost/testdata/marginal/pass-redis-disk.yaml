version: 1
name: pass-redis-disk
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: n1, op: fsync, add: 5ms}}
  recovery: 1s
expect:
  - mean(put) during f1 < 8.5ms
seed: 1
