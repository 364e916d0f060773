# Nodes lose their term and vote on restart
#
# All nodes crash at once and terms restart from zero. One node returns late, with an old
# entry whose term is higher than that of all writes acknowledged since. When the leader is
# partitioned, that node wins the election and makes the other discard the newer entries.
version: 1
name: bug-vote-not-stored
target: {kind: kvserver, nodes: 3, config: {bug: vote-not-stored, allow_bugs: true, heartbeat: 300ms, election: 300ms, lease: 150ms}}
workload:
  keys: {count: 8}
  mix: {get: 50%, put: 25%, cas: 5%, append: 15%, delete: 5%}
  load: {rate: 400/s}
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
