version: 1
name: pass-kvserver-codec
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, codec.switch: {on: leader, codec: xml, bloat: 4KiB, fields: 20}}
  recovery: 1s
expect:
  - p50(put) during f1 < 50ms
seed: 1
