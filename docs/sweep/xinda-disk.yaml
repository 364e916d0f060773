# The impact of a slow disk at one node on etcd, with the fault intensities and locations of Xinda
# (NSDI'25, Fig. 2 and App. B.1). docs/evidence/track-record.md has the results.
version: 1
name: xinda-disk
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 1000}
  value: 1KiB
  mix: {get: 50%, put: 50%}
  load: {closed: true, clients: 32}
  endpoints: any
  timeout: 5s
timeline:
  warmup: 3s
  baseline: 5s
  faults:
    - {at: 0s, for: 4s, disk.delay: {on: leader, op: all, add: 10ms}}
  recovery: 2s
seed: 1

vary:
  timeline.faults[0].disk.delay.add: [1ms, 10ms, 100ms]
  timeline.faults[0].disk.delay.on: [leader, one follower]
standing: true
repeats: 3
