# The quorum masks a slow link to one follower
#
# One follower's outgoing traffic takes 20 ms longer. The leader proceeds with the first
# quorum that responds, so clients barely notice; a second slow link would not be masked.
version: 1
name: lesson-network-follower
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
    - {at: 0s, for: 11s, net.delay: {from: one follower, add: 20ms}}
  fixes:
    - {at: 5s, fault.heal: {fault: f1}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault < 20ms
  - diagnosis during f1 is network@follower
  - p50(put) in fixed < 20ms
seed: 42
