# The leader's disk gets slower in steps, as a worn one does
#
# At each step writes take that much longer: nothing in the cluster hides a slow leader.
# The dose is measured at the last step, when it is full.
version: 1
name: ramp-disk
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  mix: {get: 50%, put: 40%, cas: 5%, append: 5%}
  load: {rate: 400/s, clients: 16}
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
