# A deposed etcd leader serves a stale value to a linearizable read
#
# Up to version 3.6.8, etcd retries an unanswered ReadIndex request with the same id (etcd#20418).
# A late response to the first request's heartbeats then confirms reads that started after it. Here
# traffic to the leader is increasingly delayed; then it is partitioned and learns of its successor
# late. About one run in five ends in a violation; --set target.config.version=3.6.9 has the fix.
version: 1
name: etcd-stale-read
target: {kind: etcd, nodes: 3, config: {version: "3.6.8", heartbeat: 50ms, election: 500ms}}
workload:
  keys: {count: 2}
  mix: {get: 80%, put: 20%}
  load: {rate: 80/s, clients: 256} # fixed pool: the delay would hold up the handshakes of new clients
  endpoints: any
  timeout: 2s
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 11s, profile: {ramp: 7s}, net.delay: {to: leader, add: 2s}}
    - {at: 8s, for: 3s, net.partition: {from: leader, one_way: true}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(net.partition) < 10s
seed: 1
