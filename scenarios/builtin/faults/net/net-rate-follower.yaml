# A bandwidth limit makes one follower lag without affecting clients
#
# The link carries about half of the leader's replication traffic, so the follower falls
# behind for as long as the fault is active. Writes commit with the other follower. The
# backlog drains quickly after the heal.
version: 1
name: net-rate-follower
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 4KiB
  mix: {get: 60%, put: 25%, cas: 5%, append: 5%, delete: 5%}
  load: {rate: 300/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, for: 6s, net.rate: {to: one follower, limit: 1500kbit/s, queue: 64KiB}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - p50(put) during net.rate < 5x baseline
  - throughput during net.rate > 80% of baseline
  - errors during net.rate < 1%
  - time_to_recover(net.rate) < 5s
seed: 42
