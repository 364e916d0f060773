version: 1
name: pass-etcd-relative
target: {kind: etcd, nodes: 3}
network: {delay: 2ms}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: all, add: 30ms}}
  recovery: 1s
expect:
  - p50(put) during f1 > 3.2x baseline
seed: 1
