# A defragmentation of etcd replaces the snapshot that the member is applying
#
# Up to versions 3.5.22 and 3.6.4, a defragmentation can run while a member switches to a received snapshot
# (etcd#20271). It renames the old database over the snapshot, and the member goes on writing to a deleted file. Here
# the other nodes restart, so that the partitioned n3 needs a snapshot. n3 is blocked just after it has opened it, and
# is defragmented. At its next start it panics. The run passes with --set target.config.version=3.5.23.
version: 1
name: etcd-20271
target: {kind: etcd, nodes: 3, config: {version: "3.5.21", snapshot_count: 20, heartbeat: 50ms, election: 500ms}}
workload:
  mix: {put: 80%, get: 20%}
  load: {rate: 60/s}
  endpoints: n1
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 4s, net.partition: {isolate: n3}}
    - {at: 1500ms, process.kill: {on: "n1,n2", restart: 100ms}}
  actions:
    - {when: {on: n3, op: open, file: db, previous: rename, hold: after}, store.defragment: {on: n3}}
    - {when: {on: n3, log: saved snapshot, after: a1}, node.restart: {on: n3}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
