# An etcd watch at a future revision is notified of earlier progress
#
# Up to version 3.5.21, etcd answers a progress request with its current revision, even if the watch starts later
# (the second symptom of etcd#20221). A client that resumes from there receives events twice. Here watchers also move
# to n3, which a partition keeps behind. The run passes with --set target.config.version=3.5.22.
version: 1
name: etcd-20221-progress
target: {kind: etcd, nodes: 3, config: {version: "3.5.21", heartbeat: 50ms, election: 500ms}}
workload:
  kind: watch
  mix: {put: 70%, delete: 30%}
  load: {rate: 60/s}
  endpoints: n1
  watchers: 1
  resuming_watchers: 1
  past_watchers: 0
  future_watchers: 1
  slow_watchers: 0
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, net.partition: {isolate: n3}}
  recovery: 2s
expect:
  - revisions
  - watch
seed: 1
