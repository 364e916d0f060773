# The leader's disk is slow, as a fault.
# Without the bottleneck: the recovery phase
version: 1
name: leader-disk
target: {kind: kvserver}
workload: {load: {rate: 300/s}}
timeline:
  warmup: 2s
  baseline: 1s
  faults:
    - {at: 0s, for: 6s, disk.delay: {on: leader, add: 8ms}}
  recovery: 6s
