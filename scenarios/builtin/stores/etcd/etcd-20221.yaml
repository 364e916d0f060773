# An etcd watch at a future revision receives earlier events
#
# Up to version 3.5.21, a node that restores a snapshot moves its watches back to the snapshot's revision, even those
# that start later (etcd#20221). Here n3 is partitioned. The other nodes restart, which drops the log before their
# latest snapshot, so n3 needs that snapshot to catch up. The run passes with --set target.config.version=3.5.22.
version: 1
name: etcd-20221
target: {kind: etcd, nodes: 3, config: {version: "3.5.21", snapshot_count: 20, heartbeat: 50ms, election: 500ms}}
workload:
  kind: watch
  mix: {put: 70%, delete: 30%}
  load: {rate: 60/s}
  endpoints: n1
  watchers: 1
  resuming_watchers: 0
  past_watchers: 0
  future_watchers: 3
  slow_watchers: 0
  distance: 10000
  progress: 0s
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 4s, net.partition: {isolate: n3}}
    - {at: 1500ms, process.kill: {on: "n1,n2", restart: 100ms}}
  recovery: 4s
expect:
  - revisions
  - watch
  - max(snapshots_installed) of n3 in run > 0
seed: 1
