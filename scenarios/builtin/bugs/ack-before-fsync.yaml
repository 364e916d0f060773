# A write is acknowledged before it is on any disk
#
# A process crash loses nothing, because the data is in the page cache. Here all nodes lose
# power at once, and with it the unsynced writes of the last second.
version: 1
name: bug-ack-before-fsync
target: {kind: kvserver, nodes: 3, config: {bug: ack-before-fsync, allow_bugs: true}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, power.loss: {on: all, restart: 500ms}}
  recovery: 6s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
