# Nodes that restart have forgotten their terms and votes
#
# All nodes end at once, and terms begin anew. One node comes back late, with an old entry of a
# higher term than all that was acknowledged meanwhile. With the leader cut off, it is elected for
# that entry, and has the other node throw the newer ones away.
version: 1
name: bug-vote-not-stored
target: {kind: kvserver, nodes: 3, config: {bug: vote-not-stored, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s, clients: 24}
  timeout: 1s
timeline:
  warmup: 500ms
  baseline: 1s
  faults:
    - {at: 0s, process.kill: {on: n3, restart: 3s}}
    - {at: 0s, process.kill: {on: "n1,n2", restart: 300ms}}
    - {at: 2500ms, for: 3s, net.partition: {from: leader, plane: peer}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
seed: 1
