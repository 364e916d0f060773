# A follower takes entries from a leader of an earlier term
#
# What the leader sends takes longer than the others wait for it. They elect another one; then the
# entries of the old leader arrive after all, and overwrite acknowledged writes of the new one.
version: 1
name: bug-stale-term-accepted
target: {kind: kvserver, nodes: 3, config: {bug: stale-term-accepted, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s, clients: 24}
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
