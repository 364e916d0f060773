# The full curve on which leader-disk.yaml finds two thresholds: 20 delays, 10 trials each.
version: 1
name: leader-disk-grid
workload:
  load: closed
  mix: {put: 100%}
timeline:
  warmup: 3s
  baseline: 5s
  faults:
    - {at: 0s, for: 1200ms, disk.delay: {on: leader, op: fsync, add: 1ms}}
  recovery: 1s
seed: 1

vary:
  timeline.faults[0].disk.delay.add:
    [1ms, 1.3ms, 1.6ms, 2.1ms, 2.6ms, 3.4ms, 4.3ms, 5.5ms, 7ms, 8.9ms, 11ms, 14ms, 18ms, 23ms, 30ms, 38ms, 48ms, 62ms, 78ms, 100ms]
limits:
  - throughput < 90% of baseline
  - throughput < 50% of baseline
standing: true
rest: 1600ms
repeats: 10
