# Replacing a member of etcd under load
#
# A follower is removed, and a new node joins as a learner and is promoted. Then the new node
# takes over the leadership, which shows that it is a full member. The replica check at the end
# compares the new node's data with those of the two old members.
version: 1
name: etcd-replace-member
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 200}
  mix: {get: 50%, put: 40%, cas: 10%}
  load: {rate: 200/s}
  endpoints: any
  timeout: 2s
timeline:
  warmup: 1s
  baseline: 3s
  actions:
    - {at: 0s, member.remove: {on: follower}}
    - {at: 1s, member.add: {}}
    - {at: 4s, leader.move: {to: n4}}
  recovery: 4s
expect:
  - linearizable
  - no acknowledged write is lost
  - errors during member.add < 5%
  - errors in recovery = 0
  - recovers
