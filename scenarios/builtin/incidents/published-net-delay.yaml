# One node with a slow link, as in published studies of fail-slow nodes
#
# The load is closed-loop, so throughput shows the cost of the link. The result depends on
# which node is slow, which nodes the clients use (workload.endpoints), and whether client
# links are slow too (plane: both). docs/evidence/track-record.md compares etcd with the studies.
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
