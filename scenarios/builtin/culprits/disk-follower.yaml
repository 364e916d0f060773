# The quorum masks a slow disk on one follower
#
# Each fsync on one follower takes 30 ms longer. The other follower completes the quorum.
version: 1
name: lesson-disk-follower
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
    - {at: 0s, for: 11s, disk.delay: {on: one follower, op: fsync, add: 30ms}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 30ms
  - diagnosis during f1 is disk@follower
  - p50(put) in fixed < 30ms
seed: 42
