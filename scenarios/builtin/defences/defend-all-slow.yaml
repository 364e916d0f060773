# A defended leader stays when all disks are slow
#
# No other node would do better, so an election would only add an outage. The leader is compared
# with its followers, not with a fixed limit.
version: 1
name: defend-all-slow
target: {kind: kvserver, nodes: 3, config: {defend: true}}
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
    - {at: 0s, for: 6s, disk.delay: {on: all, op: fsync, add: 30ms}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 0
  - p50(put) during disk.delay > 30ms
  - time_to_recover(disk.delay) < 3s
seed: 42
