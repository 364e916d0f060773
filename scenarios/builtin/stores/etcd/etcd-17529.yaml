# A slow etcd watcher loses events in a compaction, and is not told
#
# Up to version 3.5.12, etcd drops the notice that a watcher's next revision was compacted if the watcher's buffer is
# full, and continues the watch at the current revision (etcd#17529). Here large values fill the buffers of slow
# watchers while the store is compacted. The run passes with --set target.config.version=3.5.13.
version: 1
name: etcd-17529
target: {kind: etcd, nodes: 1, config: {version: "3.5.12"}}
workload:
  kind: watch
  keys: {count: 20}
  value: 20KiB
  compression: 100x
  mix: {put: 100%}
  load: {rate: 100/s}
  watchers: 0
  resuming_watchers: 0
  past_watchers: 0
  future_watchers: 0
  slow_watchers: 2
  stall: 5s
  progress: 0s
timeline:
  baseline: 1s
  load:
    - {at: 0s, for: 3s, name: compactions, mix: {put: 95%, compact: 5%}}
  recovery: 1s
expect:
  - revisions
  - watch
seed: 1
