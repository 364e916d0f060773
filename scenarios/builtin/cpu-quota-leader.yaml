# A CPU limit on the leader shows in the tail: bursts of work, then standstill
#
# The kernel hands out the quota in periods of 100 ms. A node that has used its share
# stands still until the next period, whatever waits for it: container throttling,
# seen as a tail of up to a period while the average use of the CPU looks low.
version: 1
name: cpu-quota-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 300/s, clients: 32}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, cpu.quota: {on: leader, percent: 8%, period: 100ms}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during cpu.quota > 10ms
  - throughput in recovery > 80% of baseline
  - time_to_recover(cpu.quota) < 6s
seed: 42
