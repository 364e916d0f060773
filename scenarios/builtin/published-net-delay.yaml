# A slow link of one node, as the papers on slow nodes have it
#
# Clients send as soon as they have an answer, so that throughput shows what the link costs. It
# depends on which node is slow, which nodes clients talk to (workload.endpoints), and whether
# their own links to it are slow, too (plane: both). docs/measurements/reproduced.md compares them.
version: 1
name: published-net-delay
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 1000}
  value: 1KiB
  mix: {get: 50%, put: 50%}
  load: {closed: true, clients: 32}
  endpoints: any
  timeout: 5s
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - {at: 0s, for: 4s, net.delay: {from: one follower, add: 10ms, plane: peer}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(net.delay) < 4s
seed: 42
