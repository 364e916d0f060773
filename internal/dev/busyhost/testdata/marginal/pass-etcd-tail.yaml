version: 1
name: pass-etcd-tail
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, net.delay: {from: client, to: all, add: 30ms}}
  recovery: 1s
expect:
  - p95 during f1 < 40ms
seed: 1
