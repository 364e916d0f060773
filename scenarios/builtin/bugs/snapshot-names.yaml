# A snapshot's files lose their names with the power
#
# Each file is synced, its directory is not: hashicorp/raft#744. The log before the snapshot is
# gone by then, so the node has neither. File systems of Linux save such names by chance; POSIX
# does not promise it, and names: synced keeps only what it promises.
version: 1
name: bug-snapshot-names
target: {kind: kvserver, nodes: 3, config: {bug: snapshot-names, allow_bugs: true, snapshot_threshold: 32, snapshot_interval: 50ms, trailing_logs: 1}}
workload:
  keys: {count: 8}
  mix: {get: 50%, append: 50%}
  load: {rate: 400/s, clients: 24}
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
