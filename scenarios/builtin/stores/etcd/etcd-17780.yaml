# etcd's revision falls after a crash during a compaction
#
# Up to version 3.5.13, a compaction removes the newest revision if that is a delete, and records
# its own end only in a later commit (etcd#17780). The node is killed between the two and restarts
# at an older revision. --set target.config.version=3.5.14 has the fix.
version: 1
name: etcd-17780
target:
  kind: etcd
  nodes: 1
  config: {version: "3.5.13", heartbeat: 20ms, election: 200ms, flags: --experimental-compaction-batch-limit=1}
workload:
  kind: watch # it has real deletes
  watchers: 0 # 3.5.14 has other bugs that lose events
  resuming_watchers: 0
  past_watchers: 0
  future_watchers: 0
  slow_watchers: 0
  progress: 0s
  keys: {count: 1}
  mix: {put: 30%, delete: 70%}
  load: {rate: 10/s}
timeline:
  baseline: 1s
  actions:
    - {at: 0s, store.compact: {on: n1}}
  faults:
    - {when: {on: n1, function: hashStorage.Store}, process.kill: {on: n1, restart: 200ms}}
  repeat: {for: 16s, every: 2s}
  recovery: 2s
expect:
  - revisions
seed: 1
