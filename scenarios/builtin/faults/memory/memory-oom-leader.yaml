# The OOM killer terminates the leader and no other process
#
# The kill comes from the leader's own cgroup, as in a container whose limit is too low. For
# the other nodes it is a kill -9: they hold an election, and the log survives.
version: 1
name: memory-oom-leader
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
    - {at: 0s, memory.oom: {on: leader, restart: 2s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - time_to_recover(memory.oom) < 8s
seed: 42
