version: 1
name: pass-redis-saturated-clients
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {rate: 100/s, clients: 1}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: n1, add: 8ms}}
  recovery: 1s
expect:
  - p90 during f1 < 100ms
seed: 1
