# An expensive codec matters only on the leader
#
# The leader uses the same verbose codec. The fix keeps the codec and transfers leadership
# to another node. A follower encodes nothing, so its codec has no effect until that node
# becomes the leader again.
version: 1
name: lesson-serialization-follower
target: {kind: kvserver, nodes: 3, config: {log: wal, codec: binary}}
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
    - {at: 0s, for: 10500ms, codec.switch: {on: leader, codec: xml, bloat: 4KiB, fields: 100}}
  fixes:
    - {at: 6s, leader.move: {}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 2x baseline
  - diagnosis during f1 is serialization@leader
  - p50(put) in fixed < 0.7x fault
seed: 42
