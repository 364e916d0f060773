# A partitioned Redis primary keeps acknowledging writes, and all of them are lost
#
# Redis acknowledges a write before any replica has it. The primary is partitioned from its
# replicas while its clients still reach it. After a second, the sentinels promote a
# replica. When the partition heals, the old primary follows the new one and discards the
# writes that it accepted meanwhile. The run ends in a violation of a guarantee that Redis
# does not claim. In redis-failover-wait, clients wait for a replica.
version: 1
name: redis-failover
target: {kind: redis, nodes: 3}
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
  - time_to_recover(net.partition) < 6s
seed: 42
