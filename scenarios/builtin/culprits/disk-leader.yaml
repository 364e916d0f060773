# A slow disk on the leader delays every write until leadership moves
#
# Each fsync on the leader takes 30 ms longer, and a write is acknowledged only once the
# leader has it on disk. The fix transfers leadership to a node with a healthy disk. The
# slow disk then belongs to a follower, and the quorum masks it.
version: 1
name: lesson-disk-leader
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
    - {at: 0s, for: 10500ms, disk.delay: {on: leader, op: fsync, add: 30ms}}
  fixes:
    - {at: 6s, leader.move: {}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 30ms
  - diagnosis during f1 is disk@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
