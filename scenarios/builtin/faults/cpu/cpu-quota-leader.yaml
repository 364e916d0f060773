# A CPU limit on the leader raises tail latency through throttling
#
# The kernel grants the quota in periods of 100 ms. A node that has used its share is
# stalled until the next period. This is container throttling: tail latency of up to one
# period while average CPU usage looks low.
version: 1
name: cpu-quota-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 300/s}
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
