# A fifth of etcd's writes fail before they reach it
#
# The clients get UNAVAILABLE for these Put calls, and etcd never sees them. The Range calls on the same
# connections succeed.
version: 1
name: grpc-error-put
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      grpc.error: {from: client, to: all, method: /etcdserverpb.KV/Put, code: unavailable, percent: 20%}
  recovery: 5s
expect:
  - errors(put) during f1 > 10%
  - errors(get) during f1 = 0
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
