# etcd recovers when its nodes can reach only one follower
#
# The quorum-loss scenario of the Omni-Paxos paper (EuroSys 2023). The leader still reaches
# the hub, but no majority, so it steps down (CheckQuorum). The hub's log is up to date, and
# it wins the next election. The paper reports this outcome for Raft with PreVote and
# CheckQuorum.
version: 1
name: etcd-quorum-loss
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
    - {at: 0s, for: 15s, net.partition: {hub: one follower}}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - majority makes progress during f1
seed: 42
