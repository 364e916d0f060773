# An append during a snapshot is acknowledged and then lost
#
# Snapshots are taken under load, and a slow disk makes them take longer. Writes that go to
# the old copy meanwhile are discarded with it.
version: 1
name: bug-append-lost
target: {kind: kvserver, nodes: 3, config: {bug: append-lost, allow_bugs: true, snapshot_threshold: 16, snapshot_interval: 20ms, trailing_logs: 64}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 15%, append: 35%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 3s, disk.delay: {on: all, op: fsync, add: 20ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
