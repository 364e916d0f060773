# A leader limited to 100 IOPS sustains more than 100 writes per second
#
# Cloud volumes are provisioned by IOPS. Group commit batches many writes into one fsync, so
# throughput holds and latency rises.
version: 1
name: iops-leader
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
    - {at: 0s, for: 6s, disk.iops: {on: leader, limit: 100}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during disk.iops > 200% of baseline
  - throughput during disk.iops > 80% of baseline
  - time_to_recover(disk.iops) < 6s
seed: 42
