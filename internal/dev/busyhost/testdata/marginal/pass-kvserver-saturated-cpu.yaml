version: 1
name: pass-kvserver-saturated-cpu
target: {kind: kvserver, nodes: 3}
workload: {load: {rate: 3000/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: leader, to: one follower, add: 5ms}}
  recovery: 1s
expect:
  - p90 during f1 < 25ms
seed: 1
