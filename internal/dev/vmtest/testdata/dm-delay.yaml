version: 1
name: dm-delay
target: {kind: kvserver, nodes: 1, config: {heartbeat: 3s, election: 3s}}
workload: {keys: {count: 10}, load: {rate: 2/s, clients: 8}, timeout: 5s}
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 10s, disk.delay: {on: n1, op: fsync, add: 200ms, provider: dm-delay}}
  recovery: 3s
expect: [linearizable, no acknowledged write is lost]
seed: 42
