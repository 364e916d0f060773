# A single etcd node acknowledges a write before it is durable
#
# Up to version 3.5.4, the reply does not wait for the log (etcd#14370), so a power loss in between
# loses the write. Here the log's fsyncs are slow, and the database is committed rarely, so that
# it does not save the write. --set target.config.version=3.5.5 has the fix.
version: 1
name: etcd-14370
target:
  kind: etcd
  nodes: 1
  config: {version: "3.5.4", heartbeat: 20ms, election: 200ms, flags: --backend-batch-interval=10s}
workload:
  keys: {count: 1000}
  mix: {put: 95%, get: 5%}
  load: {rate: 100/s}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: n1, op: fsync, file: "*.wal", add: 100ms}}
    - {at: 1500ms, power.loss: {on: n1, restart: 500ms}}
  recovery: 2s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
