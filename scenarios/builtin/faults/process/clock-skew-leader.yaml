# A leader whose clock is an hour behind serves no stale reads with ReadIndex
#
# Its wall clock jumps back by an hour. With `reads: readindex` nothing depends on the time
# of day. With `reads: lease` and a partition, its lease would outlast its leadership.
version: 1
name: clock-skew-leader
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
    - {at: 0s, for: 6s, clock.skew: {on: leader, add: 1h, direction: back}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - throughput during clock.skew > 80% of baseline
  - errors during clock.skew < 1%
  - leader_changes in run < 1
  - time_to_recover(clock.skew) < 6s
seed: 42
