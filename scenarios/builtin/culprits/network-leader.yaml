# A slow link between the leader and its followers delays every request
#
# The leader's traffic to its followers takes 20 ms longer. Both writes and linearizable
# reads wait for a follower's response. The fix repairs the link.
version: 1
name: lesson-network-leader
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
    - {at: 0s, for: 9s, net.delay: {from: leader, to: followers, add: 20ms}}
  fixes:
    - {at: 4s, fault.heal: {fault: f1}}
  recovery: 1s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 20ms
  - diagnosis during f1 is network@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
