# A jump in a follower's monotonic clock has no effect beyond the restart
#
# The follower restarts with a monotonic clock that is a month ahead, like a restored
# machine. Raft timers use only time differences, so the only cost is the restart.
version: 1
name: clock-offset-follower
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
    - {at: 0s, for: 6s, clock.offset: {on: one follower, add: 720h}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during clock.offset > 80% of baseline
  - errors during clock.offset < 1%
  - time_to_recover(clock.offset) < 6s
seed: 42
