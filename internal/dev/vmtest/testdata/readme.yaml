# The README's scenario for an emulated CPU: less load, longer timeouts, a larger delay and no limit on latency.
version: 1
name: readme
target: {kind: kvserver, nodes: 3, config: {heartbeat: 3s, election: 3s}}
workload: {keys: {count: 10}, load: {rate: 4/s, clients: 8}, timeout: 5s}
timeline:
  warmup: 1s
  baseline: 4s
  faults:
    - {at: 0s, for: 5s, net.delay: {from: leader, to: followers, add: 200ms}}
  recovery: 3s
expect: [linearizable, no acknowledged write is lost]
seed: 42
