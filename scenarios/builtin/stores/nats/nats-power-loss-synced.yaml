# NATS JetStream with an fsync per write loses nothing when all nodes lose power
#
# This is nats-power-loss with one change, sync_interval: always. A write is acknowledged
# only once it is on disk on a majority. The cost shows in the baseline: compare p50(put) of
# the two runs.
version: 1
name: nats-power-loss-synced
target: {kind: nats, nodes: 3, config: {sync_interval: always}}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 200/s}
  timeout: 1s
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, power.loss: {on: all, restart: 2s}}
  recovery: 18s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(power.loss) < 10s
seed: 42
