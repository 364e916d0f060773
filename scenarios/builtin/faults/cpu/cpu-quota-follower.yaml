# The quorum masks a CPU limit on one follower
#
# The throttled follower responds late or lags. Commits do not wait for it while the other
# two nodes are healthy.
version: 1
name: cpu-quota-follower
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
    - {at: 0s, for: 6s, cpu.quota: {on: one follower, percent: 3%, period: 100ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during cpu.quota < 5x baseline
  - throughput during cpu.quota > 80% of baseline
  - errors during cpu.quota < 1%
  - time_to_recover(cpu.quota) < 6s
seed: 42
