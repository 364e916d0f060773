# Redis with WAIT loses no acknowledged write in a failover, but still serves stale reads
#
# This is redis-failover with two changes: a write succeeds only once a replica has it
# (WAIT), and a primary without replicas rejects writes after a second. Clients know which
# writes are in doubt, and no others are lost. Reads have no such protection: the
# partitioned primary serves its local state, including writes that will be discarded. The
# run ends with that violation.
version: 1
name: redis-failover-wait
target:
  kind: redis
  nodes: 3
  config: {down_after: 1s, wait: 1, min_replicas_to_write: 1, min_replicas_max_lag: 1s}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 6s, net.partition: {split: "leader | followers"}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - downtime during net.partition < 6s
  - time_to_recover(net.partition) < 6s
seed: 42
