# Continuous GC on the leader takes CPU time from requests
#
# The leader has a pointer-heavy heap, allocates quickly, and may grow its heap by only 10%,
# so it marks the whole heap continuously. The fix sets GOGC=400 without restarting the
# node.
version: 1
name: lesson-gc-leader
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
    - {at: 0s, for: 11s, gc.storm: {on: leader, heap: 24MiB, gogc: 10, alloc: 24MiB/s}}
  fixes:
    - {at: 5s, collector.set: {on: leader, gogc: 400}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 5ms
  - diagnosis during f1 is gc@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
