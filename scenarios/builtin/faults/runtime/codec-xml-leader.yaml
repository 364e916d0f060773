# A verbose codec on the write path keeps the CPU busy while disks and network are idle
#
# The leader temporarily encodes log entries as XML, with 20 named fields and 4 KiB of
# padding per command, like a service with oversized schemas. Every node parses each entry
# before applying it. A single client barely notices; at 1000/s the CPU is the bottleneck
# and batching no longer helps. Compare --set target.config.codec=json;
# kvserver/MEASUREMENTS.md has all codecs.
version: 1
name: codec-xml-leader
target: {kind: kvserver, nodes: 3, config: {log: wal, codec: binary}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 20%, put: 65%, cas: 5%, append: 5%, delete: 5%}
  load: {rate: 300/s}
  timeout: 2s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, codec.switch: {on: leader, codec: xml, bloat: 4KiB, fields: 20}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during codec.switch > 1.5x baseline
  - errors during codec.switch < 1%
  - time_to_recover(codec.switch) < 5s
seed: 42
