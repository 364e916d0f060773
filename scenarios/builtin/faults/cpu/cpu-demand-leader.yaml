# A CPU quota at 75% of the leader's demand causes overload, not just a slowdown
#
# Any quota below demand makes the queue grow until requests fail. Quotas are most
# informative near 100% of demand, so this one is set relative to demand.
version: 1
name: cpu-demand-leader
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
    - {at: 0s, for: 6s, cpu.quota: {on: leader, of_demand: 75%}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during cpu.quota > 2x baseline
  - time_to_recover(cpu.quota) < 6s
seed: 42
