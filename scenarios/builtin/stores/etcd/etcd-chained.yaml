# etcd keeps its leader when one follower can reach only the other follower
#
# The chained scenario of the Omni-Paxos paper (EuroSys 2023). The follower at the end of the
# chain keeps asking for votes. With PreVote, the node in the middle refuses while it hears
# the leader, so the term stays the same.
version: 1
name: etcd-chained
target: {kind: etcd, nodes: 3}
workload:
  keys: {count: 20}
  mix: {get: 50%, put: 50%}
  load: {rate: 40/s}
  endpoints: any
  timeout: 1s
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 15s, net.partition: {chain: leader}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - majority makes progress during f1
  - leader_changes during f1 = 0
seed: 42
