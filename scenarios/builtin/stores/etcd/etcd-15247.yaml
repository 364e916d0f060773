# A leader of etcd whose fsync hangs revokes leases that are kept alive
#
# Up to 3.5.12, a leader that is stuck in the fsync of its log does not learn that it was replaced
# (etcd#15247). It expires the leases whose keep-alives go to the new leader, and its requests to
# revoke them take effect when its disk recovers. The run ends in a violation. It passes with
# --set target.config.version=3.5.13.
version: 1
name: etcd-15247
target: {kind: etcd, nodes: 3, config: {version: "3.5.12"}}
workload:
  kind: lease
  ttl: 3s
  hold: 1h
  holders: 24
  keys: {count: 12}
  load: {rate: 50/s}
  endpoints: any
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, for: 10s, disk.hang: {on: leader, op: fsync, file: "*.wal"}}
  recovery: 3s
seed: 1
