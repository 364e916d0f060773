# At which fsync delay on the leader does throughput drop by 10 % and by 50 %?
# For other nodes: --set timeline.faults[0].disk.delay.on=followers, or majority, or all.
version: 1
name: leader-disk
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
  timeline.faults[0].disk.delay.add: [100us, 3ms, 100ms]
limits:
  - throughput < 90% of baseline
  - throughput < 50% of baseline
search: true
standing: true
rest: 1600ms
repeats: 2 to 5
