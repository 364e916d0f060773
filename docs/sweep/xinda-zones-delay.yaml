# At which network latency at one node does etcd's read throughput drop by 10 % and by 50 %?
# Xinda (NSDI'25, Table 2) reports danger zones for this. docs/evidence/track-record.md has the results.
version: 1
name: xinda-zones-delay
target: {kind: etcd, nodes: 3}
network: {delay: 50us}     # packets pass through the link emulator in the baseline too
workload:
  keys: {count: 1000}
  value: 1KiB
  mix: {get: 100%}
  load: {closed: true, clients: 32}
  endpoints: any
  timeout: 5s
timeline:
  warmup: 2s
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, add: 1ms, plane: both}}
  recovery: 1s
seed: 1

vary:
  timeline.faults[0].net.delay.add: [100us, 1ms, 10ms, 100ms]
  timeline.faults[0].net.delay.from: [leader, one follower]
until: throughput / baseline ±10%
limits:
  - throughput < 90% of baseline
  - throughput < 50% of baseline
search: true
standing: true
rest: 2s
repeats: 1 to 3
