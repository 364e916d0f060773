# A rolling restart costs one election, if the leader comes last
#
# All nodes are killed and started again, one after the other, each when the one before
# is ready: an upgrade in a hurry. Clients stall whenever it is the leader's turn.
version: 1
name: restart-rolling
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
    - {at: 0s, for: 8s, process.restart: {on: all, down: 500ms}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - throughput in fault > 20% of baseline
  - time_to_recover(process.restart) < 6s
seed: 42
