# A follower accepts entries from the leader of an earlier term
#
# The leader's traffic is delayed beyond the election timeout, so the others elect a new leader.
# The old leader's entries then arrive and overwrite writes that the new one acknowledged.
version: 1
name: bug-stale-term-accepted
target: {kind: kvserver, nodes: 3, config: {bug: stale-term-accepted, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, for: 1500ms, net.delay: {from: leader, add: 900ms}}
  recovery: 7s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
