# An etcd watch repeats old events after its node has received a snapshot
#
# Up to version 3.5.7, a node that restores a snapshot restarts its watches at their first revision (etcd#15271).
# Here n3 is partitioned, and keeps its watcher. The other nodes restart, which drops the log before their latest
# snapshot, so n3 needs that snapshot to catch up. The run passes with --set target.config.version=3.5.8.
version: 1
name: etcd-15271
target: {kind: etcd, nodes: 3, config: {version: "3.5.7", snapshot_count: 20, heartbeat: 50ms, election: 500ms}}
workload:
  kind: watch
  mix: {put: 70%, delete: 30%}
  load: {rate: 60/s}
  endpoints: n1
  watchers: 3
  resuming_watchers: 0
  past_watchers: 0
  future_watchers: 0
  slow_watchers: 0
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
