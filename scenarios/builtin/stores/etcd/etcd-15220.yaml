# etcd notifies a watcher of progress before it has sent the events
#
# Up to version 3.5.7, etcd answers a progress request with its current revision, even if the watch is behind
# (etcd#15220). A client that resumes from that revision skips events. Here watchers catch up from past revisions
# and after a restart of the node. The run passes with --set target.config.version=3.5.8.
version: 1
name: etcd-15220
target: {kind: etcd, nodes: 1, config: {version: "3.5.7", heartbeat: 50ms, election: 500ms}}
workload:
  kind: watch
  mix: {put: 70%, delete: 30%}
  load: {rate: 100/s}
  watchers: 1
  resuming_watchers: 1
  past_watchers: 1
  future_watchers: 0
  slow_watchers: 0
  progress: 50ms
timeline:
  baseline: 2s
  faults:
    - {at: 0s, process.kill: {on: n1, restart: 100ms}}
  recovery: 2s
expect:
  - revisions
  - watch
seed: 1
