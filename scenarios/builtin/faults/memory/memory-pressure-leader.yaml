# Under memory pressure, the leader's allocations must reclaim pages first
#
# A noisy neighbour in the leader's cgroup dirties 64 MiB per second with 16 MiB of headroom.
# The leader's allocations trigger reclaim, which also evicts the pages of its log.
version: 1
name: memory-pressure-leader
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
    - {at: 0s, for: 6s, memory.pressure: {on: leader, limit: 16MiB, rate: 64MiB/s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during memory.pressure > 80% of baseline
  - errors during memory.pressure < 1%
  - time_to_recover(memory.pressure) < 6s
seed: 42
