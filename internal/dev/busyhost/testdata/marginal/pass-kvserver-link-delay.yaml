version: 1
name: pass-kvserver-link-delay
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: all, add: 10ms}}
  recovery: 1s
expect:
  - p50(put) during f1 < 13ms
seed: 1
