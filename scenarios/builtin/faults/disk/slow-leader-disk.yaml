# A slow disk on the leader delays every write
#
# kvserver's leader acknowledges an entry only once its own log has it, so each put
# waits for the leader's fsync. Reads need a round of messages but no disk. Put latency
# rises by the injected delay while throughput holds, because many writes share one
# fsync.
version: 1
name: slow-leader-disk
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: leader, op: fsync, add: 30ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during disk.delay > 30ms
  - p50(get) during disk.delay < 30ms
  - throughput during disk.delay > 80% of baseline
  - errors during disk.delay < 1%
  - time_to_recover(disk.delay) < 5s
seed: 42
