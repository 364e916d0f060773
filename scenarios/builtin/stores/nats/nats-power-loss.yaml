# NATS JetStream loses acknowledged writes when all nodes lose power
#
# A write is acknowledged once a majority has it, but by default each node syncs to disk
# only every two minutes. A single node that loses power recovers the missing data from its
# peers. Here all three lose power at once, as in a rack or site outage, and unsynced writes
# are lost, so the run ends in a violation. nats-power-loss-synced injects the same fault
# into servers that sync each write.
version: 1
name: nats-power-loss
target: {kind: nats, nodes: 3}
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
