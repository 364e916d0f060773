version: 1
name: pass-redis-clock
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, clock.skew: {on: n1, add: 3s}}
  recovery: 1s
expect:
  - throughput during f1 > 50/s
seed: 1
