# Write amplification saturates a leader's disk that is limited to 512 KiB/s
#
# The log stores each value plus its overhead, so the disk saturates at a client byte rate
# far below the limit and writes queue. Throughput limits hurt large values: group commit
# saves fsyncs, not bytes.
version: 1
name: slow-bandwidth-leader
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, disk.rate: {on: leader, limit: 512KiB/s}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99(put) during disk.rate > 200% of baseline
  - time_to_recover(disk.rate) < 8s
seed: 42
