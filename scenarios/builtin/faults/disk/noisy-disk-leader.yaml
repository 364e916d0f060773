# A noisy neighbour issues 500 fsyncs per second on the leader's disk
#
# No limit is hit and nothing fails, but each fsync queues behind the neighbour's. The
# impact is negligible on a fast disk and an outage on a cloud volume. The run reports the
# device latency before and during the fault.
version: 1
name: noisy-disk-leader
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
    - {at: 0s, for: 6s, disk.contend: {on: leader, rate: 500, size: 64KiB, workers: 8}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during disk.contend < 1%
  - time_to_recover(disk.contend) < 8s
seed: 42
