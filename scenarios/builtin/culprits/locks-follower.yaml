# A slow lock on a follower delays its apply loop but not its acknowledgements
#
# Each apply holds one follower's state lock 20 ms longer. The follower acknowledges an
# entry once it is on disk, before applying it, so the quorum never waits for the lock.
version: 1
name: lesson-locks-follower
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
    - {at: 0s, for: 11s, lock.hold: {on: one follower, add: 20ms}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 20ms
  - diagnosis during f1 is locks@follower
  - p50(put) in fixed < 20ms
seed: 42
