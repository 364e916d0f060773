version: 1
name: fail-kvserver-relative
target: {kind: kvserver, nodes: 3}
network: {delay: 2ms}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: all, add: 30ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 3.4x baseline
seed: 1
