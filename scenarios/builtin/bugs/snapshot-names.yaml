# A power loss removes the directory entries of a snapshot
#
# Each file is synced but its directory is not (hashicorp/raft#744). The log before the snapshot
# is already truncated, so the node has neither. Linux file systems happen to persist such
# entries; POSIX does not guarantee it, and names: synced keeps only what POSIX guarantees.
version: 1
name: bug-snapshot-names
target: {kind: kvserver, nodes: 3, config: {bug: snapshot-names, allow_bugs: true, snapshot_threshold: 32, snapshot_interval: 50ms, trailing_logs: 1}}
workload:
  keys: {count: 8}
  mix: {get: 50%, append: 50%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, power.loss: {on: all, names: synced, restart: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
