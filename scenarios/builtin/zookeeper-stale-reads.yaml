# Local reads of ZooKeeper are stale when a follower lags, and the checker finds them
#
# A node answers a read with what it has. One follower hears of each write 400 ms late, so
# that its clients read values that were overwritten before they asked: this run ends with a
# violation. Healthy followers lag a little, too, so that it may end before the fault.
# It passes with --set target.config.reads=sync, which has the node catch up first.
version: 1
name: zookeeper-stale-reads
target: {kind: zookeeper, nodes: 3, config: {reads: local}}
workload:
  keys: {count: 1000}
  value: 256B
  mix: {get: 60%, put: 40%}
  load: {rate: 300/s, clients: 30}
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
