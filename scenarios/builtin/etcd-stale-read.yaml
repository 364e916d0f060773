# A deposed leader of etcd answers a linearizable read with an old value
#
# Up to version 3.6.8, etcd repeats an unanswered ReadIndex request with the same id (etcd#20418).
# A late answer to the first one's heartbeats then confirms reads that began after it. Here what is
# sent to the leader arrives later and later; then it is cut off, and learns late of its successor.
# About one run in five ends as a violation; --set target.config.version=3.6.9 has the fix.
version: 1
name: etcd-stale-read
target: {kind: etcd, nodes: 3, config: {version: "3.6.8", heartbeat: 50ms, election: 500ms}}
workload:
  keys: {count: 2}
  mix: {get: 80%, put: 20%}
  load: {rate: 80/s, clients: 256}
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
