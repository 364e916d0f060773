# All nodes lose power at once: only what is on the disks is left
#
# A crash of one node tests the protocol; a power cut of the whole rack tests fsync.
# Every node is killed in the same moment and all that it had not fsynced is gone. With
# an fsync missing anywhere before an acknowledgement, writes are lost here and nowhere
# else: try --set target.config.log=memory.
version: 1
name: power-loss-all
target: {kind: kvserver, nodes: 3}
workload:
  keys: {count: 100}
  value: 256B
  mix: {get: 50%, put: 36%, cas: 5%, append: 5%, delete: 4%}
  load: {rate: 400/s, clients: 32}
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
