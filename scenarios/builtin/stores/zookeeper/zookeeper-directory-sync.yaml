# ZooKeeper loses its log on a file system that guarantees only what POSIX does
#
# FileTxnLog (3.8.0) creates a log file in append and syncs it in commit, but never syncs its
# directory. The sync and the kill give a settled node a new log. ext4 and xfs keep that name, so
# the run passes with --set 'timeline.faults[1].power.loss.names=ordered'.
version: 1
name: zookeeper-directory-sync
target: {kind: zookeeper, nodes: 1}
workload: {load: {rate: 20/s}}
timeline:
  warmup: 1s
  baseline: 2s
  actions:
    - {at: 0s, exec: {on: n1, command: sync}}
  faults:
    - {at: 2s, process.kill: {on: n1, restart: 200ms}}
    - {at: 10s, power.loss: {on: n1, names: synced, restart: 200ms}}
  recovery: 3s
expect:
  - no acknowledged write is lost
seed: 1
