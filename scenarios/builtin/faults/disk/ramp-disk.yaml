# The leader's disk latency rises in steps, like that of a worn drive
#
# Write latency rises with each step, because no quorum masks a slow leader. The fault is
# verified at the last step, at full intensity.
version: 1
name: ramp-disk
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 400/s}
timeline:
  warmup: 2s
  baseline: 5s
  faults:
    - {at: 0s, for: 10s, profile: {step: 4, every: 2s}, disk.delay: {on: leader, op: fsync, add: 20ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(disk.delay) < 5s
  - p50(put) during disk.delay > 1.5x baseline
seed: 22
