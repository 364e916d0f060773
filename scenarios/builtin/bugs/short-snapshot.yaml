# A snapshot omits the most recent writes
#
# The bug is invisible until a restore: after all nodes are killed, the state comes from the
# snapshot and the log resumes at the index that the snapshot claims.
version: 1
name: bug-short-snapshot
target: {kind: kvserver, nodes: 3, config: {bug: short-snapshot, allow_bugs: true, snapshot_threshold: 32, snapshot_interval: 50ms, trailing_logs: 1}}
workload:
  keys: {count: 8}
  mix: {get: 50%, append: 50%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, process.kill: {on: all, restart: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
