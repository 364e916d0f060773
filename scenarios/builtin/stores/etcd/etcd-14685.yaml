# etcd applies writes twice after a crash during a defragmentation
#
# Up to version 3.5.5, a defragmentation commits pending writes without the index of the last
# applied entry (etcd#14685). The node is killed before its next commit, replays those entries,
# and its revision jumps. --set target.config.version=3.5.6 has the fix.
version: 1
name: etcd-14685
target:
  kind: etcd
  nodes: 1
  config: {version: "3.5.5", heartbeat: 20ms, election: 200ms, flags: --backend-batch-interval=10s}
workload:
  mix: {put: 80%, get: 20%}
  load: {rate: 100/s}
timeline:
  baseline: 1s
  actions:
    - {at: 0s, store.defragment: {on: n1}}
  faults:
    - {when: {on: n1, function: backend.defragdb}, process.kill: {on: n1, restart: 200ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
