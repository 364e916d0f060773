# An etcd follower panics if it receives a second snapshot before it has opened the first
#
# A follower that saves a snapshot deletes the older ones, even one that it has yet to open (etcd#18055). Here n3 falls
# behind twice. A defragmentation on a slow disk starts while n3 saves the first snapshot, and keeps n3 from opening
# it. The leadership moves each time, because a leader keeps its log for 30 s after it has sent a snapshot. No version
# has a fix. The run passes if the defragmentation is quick: --set 'timeline.faults[2].for=500ms'.
version: 1
name: etcd-18055
target:
  kind: etcd
  nodes: 3
  config: {version: "3.7.4", heartbeat: 50ms, election: 500ms, snapshot_count: 20, flags: --snapshot-catchup-entries=10}
workload:
  mix: {put: 80%, get: 20%}
  load: {rate: 100/s}
  endpoints: n1
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 2500ms, net.partition: {isolate: n3}}
    - {when: {on: n3, op: rename, file: "tmp*"}, for: 1500ms, disk.hang: {on: n3, file: "*.snap"}}
    - {when: {on: n3, op: create, file: "db.tmp.*"}, for: 10s, disk.hang: {on: n3, file: "db.tmp.*"}}
    - {when: {on: n3, log: applied incoming Raft snapshot}, for: 2500ms, net.partition: {isolate: n3}}
  actions:
    - {at: 1500ms, leader.move: {on: leader}}
    - {when: {on: n3, log: applying snapshot}, store.defragment: {on: n3}}
    - {when: {on: n3, log: applied incoming Raft snapshot}, leader.move: {on: leader}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
