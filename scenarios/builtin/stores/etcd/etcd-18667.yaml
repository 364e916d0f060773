# An etcd transaction that reads a compacted revision fails on one member and writes on the others
#
# Before version 3.7, only the member that received a transaction executes its reads (etcd#18667). If one of them names
# a compacted revision, that member aborts the transaction, and the others apply its writes. No fault is needed. The
# run passes with --set target.config.version=3.7.4.
version: 1
name: etcd-18667
target: {kind: etcd, nodes: 3, config: {version: "3.5.23", heartbeat: 50ms, election: 500ms}}
workload:
  kind: watch
  keys: {count: 20}
  mix: {put: 40%, get: 40%, txn: 20%}
  load: {rate: 100/s}
  endpoints: any
  txn_read_back: 20
  watchers: 0
  resuming_watchers: 0
  past_watchers: 0
  future_watchers: 0
  slow_watchers: 0
timeline:
  baseline: 1s
  actions:
    - {at: 0s, store.compact: {on: leader}}
  recovery: 1s
expect:
  - revisions
seed: 1
