# A leader whose log hangs steps down, and writes resume
#
# hung-leader-disk shows the same fault without this defence: no write succeeds until the disk
# recovers. Here the leader gives up after 1 s, redirects its clients and has a follower elected.
version: 1
name: defend-hung-disk
target: {kind: kvserver, nodes: 3, config: {step_down_after: 1s}}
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
    - {at: 0s, for: 6s, disk.hang: {on: leader, op: fsync}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run = 1
  - throughput during disk.hang > 70% of baseline
  - time_to_recover(disk.hang) < 3s
seed: 42
