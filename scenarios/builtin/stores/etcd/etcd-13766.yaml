# etcd skips an entry after a crash, and its replicas diverge
#
# Versions 3.5.0 to 3.5.2 advance the index of the last applied entry before they apply it
# (etcd#13766). A commit in between stores the index without the data, and a crash then loses the
# write. Here a long compaction on a slow disk commits while writes wait for the database's lock.
# --set target.config.version=3.5.4 has the fix.
version: 1
name: etcd-13766
target:
  kind: etcd
  nodes: 1
  config:
    version: "3.5.2"
    heartbeat: 20ms
    election: 200ms
    flags: --experimental-compaction-batch-limit=1 --backend-batch-interval=1ms
workload:
  keys: {count: 1000, preload: true}
  mix: {put: 90%, get: 10%}
  load: {rate: 40/s}
timeline:
  baseline: 1s
  actions:
    - {at: 0s, store.compact: {on: n1}}
  faults:
    - {at: 0s, for: 40s, disk.delay: {on: n1, op: fsync, file: db, add: 20ms}}
    - {when: {on: n1, op: fsync, file: db, nth: 20}, for: 39s, process.crashloop: {on: n1, every: 1s}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
