# A rolling restart costs one election if the leader goes last
#
# Each node is killed and restarted as soon as the previous one is ready, as in a hurried
# upgrade. Clients stall whenever the current leader restarts.
version: 1
name: restart-rolling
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
    - {at: 0s, for: 8s, process.restart: {on: all, down: 500ms}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - throughput in fault > 20% of baseline
  - time_to_recover(process.restart) < 6s
seed: 42
