# A new ZooKeeper does not start after a power loss
#
# FileTxnSnapLog.restore (3.8.0) saves the first snapshot without an fsync, while the log is synced.
# The node then finds a log without a valid snapshot, and exits. The kernel's writeback closes
# the window, so the run passes with --set timeline.baseline=40s.
version: 1
name: zookeeper-first-snapshot
target: {kind: zookeeper, nodes: 1}
workload: {load: {rate: 20/s}}
timeline:
  warmup: 1s
  baseline: 2s
  faults:
    - {at: 0s, power.loss: {on: n1, restart: 200ms}}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
