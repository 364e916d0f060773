# A CPU quota below demand throttles the leader in every period
#
# The leader is limited to 8% of a CPU. Once it has used that, the kernel stalls it until
# the next 100 ms period. The fix raises the limit.
version: 1
name: lesson-throttling-leader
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
    - {at: 0s, for: 11s, cpu.quota: {on: leader, percent: 8%}}
  fixes:
    - {at: 5s, limit.raise: {fault: f1, to: 200%}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 20ms
  - diagnosis during f1 is throttling@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
