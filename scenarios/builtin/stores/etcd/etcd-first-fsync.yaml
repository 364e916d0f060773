# etcd ignores a failed fsync in its first start, and panics
#
# When the fsync of the log's parent directory fails, wal.Create (storage/wal/wal.go, 3.7.4) closes
# the directory, which overwrites the error. It returns neither a log nor an error, and skips the
# cleanup that etcd#10688 asked for. The restarted node is stuck as in etcd-2877. The first fault
# repeats the first start. If the log's own fsync fails, etcd exits and then recovers:
# --set 'timeline.faults[1].disk.error.file=*.wal'.
version: 1
name: etcd-first-fsync
target:
  kind: etcd
  nodes: 1
  config: {heartbeat: 20ms, election: 200ms}
  restart: {policy: on-failure, delay: 2s}
workload: {keys: {preload: false}, load: {rate: 50/s}}
timeline:
  baseline: 0s
  load:
    - {at: 0s, for: 1s, rate: 0/s}
  faults:
    - {at: 0s, process.restart: {on: n1, data: lost, down: 1500ms}}
    - at: 1s
      when: {on: n1, op: mkdir, file: wal.tmp}
      for: 1s
      disk.error: {on: n1, percent: 100%, op: fsync, file: member}
  recovery: 4s
expect:
  - no acknowledged write is lost
seed: 1
