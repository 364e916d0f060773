# What a slow disk on one node costs etcd, set up as in the artifact of Xinda (NSDI'25): 300 clients use one
# endpoint. Run it again with --set workload.endpoints=n2.
# docs/evidence/track-record.md has the limits of this comparison.
version: 1
name: xinda-disk
target:
  kind: etcd
  groups:
    early: {nodes: 1} # n1 starts its election timer early, and so nearly always becomes the leader
    late: {nodes: 2, config: {flags: --initial-election-tick-advance=false}}
  setup: # fails if another node has won, so that the sweep repeats the run
    - {on: n1, command: "curl -s {n1.ip}:2379/metrics | grep '^etcd_server_is_leader 1'"}
workload:
  keys: {count: 10000}
  value: 1KiB
  mix: {get: 50%, put: 50%}
  load: {closed: true, clients: 300}
  endpoints: n1
  timeout: 30s
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - {at: 0s, for: 3s, disk.delay: {on: n1, op: all, add: 10ms}}
  recovery: 1s
seed: 1

vary:
  timeline.faults[0].disk.delay.add: [1ms, 10ms, 100ms]
  # In the artifact, all nodes share one file system that holds a lock during each delay. all imitates that.
  timeline.faults[0].disk.delay.on: [n1, n2, all]
until: throughput / baseline ±10%
standing: true
rest: 4s
repeats: 2
