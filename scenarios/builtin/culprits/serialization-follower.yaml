# The wrong codec does harm only where it leads
#
# The same verbose codec on the node that leads. The fix does not touch it and hands the
# leadership to another node: a follower encodes nothing, so its codec no longer matters.
# It will, as soon as that node leads again.
version: 1
name: lesson-serialization-follower
target: {kind: kvserver, nodes: 3, config: {log: wal, codec: binary}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 40%, put: 50%, cas: 5%, append: 5%}
  load: {rate: 400/s, clients: 64}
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
