# A killed leader costs an election, and no acknowledged write
#
# kill -9 takes what the process had in memory. Every write that was acknowledged is
# on two disks, so it survives; writes in flight are unknown to their clients, who
# must not take them for failed. After 3 s the node is started again with the same
# data.
version: 1
name: kill-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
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
  - p99 during process.kill > 500ms
  - throughput in recovery > 60% of baseline
  - time_to_recover(process.kill) < 7s
seed: 42
