version: 1
name: fail-redis-kill
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, process.kill: {on: n1, restart: 2s}}
  recovery: 1s
expect:
  - errors during f1 < 10%
seed: 1
