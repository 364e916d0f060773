# A Redis Cluster promotes the replica of a killed primary
#
# Three primaries have one replica each. The primary of shard 1 is killed, and its keys are
# unavailable until the other primaries agree that it has failed and elect its replica.
# The other shards keep serving, because cluster-require-full-coverage is off. Each write
# waits for the replica; while shard 1 has none, its writes have an unknown outcome.
version: 1
name: redis-cluster-failover
target:
  kind: redis
  nodes: 6
  config: {shards: 3, down_after: 1s, wait: 1, wait_timeout: 100ms, conf: cluster-require-full-coverage no}
workload:
  keys: {count: 100}
  mix: {get: 50%, put: 50%}
  load: {rate: 150/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 3s
  faults:
    - {at: 0s, for: 6s, process.kill: {on: leader of shard 1}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
  - leader_changes in run >= 1
  - p99(get) of shard 0 during process.kill < 500ms
  - downtime during process.kill < 12s
  - time_to_recover(process.kill) < 5s
seed: 42
