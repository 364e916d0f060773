# The full curve on which zones.yaml finds two thresholds: steps of 10 %, 4 trials each.
version: 1
name: zones-grid
workload:
  load: {rate: 300/s, clients: 8} # fixed pool: the thresholds are those of this pool
  mix: {put: 100%}
  timeout: 2s
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 1200ms, disk.delay: {on: leader, op: fsync, add: 1ms}}
  recovery: 1s
seed: 1

vary:
  timeline.faults[0].disk.delay.add: [
    1ms, 1.1ms, 1.21ms, 1.33ms, 1.47ms, 1.62ms, 1.78ms, 1.96ms, 2.15ms, 2.37ms, 2.61ms, 2.87ms, 3.16ms,
    3.48ms, 3.83ms, 4.22ms, 4.64ms, 5.11ms, 5.62ms, 6.19ms, 6.81ms, 7.5ms, 8.25ms, 9.09ms, 10ms, 11ms, 12.1ms,
    13.3ms, 14.7ms, 16.2ms, 17.8ms, 19.6ms, 21.5ms, 23.7ms, 26.1ms, 28.7ms, 31.6ms, 34.8ms, 38.3ms, 42.2ms,
    46.4ms, 51.1ms, 56.2ms, 61.9ms, 68.1ms, 75ms, 82.5ms, 90.9ms, 100ms]
limits:
  - throughput < 90% of baseline
  - throughput < 50% of baseline
standing: true
rest: 2s
repeats: 4
