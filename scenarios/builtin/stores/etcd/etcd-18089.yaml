# An etcd watch misses a delete at the revision of a compaction
#
# Up to version 3.5.15, a compaction at the revision of a delete also discards that delete (etcd#18089). A watch may
# still start at that revision, and never receives the event. No fault is needed: past watchers start before a
# compaction, and resume at its revision. The run passes with --set target.config.version=3.5.16.
version: 1
name: etcd-18089
target: {kind: etcd, nodes: 1, config: {version: "3.5.14"}}
workload:
  kind: watch
  keys: {count: 20}
  mix: {put: 60%, delete: 40%}
  load: {rate: 100/s}
  watchers: 1
  resuming_watchers: 0
  past_watchers: 2
  future_watchers: 0
  slow_watchers: 0
  reopen: 150ms
  progress: 0s
timeline:
  baseline: 1s
  load:
    - {at: 0s, for: 4s, name: compactions, mix: {put: 58%, delete: 38%, compact: 4%}}
  recovery: 1s
expect:
  - revisions
  - watch
seed: 1
