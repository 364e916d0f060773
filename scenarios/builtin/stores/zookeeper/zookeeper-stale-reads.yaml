# ZooKeeper's local reads are stale on a lagging follower, and the checker detects it
#
# A node serves reads from its local state. One follower receives each write 400 ms late, so
# its clients read values that were already overwritten, and the run ends in a violation.
# Healthy followers also lag slightly, so it may end before the fault. It passes with --set
# target.config.reads=sync, which makes the node catch up first.
version: 1
name: zookeeper-stale-reads
target: {kind: zookeeper, nodes: 3, config: {reads: local}}
workload:
  keys: {count: 1000}
  value: 256B
  mix: {get: 60%, put: 40%}
  load: {rate: 300/s}
  endpoints: any
  timeout: 2s
timeline:
  warmup: 4s
  baseline: 6s
  faults:
    - {at: 0s, for: 7s, net.delay: {from: leader, to: one follower, add: 400ms}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during net.delay < 1%
  - time_to_recover(net.delay) < 5s
seed: 42
