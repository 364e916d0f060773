version: 1
name: fail-kvserver-link-delay
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, to: followers, add: 100ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 3x baseline
seed: 1
