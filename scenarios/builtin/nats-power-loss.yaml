# Power fails on all nodes of NATS JetStream, and acknowledged writes are gone
#
# A write is acknowledged when a majority of the nodes has it, but by default each of them
# syncs to its disk only every two minutes. One node that loses power gets what it lost
# from the others. Here all three lose it at once, as in a rack or a building, and what
# was not on any disk is lost. So this run ends as a violation. In nats-power-loss-synced
# the same happens to servers that sync each write.
version: 1
name: nats-power-loss
target: {kind: nats, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 200/s, clients: 32}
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
