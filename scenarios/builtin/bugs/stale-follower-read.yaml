# A follower serves reads from its local state
#
# Clients use any node, and a follower should reply MOVED because its state may be stale. A
# slow link from the leader makes it lag behind acknowledged writes.
version: 1
name: bug-stale-follower-read
target: {kind: kvserver, nodes: 3, config: {bug: stale-follower-read, allow_bugs: true}}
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
    - {at: 0s, for: 3s, net.delay: {from: leader, to: one follower, add: 50ms}}
  recovery: 1s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
