# An etcd watch misses a delete after a crash inside a compaction
#
# In versions 3.5.16 and 3.5.17, a node that resumes an interrupted compaction discards a delete at the compaction's
# revision (etcd#19179). A watch from that revision never receives it. Here a slow compaction follows some
# deletes, and the node is killed in its middle. The run passes with --set target.config.version=3.5.18.
version: 1
name: etcd-19179
target:
  kind: etcd
  nodes: 1
  config:
    version: "3.5.17"
    heartbeat: 20ms
    election: 200ms
    flags: --experimental-compaction-batch-limit=10 --experimental-compaction-sleep-interval=100ms
workload:
  kind: watch
  keys: {count: 200, preload: true}
  mix: {get: 90%, put: 10%}
  load: {rate: 100/s}
  watchers: 1
  resuming_watchers: 0
  past_watchers: 1
  future_watchers: 0
  slow_watchers: 0
  reopen: 300ms
  progress: 0s
timeline:
  baseline: 500ms
  load:
    - {at: 0s, for: 400ms, name: deletes, mix: {delete: 100%}, keys: {count: 40}}
    - {at: 400ms, for: 400ms, name: compaction, mix: {compact: 100%}}
  faults:
    - {at: 1500ms, process.kill: {on: n1, restart: 100ms}}
  recovery: 6s
expect:
  - revisions
  - watch
seed: 1
