# A snapshot omits the last entry that it claims to contain
#
# The log resumes with the next entry. After all nodes are killed, each restores its own
# snapshot and is missing a different entry.
version: 1
name: bug-snapshot-off-by-one
target: {kind: kvserver, nodes: 3, config: {bug: snapshot-off-by-one, allow_bugs: true, snapshot_threshold: 32, snapshot_interval: 50ms, trailing_logs: 1}}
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
