# An etcd follower that loses power while it saves a snapshot is unavailable for 30 s
#
# snapshotSender.post (etcd 3.7.4, rafthttp/snapshot_sender.go) waits for the response without a
# timeout, and Raft sends the follower no entries meanwhile. A power loss closes no connection, so
# only the TCP keepalive ends the wait, although the follower is back after 2 s. No write is lost.
# The run passes or is inconclusive: see how long f2 lasts. With process.kill, there is no wait.
version: 1
name: etcd-snapshot-wait
target:
  kind: etcd
  nodes: 3
  config: {heartbeat: 30ms, election: 300ms, snapshot_count: 100, flags: --snapshot-catchup-entries=20}
workload: {mix: {put: 100%}, load: {rate: 150/s}}
timeline:
  baseline: 1s
  faults:
    - {at: 0s, process.kill: {on: n1, restart: 3s}}
    - when: {on: n1, op: rename, file: "etcd/member/snap/tmp*", hold: after, within: 8s}
      power.loss: {on: n1, restart: 2s}
  recovery: 3s
expect:
  - linearizable
  - no acknowledged write is lost
  - recovers
seed: 1
