# The quorum masks CPU contention on a follower
#
# A busy thread with 16 times the follower's weight competes for its CPU. Its responses are
# late, and the other follower completes the quorum.
version: 1
name: lesson-cpu-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 40%, put: 50%, cas: 5%, append: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 11s, cpu.contend: {on: one follower, burners: 1, weight: 16384}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 50ms
  - diagnosis during f1 is cpu@follower
  - p50(put) in fixed < 50ms
seed: 42
