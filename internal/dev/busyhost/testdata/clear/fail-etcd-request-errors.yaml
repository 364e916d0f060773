version: 1
name: fail-etcd-request-errors
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 500ms
  baseline: 2s
  faults:
    - {at: 0s, for: 2s, grpc.error: {from: client, to: all, percent: 50%}}
  recovery: 1s
expect:
  - errors during f1 < 10%
seed: 1
