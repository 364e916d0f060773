# A leader with a slow disk hands over to a follower
#
# The leader compares its log's latency with its followers' ten times a second. After about 1 s it
# hands over, and the slow node stays a follower that no quorum waits for. Compare slow-leader-disk.
version: 1
name: defend-slow-disk
target: {kind: kvserver, nodes: 3, config: {hand_over: true}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 50%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: leader, op: fsync, add: 100ms}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 1
  - p50(put) during disk.delay < 50ms
  - time_to_recover(disk.delay) < 3s
seed: 42
