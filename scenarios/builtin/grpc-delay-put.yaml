# etcd's writes are slow, and its reads are not
#
# Only Put calls are delayed. Range calls use the same connections, and stay fast.
version: 1
name: grpc-delay-put
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s, clients: 16}}
timeline:
  baseline: 3s
  faults:
    - at: 0s
      for: 5s
      grpc.delay: {from: client, to: all, method: /etcdserverpb.KV/Put, add: 100ms}
  recovery: 3s
expect:
  - p50(put) during f1 > 100ms
  - p50(get) during f1 < 50ms
seed: 1
