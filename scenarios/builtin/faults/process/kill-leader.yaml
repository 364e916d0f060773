# Killing the leader costs an election but no acknowledged write
#
# kill -9 discards everything that the process had in memory. Every acknowledged
# write is on two disks and survives. Writes in flight have an unknown outcome, and
# clients must not treat them as failed. The node restarts after 3 s with the same
# data.
version: 1
name: kill-leader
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
    - {at: 0s, process.kill: {on: leader, restart: 3s}}
  recovery: 9s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - downtime during process.kill > 500ms
  - throughput in recovery > 60% of baseline
  - downtime during process.kill < 8s
  - time_to_recover(process.kill) < 7s
seed: 42
