# A killed follower causes no outage and catches up after its restart
#
# Two nodes form a quorum. The killed node restarts after 3 s, replays its log, and receives
# the missing entries from the leader.
version: 1
name: kill-follower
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
    - {at: 0s, process.kill: {on: one follower, restart: 3s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during process.kill < 5x baseline
  - throughput during process.kill > 80% of baseline
  - errors during process.kill < 1%
  - leader_changes in run = 0
  - time_to_recover(process.kill) < 6s
seed: 42
