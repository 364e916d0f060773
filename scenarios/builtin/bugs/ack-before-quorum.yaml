# A write is acknowledged when it is proposed, before a majority has it
#
# The bug is invisible until the leader is partitioned: the writes that it then acknowledges
# are only on its own disk, and the next leader does not have them.
version: 1
name: bug-ack-before-quorum
target: {kind: kvserver, nodes: 3, config: {bug: ack-before-quorum, allow_bugs: true}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  endpoints: any
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 4s, net.partition: {from: leader, plane: peer}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
