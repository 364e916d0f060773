# etcd's writes are slow, and its reads are not
#
# Only the Put calls are delayed, on their way from the clients to etcd. The Range calls share their
# connections, and stay fast.
version: 1
name: grpc-delay-put
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      grpc.delay: {from: client, to: all, method: /etcdserverpb.KV/Put, add: 100ms}
  recovery: 5s
expect:
  - p50(put) during f1 > 100ms
  - p50(get) during f1 < 50ms
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
