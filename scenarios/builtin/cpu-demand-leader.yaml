# A quota of three quarters of what a leader needs is an overload, not a slowdown
#
# Below its demand every quota ends the same way: work queues up until something gives.
# Quotas are most telling near 100% of the demand, so that is how this one is said.
version: 1
name: cpu-demand-leader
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
    - {at: 0s, for: 6s, cpu.quota: {on: leader, of_demand: 75%}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during cpu.quota > 2x baseline
  - time_to_recover(cpu.quota) < 6s
seed: 42
