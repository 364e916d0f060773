# A single etcd node loses acknowledged writes on power loss
#
# Up to version 3.5.4, a single-node etcd acknowledges a write while it is still writing it
# to the log (etcd#14370). A slow disk widens that window and the power fails inside it, so
# most runs end in a violation. They pass with --set target.config.version=3.5.5.
version: 1
name: etcd-single-power-loss
target: {kind: etcd, nodes: 1, config: {version: "3.5.4"}}
workload:
  keys: {count: 50000}
  mix: {put: 95%, get: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 2s, disk.delay: {on: all, op: fsync, add: 20ms}}
    - {at: 1s, power.loss: {on: all, restart: 500ms}}
  recovery: 8s
expect:
  - linearizable
  - no acknowledged write is lost
  - time_to_recover(power.loss) < 10s
seed: 1
