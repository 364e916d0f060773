# The quorum masks GC pauses on a follower
#
# GC stops one follower for 100 ms twice per second. The pauses are shorter than the
# election timeout, and the other follower responds meanwhile.
version: 1
name: lesson-gc-follower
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
    - {at: 0s, for: 11s, gc.pause: {on: one follower, length: 100ms, every: 500ms}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 50ms
  - diagnosis during f1 is gc@follower
  - p50(put) in fixed < 50ms
seed: 42
