# Verbose XML log entries saturate the CPU while disks and network are idle
#
# Each command has 100 named fields and 4 KiB of padding. The leader starts to encode log
# entries as XML, and every node parses each entry before applying it. The fix switches back
# to the binary codec without restarting the nodes. The commands stay the same throughout.
version: 1
name: lesson-serialization-leader
target: {kind: kvserver, nodes: 3, config: {log: wal, codec: binary, codec_bloat: 4KiB, codec_fields: 100}}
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
    - {at: 0s, for: 11s, codec.switch: {on: leader, codec: xml}}
  fixes:
    - {at: 5s, codec.set: {codec: binary}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
  - diagnosis in baseline is none
  - p50(put) in fault > 2x baseline
  - diagnosis during f1 is serialization@leader
  - p50(put) in fixed < 0.5x fault
seed: 42
