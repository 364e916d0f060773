# All nodes lose power at once, and only synced data survives
#
# A single crash tests the protocol; a rack-wide power loss tests fsync. Every node is
# killed at the same instant and its unsynced data is discarded. If an fsync is missing
# before an acknowledgement, only this fault exposes the lost writes: try --set
# target.config.log=memory.
version: 1
name: power-loss-all
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 2s
  baseline: 6s
  faults:
    - {at: 0s, power.loss: {on: all, restart: 1s}}
  recovery: 10s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(power.loss) < 10s
seed: 42
