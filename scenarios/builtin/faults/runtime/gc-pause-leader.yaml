# Stop-the-world pauses on the leader raise tail latency but not the median
#
# The leader's process stops for 150 ms of every second. About 15% of operations arrive
# during a pause or queue behind one, so p99 exceeds 100 ms while the median is unchanged.
# The pauses are shorter than the election timeout and cause no election.
version: 1
name: gc-pause-leader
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
    - {at: 0s, for: 6s, gc.pause: {on: leader, length: 150ms, every: 1s}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p99 during gc.pause > 100ms
  - p50 during gc.pause < 100ms
  - throughput during gc.pause > 80% of baseline
  - errors during gc.pause < 1%
  - time_to_recover(gc.pause) < 5s
seed: 42
