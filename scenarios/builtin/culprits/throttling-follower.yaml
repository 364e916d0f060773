# The quorum masks a CPU quota on one follower
#
# One follower is limited to 3% of a CPU and lags. The other follower completes the quorum.
version: 1
name: lesson-throttling-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 40%, put: 50%, cas: 5%, append: 5%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 11s, cpu.quota: {on: one follower, percent: 3%}}
  fixes:
    - {at: 5s, limit.raise: {fault: f1, to: 200%}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 50ms
  - diagnosis during f1 is throttling@follower
  - p50(put) in fixed < 50ms
seed: 42
