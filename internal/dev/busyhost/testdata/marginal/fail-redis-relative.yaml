version: 1
name: fail-redis-relative
target: {kind: redis, nodes: 1, config: {appendfsync: always}}
network: {delay: 2ms}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: n1, add: 15ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 3.4x baseline
seed: 1
