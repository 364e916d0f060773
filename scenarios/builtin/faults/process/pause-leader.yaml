# A leader frozen for longer than its lease must detect that it was deposed
#
# The leader's process is stopped for 4 s, like a paused VM or a suspended laptop. The other
# nodes elect a new leader. The old one resumes believing that it still leads; a read served
# without checking would be stale.
version: 1
name: pause-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, process.pause: {on: leader, length: 4s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - downtime during process.pause > 500ms
  - downtime during process.pause < 8s
  - time_to_recover(process.pause) < 6s
seed: 42
