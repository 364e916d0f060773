# A single etcd node acknowledges a write before it is durable
#
# Up to version 3.5.4, the reply does not wait for the log (etcd#14370), so a power loss in between
# loses the write. --set target.config.version=3.5.5 has the fix.
version: 1
name: etcd-14370
extends: etcd-single-power-loss
timeline:
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: all, op: fsync, add: 100ms}}
    - {at: 1s, power.loss: {on: all, restart: 500ms}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
