# etcd never elects a leader after a crash in its first start
#
# bootstrap (etcdserver/bootstrap.go, 3.7.4) takes an existing log for a finished first start. The
# node is killed before the log has the entries that name the members, so Raft restarts without
# any (etcd#2877). No write exists yet to be lost. The first fault repeats the first start.
# The run passes with --set 'timeline.faults[1].when.hold=before'.
version: 1
name: etcd-2877
target: {kind: etcd, nodes: 1, config: {heartbeat: 20ms, election: 200ms}}
workload: {keys: {preload: false}, load: {rate: 50/s}}
timeline:
  baseline: 0s
  load:
    - {at: 0s, for: 1s, rate: 0/s}
  faults:
    - {at: 0s, process.restart: {on: n1, data: lost, down: 1500ms}}
    - {at: 1s, when: {on: n1, op: rename, file: wal.tmp, hold: after}, process.kill: {on: n1, restart: 200ms}}
  recovery: 4s
expect:
  - no acknowledged write is lost
seed: 1
