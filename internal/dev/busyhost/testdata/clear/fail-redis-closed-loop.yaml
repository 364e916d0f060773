version: 1
name: fail-redis-closed-loop
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {closed: true, clients: 2}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: n1, add: 20ms}}
  recovery: 1s
expect:
  - throughput during f1 > 250/s
seed: 1
