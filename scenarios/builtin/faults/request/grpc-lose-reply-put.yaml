# etcd commits writes whose replies are lost
#
# The clients time out, so the outcome of these writes is unknown. Later reads return their values, which
# the check of linearizability must accept.
version: 1
name: grpc-lose-reply-put
target: {kind: etcd, nodes: 3}
workload: {load: {rate: 100/s}}
timeline:
  warmup: 2s
  baseline: 4s
  faults:
    - at: 0s
      for: 5s
      grpc.lose_reply: {from: client, to: all, method: /etcdserverpb.KV/Put, mode: drop, percent: 10%}
  recovery: 5s
expect:
  - errors(put) during f1 > 5%
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(f1) < 4s
seed: 1
