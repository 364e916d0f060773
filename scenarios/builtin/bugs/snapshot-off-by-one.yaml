# A snapshot lacks the last entry that it says it holds
#
# The log after it begins with the next one. After a kill of all nodes each takes its state from a
# snapshot of its own, and lacks an entry of its own.
version: 1
name: bug-snapshot-off-by-one
target: {kind: kvserver, nodes: 3, config: {bug: snapshot-off-by-one, allow_bugs: true, snapshot_threshold: 32, snapshot_interval: 50ms, trailing_logs: 1}}
workload:
  keys: {count: 8}
  mix: {get: 50%, append: 50%}
  load: {rate: 400/s, clients: 24}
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
