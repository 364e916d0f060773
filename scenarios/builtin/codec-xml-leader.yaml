# A verbose interface in the way of every write: disks and network are idle, CPUs are busy with text
#
# For some seconds the leader encodes log entries as XML, each command with 20 named
# fields and 4 KiB of padding: what a service with generous schemas does to its own log.
# Every node parses all of it again before it applies a thing. One client's latency hardly
# tells; under load the CPU is the bottleneck, and batches, which get dearer, no longer help.
# Compare --set target.config.codec=json, and docs/measurements/codecs.md for all of them.
version: 1
name: codec-xml-leader
target: {kind: kvserver, nodes: 3, config: {log: wal, codec: binary}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 20%, put: 65%, cas: 5%, append: 5%, delete: 5%}
  load: {rate: 1000/s, clients: 64}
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
