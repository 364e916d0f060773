# A write is acknowledged when it is proposed, not when a majority has it
#
# Nobody notices until the leader is cut off: what it acknowledges then is on its own
# disk alone, and the next leader knows nothing of it.
version: 1
name: bug-ack-before-quorum
target: {kind: kvserver, nodes: 3, config: {bug: ack-before-quorum, allow_bugs: true}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s, clients: 24}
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
