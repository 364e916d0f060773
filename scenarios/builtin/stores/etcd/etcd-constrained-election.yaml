# etcd stalls when the only node that reaches a majority has an old log
#
# The constrained-election scenario of the Omni-Paxos paper (EuroSys 2023). One follower
# falls behind. Then it becomes the hub, and the leader is cut off from all nodes. Only the
# hub can collect a majority of votes, but no node votes for a shorter log. Four connected
# nodes therefore have no leader until the partition heals. The paper reports this outcome
# for Raft. Without f1, this is etcd-quorum-loss.
version: 1
name: etcd-constrained-election
target: {kind: etcd, nodes: 5}
workload:
  keys: {count: 20}
  mix: {get: 50%, put: 50%}
  load: {rate: 40/s}
  endpoints: any
  timeout: 1s
timeline:
  baseline: 2s
  faults:
    - {at: 0s, for: 17s, net.partition: {cut: leader <-> follower 1}}
    - {at: 2s, for: 15s, net.partition: {hub: follower 1}}
  recovery: 5s
expect:
  - linearizable
  - no acknowledged write is lost
  - majority stalls during f2
seed: 42
