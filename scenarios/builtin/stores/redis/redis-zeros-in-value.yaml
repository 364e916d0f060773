# Redis serves zeros as data after a power failure
#
# The size of the append-only file reached the disk, but the end of its last value did not. Commands
# in that file have no checksum, and loadSingleAppendOnlyFile (aof.c, 7.0.15) skips the two bytes
# after a value without checking that they are CRLF. The damaged value replaces an acknowledged one.
# The run passes with --set 'timeline.faults[0].disk.torn.tail=cut'.
version: 1
name: redis-zeros-in-value
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload:
  keys: {count: 4}
  value: 4KiB
  mix: {get: 50%, put: 50%}
  load: {rate: 50/s, clients: 1} # fixed pool: the torn write must hold a single value
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {when: {on: n1, op: fsync, file: "*.incr.aof"}, disk.torn: {on: n1, tail: zeros, restart: 200ms}}
  recovery: 2s
expect:
  - linearizable
seed: 1
