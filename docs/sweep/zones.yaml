# At which fsync delay on the leader does throughput fall 10 % and 50 % below the offered load?
version: 1
name: zones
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
  timeline.faults[0].disk.delay.add: [1ms, 10ms, 100ms]
limits:
  - throughput < 90% of baseline
  - throughput < 50% of baseline
search: true
standing: true
rest: 2s
repeats: 1 to 3
